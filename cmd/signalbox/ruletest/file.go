// Package ruletest runs test files that specify how a pipeline and its alerts should behave. The format follows that of
// promtool test rules.
//
// A test runs the real engine over the real pipeline files, on virtual time, and reports a readable difference from the
// expected result. It needs no cluster, and its result does not depend on the wall clock.
package ruletest

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"signalbox/cmd/signalbox/folder"
	"signalbox/internal/quantity"
	"signalbox/internal/yamlfile"
)

// file is a test file.
type file struct {
	// RuleFiles are the arguments that signalbox apply would get. The default is the folder of the test file.
	RuleFiles []string `yaml:"rule_files,omitempty"`

	// Interval is the step by which virtual time advances between readings.
	Interval string `yaml:"evaluation_interval,omitempty"`

	// Order and Fuzzy are accepted for compatibility with promtool, and ignored. No rule reads another here, and
	// fuzzy_compare applies only to promql_expr_test.
	Order []string `yaml:"group_eval_order,omitempty"`
	Fuzzy bool     `yaml:"fuzzy_compare,omitempty"`

	Tests []*test `yaml:"tests"`

	name  string        // the path of the file
	found *folder.Found // the files of the pipeline, once a test has needed them
}

// test is one test case. It describes the input of a pipeline that starts empty, and the expected alerts and rows.
type test struct {
	Name     string `yaml:"name,omitempty"`
	Interval string `yaml:"interval,omitempty"`        // time between two values of a series
	Start    string `yaml:"start_timestamp,omitempty"` // RFC 3339

	Series []series    `yaml:"input_series,omitempty"`
	Rows   []inputRows `yaml:"input_rows,omitempty"`
	Files  []string    `yaml:"input_files,omitempty"` // line protocol or recordings; Start defaults to their first reading
	Edge   string      `yaml:"edge,omitempty"`        // an agent's configuration, whose mappings decode recorded messages

	Alerts []alertCase `yaml:"alert_rule_test,omitempty"`
	SQL    []sqlCase   `yaml:"sql_test,omitempty"`

	// These promtool keys are declared only so that they can be refused with an explanation.
	PromQL   any `yaml:"promql_expr_test,omitempty" refuse:"it asks with PromQL: write sql_test with query, eval_time and exp_rows"`
	External any `yaml:"external_labels,omitempty" refuse:"it is a setting of Prometheus, and templates do not see it here: leave it out"`

	URL   string            `yaml:"external_url,omitempty"` // the value of $externalURL in templates
	Place yamlfile.Position `yaml:"-"`
}

type series struct {
	Series string `yaml:"series"` // stream:column{column="value", …}
	Values string `yaml:"values"` // Prometheus' notation: 1 2 3, 0+10x5, _x3
}

type inputRows struct {
	Stream string `yaml:"stream"`
	CSV    string `yaml:"csv"` // begins with a header; times are durations since the start, or timestamps
}

// alertCase lists the alerts of a rule that are expected to fire at a time.
type alertCase struct {
	At        string            `yaml:"eval_time"`
	Rule      string            `yaml:"alertname"`
	Expected  []expected        `yaml:"exp_alerts"`
	Place     yamlfile.Position `yaml:"-"`
	evalMicro int64             // At, in µs since the start
}

type expected struct {
	Labels      map[string]string `yaml:"exp_labels,omitempty"`
	Annotations map[string]string `yaml:"exp_annotations,omitempty"` // not compared if no alert of the case has any
}

// sqlCase lists the rows that a query is expected to return at a time.
type sqlCase struct {
	At        string            `yaml:"eval_time"`
	Query     string            `yaml:"query"`
	Rows      []map[string]any  `yaml:"exp_rows"` // only the columns named here are compared
	Place     yamlfile.Position `yaml:"-"`
	evalMicro int64             // At, in µs since the start
}

// maxFileBytes bounds a test file.
const maxFileBytes = 4 << 20

func parse(name string, text []byte) (*file, error) {
	f := &file{name: name}
	if len(text) > maxFileBytes {
		return nil, fmt.Errorf("%s has %d bytes, at most %d are read (MaxFileBytes)", name, len(text), maxFileBytes)
	}

	docs, err := yamlfile.Parse(name, text)
	if err != nil {
		return nil, err
	}
	if len(docs) > 0 {
		if err := errors.Join(docs[0].Decode(f)...); err != nil {
			return nil, err
		}
	}
	if len(f.Tests) == 0 {
		return nil, fmt.Errorf("%s: there is no test in it: expected tests: with alert_rule_test or sql_test", name)
	}

	for _, t := range f.Tests {
		for i := range t.Alerts {
			if t.Alerts[i].evalMicro, err = quantity.Micros(t.Alerts[i].At); err != nil {
				return nil, t.Alerts[i].Place.Errorf("eval_time: %v", err)
			}
		}
		for i := range t.SQL {
			if t.SQL[i].evalMicro, err = quantity.Micros(t.SQL[i].At); err != nil {
				return nil, t.SQL[i].Place.Errorf("eval_time: %v", err)
			}
		}
	}
	return f, nil
}

// path resolves a file name relative to the folder of the test file.
func (f *file) path(name string) string {
	if table, path, rows := strings.Cut(name, "="); rows { // TABLE=FILE
		return table + "=" + f.path(path)
	}
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(filepath.Dir(f.name), name)
}
