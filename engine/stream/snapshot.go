package stream

import (
	"slices"
	"strings"

	"signalbox/engine/column/codec"
	"signalbox/internal/feature"
)

// saveOrLoad saves or loads the state of the pipeline and its operators. The query that loads it may have other filters
// and projections, because those have no state.
func (p *Pipeline) saveOrLoad(f *fields) {
	c := &p.count
	kinds := p.storedNames()

	f.Pass(&p.watermark, &p.ttlTime, &p.index, &p.tick, &p.ended)
	f.Pass(&c.RowsIn, &c.RowsOut, &c.Late, &c.LatePartly, &c.Failed, &c.StateLimited,
		&c.ClosedEvict, &c.Expired, &c.Finals, &c.WindowsEvict, &c.Revised)
	alwaysHadFanOut := feature.At(p.opt.Level).Has(feature.Retractions)
	if alwaysHadFanOut {
		f.Pass(&p.maxFanOut)
	}
	if !p.markFields(f) {
		return
	}

	// The names of the operators get a suffix for each optional part of the state.
	if p.tracksDevices() && len(p.progress) > 0 {
		kinds += level3Suffix
	}
	if p.extendsState() {
		kinds += extendedSuffix
	}
	if p.hasExtension() {
		kinds += extensionSuffix
	}
	if p.countsPerExpansion() {
		kinds += expansionsSuffix
	}
	if p.storesQueues() {
		kinds += queuesSuffix
	}
	if !alwaysHadFanOut && p.corrects(feature.Retractions) {
		kinds += fanOutSuffix
	}
	if p.hasClosedFields() {
		kinds += closedSuffix
	}
	f.Pass(&kinds)

	// A load has just replaced kinds by the stored string, so these suffixes decide which parts follow.
	kinds, hasClosed := strings.CutSuffix(kinds, closedSuffix)
	if hasClosed {
		p.closedFields(f)
	}
	kinds, hasFanOut := strings.CutSuffix(kinds, fanOutSuffix)
	if hasFanOut {
		f.Pass(&p.maxFanOut)
	}
	kinds, f.queues = strings.CutSuffix(kinds, queuesSuffix)
	kinds, hasExpansions := strings.CutSuffix(kinds, expansionsSuffix)
	p.expansionFields(f, hasExpansions)
	kinds, hasExtension := strings.CutSuffix(kinds, extensionSuffix)
	if hasExtension {
		p.extensionFields(f)
	}
	kinds, f.extended = strings.CutSuffix(kinds, extendedSuffix)
	kinds, f.level3 = strings.CutSuffix(kinds, level3Suffix)
	if f.R != nil && kinds != p.storedNames() {
		f.R.Fail("the state is of the operators %s, the query has %s", kinds, p.storedNames())
	}

	for _, op := range p.ops {
		if f.R != nil && f.R.Err() != nil {
			return
		}
		op.saveOrLoad(f)
		if f.R != nil && f.R.Err() == nil {
			p.checkStateLimit(op)
		}
	}

	if f.level3 {
		p.outageFields(f)
	}
}

// markFields saves or loads the marks. It returns false if a loaded state has another number of marks than the query.
func (p *Pipeline) markFields(f *fields) bool {
	stored := slices.DeleteFunc(slices.Clone(p.marks), func(m *mark) bool { return m.derived })
	count := len(stored)
	f.Pass(&count)
	if f.R != nil && !f.fits(count == len(stored)) {
		return false
	}

	for _, m := range p.marks {
		if !m.derived {
			f.Pass(&m.late, &m.evict)
		} else if f.R != nil {
			m.late = m.fromInput(m.inputs[0].late)
			m.evict = m.fromInput(m.inputs[0].evict)
		}
	}
	return true
}

// level3Suffix marks a saved state that has the fields of per-device watermarks. The state itself must say so, because
// it may be read at a higher feature level than it was written.
const level3Suffix = "+devices"

// fanOutSuffix marks a saved state that has maxFanOut although its query was declared before feature.Retractions. The
// level does not tell, because a rerunner keeps a saved state across a rise.
const fanOutSuffix = "+fanout"

// noLock is the lock of a read view that is written before the pipeline continues.
type noLock struct{}

func (noLock) Lock()   {}
func (noLock) Unlock() {}

// Save writes the state of a pipeline at once.
func (p *Pipeline) Save(s *codec.Writer) {
	c := p.ReadView(noLock{})
	c.Write(s)
	c.Release()
}

// storedNames returns the stored names of the stateful operators, by which a load checks that a state fits the query.
func (p *Pipeline) storedNames() string {
	s := ""
	if p.rerun != nil {
		s = "anew "
	}
	for op := range p.statefulOps() {
		s += op.storedName() + " "
	}
	return s
}

// Load reads the state of a pipeline with the same stateful operators.
func (p *Pipeline) Load(d *codec.Reader) {
	f := &fields{R: d}
	p.saveOrLoad(f)
	p.rerun.saveOrLoad(f)
}

// operatorState returns the saved state of the pipeline, without that of the rerunner.
func (p *Pipeline) operatorState() []byte {
	e := new(codec.Writer)
	v := newReadView(noLock{}, p.saveOrLoad)
	v.Write(e)
	v.Release()
	if e.Err() != nil {
		panic(e.Err())
	}
	return e.Take()
}

// restoreOperators builds the operators again, and loads a result of operatorState into them.
func (p *Pipeline) restoreOperators(state []byte) {
	err := p.build()
	if err == nil {
		d := codec.NewReader(state, "rows that count anew")
		p.saveOrLoad(&fields{R: d})
		err = d.End()
	}
	// The same operators have written the state, so an error is a bug.
	if err != nil {
		panic(err)
	}
}
