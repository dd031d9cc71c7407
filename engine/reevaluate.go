package engine

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"signalbox/engine/alert"
	"signalbox/engine/codec"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/stream"
)

// reevaluator evaluates the last reading of each key once more: every second when the rule asks for the time, when a
// static table changed that it reads, and when the rule itself changed.
type reevaluator struct {
	clocked bool
	static  []string // tables
	scans   []*plan.Scan
	marks   []uint32 // of what each scan reads: kept readings begin with it
}

// varies reports whether what a reading says can change while the rule stays as it is.
func (x *reevaluator) varies() bool { return x.clocked || len(x.static) > 0 }

// Bounds of re-evaluation.
const (
	MaxAgain    = 10_000    // readings of a rule in one entry; the others follow with the next ones
	reevalEvery = 1_000_000 // µs, for rules that ask for the time
	reevalPause = 10        // µs, for each reading: with more than 100,000 keys such a rule looks at each less often
)

func newReevaluator(q *plan.Query) *reevaluator {
	x := &reevaluator{clocked: q.Clock != nil}
	for s := range plan.Scans(q.Root) {
		if !s.Stream {
			x.static = append(x.static, s.Table)
			continue
		}
		mark := []byte(s.Table)
		for _, c := range s.Columns {
			mark = append(binary.AppendUvarint(mark, uint64(c)), s.Out.Fields[c].Type.String()...)
		}
		x.scans, x.marks = append(x.scans, s), append(x.marks, uint32(xxh3.Hash(mark)))
	}
	slices.Sort(x.static)
	x.static = slices.Compact(x.static)
	return x
}

// append writes what the rule uses of a reading.
func (x *reevaluator) append(dst []byte, rows *column.Batch, i int) []byte {
	for k, s := range x.scans {
		if !strings.EqualFold(s.Table, rows.Schema.Name) {
			continue
		}
		dst = binary.LittleEndian.AppendUint32(dst, x.marks[k])
		for _, c := range s.Columns {
			dst = codec.AppendCell(dst, rows.Cols[c], i)
		}
		break
	}
	return dst
}

// kept are readings that were kept, as a batch of one source.
func (x *reevaluator) kept(k int, schema *column.Schema, keys []int32, readings [][]byte) ([]int32, *column.Batch) {
	s := x.scans[k]
	b := &column.Batch{Schema: schema, Cols: make([]*column.Column, len(schema.Fields))}
	for _, c := range s.Columns {
		b.Cols[c] = column.New(schema.Fields[c].Type, len(keys))
	}
	var mine []int32
	for i, reading := range readings {
		if binary.LittleEndian.Uint32(reading) != x.marks[k] {
			continue // of another source, or of columns that the rule used before
		}
		r := codec.NewReader(reading[4:], "reading")
		for _, c := range s.Columns {
			b.Cols[c].Append(r.Value(schema.Fields[c].Type))
		}
		mine = append(mine, keys[i])
		b.Len++
	}
	return mine, b
}

// joinedVersion changes with the tables that a rule joins. The rows that it watches are evaluated as they come.
func (e *Engine) joinedVersion(p *rulePipe) (version uint64) {
	if !FeatureIncrementalUpdates.At(e.level) {
		return e.staticVersion(p.Query.Root)
	}
	for _, name := range p.reeval.static {
		if r := e.cat.find(name); r != nil {
			version = version*31 + r.loaded
		}
	}
	return version
}

// repeat evaluates readings of a rule again when it is time.
func (a *alerting) repeat(rule int) error {
	p, e := &a.pipes[rule], a.e
	if !p.reeval.varies() {
		return nil
	}
	progress, now := a.set.Progress(rule), e.now()
	version := e.joinedVersion(p)
	re := alert.Reevaluation{At: now, Oldest: now - e.opt.MaxAlertAge, NoDataAfter: a.sources(rule).noDataAfter}
	switch {
	case version != progress.Version:
		*progress = alert.Progress{Version: version, Began: now, Joined: true}
	case progress.Next > 0 && (progress.Joined || now >= progress.Last+MaxAgain*reevalPause || now < progress.Last):
	case progress.Next == 0 && p.reeval.clocked && (now >= progress.Began+reevalEvery || now < progress.Began):
		*progress = alert.Progress{Version: version, Began: now}
	default:
		return nil
	}
	progress.Last = now
	if re.Joined = ""; progress.Joined {
		re.Joined = strings.Join(p.reeval.static, ", ")
	}
	if p.reeval.clocked {
		re.Oldest = 0 // its age is what the rule asks for
	}
	return a.kept(rule, p, e.cat, func(keys []int32, res *stream.Result) {
		p.charge(e.tick, res)
		e.out.Alerts = append(e.out.Alerts, a.set.Reevaluate(rule, keys, res.Rows, res.From, re)...)
	})
}

// kept runs the next readings that a rule has kept through a pipe, which may be that of its next version.
func (a *alerting) kept(rule int, p *rulePipe, cat *catalog, use func(keys []int32, res *stream.Result)) error {
	var keys []int32
	var readings [][]byte
	a.set.Kept(rule, MaxAgain, func(key int32, reading []byte) { keys, readings = append(keys, key), append(readings, reading) })
	for k, s := range p.reeval.scans {
		r := cat.find(s.Table)
		if r == nil {
			continue
		}
		mine, rows := p.reeval.kept(k, r.Schema, keys, readings)
		if rows.Len == 0 {
			continue
		}
		a.batch[0] = stream.Batch{Rows: rows}
		a.source[0] = stream.Source{Name: r.Name, Batches: a.batch[:]}
		a.entry = stream.Entry{Index: a.e.last, Time: a.e.tick, Clock: a.e.now(), Sources: a.source[:]}
		res, err := p.pipe.Apply(&a.entry)
		if err != nil {
			return err
		}
		use(mine, res)
	}
	return nil
}

// lastDay is how old the last reading of a device may be to start an alert when a rule changes, µs.
const lastDay = 86400 * 1_000_000

// changed judges the last readings by a rule that is new in its place. What changes is in the output of the next entry.
func (a *alerting) changed(rule int) error {
	re := alert.Reevaluation{At: a.e.now(), Oldest: a.e.now() - lastDay, NoDataAfter: a.sources(rule).noDataAfter, Joined: "the rule", Rule: true}
	return a.allKept(rule, &a.pipes[rule], a.e.cat, func(keys []int32, res *stream.Result) {
		a.pending = append(a.pending, a.set.Reevaluate(rule, keys, res.Rows, res.From, re)...)
	})
}

// allKept is kept for all readings at once; the progress of the rule stays as it is.
func (a *alerting) allKept(rule int, p *rulePipe, cat *catalog, use func(keys []int32, res *stream.Result)) error {
	progress := a.set.Progress(rule)
	was := *progress
	defer func() { *progress = was }()
	for progress.Next = 0; ; {
		if err := a.kept(rule, p, cat, use); err != nil || progress.Next == 0 {
			return err
		}
	}
}

// mostForeseen is how many alerts a plan names.
const mostForeseen = 5

// foresee says what changed would do: for which alerts a rule begins to fire, and which end.
func (a *alerting) foresee(p *rulePipe, next *catalog) string {
	for _, name := range p.reeval.static { // the rule would be joined with the old rows
		if was := a.e.cat.find(name); was == nil || !ddl.SameSchema(was.Schema, next.find(name).Schema) {
			return "its effect on current alerts is not known, because the columns of " + name + " change too"
		}
	}
	rule, oldest := a.find(*p.label), a.e.now()-lastDay
	waiting := a.set.Sent(rule, nil, oldest) // for their next reading, because the last one is not kept or lacks a column
	var begin, end []string
	err := a.allKept(rule, p, next, func(keys []int32, res *stream.Result) {
		b, x := a.set.Foresee(rule, &p.Rule.Rule, keys, res.Rows, res.From, oldest)
		begin, end, waiting = append(begin, b...), append(end, x...), waiting-a.set.Sent(rule, keys, oldest)
	})
	if err != nil {
		return "what it makes of the last readings is not known: " + err.Error()
	}
	var parts []string
	for _, x := range []struct {
		what string
		list []string
	}{{"begins for ", begin}, {"ends for ", end}} {
		if more := len(x.list) - mostForeseen; more > 0 {
			x.list = append(slices.Clip(x.list[:mostForeseen]), fmt.Sprintf("%d more", more))
		}
		if len(x.list) > 0 {
			parts = append(parts, x.what+strings.Join(x.list, ", "))
		}
	}
	if len(parts) == 0 {
		parts = []string{"changes no alert now"}
	}
	if waiting > 0 {
		parts = append(parts, fmt.Sprintf("the next readings decide for %d more", waiting))
	}
	return strings.Join(parts, "; ")
}
