package outbox

import (
	"math"
	"slices"

	"signalbox/engine"
	"signalbox/engine/column/codec"
)

// contents summarizes the rows of a segment, so that its loss can be recorded as a gap without decoding it.
type contents struct {
	since, until int64 // log time, µs
	tables       []tableRows
	unknown      bool     // the segment has records from before TrackGaps, which may be of any table
	ofJobs       bool     // the segment has only rows that jobs have recomputed, and no deletions
	deferredBy   []string // the sinks that will get all these rows by resending
}

// tableRows is the range of some rows of one table.
type tableRows struct {
	Span
	last uint64 // the newest entry that has such rows
}

func (c *contents) fields(f *codec.Fields) {
	f.Pass(&c.since, &c.until, &c.unknown, &c.ofJobs)
	codec.List(f, &c.tables, func(t *tableRows) {
		t.fields(f)
		f.Pass(&t.last)
	})
}

func (c *contents) add(index uint64, time int64, rows Span) {
	if len(c.tables) == 0 {
		c.since = time
	}
	c.until = time

	i := slices.IndexFunc(c.tables, func(t tableRows) bool { return t.Table == rows.Table })
	if i < 0 {
		c.tables = append(c.tables, tableRows{rows, index})
		return
	}

	if c.tables[i].Definition != rows.Definition { // the time column may have changed
		rows.widen()
	}
	c.tables[i].include(rows)
	c.tables[i].last = index
}

// unknownContents returns contents that cover all rows of all tables.
func (o *Outbox) unknownContents(last uint64, time int64) contents {
	c := contents{unknown: true}
	for i, t := range o.defs {
		if o.current[t.Name] == i {
			c.add(last, time, Span{Table: t.Name, Definition: i, From: math.MinInt64, To: math.MaxInt64})
		}
	}
	return c
}

// spanOf returns the range of the rows that some changes add or revise. If they only delete rows of a table with a time
// column, From is greater than To.
func (o *Outbox) spanOf(c *engine.Changes) Span {
	rows := Span{Table: c.Table, Definition: o.current[c.Table]}
	rows.widen()
	if at := TimeOrdinal(&o.defs[rows.Definition]); at >= 0 {
		rows.From = math.MaxInt64
		rows.To = math.MinInt64
		for i, times := 0, c.Rows.Cols[at]; i < c.Rows.Len; i++ {
			switch {
			case i < len(c.Deleted) && c.Deleted[i]:
			case times == nil || times.IsNull(i):
				rows.widen()
			default:
				rows.From = min(rows.From, times.I64[i])
				rows.To = max(rows.To, times.I64[i])
			}
		}
	}
	return rows
}

// track adds the record that was just appended to the contents of its segment and to the journal. It also copies the
// record's deletions to o.deletions.
func (o *Outbox) track(index uint64, kind byte, time int64, c *engine.Changes) {
	rows := o.spanOf(c)
	o.rows.segs[len(o.rows.segs)-1].contents.add(index, time, rows)
	if o.policyMaxBytes != 0 {
		o.journalOf(c.Table).add(tableRows{rows, index})
	}

	if !slices.Contains(c.Deleted, true) {
		return
	}
	deleted := c.Filter(func(i int) bool { return i < len(c.Deleted) && c.Deleted[i] })
	for i, unchanged := range c.Unchanged {
		if c.IsDeleted(i) {
			deleted.Unchanged = append(deleted.Unchanged, unchanged)
		}
	}

	o.scratch = o.appendChanges(o.scratch[:0], kind, time, &deleted)
	o.deletions.append(index, o.scratch, o.rowSegmentBytes())
	o.deletions.segs[len(o.deletions.segs)-1].contents.add(index, time, rows)
}

// hasBetween reports whether the log has a record with after < index <= upTo.
func (l *log) hasBetween(after, upTo uint64) bool {
	for _, s := range l.segs {
		if s.last > after {
			return slices.ContainsFunc(s.marks, func(m mark) bool { return m.index > after && m.index <= upTo })
		}
	}
	return false
}
