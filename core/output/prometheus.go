package output

import (
	"fmt"
	"strconv"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/internal/errcode"
	"signalbox/sinks/row"
)

// promWriter writes the Prometheus text format. Each numeric, time or boolean column becomes a metric, and the string
// columns become its labels. The format requires all samples of a metric to be adjacent, so nothing is written before
// Close.
type promWriter struct {
	lines
	names   []string        // the name of each column's metric or label
	samples [][]byte        // the sample lines of each column; nil for a label column
	labels  map[string]bool // the label sets seen so far
}

func newProm(l lines) (*promWriter, error) {
	p := &promWriter{
		lines:   l,
		names:   make([]string, len(l.schema.Fields)),
		samples: make([][]byte, len(l.schema.Fields)),
		labels:  map[string]bool{},
	}

	taken := map[string]string{}
	metrics := 0
	for i, f := range l.schema.Fields {
		name := metricName(f.Name)
		if other, ok := taken[name]; ok {
			return nil, errcode.Errorf(errcode.Invalid,
				"the columns %s and %s have one name in Prometheus: use AS to rename one", other, f.Name)
		}
		taken[name] = f.Name
		p.names[i] = name

		switch k := f.Type.Kind; {
		case k.IsNumeric(), k == column.Boolean, k == column.Timestamp, k == column.TimestampNTZ, k == column.Date:
			p.samples[i] = []byte{}
			metrics++
		case k != column.String:
			return nil, errcode.Errorf(errcode.Invalid,
				"column %s is %s: Prometheus takes numbers, and texts as labels; leave it out of the SELECT", f.Name, f.Type)
		}
	}

	if metrics == 0 {
		return nil, errcode.Errorf(errcode.Invalid, "no column has numbers: Prometheus takes numbers, and texts as labels")
	}
	return p, nil
}

// metricName converts a column name to a valid name of a metric or label.
func metricName(name string) string {
	name = strings.Map(func(r rune) rune {
		if (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z') || (r >= '0' && r <= '9') {
			return r
		}
		return '_'
	}, name)

	// Prometheus reserves names that begin with two underscores, and a name must not begin with a digit.
	name = strings.TrimLeft(name, "_")
	if name == "" || name[0] <= '9' {
		return "column_" + name
	}
	return name
}

func (p *promWriter) Write(b *column.Batch, rows []int32) error {
	return each(b, rows, func(i int) error {
		labels := p.labelsOf(b, i)
		if p.labels[labels] {
			return errcode.Errorf(errcode.Invalid,
				"two rows have the labels {%s}: Prometheus takes one; select the latest of each, or a column that tells them apart", labels)
		}
		p.labels[labels] = true

		for c, name := range p.names {
			if d := row.Cell(b, c, i); p.samples[c] != nil && !d.Null {
				p.samples[c] = fmt.Appendf(p.samples[c], "%s{%s} %s\n", name, labels, formatSample(b.Schema.Fields[c].Type, d))
			}
		}
		return nil
	})
}

var labelText = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

func (p *promWriter) labelsOf(b *column.Batch, i int) string {
	var out []string
	for c, name := range p.names {
		if d := row.Cell(b, c, i); p.samples[c] == nil && !d.Null {
			out = append(out, name+`="`+labelText.Replace(strings.ToValidUTF8(d.S, "\uFFFD"))+`"`)
		}
	}
	return strings.Join(out, ",")
}

// formatSample formats d as a sample value. Times and dates become Unix seconds.
func formatSample(t column.Type, d column.Datum) string {
	switch t.Kind {
	case column.Boolean:
		return strconv.FormatInt(d.I, 10)
	case column.Timestamp, column.TimestampNTZ:
		return strconv.FormatFloat(float64(d.I)/1e6, 'f', -1, 64)
	case column.Date:
		return strconv.FormatInt(d.I*86400, 10)
	}

	switch s := text.Of(t, d); s {
	case "Infinity":
		return "+Inf"
	case "-Infinity":
		return "-Inf"
	default:
		return s
	}
}

func (p *promWriter) Close() error {
	for c, name := range p.names {
		if len(p.samples[c]) > 0 {
			fmt.Fprintf(p.w, "# TYPE %s gauge\n%s", name, p.samples[c])
		}
	}
	return p.w.Flush()
}
