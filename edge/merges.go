package edge

import (
	"cmp"
	"path/filepath"
	"reflect"

	"signalbox/edge/reduce"
	"signalbox/edge/wire"
	"signalbox/internal/statefile"
)

// The core says which streams it merges (see wire.Merges), and that decides whether the SQL keeps late samples by
// default. The agent stores the answer, because it may start without a network. Until it has one, no stream counts as
// merged.

func (r *reducer) mergesFile() string { return filepath.Join(r.cfg.DataDir, "merges.json") }

func (r *reducer) loadMerges() {
	var err error
	if r.merges, err = statefile.Read[wire.Merges](r.mergesFile()); err != nil {
		r.log.Warn("reduce: late samples may be dropped until the core is reached", "error", err)
	}
}

// takeMerges adopts what the core has sent. If that changes the policy, it installs the program again.
func (r *reducer) takeMerges(m *wire.Merges) {
	if r == nil || reflect.DeepEqual(*m, r.merges) {
		return
	}

	before, _ := r.program.LatePolicy(&r.merges)
	r.merges = *m
	var now string
	now, r.whyDropped = r.program.LatePolicy(m)
	if now != before {
		r.next = cmp.Or(r.next, r.program)
	}

	r.appends <- func() {
		if err := statefile.Write(r.mergesFile(), m); err != nil {
			r.log.Warn("reduce: after a restart, late samples may be dropped until the core is reached", "error", err)
		}
	}
}

// appendSetting writes the program's setting to the journal, with the default of late spelled out. A replay then treats
// late samples as the first run did, also in an earlier release.
func (r *reducer) appendSetting() {
	setting := r.program.Setting
	setting.Late, r.whyDropped = r.program.LatePolicy(&r.merges)
	r.append(&reduce.Entry{Setting: &setting}, nil)
}
