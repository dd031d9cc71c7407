package replay

import (
	"maps"
	"slices"
	"sort"

	"signalbox/core/history"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/static/keyed"
	"signalbox/internal/errcode"
)

// timeline gives a static table of a branch the rows that it had at any log entry.
//
// History stores such a table as whole versions, each followed by changes of single rows. A whole version and its
// changes form a segment. Sorted readings jump between entries, because those of a backlog were processed hours after
// the others of their time. Each segment therefore keeps a few copies of the table at different versions (cursors), and
// moves the nearest one by applying or undoing changes.
type timeline struct {
	replay *Replay
	branch *engine.Engine
	schema *column.Schema
	reader *refreshedTable // the only table that gets these rows; if nil, all tables without a timeline of their own do

	added   []keyed.AddedColumn // the columns that were added later and have been polled
	planned *segment            // the rows of a poll that is committed with the replayed plan, or nil
	newer   *timeline           // the same table's timeline from StartFrom, or nil

	view     *history.View
	end      uint64           // the last entry of the view
	wholes   []uint64         // the entries that have a whole version, in order
	segments map[int]*segment // the segments that have been read, by their index in wholes
	given    place            // the version that the branch has
}

// place identifies a version of a table: a segment, after the first "applied" of its changes. The zero place stands for
// the rows that the branch began with.
type place struct {
	*segment
	applied int
}

// segment is a whole version and the changes that follow it.
type segment struct {
	whole   keyed.Version
	changes []keyed.Version
	decoded []*keyed.Change // parallel to changes; an element is nil until it is needed

	upTo    uint64 // the entry up to which the segment has been read
	lost    uint64 // the entry from which changes are missing, or 0 if none are
	fits    bool   // the branch's columns can hold the segment's key, so cursors have those columns
	cursors []*cursor

	// adapt sets these fields. If standIn is not nil, its whole version replaces all versions of this segment.
	isAdapted bool
	later     []laterColumn
	standIn   *segment
}

// cursor is a copy of the table at one version of a segment.
type cursor struct {
	table   *keyed.Table
	applied int // how many changes of the segment it includes
}

const (
	// nearChanges is the furthest that a cursor is moved while there is room for another one. Beyond it, a clone is
	// moved.
	nearChanges   = 32
	maxCursors    = 16
	maxCursorRows = 1 << 20 // for all cursors of a segment together
)

func (r *Replay) newTimeline(table string, reader *refreshedTable) *timeline {
	t := &timeline{replay: r, branch: r.Engine, schema: r.Engine.Schema(table), reader: reader}
	t.segments = map[int]*segment{}
	t.newer = r.started[table]
	declared := r.plan.Next.Find(table)
	if declared == nil { // a preview replays what the plan drops
		return t
	}

	added, polled := r.plan.AddedColumns(table)
	if polled != nil {
		added = keyed.PolledAt(added, withPlan)
		rows := func() (*column.Batch, error) { return polled.Frozen(), nil }
		t.planned = &segment{whole: keyed.Version{Index: withPlan, Key: declared.Definition.Key, Rows: rows}}
	}
	t.added = slices.DeleteFunc(slices.Clone(added), func(a keyed.AddedColumn) bool { return a.Polled == 0 })
	return t
}

// follow extends the timeline to the end of a later view.
func (t *timeline) follow(view *history.View) error {
	end, _ := view.End()
	wholes, err := view.WholeVersions(t.schema.Name, history.Gap{After: t.end, UpTo: max(end, t.end)})
	t.view = view
	t.end = max(end, t.end)
	t.wholes = append(t.wholes, wholes...)
	return err
}

// find returns the version at an entry. For an entry before the table's first version, it returns that first version,
// as for a table whose rows come from a file.
func (t *timeline) find(index uint64) (place, error) {
	i := sort.Search(len(t.wholes), func(i int) bool { return t.wholes[i] > index }) - 1
	s, err := t.segment(i)
	switch {
	case err != nil:
		return place{}, err
	case s.lost != 0 && index >= s.lost:
		return place{}, errcode.Errorf(errcode.Invalid, "history has lost changes of %s at log entry %d, so it is not "+
			"known which rows these readings joined: choose a later start with --from", t.schema.Name, s.lost)
	case i < 0 && len(t.wholes) > 0:
		s, err = t.segment(0)
		return place{segment: s}, err
	case i < 0:
		return place{}, nil
	}
	return place{s, sort.Search(len(s.changes), func(i int) bool { return s.changes[i].Index > index })}, nil
}

// segment returns the segment that begins with wholes[i], and reads what it still lacks from history. For i = -1, it
// returns the changes before the first whole version.
func (t *timeline) segment(i int) (*segment, error) {
	first, last := uint64(1), t.end
	if i >= 0 {
		first = t.wholes[i]
	}
	if i+1 < len(t.wholes) {
		last = t.wholes[i+1] // the change before a checkpoint shows whether earlier ones are lost
	}

	s := t.segments[i]
	if s == nil {
		s = &segment{upTo: first - 1}
		t.segments[i] = s
	}
	if s.upTo >= last {
		return s, nil
	}

	versions, err := t.view.TableVersions(t.schema.Name, history.Gap{After: s.upTo, UpTo: last})
	if err != nil {
		return nil, err
	}
	s.upTo = last

	for _, v := range versions {
		switch begins := i >= 0 && v.Index == first; {
		case begins && !v.IsChange:
			s.whole = v
		case !begins && v.IsChange:
			s.add(v)
		}
	}
	return s, nil
}

// add appends a change, and sets s.lost if the change does not follow the segment's newest version.
func (s *segment) add(change keyed.Version) {
	newest := s.whole.Index
	if len(s.changes) > 0 {
		newest = s.changes[len(s.changes)-1].Index
	}
	if s.lost == 0 && (change.Previous != newest || s.whole.Rows == nil) {
		s.lost = max(change.Previous, 1)
	}

	s.changes = append(s.changes, change)
	s.decoded = append(s.decoded, nil)
}

// release frees the segments before an entry, except the one that contains the entry and its predecessor.
func (t *timeline) release(index uint64) {
	if len(t.segments) > 2 {
		next := sort.Search(len(t.wholes), func(i int) bool { return t.wholes[i] > index })
		maps.DeleteFunc(t.segments, func(i int, _ *segment) bool { return i < next-2 })
	}
}

// seek gives the branch the rows that the table had at an entry.
func (t *timeline) seek(index uint64) error {
	at, err := t.find(index)
	for err == nil && at.segment != nil {
		err = t.adapt(at.segment)
		if at.standIn == nil {
			break
		}
		at = place{segment: at.standIn}
	}
	if err != nil || at == t.given || at.segment == nil {
		return err
	}

	t.given = at

	// A version without a key came from a file, and has no changes.
	if at.whole.Key == nil {
		rows, err := at.whole.Rows()
		if err == nil && at.later != nil {
			rows = at.convert(rows, t.schema)
		}
		if err == nil {
			err = t.load(rows, index)
		}
		return err
	}

	c, err := at.nearest(t.schema)
	if err == nil {
		err = at.move(c, t.schema)
	}
	switch {
	case err != nil:
	case !at.fits:
		err = t.load(at.convert(c.table.Capture().Batch(), t.schema), index)
	case t.reader != nil:
		t.branch.UseOwnRows(t.reader.name, t.schema.Name, nil, c.table)
	default:
		t.branch.UseRows(t.schema.Name, c.table)
	}
	return err
}

// load replaces all rows of the table in the branch. If the past rows no longer fit its columns, the table keeps its
// rows.
func (t *timeline) load(past *column.Batch, index uint64) error {
	switch rows := t.replay.conform(t.schema, past); {
	case rows == nil:
	case t.reader == nil:
		return t.branch.LoadTable(t.schema.Name, index, rows)
	default:
		t.branch.UseOwnRows(t.reader.name, t.schema.Name, rows, nil)
	}
	return nil
}

// nearest returns the cursor to move to a place. It creates the segment's first cursor, and clones one that is too far
// away.
func (p place) nearest(schema *column.Schema) (*cursor, error) {
	if p.cursors == nil {
		rows, err := p.whole.Rows()
		if err != nil {
			return nil, err
		}
		p.fits = holdsKey(schema, rows.Schema, p.whole.Key)
		if p.fits {
			rows = p.convert(rows, schema)
		}
		table, err := keyed.New(rows, p.whole.Key)
		if err != nil {
			return nil, err
		}
		p.cursors = []*cursor{{table: table}}
		return p.cursors[0], nil
	}

	distance := func(c *cursor) int { return max(c.applied-p.applied, p.applied-c.applied) }
	c := slices.MinFunc(p.cursors, func(a, b *cursor) int { return distance(a) - distance(b) })
	hasRoom := len(p.cursors) < maxCursors && (len(p.cursors)+1)*c.table.Len() <= maxCursorRows
	if distance(c) > nearChanges && hasRoom {
		c = &cursor{c.table.Clone(), c.applied}
		p.cursors = append(p.cursors, c)
	}
	return c, nil
}

// holdsKey reports whether the current columns can hold every past value of a key.
func holdsKey(present, past *column.Schema, key []string) bool {
	return !slices.ContainsFunc(key, func(name string) bool {
		at := ddl.Ordinal(present, name)
		if at < 0 {
			return true
		}
		was := past.Fields[ddl.Ordinal(past, name)].Type
		is := present.Fields[at].Type
		return !was.Equal(is) && !(was.Kind.IsIntegral() && is.Kind == column.BigInt)
	})
}

// move applies or undoes changes until a cursor is at the place.
func (p place) move(c *cursor, schema *column.Schema) error {
	for ; c.applied < p.applied; c.applied++ {
		change, err := p.change(c.applied, schema)
		if err != nil {
			return err
		}
		c.table.Apply(change)
	}
	for ; c.applied > p.applied; c.applied-- {
		c.table.Undo(p.decoded[c.applied-1])
	}
	return nil
}

// change returns change i of the segment, and decodes it on first use.
func (s *segment) change(i int, schema *column.Schema) (*keyed.Change, error) {
	if s.decoded[i] == nil {
		rows, err := s.changes[i].Rows()
		if err != nil {
			return nil, err
		}
		if s.fits {
			rows = s.convert(rows, schema)
		}
		s.decoded[i] = &keyed.Change{Rows: rows, Removed: s.changes[i].Removed}
	}
	return s.decoded[i], nil
}

// timelines has a timeline for each static table that changes row by row or once did, and one for each static table of
// each refreshedTable.
type timelines []*timeline

func (r *Replay) findTimelines(view *history.View) (list timelines) {
	for _, t := range r.Engine.Tables() {
		byRows := slices.Contains(r.declaredByRows, t.Name)
		if t.Kind == ddl.KindStatic && !r.isFixed(t.Name) && (byRows || view.ChangedByRows(t.Name)) {
			list = append(list, r.newTimeline(t.Name, nil))
		}
	}

	for _, x := range r.readers {
		for _, table := range x.statics {
			if r.reads(table) && !r.isFixed(table) {
				list = append(list, r.newTimeline(table, x))
			}
		}
	}
	return list
}

// StartFrom gives the tables that change row by row the rows that they had at an entry, instead of their current ones.
// The branch uses those rows where a table is fixed, or is newer than the views that are fed. If history does not have
// them, the current rows stay.
func (r *Replay) StartFrom(view *history.View, index uint64) {
	for _, name := range r.declaredByRows {
		if !r.reads(name) {
			continue
		}
		if t := r.newTimeline(name, nil); t.follow(view) == nil {
			_ = t.seek(index)
			r.started[name] = t
		}
	}
}

// seek gives the branch the rows that a reading with the given entry and event time joins.
func (list timelines) seek(index uint64, eventTime int64) error {
	for _, t := range list {
		joined := index
		if t.reader != nil {
			joined = t.reader.joinedEntry(eventTime, index)
		}
		if err := t.seek(joined); err != nil {
			return err
		}
	}
	return nil
}

// agree reports whether all tables have the same rows at two entries. After an error it reports false, and leaves it to
// seek to return the error.
func (list timelines) agree(a, b uint64) bool {
	return a == b || !slices.ContainsFunc(list, func(t *timeline) bool {
		atA, errA := t.find(a)
		atB, errB := t.find(b)
		return atA != atB || errA != nil || errB != nil
	})
}
