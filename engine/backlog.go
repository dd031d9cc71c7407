package engine

import (
	"hash/fnv"
	"math"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// In this file, a backlog is a table's record of late rows that wait for a repair; see Backlog. Elsewhere, the word
// also means the readings that an agent delivers after an outage. A table's warning is relation.lateRows, the late rows
// that will not be repaired. Held rows are explained in heldrows.go.

const (
	// BacklogGap (µs) is the distance in event time from which late rows are repaired separately.
	BacklogGap = 3600 * 1_000_000
	// maxBacklogs is how many unclaimed backlogs a table may have. Further rows extend the nearest one.
	maxBacklogs = 16
	// maxBacklogValues bounds the agents of a backlog, its hashes, and the values of each of its Groups.
	maxBacklogValues = 1024
)

// Backlog summarizes late rows of a table that wait for a repair, which is a job that recomputes their time range from
// history. See closedrows.go for the tables that are repaired.
//
// Each missed row is counted either in one backlog of its table or in the table's warning (relation.lateRows). A job
// claims backlogs when it begins, and later rows go to new backlogs. When the job finishes, the part that it could not
// recompute moves to the warning. If it ends without finishing, the backlogs stay for the next job.
type Backlog struct {
	Missed
	Arrived, Updated int64    // when the first and the last row arrived, µs
	Agents           []string // some of the agents that sent the rows, sorted
	// Groups lists the values that the rows have in the columns of Traits.Keys. A column with too many values is
	// omitted.
	Groups []Groups

	// Engine.Backlogs sets Table, and Requested if a stream of that table declares late_data 'repair'.
	Table     string
	Requested bool

	claimed bool
	// hashes identifies the distinct readings, and is sorted. It is nil if they are too many or unknown. It is not
	// stored, so it may decide only when a repair starts.
	hashes []uint64
}

// Repeats reports whether every row of b is known to equal a reading of an earlier backlog.
func (b *Backlog) Repeats(earlier *Backlog) bool {
	return b.hashes != nil && !slices.ContainsFunc(b.hashes, func(hash uint64) bool {
		_, found := slices.BinarySearch(earlier.hashes, hash)
		return !found
	})
}

// addHash adds a reading to the hashes.
func (b *Backlog) addHash(x *stream.Refused) {
	h := fnv.New64a()
	h.Write([]byte(text.RowJSON(x.Schema, x.Row)))
	if i, found := slices.BinarySearch(b.hashes, h.Sum64()); !found {
		b.hashes = slices.Insert(b.hashes, i, h.Sum64())
	}

	if len(b.hashes) > maxBacklogValues {
		b.hashes = nil
	}
}

func (b *Backlog) saveOrLoad(f *codec.Fields) {
	b.Missed.saveOrLoad(f)
	f.Pass(&b.Arrived, &b.Updated, &b.Agents, &b.claimed)
	codec.List(f, &b.Groups, func(g *Groups) { f.Pass(&g.Column, &g.Values) })
}

func (b Backlog) clone() Backlog {
	b.Agents = slices.Clone(b.Agents)
	b.hashes = slices.Clone(b.hashes)
	b.Groups = lists.Map(b.Groups, func(g Groups) Groups { return Groups{g.Column, slices.Clone(g.Values)} })
	return b
}

func cloneBacklogs(list []Backlog) []Backlog { return lists.Map(list, Backlog.clone) }

// Values returns the values that the rows have in a column of their stream, or nil if they may have any value.
func (b *Backlog) Values(column string) []string {
	if i := slices.IndexFunc(b.Groups, func(g Groups) bool { return g.Column == column }); i >= 0 {
		return b.Groups[i].Values
	}
	return nil
}

// merge adds another backlog to b. A column stays in Groups only if both backlogs know its values.
func (b *Backlog) merge(other Backlog) {
	if b.Rows == 0 {
		*b = other.clone()
		return
	}

	b.add(other.Missed)
	b.hashes = nil
	b.Groups = slices.DeleteFunc(b.Groups, func(g Groups) bool { return other.Values(g.Column) == nil })
	for i, g := range b.Groups {
		all := slices.Concat(g.Values, other.Values(g.Column))
		slices.Sort(all)
		b.Groups[i].Values = slices.Compact(all)
	}
}

// missed sums up all late rows that a table lacks, whether or not they wait for a repair.
func (r *relation) missed() Missed {
	all := r.lateRows
	for i := range r.backlogs {
		all.add(r.backlogs[i].Missed)
	}
	return all
}

// lateSource describes the late rows that a table gets from one input.
type lateSource struct {
	schema *column.Schema
	// isStream says that the rows are readings, and not the output of a table or an operator.
	isStream bool
	// streams are the streams behind the input whose late data is repaired.
	streams []*relation
	// keys are the group keys of the table.
	keys []GroupKey
	// ordinal maps GroupKey.InStream to the position of that key in schema.
	ordinal map[string]int
}

// inputsOf names the inputs of a table from which its late rows with a schema may stem.
func (c *catalog) inputsOf(r *relation, schema *column.Schema) []string {
	if input := c.find(schema.Name); input != nil {
		return []string{input.Name}
	}
	return r.Reads // the rows of an operator
}

func (c *catalog) lateSource(streams []*relation, r *relation, schema *column.Schema) *lateSource {
	source := &lateSource{schema: schema, streams: streams}
	input := c.find(schema.Name)
	if input == nil || streams == nil {
		return source
	}

	source.isStream = input.Kind == ddl.KindStream
	source.keys = c.groupKeys(r)
	source.ordinal = map[string]int{}
	for _, key := range source.keys {
		if i := ddl.Ordinal(schema, c.separableBy(input, key.InStream)); i >= 0 {
			source.ordinal[key.InStream] = i
		}
	}
	return source
}

// addToBacklog counts the late row x in the backlog that is nearest to its event time. now is when the row arrived.
func (r *relation) addToBacklog(source *lateSource, x *stream.Refused, now int64) {
	row := Missed{1, x.Time, x.Time}
	for _, s := range source.streams {
		s.repaired.add(row)
	}

	b := r.backlogAt(x.Time)
	if b.Rows == 0 {
		b.Arrived = now
		b.Groups = lists.Map(source.keys, func(key GroupKey) Groups { return Groups{Column: key.InStream} })
	}
	if source.isStream && (b.Rows == 0 || b.hashes != nil) {
		b.addHash(x)
	} else {
		b.hashes = nil
	}

	b.add(row)
	b.Updated = now
	if x.Origin.Agent != "" && len(b.Agents) < maxBacklogValues {
		b.Agents = withValue(b.Agents, x.Origin.Agent)
	}

	// Stop tracking a column if the row has no known value for it, or if the column has too many values.
	kept := b.Groups[:0]
	for _, g := range b.Groups {
		if i, known := source.ordinal[g.Column]; known && i < len(x.Row) && !x.Row[i].Null {
			g.Values = withValue(g.Values, x.Row[i].S)
			if len(g.Values) <= maxBacklogValues {
				kept = append(kept, g)
			}
		}
	}
	b.Groups = kept
}

// withValue inserts a value into a sorted list, unless the list has it already.
func withValue(sorted []string, value string) []string {
	if i, found := slices.BinarySearch(sorted, value); !found {
		return slices.Insert(sorted, i, strings.Clone(value))
	}
	return sorted
}

// backlogAt returns the unclaimed backlog that is nearest to an event time. It starts a new one if none is within
// BacklogGap and the table has room for another.
func (r *relation) backlogAt(t int64) *Backlog {
	var nearest *Backlog
	distance := int64(math.MaxInt64)
	unclaimed := 0
	for i := range r.backlogs {
		b := &r.backlogs[i]
		if b.claimed {
			continue
		}
		unclaimed++
		// d is how far t lies outside the backlog's range. It is 0 or negative for a time inside.
		if d := max(b.From-t, t-b.To); d < distance {
			nearest = b
			distance = d
		}
	}

	if distance <= BacklogGap || unclaimed >= maxBacklogs {
		return nearest
	}
	r.backlogs = append(r.backlogs, Backlog{})
	return &r.backlogs[len(r.backlogs)-1]
}

// Backlogs returns copies of the backlogs of all tables.
func (e *Engine) Backlogs() (all []Backlog) {
	for _, r := range e.cat.list {
		for _, b := range cloneBacklogs(r.backlogs) {
			b.Table = r.Name
			b.Requested = e.cat.repairingStreams(r.Reads) != nil
			all = append(all, b)
		}
	}
	return all
}

// Claim reserves for a job the backlogs of some tables that lie within a period, and merges them into one backlog per
// table. It releases any claim on the other backlogs of these tables.
func (e *Engine) Claim(tables []string, period Period) {
	e.mu.Lock()
	defer e.mu.Unlock()

	for _, name := range tables {
		r := e.cat.find(name)
		if r == nil {
			continue
		}

		var claimed Backlog
		var others []Backlog
		for _, b := range r.backlogs {
			if period.Holds(b.From) && period.Holds(b.To) {
				claimed.merge(b)
			} else {
				b.claimed = false
				others = append(others, b)
			}
		}

		claimed.claimed = claimed.Rows > 0
		if claimed.claimed {
			others = append(others, claimed)
		}
		r.backlogs = others
	}
}

// claimed merges the claimed backlogs of a table and of the tables that it reads.
func (c *catalog) claimed(r *relation) (all Backlog) {
	for _, x := range c.tablesBelow(r) {
		for _, b := range x.backlogs {
			if b.claimed {
				all.merge(b)
			}
		}
	}
	return all
}

// settleBacklogs removes the claimed backlogs of a table. The claimed rows of the table and of its inputs that lie
// outside the repaired period are added to its warning.
func (c *catalog) settleBacklogs(r *relation, repaired Period) {
	left := c.claimed(r).Missed
	if !repaired.Empty() {
		left.remove(repaired)
	}
	r.lateRows.add(left)
	r.backlogs = slices.DeleteFunc(r.backlogs, func(b Backlog) bool { return b.claimed })
}

// GiveUp turns the claimed backlogs of some tables into warnings.
func (e *Engine) GiveUp(tables []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, name := range tables {
		if r := e.cat.find(name); r != nil && r.Kind == ddl.KindStreaming {
			e.cat.settleBacklogs(r, Never())
		}
	}
}

// inheritLateReadings makes the backfill of a new or changed table count the late readings for which other tables were
// repaired.
func (p *Plan) inheritLateReadings() {
	for _, r := range p.next.list {
		if r.Kind != ddl.KindStreaming || r == p.was.find(r.Name) || !r.pipe.Stateful() {
			continue
		}

		streams := p.next.repairingStreams(r.Reads)
		if p.next.repairsByDefault(r, feature.At(p.level)) {
			streams = p.next.streams(r.Reads, nil)
		}
		for _, s := range streams {
			r.extendSorted(s.repaired.Times())
		}
	}
}

// followLateData turns warnings into backlogs when a stream gains late_data 'repair', and backlogs into warnings when
// their table is no longer repaired.
func (p *Plan) followLateData() {
	for _, r := range p.next.list {
		if r.Kind != ddl.KindStreaming {
			continue
		}

		streams := p.next.repairingStreams(r.Reads)
		hasHeldRows := len(r.backlogs) > 0 && streams == nil && p.was.repairingStreams(r.Reads) == nil
		switch features := feature.At(p.level); {
		case streams == nil && p.next.repairsByDefault(r, features):
			// The backlogs stay, and what was reported remains so until a refresh.
		case hasHeldRows && hasHeldRowRepairs(features) && p.next.repairsHeldRows(r):
			// These backlogs are for rows that an agent has held back, and do not depend on late_data. They stay.
		case streams == nil:
			// No stream is repaired, so the backlogs become a warning.
			r.lateRows = r.missed()
			r.backlogs = nil
		case r.lateRows.Rows > 0 && p.was.repairingStreams(r.Reads) == nil:
			for _, s := range streams {
				s.repaired.add(r.lateRows)
			}
			r.backlogs = append(r.backlogs, Backlog{Missed: r.lateRows})
			r.lateRows = Missed{}
		}
	}
}
