package alert

import (
	"maps"
	"slices"
	"sync"

	"signalbox/engine/column/codec"
	"signalbox/engine/column/cow"
	"signalbox/internal/alerttemplate"
	"signalbox/internal/feature"
)

// ReadView is a copy-on-write snapshot of a Set.
//
// Creating one is cheap, whatever the number of keys, because the keys stay where they are and are read on demand. A
// key that is about to change is first saved, once, together with its neighbours.
//
// A view can be read while the Set keeps changing. The reader holds the lock that was passed to Set.ReadView for one
// slice of keys at a time, and whoever changes the Set must hold the same lock.
type ReadView struct {
	lock  sync.Locker
	rules []*ruleView

	silences    Silences
	lastSilence uint64
	watched     map[string]int64
	version     byte
	features    feature.Set
	limits      alerttemplate.Limits
}

const (
	blockKeys = 8    // keys that are saved at once
	sliceKeys = 1024 // keys that are read under one lock
)

// ruleView is the part of a ReadView for one rule.
type ruleView struct {
	state *ruleState // the rule in whose list of views this one is registered

	// These fields are copied when the view is created.
	def       *compiled
	clock     int64
	since     int64
	declared  int64
	progress  Progress
	agents    []string
	tableRows tableRows // without holders

	// These slices share their arrays with the rule. They are valid for the keys that have not been saved in rows.
	packed       []string
	keys         []key
	texts        []texts
	lastReadings lastReadings

	rows    cow.Rows[[]*keyState] // the saved keys; an element is nil if the view omits the key
	listing bool                  // see Set.ListView
}

// keyState is a self-contained copy of everything that is known about a key.
type keyState struct {
	key
	recovery recovery // what key.outage points to, or zero
	text     texts
	reading  []byte
}

// ReadView returns a snapshot of the Set that is valid until Release. The caller must hold the lock.
func (s *Set) ReadView(lock sync.Locker) *ReadView { return s.view(lock, false) }

// ListView is ReadView for listing alerts and episodes; it cannot be encoded. It omits the keys that have never
// alerted, which are nearly all, so that a slow reader does not end up with a copy of each.
func (s *Set) ListView(lock sync.Locker) *ReadView { return s.view(lock, true) }

func (s *Set) view(lock sync.Locker, listing bool) *ReadView {
	c := &ReadView{lock: lock, silences: s.silences, lastSilence: s.lastSilence, version: versionWith(s.features)}
	c.features = s.features
	c.limits = s.templateLimits()
	if !listing {
		c.watched = maps.Clone(s.watched)
	}

	for _, r := range s.rules {
		x := &ruleView{state: r, def: r.def, clock: r.clock, since: r.timing.Since, declared: r.declared, progress: r.progress,
			agents: r.agents, packed: r.packed, keys: r.keys, texts: r.texts, lastReadings: r.lastReadings, listing: listing,
			rows: cow.New(len(r.keys), blockKeys, func() []*keyState { return make([]*keyState, cow.ChunkRows) })}
		if !listing {
			x.tableRows.byID = maps.Clone(r.rows.byID)
		}

		r.views = append(r.views, x)
		c.rules = append(c.rules, x)
	}
	return c
}

// Release ends the read view. The caller must hold the lock.
func (c *ReadView) Release() {
	for _, x := range c.rules {
		x.state.views = slices.DeleteFunc(x.state.views, func(y *ruleView) bool { return x == y })
	}
	c.rules = nil
}

// save copies the block of key k, unless it is already saved. It must be called before the key changes.
func (c *ruleView) save(k int32) {
	if c.rows.Unsaved(k) {
		chunk, at, from, n := c.rows.Save(k)
		for i := range n {
			chunk[at+i] = c.copyKey(from + i)
		}
	}
}

// copyKey copies the current state of a key from the shared arrays. It returns nil if the view omits the key.
func (c *ruleView) copyKey(k int) *keyState {
	if c.listing && c.keys[k].neverAlerted() {
		return nil
	}

	out := &keyState{key: c.keys[k].clone(), reading: slices.Clone(c.lastReadings.of(int32(k)))}
	if out.outage != nil {
		out.recovery = *out.outage
	}
	if out.key.text >= 0 {
		out.text = c.texts[out.key.text].clone()
	}
	return out
}

func (k *key) neverAlerted() bool {
	return k.seq == 0 && k.Emitted() == inactive && (k.outage == nil || k.outage.publishedPast() == nil)
}

// detachViews leaves the current arrays to the open read views, and gives the rule its own copies. It must be called
// before keys are renumbered or handed to another rule.
func (r *ruleState) detachViews() {
	if len(r.views) == 0 {
		return
	}
	r.views = nil
	r.copyKeys()
}

// copyKeys replaces the rule's keys, texts and kept readings with deep copies.
func (r *ruleState) copyKeys() {
	r.keys, r.packed = slices.Clone(r.keys), slices.Clone(r.packed)
	r.texts, r.lastReadings = slices.Clone(r.texts), r.lastReadings.clone()
	for i := range r.texts {
		r.texts[i] = r.texts[i].clone()
	}
	for i := range r.keys {
		r.keys[i] = r.keys[i].clone()
	}
}

// each calls f for the keys in order, without holding the lock during the calls. f must not retain x.
func (c *ruleView) each(lock sync.Locker, f func(packed string, x *keyState)) {
	slice := make([]*keyState, 0, min(sliceKeys, len(c.keys)))
	for from := 0; from < len(c.keys); from += sliceKeys {
		slice = c.readSlice(lock, slice[:0], from)
		for i, x := range slice {
			if x != nil {
				f(c.packed[from+i], x)
			}
		}
	}
}

// readSlice appends up to sliceKeys keys to out, starting at from. It holds the lock meanwhile.
func (c *ruleView) readSlice(lock sync.Locker, out []*keyState, from int) []*keyState {
	lock.Lock()
	defer lock.Unlock()
	for k := from; k < min(len(c.keys), from+sliceKeys); k++ {
		if chunk, at, ok := c.rows.Saved(k); ok {
			out = append(out, chunk[at])
			continue
		}
		out = append(out, c.copyKey(k))
	}
	return out
}

// Encode appends the rules and their state to dst. Equal states give equal bytes.
func (c *ReadView) Encode(dst []byte) []byte {
	return codec.Appended(append(dst, c.version), func(f *codec.Fields) {
		codec.List(f, &c.rules, func(x **ruleView) {
			r := *x
			if r.listing {
				panic("alert: a ListView omits keys and cannot be encoded; use ReadView")
			}

			r.def.Rule.fields(f, c.version)
			f.Pass(&r.clock, &r.since)
			if c.version >= 6 {
				f.Pass(&r.declared)
			}
			r.progress.fields(f)
			f.Pass(&r.agents)
			if c.version >= 9 {
				r.tableRows.fields(f)
				r.def.heir.fields(f)
			}

			f.W.Int(len(r.keys))
			r.each(c.lock, func(packed string, x *keyState) {
				f.W.String(packed)
				x.fields(f, c.version)
			})
		})

		c.silences.fields(f, &c.lastSilence, c.version)
		if c.version >= 6 {
			watchedFields(f, c.watched)
		}
	})
}

// noLock is for a read view that is read before anything changes.
type noLock struct{}

func (noLock) Lock()   {}
func (noLock) Unlock() {}

// withView calls f with a read view of the current state.
func (s *Set) withView(f func(c *ReadView)) {
	c := s.ReadView(noLock{})
	f(c)
	c.Release()
}
