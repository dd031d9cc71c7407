package alert

import (
	"slices"
	"strings"

	"signalbox/engine/column/codec"
)

// Before feature.AlertDefaults, the devices of a rule without by shared one alert. When the level rises, the rule gets
// an alert for each device, and an active shared alert is handed over. It waits under a key without values until a device
// meets the condition, which continues it under the same ID. Further devices whose first reading meets the condition
// join its episode without a notification.
//
// Receivers go on seeing one alert. It keeps its labels too, because Alertmanager and MQTT topics identify it by them.
// That lasts only until a reading of any device would have cleared the shared alert, because the next device to meet the
// condition would then have notified. From then on no device joins, and receivers hear of those that have joined.

// claimTime is how long (µs) a firing shared alert outlasts a reading that clears it. That reading may be from another
// device than the one that the alert is about.
const claimTime = minute

// InheritedReason is the reason of a transition with which a device joins the episode of a shared alert.
const InheritedReason = "it continues the alert that the devices of its rule had shared"

// outlastsShared is the reason with which such a device is reported after all.
const outlastsShared = "it goes on after the alert that the devices of its rule had shared"

// heir is the key that has the ID and the labels of the shared alert, until its episode is over.
type heir struct {
	packed string
	id     string // "" if there is no heir

	// shown has the values of the by columns that the templates of the shared alert had. They apply until a device
	// continues it.
	shown []Label
	// joined is set while there may be devices that have joined the episode, and of which receivers have not heard.
	joined bool
	// cleared is set once a reading would have cleared the shared alert.
	cleared bool
}

func (h *heir) fields(f *codec.Fields) {
	f.Pass(&h.packed, &h.id, &h.joined, &h.cleared)
	labelFields(f, &h.shown)
}

// is reports whether a packed key is that of the heir.
func (h *heir) is(packed string) bool { return h.id != "" && packed == h.packed }

// setHeir changes a copy of the rule's definition, because read views share the original.
func (r *ruleState) setHeir(h heir) {
	c := *r.def
	c.heir = h
	r.def = &c
}

func (r *ruleState) setJoined(joined bool) {
	h := r.def.heir
	h.joined = joined
	r.setHeir(h)
}

// unassigned returns the packed key under which the shared alert waits.
func (r *ruleState) unassigned() string { return strings.Repeat("\x00", len(r.def.by)) }

// isUnclaimed reports whether key k is that of a shared alert which no device has continued. It stands for no device.
func (r *ruleState) isUnclaimed(k int32) bool {
	return r.def.heir.is(r.packed[k]) && r.packed[k] == r.unassigned()
}

// takeShared takes over the active alert of a rule that has only gained its default by, and reports whether it did.
func (r *ruleState) takeShared(old *ruleState) bool {
	gainsKey := r.def.ByDevice && len(old.def.by) == 0 && len(Changes(old.def.Rule, r.def.Rule)) == 0
	if !gainsKey || len(old.keys) != 1 || !old.keys[0].Active() {
		return false
	}

	h := heir{packed: r.unassigned(), id: old.def.id(old.packed[0])}
	for i, value := range old.peekTexts(0).extra {
		if name := old.def.extra[i]; slices.Contains(r.def.by, name) {
			h.shown = append(h.shown, Label{name, value})
		}
	}

	r.set = old.set
	r.position = old.position
	r.adopt(old)
	r.setHeir(h)
	r.packed = []string{r.unassigned()}
	r.index = map[string]int32{r.unassigned(): 0}
	r.update(0, func(a instance) { a.storeReading(nil, true) })
	return true
}

// mayClaim reports whether key k can be the device of the shared alert, as far as its templates have shown that device.
func (r *ruleState) mayClaim(k int32) bool {
	labels := r.def.byLabels(r.packed[k])
	return !slices.ContainsFunc(r.def.heir.shown, func(l Label) bool { return !slices.Contains(labels, l) })
}

// handOver lets the key k take part in the shared alert, before it evaluates a reading with the given conditions.
func (r *ruleState) handOver(k int32, cond, resolve tri, now int64) {
	from, exists := r.index[r.def.heir.packed]
	if !exists || !r.keys[from].Active() || from == k {
		return
	}

	if h := r.def.heir; !h.cleared && !r.timing.IsEvent() && r.clearsShared(from, cond, resolve) {
		h.cleared = true
		r.setHeir(h)
	}

	waits := r.isUnclaimed(from)
	isNew := r.keys[k].decided == 0 && r.keys[k].seq == 0
	switch {
	case cond == yes && r.keys[k].seq == 0 && waits && r.mayClaim(k):
		r.update(k, func(a instance) { a.copyAlert(from) })
		r.keys[k].seq = r.keys[from].seq
		h := r.def.heir
		h.packed, h.shown = r.packed[k], nil
		r.setHeir(h)
		r.update(from, func(a instance) {
			*a.key = key{machine: newMachine(), queued: a.queued, text: a.text}
			*a.texts() = texts{}
		})
	case cond == yes && isNew && !r.def.heir.cleared && r.keys[from].Phase() == firing:
		r.active++
		r.update(k, func(a instance) {
			a.copyAlert(from)
			a.announce(now, InheritedReason)
		})
		r.copySilences(r.def.heir.id, r.def.id(r.packed[k]))
		r.setJoined(true)
	case cond != yes && waits:
		r.update(from, func(a instance) { a.clearShared(cond, resolve, now) })
	}
}

// reportJoined reports the devices that have joined the shared alert and still fire, once that alert is over or would
// be. Its acknowledgement ends with it.
func (r *ruleState) reportJoined() {
	h := &r.def.heir
	if !h.joined {
		return
	}
	if k, exists := r.index[h.packed]; exists && h.id != "" && !h.cleared && r.keys[k].Active() {
		return
	}

	r.setJoined(false)
	r.updateAll(func(k *key) bool { return !k.Over() }, func(a instance) {
		if a.peekTexts().why == InheritedReason {
			a.texts().ack = nil
			a.report(a.Last(), outlastsShared)
		}
	})
}

// clearsShared reports whether a reading with the given conditions clears the shared alert, which has key k.
func (r *ruleState) clearsShared(k int32, cond, resolve tri) bool {
	if r.timing.Resolves && r.keys[k].Phase() == firing {
		return resolve == yes
	}
	return cond == no
}

// clearShared applies a reading that does not meet the condition to a shared alert that no device has claimed.
func (a instance) clearShared(cond, resolve tri, now int64) {
	w := &a.rule.timing
	switch {
	case !a.rule.clearsShared(a.k, cond, resolve):
	case a.State() != firing:
		a.end(now, "no device meets the condition")
	case !w.IsEvent():
		a.forgetPast()
		a.Read(now+claimTime, cond, resolve, false, w)
	}
}

// copyAlert gives a key the episode and the acknowledgement of another one.
func (a instance) copyAlert(from int32) {
	source := &a.rule.keys[from]
	a.machine = source.Checkpoint(a.Last(), &a.rule.timing)
	tx := a.rule.peekTexts(from).clone()
	*a.texts() = tx
	a.forgetPast()
}

// copySilences repeats the silences of one alert ID for another.
func (r *ruleState) copySilences(from, to string) {
	s := r.set
	for _, x := range s.silences {
		i := slices.IndexFunc(x.Match, func(m Matcher) bool { return m.Name == alertIDMatcher && m.Op == "=" && m.Value == from })
		if i < 0 || len(s.silences) >= MaxSilences {
			continue
		}

		s.lastSilence++
		x.ID = s.lastSilence
		x.Match = slices.Clone(x.Match)
		x.Match[i].Value = to
		s.silences = append(slices.Clip(s.silences), x)
	}
}
