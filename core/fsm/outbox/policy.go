package outbox

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"signalbox/edge/wire"
	"signalbox/engine/column/codec"
	"signalbox/sinks"
)

// Policy is the part of the leader's settings that determines gaps. It is replicated, so that all nodes record the same
// gaps even if their own settings differ.
type Policy struct {
	MaxBytes int64 // replaces Options.MaxBytes; 0 means that there is no policy
	Sinks    []Selection
}

// Selection is the tables that a sink takes.
type Selection struct {
	Sink   string
	All    bool
	Tables []string
}

func (s *Selection) takes(table string) bool {
	return s.All || slices.ContainsFunc(s.Tables, func(name string) bool { return strings.EqualFold(name, table) })
}

// Fields implements wire.Record.
func (p *Policy) Fields(f *wire.Fields) {
	f.Int(&p.MaxBytes)
	wire.List(f, &p.Sinks, math.MaxInt, "sinks", func(s *Selection) {
		f.String(&s.Sink)
		f.Bool(&s.All)
		f.Strings(&s.Tables)
	})
}

// destination is the replicated state of a sink that the leader writes.
type destination struct {
	Selection
	stamp     sinks.Stamp // the newest stamp that the sink is known to have stored
	rewoundAt uint64      // the entry of the sink's last Rewind, or 0
	resent    []resentRows
}

func (o *Outbox) destination(sink string) *destination {
	if i := slices.IndexFunc(o.destinations, func(d destination) bool { return d.Sink == sink }); i >= 0 {
		return &o.destinations[i]
	}
	return nil
}

// SetPolicy applies a leader's policy. Call it after Register. If a sink newly selects a running table, it gets a
// NewTables gap.
func (o *Outbox) SetPolicy(p Policy, running []sinks.Table) {
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.policyMaxBytes == 0 {
		o.beginJournal()
	}
	o.policyMaxBytes = p.MaxBytes

	for _, s := range p.Sinks {
		d := o.destination(s.Sink)
		if d == nil {
			o.destinations = append(o.destinations, destination{Selection: s})
			continue
		}
		for _, t := range running {
			if s.takes(t.Name) && !d.takes(t.Name) && t.Destinations.In(s.Sink) == "" {
				o.extend(Gap{Sink: s.Sink, Kind: NewTables, UpTo: o.end}).lose(t.Name)
			}
		}
		d.Selection = s
	}
}

// HasPolicy reports whether SetPolicy was called. Only then may Defer, Report and Rewind be used.
func (o *Outbox) HasPolicy() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.policyMaxBytes != 0
}

// MaxBytes returns the bound on the size of the rows: that of the policy if there is one, and otherwise this node's
// own.
func (o *Outbox) MaxBytes() int64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.maxBytes()
}

// OwnMaxBytes is the bound that this node has configured.
func (o *Outbox) OwnMaxBytes() int64 { return o.opts.MaxBytes }

func (o *Outbox) maxBytes() int64 { return cmp.Or(o.policyMaxBytes, o.opts.MaxBytes) }

// policyFields encodes or decodes what SetPolicy adds to a snapshot.
func (o *Outbox) policyFields(f *codec.Fields) {
	f.Pass(&o.policyMaxBytes)
	codec.List(f, &o.destinations, func(d *destination) {
		f.Pass(&d.Sink, &d.All, &d.Tables, &d.stamp.Cluster, &d.stamp.Time, &d.stamp.UpTo, &d.rewoundAt)
		codec.List(f, &d.resent, func(r *resentRows) {
			r.fields(f)
			f.Pass(&r.gap, &r.requested, &r.after, &r.since, &r.stamp)
		})
	})

	codec.List(f, &o.journal, func(j *tableJournal) {
		f.Pass(&j.table, &j.deleted)
		codec.List(f, &j.steps, func(t *tableRows) {
			t.fields(f)
			f.Pass(&t.last)
		})
	})

	for _, g := range o.gaps {
		for i := range g.Spans {
			f.Pass(&g.Spans[i].Position)
		}
	}
	for _, s := range o.rows.segs {
		f.Pass(&s.contents.deferredBy)
	}
}
