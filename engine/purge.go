package engine

import (
	"regexp"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/plan/key"
	"signalbox/engine/plan/lineage"
	"signalbox/internal/feature"
)

// A purge deletes one device, given by the values of its key columns, from the whole engine. Package lineage traces
// those columns through the queries. A table "carries" the key if it has a copy of each key column, so that the
// device's rows can be found in it.

// Footprint lists where a device has left data.
type Footprint struct {
	Tables []Selector // the tables that carry the device's key
	Rules  []Selector // the rules that alert by the device's key
	// Mixed lists the tables that combine the device with others, in dependency order. Only recomputing them removes
	// it.
	Mixed []string

	Rows    []int // the number of rows in memory, for each of Tables
	Alerts  int   // the number of active or past alerts
	Refused int   // the number of rows in $late and $rejected
	Held    bool  // whether an open window or other state has data of the device
}

// purge is a device that is being removed from an engine.
type purge struct {
	lineage.Device
	Selector
	// relations says how the device's stream, and each table that reads it, depends on the device.
	relations map[*relation]lineage.Rows
	// deleted has the deletions from append-only tables. Their readers cannot take deletions, so finishPurge adds these
	// to the output only after all tables and rules have run.
	deleted []Changes
}

// traceDevice follows a device through all tables. It returns nil if the stream or a key column is not declared.
func (e *Engine) traceDevice(device Selector) *purge {
	return e.traceRetracting(device, func(*relation) bool { return true })
}

// traceRetracting is traceDevice, but only the tables that pass a test correct themselves when an input deletes rows.
func (e *Engine) traceRetracting(device Selector, retracts func(*relation) bool) *purge {
	s := e.cat.find(device.Name)
	if s == nil || s.Kind != ddl.KindStream {
		return nil
	}
	columns, values := device.resolve(s.Schema)
	if columns == nil {
		return nil
	}

	// In the stream itself, each key column is its own only copy: the ordinals [2, 5] become [[2], [5]].
	source := lineage.Rows{Copies: slices.Collect(slices.Chunk(columns, 1))}
	p := &purge{Selector: device, relations: map[*relation]lineage.Rows{s: source}}
	p.Device = lineage.Device{Values: values, Scan: func(scan *plan.Scan) lineage.Rows {
		rows := p.relations[e.cat.find(scan.Table)]
		rows.Mixed = !rows.Separable()
		rows.Retracts = scan.Live || !scan.Stream
		return rows
	}}

	for _, name := range e.cat.Readers(s.Name) {
		r := e.cat.find(name)
		rows := lineage.Of(r.Query.Root, func(scan *plan.Scan) lineage.Rows {
			input := p.Scan(scan)
			input.Retracts = input.Retracts && retracts(r)
			return input
		})
		rows.Retracts = rows.Retracts && !r.pipe.HasClosedPeriods()
		p.relations[r] = rows
	}
	return p
}

// hasAllRowsInState reports whether a table's state is sure to agree with its rows. That is not so for the rows of past
// periods, which a repair or an import replaces without touching the state.
func (c *catalog) hasAllRowsInState(r *relation) bool {
	class := c.classes[r]
	hasPeriods := class.Time.Column != "" || (class.Depends == ddl.OnOwnTime && class.Rows != ddl.OfPresent)
	return !class.Windowed || !hasPeriods
}

// keyIn returns the device's key under the column names of a relation, or nil if the relation does not carry it.
func (p *purge) keyIn(r *relation) map[string]string {
	columns := p.relations[r].Key()
	if columns == nil {
		return nil
	}
	key := map[string]string{}
	for i, c := range columns {
		key[r.Schema.Fields[c].Name] = p.Values[i]
	}
	return key
}

// Footprint finds the data of one device of a stream. It changes nothing.
func (e *Engine) Footprint(device Selector) (f Footprint) {
	e.mu.Lock()
	defer e.mu.Unlock()

	p := e.traceDevice(device)
	if p == nil {
		return f
	}

	certain := e.traceRetracting(device, e.cat.hasAllRowsInState)
	for _, name := range e.cat.Readers(device.Name) {
		r := e.cat.find(name)
		if key := p.keyIn(r); key != nil {
			f.Tables = append(f.Tables, Selector{r.Name, key})
			f.Rows = append(f.Rows, p.deletions(r).Rows.Len)
		}
		if !certain.relations[r].Separable() {
			f.Mixed = append(f.Mixed, r.Name)
		}
		f.Held = f.Held || r.pipe.Holds(&p.Device)
	}

	p.eachAlertKey(e, func(rule int, labels map[string]string) {
		f.Rules = append(f.Rules, Selector{e.alerts.Rules()[rule].ID(), labels})
		f.Alerts += e.alerts.Set().Count(rule, labels)
	})

	mentioned := p.refusedMatcher(e)
	for _, r := range []*ring{e.rejected, e.cat.find(device.Name).late} {
		f.Refused += len(r.rows) - len(slices.DeleteFunc(slices.Clone(r.rows), mentioned))
	}
	return f
}

// Purge deletes a device by key: its state, result rows, alerts, and late or rejected readings. Rows of other devices
// keep their values, and the tables in Footprint.Mixed must be recomputed.
//
// The next Apply completes the purge and emits the deletions. That entry must bring no readings, and must precede the
// next snapshot. Earlier plans become outdated.
func (e *Engine) Purge(device Selector) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.traceDevice(device)
	if p == nil {
		return
	}

	e.purging = p
	e.cat.find(device.Name).forgetRetired(device.Key)
	e.version++
	for _, name := range e.cat.Readers(device.Name) {
		if r := e.cat.find(name); !r.quota.Suspended {
			r.pipe.Purge(&p.Device)
		}
	}

	p.eachAlertKey(e, func(rule int, labels map[string]string) {
		e.alerts.Queue(e.alerts.Set().Erase(rule, labels, e.now()))
	})
}

// RecomputedReaders returns the updating tables that may be recomputed because of a purge in the stream source, or an
// edit of the table source. It omits the tables that could change for another reason in the same entry: those that
// follow the clock or have a postponed recomputation. Call it before Purge.
func (e *Engine) RecomputedReaders(source string) (tables []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	isThrottled := func(x *ddl.Relation) bool {
		pipe := e.cat.find(x.Name).pipe
		return pipe != nil && pipe.IsThrottled()
	}

	for _, name := range e.cat.Readers(source) {
		r := e.cat.find(name).Relation
		if r.Changelog != plan.Upsert || e.cat.ChangesWithTime(r) {
			continue
		}
		if !slices.ContainsFunc(e.cat.Dependencies([]string{name}), isThrottled) {
			tables = append(tables, name)
		}
	}
	return tables
}

// deletions returns a deletion for each of the device's rows that a table has in memory.
func (p *purge) deletions(r *relation) Changes {
	return p.ofDevice(r, r.resultRows()).asDeletions()
}

// ofDevice selects the device's rows among some rows of a table.
func (p *purge) ofDevice(r *relation, all Changes) Changes {
	return all.Pick(key.Match(all.Rows, p.relations[r].Key(), p.Values))
}

// purgeResults deletes the result rows of a device that the table's operators have not retracted themselves.
func (e *Engine) purgeResults(r *relation) {
	p := e.purging
	if p == nil || p.relations[r].Key() == nil {
		return
	}
	r.releaseFrozen(func(all Changes) Changes { return p.ofDevice(r, all) })

	c := p.deletions(r)
	if c.Rows.Len == 0 {
		return
	}

	r.store(c)
	if r.Changelog == plan.Upsert {
		e.out.Changes = append(e.out.Changes, c)
	} else {
		p.deleted = append(p.deleted, c)
	}
}

// finishPurge emits the remaining deletions, and removes the device's late and rejected rows. It runs after all tables
// and rules of the entry.
func (e *Engine) finishPurge() {
	if p := e.purging; p != nil {
		e.out.Changes = append(e.out.Changes, p.deleted...)
		e.deleteRefused(p.refusedMatcher(e))
		e.purging = nil
	}
}

// refusedMatcher returns a test for the device's late and rejected rows. A message that an agent could not decode has
// no columns. It counts as the device's if each key value appears as a word in its topic or payload.
func (p *purge) refusedMatcher(e *Engine) func(ringRow) bool {
	var words []*regexp.Regexp
	for _, value := range p.Values {
		// A word is delimited by anything but a letter, a digit, "_", "." or "-". So bus-1 is found in the topic
		// fleet/bus-1/gps, but not in fleet/bus-12/gps.
		const edge = `[^\pL\pN_.-]`
		word := regexp.QuoteMeta(strings.ToValidUTF8(value, "\uFFFD"))
		words = append(words, regexp.MustCompile(`(^|`+edge+`)`+word+`($|`+edge+`)`))
	}

	return func(row ringRow) bool {
		x := &row.refused
		r := e.cat.find(x.Stream)
		if decoded := x.Topic == "" && strings.HasPrefix(x.Row, "{"); decoded && r != nil {
			return hasFields(x.Row, p.keyIn(r), e.features().Has(feature.RecomputeJobs))
		}
		lacks := func(word *regexp.Regexp) bool { return !word.MatchString(x.Topic + " " + x.Row) }
		return (x.Stream == "" || p.relations[r].Reads()) && !slices.ContainsFunc(words, lacks)
	}
}

// hasFields reports whether a row, as text.RowJSON writes it, has these values. If asSent is set, the values also match
// in the types in which a device may have sent them.
func hasFields(row string, values map[string]string, asSent bool) bool {
	// Let every field end with a comma, so that "id":1, does not match "id":12,.
	row = strings.TrimSuffix(row, "}") + ","
	for name, value := range values { // unordered: all have to be there
		field := string(text.AppendString(nil, name)) + ":"
		forms := []string{string(text.AppendString(nil, value)), value}
		if asSent {
			forms = append(forms, key.Sent(value, column.Double), key.Sent(value, column.BigInt))
		}
		if !slices.ContainsFunc(forms, func(form string) bool { return strings.Contains(row, field+form+",") }) {
			return false
		}
	}
	return len(values) > 0
}

// PurgeRefused deletes the late and rejected readings of a period. Without a key it deletes those of all devices.
// Plans made before become outdated.
func (e *Engine) PurgeRefused(device Selector, period Period) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.version++
	selected := func(row ringRow) bool {
		return len(device.Key) == 0 && strings.EqualFold(row.refused.Stream, device.Name)
	}
	if p := e.traceDevice(device); p != nil {
		selected = p.refusedMatcher(e)
	}
	e.deleteRefused(func(row ringRow) bool {
		return row.refused.Time != 0 && period.Holds(row.refused.Time) && selected(row)
	})
}

// deleteRefused deletes rows from all $late and $rejected tables. It copies each list, because views may be reading it.
func (e *Engine) deleteRefused(gone func(ringRow) bool) {
	rings := []*ring{e.rejected}
	for _, r := range e.cat.list {
		rings = append(rings, r.late, r.rejected)
	}
	for _, r := range rings {
		if r != nil {
			r.rows = slices.DeleteFunc(slices.Clone(r.rows), gone)
		}
	}
}
