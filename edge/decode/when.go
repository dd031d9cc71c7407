package decode

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"signalbox/engine/column"
)

// Many gateways send each measurement as a name and a value. A column with When takes the value only for one name, and
// so can have its own type and scale. In this file, the names of a reading are its values in the columns that some When
// refers to.

// maxNewNames is how many names without a column a Decoder remembers. The readings of all are counted.
const maxNewNames = 1000

// NewName is a name that a reading had, and that no When of its topic matches.
type NewName struct {
	Columns, Name string // the columns that When refers to and their values, each joined by /
	Topic         string // the topic of the first such reading
}

// wanted is one condition of a When: one of the names of a reading must equal text.
type wanted struct {
	at   int // an index into mapping.nameColumns
	text string
}

// prepareWhen resolves the columns that each When refers to, and orders the columns so that those with When are read
// last.
func (m *mapping) prepareWhen() error {
	var later []int
	for i, c := range m.Columns {
		if len(c.When) == 0 {
			m.order = append(m.order, i)
			continue
		}

		// On a column with When, required applies to the group: at least one When must match.
		later = append(later, i)
		m.requiresWhen = m.requiresWhen || c.Required
		m.columns[i].required = false

		for _, name := range slices.Sorted(maps.Keys(c.When)) {
			at := m.schema.Ordinal(name) - 1
			canBeName := at >= 0 && len(m.Columns[at].When) == 0 &&
				(m.columns[at].kind == column.String || m.columns[at].kind == column.BigInt)
			if !canBeName {
				return fmt.Errorf("column %s: when refers to %s: name a STRING or BIGINT column of this mapping that "+
					"has no when itself", c.Name, name)
			}

			if !slices.Contains(m.nameColumns, at) {
				m.nameColumns = append(m.nameColumns, at)
			}
			m.columns[i].when = append(m.columns[i].when, wanted{slices.Index(m.nameColumns, at), c.When[name]})
		}
	}

	m.withoutWhen = len(m.order)
	m.order = append(m.order, later...)
	return nil
}

// isFor reports whether the column's When matches a reading with these names.
func (s *columnSource) isFor(names []string) bool {
	return !slices.ContainsFunc(s.when, func(w wanted) bool { return names[w.at] != w.text })
}

// hasColumnFor reports whether any column's When matches a reading with these names.
func (m *mapping) hasColumnFor(names []string) bool {
	return slices.ContainsFunc(m.order[m.withoutWhen:], func(i int) bool { return m.columns[i].isFor(names) })
}

// readNames copies the names of the row that is being appended to d.names, and reports whether the mapping accepts the
// row. It records names that no column matches.
func (d *Decoder) readNames(m *mapping, b *column.Batch) bool {
	d.names = d.names[:0]
	for _, i := range m.nameColumns {
		v := b.Cols[i+1].Datum(b.Len)
		if !v.Null && m.columns[i].kind == column.BigInt {
			v.S = strconv.FormatInt(v.I, 10)
		}
		d.names = append(d.names, v.S)
	}

	if m.hasColumnFor(d.names) {
		return true
	}
	if !m.requiresWhen && !slices.ContainsFunc(d.maps, func(o *mapping) bool { return m.sharesNames(o) && o.hasColumnFor(d.names) }) {
		d.noteName(m)
	}
	return !m.requiresWhen
}

// sharesNames reports whether o is another mapping that reads the same names from the same rows as m.
func (m *mapping) sharesNames(o *mapping) bool {
	sameRows := o.Topic == m.Topic && o.Rows == m.Rows
	sameSource := func(i, j int) bool { return m.Columns[i].From == o.Columns[j].From }
	return o != m && sameRows && slices.EqualFunc(m.nameColumns, o.nameColumns, sameSource)
}

// JoinNames writes the names of a reading as NewName has them.
func JoinNames(names []string) string {
	return printable([]byte(strings.Trim(strings.Join(names, "/"), "/")), maxTopic)
}

// noteName counts a fault for the names of the current row, which no column matches, and remembers them for NewNames.
func (d *Decoder) noteName(m *mapping) {
	name := JoinNames(d.names)
	if name == "" { // the row has no names, so it is another kind of message
		return
	}

	var columns []string
	for _, i := range m.nameColumns {
		columns = append(columns, m.columns[i].name)
	}
	of := JoinNames(columns)
	d.report.fault(m.Stream, of, NoColumn, "no column has a when for "+name)

	if len(d.newNames) < maxNewNames && !slices.ContainsFunc(d.newNames, func(o NewName) bool { return o.Name == name }) {
		d.newNames = append(d.newNames, NewName{of, name, printable([]byte(d.msg.Topic), maxTopic)})
	}
}

// NewNames returns the names without a column, in the order in which they came.
func (d *Decoder) NewNames() []NewName { return slices.Clone(d.newNames) }
