package importer

import (
	"bytes"
	"fmt"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/internal/errcode"
)

// constants are the values of --set, for columns that the files lack.
type constants struct {
	isSet  []bool // by column
	values []column.Datum
}

func parseConstants(s *column.Schema, assignments []string) (constants, error) {
	c := constants{isSet: make([]bool, len(s.Fields)), values: make([]column.Datum, len(s.Fields))}
	for _, assignment := range assignments {
		if problem := c.add(s, assignment); problem != "" {
			return c, errcode.Errorf(errcode.Invalid, "--set %s: %s", assignment, problem)
		}
	}
	return c, nil
}

// add parses one COLUMN=VALUE assignment. It returns what is wrong with the assignment, or "" if it is valid.
func (c *constants) add(s *column.Schema, assignment string) (problem string) {
	name, value, _ := strings.Cut(assignment, "=")
	i := ddl.Ordinal(s, name)
	switch {
	case value == "":
		return "write COLUMN=VALUE"
	case i < 0:
		return fmt.Sprintf("%s has no column %q", s.Name, name)
	case i == s.Time:
		return "the event time must come from the files; name their column with --column"
	case c.isSet[i]:
		return "the column is set twice"
	}

	if parse, err := expr.Parser(s.Fields[i].Type); err == nil {
		c.values[i], c.isSet[i] = parse(value)
	}
	if !c.isSet[i] {
		return "the value is not " + s.Fields[i].Type.String()
	}
	return ""
}

// fill sets the constants in a row. It refuses to overwrite a different value, because the row may belong to another
// device.
func (c *constants) fill(s *column.Schema, row []column.Datum) error {
	for i, isSet := range c.isSet {
		if !isSet {
			continue
		}

		f := s.Fields[i]
		encoded := func(d column.Datum) []byte { return codec.AppendValue(nil, f.Type, d) }
		if !row[i].Null && !bytes.Equal(encoded(row[i]), encoded(c.values[i])) {
			return fmt.Errorf("its column %s has the value %.80q, which --set would replace",
				f.Name, text.Of(f.Type, row[i]))
		}
		row[i] = c.values[i]
	}
	return nil
}
