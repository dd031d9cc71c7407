package alert

import (
	"cmp"
	"fmt"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
)

// ruleColumns holds the columns of a batch that a rule needs.
type ruleColumns struct {
	by            []*column.Column
	time          *column.Column
	cond, resolve *column.Column
	value, limit  textColumn
	extra         []textColumn
}

func columnOf(b *column.Batch, name string) *column.Column {
	for i, f := range b.Schema.Fields {
		if f.Name == name && b.Cols[i] != nil {
			return b.Cols[i]
		}
	}
	panic(fmt.Sprintf("alert: the rows for a rule have no column %q: they do not come from Select", name))
}

// columns finds the rule's columns in a batch, which must come from the query of Select.
func (r *ruleState) columns(b *column.Batch) ruleColumns {
	find := func(name string) *column.Column { return columnOf(b, name) }
	shown := func(name string) textColumn { return textColumn{Column: find(name), buf: &r.set.buf} }
	v := ruleColumns{time: find(TimeColumn), cond: find(CondColumn), resolve: find(ResolveColumn),
		value: shown(ValueColumn), limit: shown(limitColumn)}
	for _, name := range r.def.by {
		v.by = append(v.by, find(name))
	}
	for _, name := range r.def.extra {
		v.extra = append(v.extra, shown(name))
	}
	return v
}

// hide replaces the conditions of the hidden rows, so that those rows clear their alerts.
func (v *ruleColumns) hide(rows int, hidden func(i int) bool) {
	if hidden == nil {
		return
	}

	cond := column.New(flagType, rows)
	resolve := column.New(flagType, rows)
	for i := range rows {
		if hidden(i) {
			cond.Append(column.Bool(false))
			resolve.Append(column.Bool(true))
		} else {
			cond.Append(v.cond.Datum(i))
			resolve.Append(v.resolve.Datum(i))
		}
	}

	v.cond = cond
	v.resolve = resolve
}

// truth returns row i of a boolean column in three-valued logic.
func truth(c *column.Column, i int) tri {
	switch {
	case c.IsNull(i):
		return null
	case c.I64[i] != 0:
		return yes
	}
	return no
}

// reading is the input of a state machine: either a row of a batch, or a stored copy of one. The values of a row are
// converted to text only if they are kept.
type reading struct {
	at            int64 // the time as of which the reading is evaluated
	cond, resolve tri

	rows *ruleColumns
	row  int
	// stored is set instead of rows for a stored reading. Its numeric value is stored.extremes.Min.
	stored *texts
}

// reading returns row i, to be evaluated as of the given time.
func (v *ruleColumns) reading(i int, at int64) reading {
	return reading{at: at, cond: truth(v.cond, i), resolve: truth(v.resolve, i), rows: v, row: i}
}

// informs reports whether a reading can change the state of an alert.
func (x *reading) informs() bool { return x.cond != null || x.resolve == yes }

// measure adds the value of a reading to extremes, if it is a finite number.
func (x *reading) measure(e *Extremes) {
	if x.stored != nil {
		e.add(x.stored.extremes.Min, x.stored.extremes.Known)
	} else {
		e.add(numberAt(x.rows.value.Column, x.row))
	}
}

// value returns the value of a reading as text, or old if it has none.
func (x *reading) value(old string) string {
	if x.stored != nil {
		return cmp.Or(x.stored.value, old)
	}
	return x.rows.value.textOr(old, x.row)
}

// keepTexts copies the value, limit and extra columns of a reading to tx. A NULL leaves the previous text in place, as
// when a position arrives between two passenger counts.
func (x *reading) keepTexts(tx *texts) {
	tx.value = x.value(tx.value)
	if x.stored != nil {
		tx.limit = cmp.Or(x.stored.limit, tx.limit)
	} else {
		tx.limit = x.rows.limit.textOr(tx.limit, x.row)
	}
	x.keepExtra(tx)
}

// keepExtra is keepTexts for the extra columns only.
func (x *reading) keepExtra(tx *texts) {
	if x.stored != nil {
		for j := range tx.resize(len(x.stored.extra)) {
			tx.extra[j] = cmp.Or(x.stored.extra[j], tx.extra[j])
		}
		return
	}
	for j := range tx.resize(len(x.rows.extra)) {
		tx.extra[j] = x.rows.extra[j].textOr(tx.extra[j], x.row)
	}
}

// resize returns t.extra, after replacing it with n empty strings if it has another length.
func (t *texts) resize(n int) []string {
	if len(t.extra) != n {
		t.extra = make([]string, n)
	}
	return t.extra
}

// textColumn is a column whose values an alert shows. It remembers the last text that it has made, because the journal
// and the live alert both ask for each reading, and because a limit or a name rarely changes from row to row.
type textColumn struct {
	*column.Column
	buf  *[]byte // scratch space
	next int     // one more than the row of text, or 0
	text string
}

// textOr returns row i as text, or old if the row is NULL.
func (c *textColumn) textOr(old string, i int) string {
	if c.IsNull(i) {
		return old
	}
	if c.next == i+1 {
		return c.text
	}

	c.next = i + 1
	*c.buf = text.Append((*c.buf)[:0], c.Type, c.Datum(i))
	switch made := *c.buf; {
	case string(made) == old:
		c.text = old
	case len(made) > MaxTextBytes:
		c.text = strings.Clone(clip(string(made)))
	case string(made) != c.text:
		c.text = string(made)
	}
	return c.text
}
