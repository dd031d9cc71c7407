package rules

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
)

// reevaluator supports evaluating the last reading of each key again. The alert set keeps these readings in encoded
// form. They are evaluated again every second if the rule calls now(), when a joined static table changes, and when the
// rule itself changes.
type reevaluator struct {
	// clocked says that the rule calls now().
	clocked bool
	// static names the tables that the rule joins, sorted.
	static []string
	join   joinShape

	// scans are the rule's streaming inputs. The next three fields have an element for each of them.
	scans []*plan.Scan
	// read lists the columns that the conditions read.
	read [][]int
	// measured is the result of measuredColumns.
	measured [][]int
	// layoutHashes hash the table name and the scanned columns. A kept reading begins with this hash, so that a reading
	// with another layout is never decoded.
	layoutHashes []uint32
}

// varies reports whether the result for a reading can change while the rule stays the same.
func (x *reevaluator) varies() bool { return x.clocked || x.joins() }

// joins reports whether the rule reads a static table.
func (x *reevaluator) joins() bool { return len(x.static) > 0 }

// Bounds of re-evaluation.
const (
	// MaxAgain is how many kept readings a rule re-evaluates in one entry. The rest follow in the next entries.
	MaxAgain = 10_000
	// reevalEvery is the interval (µs) between two passes over the readings of a rule that calls now().
	reevalEvery = 1_000_000
	// reevalPause is the pause (µs) per reading within such a pass. With more than 100,000 keys, a pass therefore takes
	// longer than reevalEvery.
	reevalPause = 10
)

func newReevaluator(rule *ddl.Rule) *reevaluator {
	x := &reevaluator{clocked: rule.Query.Clock != nil}
	names := rule.NamesRead()
	for s := range plan.Scans(rule.Query.Root) {
		if !s.Stream {
			x.static = append(x.static, s.Table)
			continue
		}

		layout := []byte(s.Table)
		for _, c := range s.Columns {
			layout = append(binary.AppendUvarint(layout, uint64(c)), s.Out.Fields[c].Type.String()...)
		}
		x.scans = append(x.scans, s)
		x.layoutHashes = append(x.layoutHashes, uint32(xxh3.Hash(layout)))
		x.read = append(x.read, columnsRead(s, names))
		x.measured = append(x.measured, measuredColumns(rule, s))
	}

	slices.Sort(x.static)
	x.static = slices.Compact(x.static)
	if x.joins() && len(x.scans) == 1 {
		x.join = shapeOfJoin(rule, x.scans[0])
	}
	return x
}

// scanOf returns the position of the scan that reads these rows, or -1.
func (x *reevaluator) scanOf(rows *column.Batch) int {
	return slices.IndexFunc(x.scans, func(s *plan.Scan) bool { return strings.EqualFold(s.Table, rows.Schema.Name) })
}

// appendReading encodes row i as a kept reading: the layout hash of the scan, and then the scanned columns.
func (x *reevaluator) appendReading(dst []byte, scan int, rows *column.Batch, i int) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, x.layoutHashes[scan])
	for _, c := range x.scans[scan].Columns {
		dst = codec.AppendCell(dst, rows.Cols[c], i)
	}
	return dst
}

// decodeKept decodes the kept readings that belong to scan k. It returns their keys and their rows.
func (x *reevaluator) decodeKept(k int, schema *column.Schema, keys []int32, readings [][]byte) ([]int32, *column.Batch) {
	s := x.scans[k]
	b := &column.Batch{Schema: schema, Cols: make([]*column.Column, len(schema.Fields))}
	for _, c := range s.Columns {
		b.Cols[c] = column.New(schema.Fields[c].Type, len(keys))
	}

	var mine []int32
	for i, reading := range readings {
		if binary.LittleEndian.Uint32(reading) != x.layoutHashes[k] {
			// The reading is from another source, or has the columns of an earlier version of the rule.
			continue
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

// joinedVersion returns a value that changes with the tables that a rule joins. The tables that it watches do not
// count, because their rows are evaluated as they arrive.
func (r *Runner) joinedVersion(p *Rule) (version uint64) {
	if !r.host.Features().Has(feature.IncrementalUpdates) {
		return r.host.Version(p.Query.Root)
	}
	for _, name := range p.reeval.static {
		if table := r.host.Catalog().Running(name); table != nil {
			version = version*31 + table.Loaded()
		}
	}
	return version
}

// reevaluateIfDue evaluates the next kept readings of a rule, if a pass over them is due or under way. A pass covers up
// to MaxAgain readings in each entry.
func (r *Runner) reevaluateIfDue(rule int) error {
	p := &r.rules[rule]
	// Such a rule only watches for silence, and its value is computed when a key falls silent; see Reread.
	onlyValueVaries := p.Expr == "" && !p.reeval.joins() && r.valuesSilence(p)
	if !p.reeval.varies() || onlyValueVaries {
		return nil
	}

	progress := r.set.Progress(rule)
	clock := r.host.Clock()
	now := clock.Now
	version := r.joinedVersion(p)
	re := alert.Reevaluation{At: now, Oldest: now - clock.MaxAge, NoDataAfter: r.sources(rule).noDataAfter}

	// progress.Next is 0 between two passes. A clock that was set back also ends a wait.
	pauseIsOver := now >= progress.Last+MaxAgain*reevalPause || now < progress.Last
	intervalIsOver := now >= progress.Began+reevalEvery || now < progress.Began
	switch {
	case version != progress.Version:
		// A joined table has changed, so start again from the first key.
		*progress = alert.Progress{Version: version, Began: now, Joined: true}
	case progress.Next > 0 && (progress.Joined || pauseIsOver):
		// Continue the current pass.
	case progress.Next == 0 && p.reeval.clocked && intervalIsOver:
		*progress = alert.Progress{Version: version, Began: now}
	default:
		return nil
	}

	progress.Last = now
	if progress.Joined {
		re.Joined = strings.Join(p.reeval.static, ", ")
	}
	if r.tracksResults(p) {
		re.TracksResults = true
		re.Newer = p.reeval.join.newerReadings()
		re.Oldest = now - maxReconsideredAge
	}
	if p.reeval.clocked {
		re.Oldest = 0 // No reading is too old, because its age is what the rule tests.
	}

	return r.evaluateNextKept(rule, p, r.host.Catalog(), func(keys []int32, res *stream.Result) {
		p.Quota.Charge(clock.Tick, res)
		r.emit(r.set.Reevaluate(rule, keys, res.Rows, res.From, re))
	})
}

// evaluateNextKept runs the next MaxAgain kept readings of a rule through the query of p, which may be the rule's next
// version.
func (r *Runner) evaluateNextKept(rule int, p *Rule, catalog Catalog, use func(keys []int32, res *stream.Result)) error {
	var keys []int32
	var readings [][]byte
	r.set.Kept(rule, MaxAgain, func(key int32, reading []byte) {
		keys = append(keys, key)
		readings = append(readings, reading)
	})
	return r.evaluate(p, catalog, keys, readings, use)
}

// evaluate runs the kept readings of some keys through the query of a rule.
func (r *Runner) evaluate(p *Rule, catalog Catalog, keys []int32, readings [][]byte,
	use func(keys []int32, res *stream.Result)) error {
	for k, s := range p.reeval.scans {
		from := catalog.Declared().Find(s.Table)
		if from == nil {
			continue
		}
		mine, rows := p.reeval.decodeKept(k, from.Schema, keys, readings)
		if rows.Len == 0 {
			continue
		}

		res, err := r.apply(p.pipe, from.Name, stream.Batch{Rows: rows}, 0)
		if err != nil {
			return err
		}
		combined := *res
		combined.Rows, combined.From = r.combine(p, res.Rows, res.From)
		use(mine, &combined)
	}
	return nil
}

// maxReconsideredAge is how old (µs) the last reading of a device may be and still start an alert when a rule or a
// joined table changes.
const maxReconsideredAge = 86400 * 1_000_000

// Reconsider evaluates the kept readings with a rule that has just been edited. The resulting transitions appear in the
// output of the next entry.
func (r *Runner) Reconsider(rule int) error {
	now := r.host.Clock().Now
	re := alert.Reevaluation{At: now, Oldest: now - maxReconsideredAge, NoDataAfter: r.sources(rule).noDataAfter,
		Joined: "the rule", Rule: true, TracksResults: r.tracksResults(&r.rules[rule])}
	return r.evaluateAllKept(rule, &r.rules[rule], r.host.Catalog(), func(keys []int32, res *stream.Result) {
		r.Queue(r.set.Reevaluate(rule, keys, res.Rows, res.From, re))
	})
}

// evaluateAllKept is evaluateNextKept for all readings at once. It leaves the progress of the rule unchanged.
func (r *Runner) evaluateAllKept(rule int, p *Rule, catalog Catalog, use func(keys []int32, res *stream.Result)) error {
	// The alert set has only one cursor for each rule, so borrow it and restore it afterwards. Each call below advances
	// progress.Next, which returns to 0 after the last key.
	progress := r.set.Progress(rule)
	was := *progress
	defer func() { *progress = was }()
	for progress.Next = 0; ; {
		if err := r.evaluateNextKept(rule, p, catalog, use); err != nil || progress.Next == 0 {
			return err
		}
	}
}

// maxNamedAlerts is how many alerts Foresee names in each list.
const maxNamedAlerts = 5

// Foresee describes what Reconsider would do: which alerts would begin, and which would end. p is the next version of
// an existing rule.
func (r *Runner) Foresee(p *Rule, next Catalog) string {
	// The trial runs before the commit, so the new rule would be joined with rows that have the old columns.
	for _, name := range p.reeval.static {
		was := r.host.Catalog().Declared().Find(name)
		if was == nil || !ddl.SameSchema(was.Schema, next.Declared().Find(name).Schema) {
			return "its effect on current alerts is not known, because the columns of " + name + " change too"
		}
	}

	rule := r.Find(*p.label)
	oldest := r.host.Clock().Now - maxReconsideredAge
	// waiting ends up as the number of keys that only their next reading can decide, because the last one was not kept
	// or lacks a column.
	waiting := r.set.Sent(rule, nil, oldest)
	var begin, end []string
	err := r.evaluateAllKept(rule, p, next, func(keys []int32, res *stream.Result) {
		b, x := r.set.Foresee(rule, &p.Rule.Rule, keys, res.Rows, res.From, oldest)
		begin, end = append(begin, b...), append(end, x...)
		waiting -= r.set.Sent(rule, keys, oldest)
	})
	if err != nil {
		return "what it makes of the last readings is not known: " + err.Error()
	}

	var parts []string
	for _, x := range []struct {
		what string
		list []string
	}{{"begins for ", begin}, {"ends for ", end}} {
		if more := len(x.list) - maxNamedAlerts; more > 0 {
			x.list = append(slices.Clip(x.list[:maxNamedAlerts]), fmt.Sprintf("%d more", more))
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
