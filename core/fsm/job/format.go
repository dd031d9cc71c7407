package job

import (
	"math"
	"slices"

	"signalbox/core/history"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/internal/feature"
)

// level3Fields encodes or decodes the fields that a job has at feature level 3.
func (j *Job) level3Fields(f *wire.Fields) {
	flushing := j.Phase == Flushing
	wire.Uint(f, &j.Index, &j.Beat, &j.Mark, &j.Ordered)
	f.Bool(&j.RowsOnly)
	f.String(&j.Owner)
	f.Int(&j.Read.From)
	f.Strings(&j.Fixed)
	f.Bool(&flushing)

	wire.List(f, &j.Tables, math.MaxInt, "tables", func(t *Table) {
		backfillFields(f, &t.Backfill)
		f.Bool(&t.Evicted)
		f.Bool(&t.Existed)
	})

	wire.List(f, &j.held, math.MaxInt, "pieces", f.Bytes)
	wire.List(f, &j.revised, math.MaxInt, "rows", func(id *engine.RowID) { f.Fixed(id[:]) })

	if j.ID == 0 && j.Legacy() { // the job is being decoded
		j.fromLevel3()
		j.Phase = Writing
	}
	if flushing {
		j.Phase = Flushing
	}
}

func backfillFields(f *wire.Fields, b *engine.Backfill) {
	f.String(&b.Table, &b.Column)
	f.Int(&b.Since, &b.From, &b.To, &b.AddBefore)
	f.Bool(&b.Overlay)
}

// Fields implements wire.Record. The job must be the last part of its log item, because the fields of
// feature.RecomputeJobs are recognized by what is left.
func (j *Job) Fields(f *wire.Fields) {
	j.level3Fields(f)
	if f.More(!j.Legacy()) {
		j.level4Fields(f)
	}
}

// level4Fields encodes or decodes the fields that feature level 4 and the later levels add.
func (j *Job) level4Fields(f *wire.Fields) {
	r := &j.Request
	wire.Uint(f, &j.ID)
	wire.Uint(f, &j.Phase)

	// The stored cause also carries flags that announce the optional fields.
	cause := r.Cause
	if slices.ContainsFunc(j.Tables, Table.needsLevel5) {
		cause |= hasLevel5Fields
	}
	if j.FromStored || slices.ContainsFunc(j.Tables, func(t Table) bool { return t.Retimed != nil }) {
		cause |= hasLevel6Fields
	}
	if j.Compares() {
		cause |= hasLevel8Fields
	}
	if r.CurrentRows {
		cause |= joinsCurrentRows
	}
	wire.Uint(f, &cause)
	r.Cause = cause &^ (hasLevel5Fields | hasLevel6Fields | hasLevel8Fields | joinsCurrentRows)
	r.CurrentRows = cause&joinsCurrentRows != 0
	if j.Phase > Flushing || r.Cause > Repair {
		f.Fail("a job with phase %d and cause %d", j.Phase, r.Cause)
	}

	f.String(&j.Token, &r.Stream, &j.Groups.Column)
	f.Int(&j.Began, &r.Range.From, &r.Range.To, &j.Read.To, &j.Sorted.From, &j.Sorted.To)
	f.Bool(&j.Changed)
	f.Bool(&j.ChangedOnly)
	for _, list := range []*[]string{&r.Tables, &j.Reads, &j.Writes, &j.Groups.Values} {
		f.Strings(list)
	}
	j.Progress.fields(f)

	for i := range j.Tables {
		t := &j.Tables[i]
		f.String(&t.GroupColumn)
		f.Int(&t.Graft.From, &t.Graft.To)
	}
	wire.List(f, &j.Sources, math.MaxInt, "tables", func(s *Source) {
		backfillFields(f, &s.Backfill)
		f.Int(&s.Oldest)
	})

	for i := 0; cause&hasLevel5Fields != 0 && i < len(j.Tables); i++ {
		j.Tables[i].level5Fields(f)
	}
	if cause&hasLevel6Fields != 0 {
		j.level6Fields(f)
	}
	if cause&hasLevel8Fields != 0 {
		wire.List(f, &j.compared, math.MaxInt, "tables", func(c *comparison) { c.fields(f) })
	}
}

// level6Fields encodes or decodes FromStored and each table's Retimed.
func (p *Pass) level6Fields(f *wire.Fields) {
	f.Bool(&p.FromStored)
	for i := range p.Tables {
		t := &p.Tables[i]
		retimed := t.Retimed != nil
		f.Bool(&retimed)
		if !retimed {
			continue
		}

		if t.Retimed == nil { // the table is being decoded
			t.Retimed = &engine.Period{}
		}
		f.Int(&t.Retimed.From)
	}
}

// These flags are stored in the upper bits of the encoded Cause. Fields.More cannot detect the optional fields, because
// other fields may follow a job.
const (
	hasLevel5Fields Cause = 1 << 6
	hasLevel6Fields Cause = 1 << 5
	hasLevel8Fields Cause = 1 << 4

	joinsCurrentRows Cause = 1 << 3 // from feature.CurrentRows on
)

func (t Table) needsLevel5() bool { return t.Spared != nil || t.Shift != 0 }

// level5Fields encodes or decodes Shift and Spared.
func (t *Table) level5Fields(f *wire.Fields) {
	f.Int(&t.Shift)
	partitioned := t.Spared != nil
	f.Bool(&partitioned)
	if !partitioned {
		return
	}

	if t.Spared == nil { // the table is being decoded
		t.Spared = &engine.Spared{}
	}
	wire.List(f, &t.Spared.Keys, math.MaxInt, "columns", func(k *engine.GroupKey) { f.String(&k.InStream, &k.InTable) })
	wire.List(f, &t.Spared.List, math.MaxInt, "partitions", func(k *engine.SparedKey) {
		key := []byte(k.Key)
		f.Bytes(&key)
		if k.Key != string(key) { // only decoding may write to k
			k.Key = string(key)
		}
		f.Int(&k.Before)
	})
}

func (p *Progress) fields(f *wire.Fields) {
	wire.Uint(f, &p.Readings, &p.Total)
	f.Int(&p.At)
}

// Fields implements wire.Record.
func (s *Step) Fields(f *wire.Fields) {
	wire.Uint(f, &s.ID, &s.Beat)
	f.String(&s.Owner)
	wire.Uint(f, &s.Op)

	switch s.Op {
	case OpBegin:
		wire.Uint(f, &s.Base)
		s.Job.Fields(f)
	case OpBeat:
		s.Progress.fields(f)
	case OpCompare:
		s.Comparison.fields(f)
	case OpFinish:
		wire.List(f, &s.Repairs, math.MaxInt, "tables", func(r *engine.Repair) {
			f.String(&r.Table)
			f.Int(&r.Range.From, &r.Range.To, &r.Sorted.From, &r.Sorted.To)
			wire.Uint(f, &r.Missed)
			f.Bool(&r.Edits)
		})
	default:
		f.Rest(&s.Piece)
	}
}

// Capture returns a copy that may be encoded while the set changes.
func (s *Set) Capture() Set {
	out := Set{canceled: s.canceled, marked: s.marked.capture()}
	for _, j := range s.List() {
		j.tail = j.tail.capture()
		out.jobs = append(out.jobs, &j)
	}
	return out
}

// MarkFields encodes or decodes the tail of feature levels 2 and 3, for a snapshot.
func (s *Set) MarkFields(f *wire.Fields) { tailFields(f, &s.marked) }

// Fields encodes or decodes the jobs, for a snapshot at this feature level. Only the result of Capture may be encoded.
func (s *Set) Fields(f *wire.Fields, level int) {
	if !feature.At(level).Has(feature.RecomputeJobs) {
		// The older levels store exactly one job, which is empty if there is none.
		only := &Job{}
		if len(s.jobs) > 0 {
			only = s.jobs[0]
		}
		only.level3Fields(f)
		if only.ID != 0 {
			s.jobs = []*Job{only}
		}
		return
	}

	wire.List(f, &s.canceled, maxCanceled, "jobs", func(id *uint64) { wire.Uint(f, id) })
	wire.List(f, &s.jobs, MaxJobs, "jobs", func(j **Job) {
		if *j == nil { // the job is being decoded
			*j = &Job{}
		}
		f.Nested("job", *j)
		tailFields(f, &(*j).tail)
		if t := (*j).tail; t != nil {
			wire.Uint(f, &t.logged)
		}
		if feature.At(level).Has(feature.TableUpgrades) {
			f.Strings(&(*j).renumbered)
		}
	})
}

// tailFields encodes a captured tail, or decodes a tail if *tail is nil.
func tailFields(f *wire.Fields, tail **Tail) {
	present := *tail != nil
	f.Bool(&present)
	if !present {
		return
	}

	var entries []byte
	t := *tail
	if t == nil { // the tail is being decoded
		t = &Tail{}
	} else if text, err := t.view.Encode(nil); err == nil {
		entries = text
	} else {
		t.over = true
	}

	f.String(&t.mark)
	wire.Uint(f, &t.from)
	f.Bool(&t.over)
	f.Bytes(&entries)
	if *tail != nil {
		return
	}

	read, err := history.DecodeTail(entries)
	if err != nil {
		f.Fail("%v", err)
		return
	}
	t.entries = *read
	*tail = t
}
