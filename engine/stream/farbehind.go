package stream

// A table with a short allowed_lateness waits for a delayed agent, so that its readings still count. Waiting for one
// that is far behind would stop the results of all other devices. The table passes such an agent instead, and extends
// its lateness by as much as it has run ahead: it takes the readings that it would have taken by waiting.

// maxExtendedLateness (µs) bounds allowed_lateness plus that extension. Older readings are late. It is what a table has
// by default, so such tables can take all revisions of one that is extended.
const maxExtendedLateness = DefaultHorizon

// extension is the time (µs) that is added to allowed_lateness. It grows no faster than the watermark, so a window
// that is forgotten never opens again. It is zero, and not stored, unless an agent has had ReasonFarBehind.
type extension struct {
	current     int64 // belongs to Pipeline.wm
	late, evict int64 // belong to those of each mark
}

func (x *extension) advance() {
	x.late = x.evict
	x.evict = x.current
}

func (x *extension) at(when phase) int64 {
	if when == beforeEntry {
		return x.late
	}
	return x.evict
}

// ExtendedLateness is by how much (µs) the table exceeds its allowed_lateness for agents that are far behind.
func (p *Pipeline) ExtendedLateness() int64 { return max(p.extension.current, p.extension.late) }

// lead is how far the sources have run ahead; see scanOp.lead.
func (p *Pipeline) lead() (most int64) {
	for _, sc := range p.scans {
		most = max(most, sc.lead)
	}
	return most
}

// extend sets the extension for the watermark that is about to replace p.wm.
func (p *Pipeline) extend(next int64) {
	lead := p.lead()
	if lead == 0 || next == noMark {
		p.extension.current = 0
		return
	}
	ifWaiting := max(p.wm-p.extension.current, p.nextWatermark(lead))
	p.extension.current = max(0, min(next-ifWaiting, maxExtendedLateness-p.opt.Table.AllowedLateness))
}

// extensionSuffix marks a state that has extensionFields.
const extensionSuffix = "+lead"

func (p *Pipeline) hasExtension() bool { return p.extension != extension{} || p.lead() != 0 }

func (p *Pipeline) extensionFields(f *fields) {
	f.Pass(&p.extension.current, &p.extension.late, &p.extension.evict)
	for _, sc := range p.scans {
		f.Pass(&sc.lead)
	}
}
