package engine

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/engine/column/codec"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// Retire records that a device will not send again. key maps columns of the stream to their values as text.
//
// The device's alerts end, no rule waits for it, and in tables with state_ttl its rows expire with the next Apply. Its
// history stays, and a later reading counts as that of a new device. Retire returns a summary for the user.
func (e *Engine) Retire(stream string, key map[string]string, why string) (string, error) {
	e.mu.Lock()
	defer e.mu.Unlock()

	var expiring, stays, done []string
	for _, name := range e.cat.Readers(stream) {
		switch r := e.cat.find(name); {
		case r.quota.Suspended:
		case r.pipe.Expire(key):
			expiring = append(expiring, r.Name)
		case r.pipe.KeepsForEver(key):
			stays = append(stays, r.Name)
		}
	}

	remembers := e.features().Has(feature.KnownKeys) || (len(expiring) > 0 && e.features().Has(feature.Repairs))
	if r := e.cat.find(stream); r != nil && remembers {
		r.rememberRetired(key)
	}

	if rules := e.retireFromRules(stream, key, why); len(rules) > 0 {
		done = append(done, "these rules no longer watch it: "+strings.Join(rules, ", "))
	}
	if len(expiring) > 0 {
		done = append(done, "its rows leave "+strings.Join(expiring, ", "))
	}
	if len(stays) > 0 {
		done = append(done, fmt.Sprintf("its rows stay in %s: only a table with state_ttl lets rows go", strings.Join(stays, ", ")))
	}

	if len(done) == 0 {
		return "", errcode.Errorf(errcode.NotFound,
			"no table and no rule of %s has this device now. Write its name as the tables show it", stream)
	}
	return strings.Join(done, "; "), nil
}

// retireFromRules ends the alerts of a device, and returns the names of the rules that knew it. A label names the device
// if it has the name of the key's column, or copies that column.
func (e *Engine) retireFromRules(stream string, key map[string]string, why string) []string {
	rules := e.alerts.Retire(stream, key, why, false)
	device := e.traceDevice(Selector{Name: stream, Key: key})
	if device == nil || !e.features().Has(feature.ForgottenAlerts) {
		return rules
	}

	device.eachAlertKey(e, func(rule int, labels map[string]string) {
		ended, name := e.alerts.Set().Forget(rule, labels, e.now(), why)
		e.alerts.Queue(ended)
		if name != "" && !slices.Contains(rules, name) {
			rules = append(rules, name)
		}
	})
	return rules
}

// maxRetirements is how many retired devices a stream remembers.
const maxRetirements = 1024

// retirement keeps a device out of recomputed tables and of the keys that a new rule expects, until it sends again.
type retirement struct {
	columns, values []string
	newest          int64 // the stream's latest event time when the device was retired
}

func (x *retirement) saveOrLoad(f *codec.Fields) { f.Pass(&x.columns, &x.values, &x.newest) }

func (x *retirement) key() map[string]string {
	key := map[string]string{}
	for i, name := range x.columns {
		key[name] = x.values[i]
	}
	return key
}

func (r *relation) rememberRetired(key map[string]string) {
	x := retirement{columns: Selector{Key: key}.names(), newest: r.Newest}
	for _, name := range x.columns {
		x.values = append(x.values, key[name])
	}
	r.forgetRetired(key)
	// Drop the oldest retirement if the list is full.
	r.retired = append(r.retired[max(0, len(r.retired)+1-maxRetirements):], x)
}

// forgetRetired removes the retirements that have all values of a key.
func (r *relation) forgetRetired(key map[string]string) {
	r.retired = slices.DeleteFunc(slices.Clone(r.retired), func(x retirement) bool {
		// Overwriting x's key with the given values changes nothing exactly if x has them all.
		both := x.key()
		maps.Copy(both, key)
		return maps.Equal(both, x.key())
	})
}

// KeepRetired retires devices again in tables that have just got recomputed state. The next Apply removes their rows.
func (e *Engine) KeepRetired(tables []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, name := range tables {
		r := e.cat.find(name)
		for _, s := range e.cat.streams(r.Reads, nil) {
			for _, x := range s.retired {
				r.pipe.ExpireUpTo(x.key(), x.newest)
			}
		}
	}
}
