// Package inputwatch finds the columns for which a device keeps sending, but nothing usable: its values are refused,
// or its field has been replaced by one that is not read. A column that is merely NULL is no evidence.
//
// The agent feeds it what its mappings see. The core feeds it what streams see, which covers line protocol.
package inputwatch

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"signalbox/internal/condition"
)

const (
	// Lasting is how long evidence must last, in seconds. All times here are Unix seconds.
	Lasting = 180
	// inARow is how many values make a pattern: so many refused ones, or so many usable ones before a field vanishes.
	inARow = 3
	// optionalAfter is how often a field must have vanished and returned to count as optional.
	optionalAfter = 3

	// MaxDevices bounds the devices of a Watch, and maxColumns the columns of all. Further ones are not checked.
	MaxDevices = 20_000
	maxColumns = 200_000
	maxFields  = 64 // unread ones of a device; beyond it none counts as new

	sampleEvery = 30
	day         = 86400
	forgetAfter = 30 * day
	maxListed   = 50 // devices in a condition
)

// Watch holds baselines and evidence. Its owner stores it as JSON. It is not safe for concurrent use.
type Watch struct {
	Streams     map[string]map[string]*Device
	Definitions map[string]uint64 // see Define

	// Changed is set when there is something new to store.
	Changed bool `json:"-"`

	devices, columns int // recounted by Conditions
}

// Device is what is known about one sender of a stream.
type Device struct {
	Agent   string `json:",omitempty"`
	Seen    int64
	Columns []Column
	Unread  []string `json:",omitempty"` // fields that it has sent

	watch   *Watch
	sampled int64
}

// Column is the state of one column of a device. Silence never removes Evidence that holds.
type Column struct {
	Name     string
	Used     bool      `json:",omitempty"` // it has had a usable value; see hadValues
	Streak   uint8     `json:",omitempty"` // usable values in a row, up to inARow
	Gaps     uint8     `json:",omitempty"` // how often it was absent after a full streak, up to optionalAfter
	Searches uint8     `json:",omitempty"` // how many more messages without its field may bring the replacement
	Evidence *Evidence `json:",omitempty"`
}

// hadValues also goes by what release 0.7.0 has stored, which lacks Used.
func (c *Column) hadValues() bool { return c.Used || c.Streak > 0 || c.Gaps > 0 }

// Evidence is an unbroken run of unusable input.
type Evidence struct {
	Code        condition.Code
	Since, Last int64
	Count       int
	Detail      string   // why a value is refused, or the field that has appeared
	Appeared    []string `json:",omitempty"` // the new fields; Detail is the one that was last seen
	NeverUsable bool     `json:",omitempty"` // see condition.Input

	// These are about a column that has never had a usable value.
	Numeric uint64 `json:",omitempty"` // the hash of the first refused text that has a digit
	Varies  bool   `json:",omitempty"` // another such text has followed, so the device measures something
}

func (e *Evidence) holds() bool {
	return e != nil && e.Last-e.Since >= Lasting && (e.Count >= inARow || e.Code == condition.FieldVanished)
}

// Field is a field of a message that nothing reads.
type Field struct {
	Name string
	// Unlike says that its value is of another kind than those of the column in question.
	Unlike bool
}

// Known returns a device that is sending now, or nil if it has not been added.
func (w *Watch) Known(stream, name string, now int64) *Device {
	d := w.Streams[stream][name]
	if d != nil {
		d.watch = w
		w.Changed = w.Changed || now/day != d.Seen/day // or the next start would take it for silent
		d.Seen = now
	}
	return d
}

// Device is Known, but adds the device if there is room.
func (w *Watch) Device(stream, name string, now int64) *Device {
	if d := w.Known(stream, name, now); d != nil || w.full() {
		return d
	}
	if w.Streams == nil {
		w.Streams = map[string]map[string]*Device{}
	}
	if w.Streams[stream] == nil {
		w.Streams[strings.Clone(stream)] = map[string]*Device{}
	}
	d := &Device{watch: w, Seen: now}
	w.Streams[stream][strings.Clone(name)] = d
	w.devices++
	return d
}

func (w *Watch) full() bool { return w.devices >= MaxDevices || w.columns >= maxColumns }

// Column returns the state of a column, which is valid until the next call. hint is its likely position.
func (d *Device) Column(name string, hint int) *Column {
	if hint < len(d.Columns) && d.Columns[hint].Name == name {
		return &d.Columns[hint]
	}
	for i := range d.Columns {
		if d.Columns[i].Name == name {
			return &d.Columns[i]
		}
	}
	if d.watch.columns >= maxColumns {
		return &Column{}
	}
	d.watch.columns++
	d.Columns = append(d.Columns, Column{Name: name})
	return &d.Columns[len(d.Columns)-1]
}

// Usable notes a value that was accepted.
func (d *Device) Usable(c *Column) {
	d.watch.Changed = d.watch.Changed || !c.Used
	c.Used = true
	c.Searches = 0
	if c.Streak < inARow {
		c.Streak++
		d.watch.Changed = d.watch.Changed || c.Gaps == 0
	}
	if c.Evidence != nil {
		d.watch.Changed = true
		c.Evidence = nil
	}
}

// RefusedText notes a value that does not fit its column. code is condition.ValuesRefused, or ReadingsRefused if the
// whole reading is lost with it.
//
// If the device has never had a usable value, the text may be normal: a sentinel for a missing probe, or the state of an
// entity that has no number. Texts that have digits and change are taken for measurements.
func (d *Device) RefusedText(c *Column, code condition.Code, why, text string) {
	d.Refused(c, code, why)
	e := c.Evidence
	if c.hadValues() || e.Varies {
		return
	}

	if strings.ContainsAny(text, "0123456789") {
		hash := xxh3.HashString(text)
		e.Numeric = cmp.Or(e.Numeric, hash)
		e.Varies = hash != e.Numeric
	}
	e.NeverUsable = !e.Varies
}

// Refused is RefusedText for input that cannot be normal, such as a reading without a valid time.
func (d *Device) Refused(c *Column, code condition.Code, why string) {
	if c.Evidence == nil {
		c.Evidence = &Evidence{Since: d.Seen}
	}
	if e := c.Evidence; e.Code != code || e.Last != d.Seen { // an old example would outlast a forget
		e.Code = code
		e.Detail = strings.Clone(condition.Shorten(why, maxDetailBytes))
	}
	c.Evidence.NeverUsable = false
	d.confirm(c.Evidence)
}

const maxDetailBytes = 200

func (d *Device) confirm(e *Evidence) {
	d.watch.Changed = d.watch.Changed || !e.holds()
	e.Since = min(e.Since, d.Seen) // the clock may have been set back
	e.Last = d.Seen
	e.Count = min(e.Count+1, inARow)
}

// Absent notes a message without the field of a column. It seldom calls unread, which lists the unread fields.
// The replacement may be in any of the first few such messages: after an update, a device often announces itself first.
func (d *Device) Absent(c *Column, unread func() []Field) {
	if c.Streak == inARow && c.Gaps < optionalAfter && !c.Evidence.holds() {
		c.Gaps++
		c.Searches = inARow
	}
	c.Used = c.hadValues()
	c.Streak = 0
	if c.Searches > 0 && !c.Evidence.holds() {
		c.Searches--
		if d.findReplacements(c, unread()) {
			return
		}
	}
	if e := c.Evidence; e.vanished() && elapsed(e.Last, d.Seen) >= sampleEvery/3 {
		fields := unread()
		if i := slices.IndexFunc(fields, func(f Field) bool { return slices.Contains(e.Appeared, f.Name) }); i >= 0 {
			e.Detail = fields[i].Name
			d.confirm(e)
		}
	}
}

func (e *Evidence) vanished() bool { return e != nil && e.Code == condition.FieldVanished }

func (d *Device) findReplacements(c *Column, unread []Field) (found bool) {
	d.sampled = 0 // so that a field is new only once
	d.watch.Changed = true
	for _, f := range unread {
		if f.Unlike || len(d.Unread) >= maxFields || slices.Contains(d.Unread, f.Name) {
			continue
		}
		if !c.Evidence.vanished() {
			c.Evidence = &Evidence{Code: condition.FieldVanished, Since: d.Seen, Last: d.Seen, Detail: f.Name}
		}
		c.Evidence.Appeared = append(c.Evidence.Appeared, f.Name)
		found = true
	}
	return found
}

func elapsed(from, to int64) int64 { return max(to-from, from-to) }

// SampleDue reports whether Sample wants the current message. Ask after its columns have been noted.
func (d *Device) SampleDue() bool { return elapsed(d.sampled, d.Seen) >= sampleEvery }

// Sample adds the unread fields of a message to the baseline.
func (d *Device) Sample(unread []Field) {
	if d.sampled != 0 { // a field that is rarely absent must not become optional over the years
		for i := range d.Columns {
			d.Columns[i].Gaps = min(d.Columns[i].Gaps, optionalAfter-1)
		}
	}
	d.sampled = d.Seen
	for _, f := range unread {
		if len(d.Unread) < maxFields && !slices.Contains(d.Unread, f.Name) {
			d.Unread = append(d.Unread, f.Name)
			d.watch.Changed = true
		}
	}
}

// Define takes a hash of the definition of each column, by "stream.column". It forgets the removed ones, and of the
// edited ones everything but whether they have had values.
func (w *Watch) Define(definitions map[string]uint64) {
	if maps.Equal(w.Definitions, definitions) {
		return
	}
	for stream, devices := range w.Streams {
		edited := func(c Column) bool { return w.Definitions[stream+"."+c.Name] != definitions[stream+"."+c.Name] }
		removed := func(c Column) bool { return edited(c) && definitions[stream+"."+c.Name] == 0 }
		for _, d := range devices {
			d.Columns = slices.DeleteFunc(d.Columns, removed)
			for i, c := range d.Columns {
				if edited(c) {
					d.Columns[i] = Column{Name: c.Name, Used: c.hadValues()}
				}
			}
		}
	}
	w.Definitions = definitions
	w.Changed = true
}

// Ignore removes the evidence that rests only on fields which are unread on purpose.
func (w *Watch) Ignore(ignored func(field string) bool) {
	for _, devices := range w.Streams {
		for _, d := range devices {
			for i := range d.Columns {
				w.ignore(&d.Columns[i], ignored)
			}
		}
	}
}

func (w *Watch) ignore(c *Column, ignored func(field string) bool) {
	e := c.Evidence
	if !e.vanished() || !ignored(e.Detail) {
		return
	}
	w.Changed = true
	e.Appeared = slices.DeleteFunc(e.Appeared, ignored)
	if len(e.Appeared) == 0 {
		c.Evidence = nil
		return
	}
	e.Detail = e.Appeared[0]
	e.Since = e.Last // another field must show that it lasts
}

// Forget removes a device.
func (w *Watch) Forget(stream, name string) {
	delete(w.Streams[stream], name)
	w.Changed = true
}

// Retire ends the evidence about a device up to its Last. It returns if the device sends such input again.
func (w *Watch) Retire(device condition.Device) {
	for _, devices := range w.Streams {
		d := devices[device.Name]
		for i := 0; d != nil && i < len(d.Columns); i++ {
			switch e := d.Columns[i].Evidence; {
			case e == nil || e.Last > device.Last:
			case e.vanished(): // it has no values, and could not be found again
				e.Since = e.Last
			default:
				d.Columns[i].Evidence = nil
			}
		}
	}
	w.Changed = true
}

// HasCondition reports whether any evidence about the device has lasted.
func (d *Device) HasCondition() bool {
	return slices.ContainsFunc(d.Columns, func(c Column) bool { return c.Evidence.holds() })
}
