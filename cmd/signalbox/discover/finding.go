package discover

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

// Override is one correction by the user, written as a command-line flag.
type Override struct{ Flag, Value string }

func (o Override) String() string { return o.Flag + " " + ShellWord(clean(o.Value, maxNamed)) }

// subject is what an override decides: the flag and its value up to the equals sign.
func (o Override) subject() string {
	about, _, _ := strings.Cut(o.Value, "=")
	return o.Flag + " " + about
}

// columnsOverride is a --key or --pivot for a stream.
func columnsOverride(flag, stream string, names []string) Override {
	return Override{flag, stream + "=" + cmp.Or(strings.Join(names, ","), noColumns)}
}

func (s Setting) override() Override {
	return Override{"--set", s.stream + "." + s.column + "." + s.key + "=" + s.value}
}

// CheckName identifies a check. The check package documents each.
type CheckName string

// Names of the checks.
const (
	ValueLost        CheckName = "value-lost"
	DevicesShareRow  CheckName = "devices-share-row"
	KeyUnproven      CheckName = "key-unproven"
	DevicesInColumns CheckName = "devices-in-columns"
	TimeField        CheckName = "time-field"
	TimeZone         CheckName = "time-zone"
	TimeStalled      CheckName = "time-stalled"
	UndecodedBytes   CheckName = "undecoded-bytes"
	NumbersInText    CheckName = "numbers-in-text"
	NumberFormat     CheckName = "number-format"
	ScaleUnknown     CheckName = "scale"
	MixedUnits       CheckName = "mixed-units"
	NoValueMarker    CheckName = "no-value-marker"
	StaleValue       CheckName = "stale-value"
	UnnamedColumns   CheckName = "column-names"
	AlertCoverage    CheckName = "alert-coverage"
)

// Finding is something that the user should verify. Only people read Message.
type Finding struct {
	Check   CheckName
	Stream  string // empty if it concerns a topic or the whole plan
	Column  string // empty if it concerns several
	Message string
	Fix     []Override // apply together; empty if no flag can fix it
}

// newColumn stands for a name that the user has to choose, so a Setting with it cannot be applied as it is.
const newColumn = "NAME"

// findingf formats a finding. Arguments that are overrides or settings also become its fix.
func findingf(format string, args ...any) Finding {
	f := Finding{Message: fmt.Sprintf(format, args...)}
	for _, arg := range args {
		switch fix := arg.(type) {
		case Override:
			f.Fix = append(f.Fix, fix)
		case Setting:
			if fix.column != newColumn {
				f.Fix, f.Column = append(f.Fix, fix.override()), fix.column
			}
		}
	}
	return f
}

// report collects the findings of a stage.
type report []Finding

// note adds a finding, formatted as by findingf.
func (r *report) note(check CheckName, stream, format string, args ...any) {
	f := findingf(format, args...)
	f.Check, f.Stream = check, stream
	r.add(f)
}

// add appends findings, leaving out duplicates: stages may run several times.
func (r *report) add(list ...Finding) {
	for _, f := range list {
		if !slices.ContainsFunc(*r, func(o Finding) bool { return o.Stream == f.Stream && o.Message == f.Message }) {
			*r = append(*r, f)
		}
	}
}

// decodeFunc runs messages through one mapping with the agent's decoder.
type decodeFunc func(decode.Mapping, []recording.Message) (*trial, error)

// clone returns a copy whose columns can be changed. It shares the tables.
func (s *stream) clone() *stream {
	out := *s
	out.columns = slices.Clone(s.columns)
	return &out
}

// clone returns a copy whose sources and columns can be changed. It shares the group.
func (t *table) clone() *table {
	out := *t
	out.sources, out.columns = slices.Clone(t.sources), slices.Clone(t.columns)
	return &out
}
