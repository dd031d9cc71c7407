// Package inputwatch finds the columns that get no usable values from a device although the device keeps sending.
// Either its values are refused, or its field has been replaced by one that nothing reads. A column that is merely NULL
// is no evidence.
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
	"signalbox/internal/wording"
)

const (
	// Lasting is how long evidence must last, in seconds. All times here are Unix seconds.
	Lasting = 180
	// inARow is how many consecutive values make a pattern: refused values, or usable values before a field vanishes.
	inARow = 3
	// optionalAfter is how often a field must have vanished and returned to count as optional.
	optionalAfter = 3

	// MaxDevices limits the devices of a Watch, and maxColumns the total of their columns. Any beyond that are not
	// checked.
	MaxDevices = 20_000
	maxColumns = 200_000
	// maxFields limits the unread fields that are remembered for a device. Once it is reached, no field counts as new.
	maxFields = 64

	sampleEvery = 30 // the interval at which a device's unread fields are sampled
	day         = 86400
	forgetAfter = 30 * day // a silent device is forgotten after this time
	maxListed   = 50       // the most devices that a condition lists
)

// Watch holds each device's baseline (what it normally sends) and the evidence of unusable input. Its owner stores it
// as JSON. It is not safe for concurrent use.
type Watch struct {
	Streams     map[string]map[string]*Device // by stream, and then by device name
	Definitions map[string]uint64             // see Define

	// Changed is set when there is something new to store.
	Changed bool `json:"-"`

	devices, columns int // the totals for the limits; Conditions recounts them
}

// Device is what is known about one sender of a stream.
type Device struct {
	Agent   string `json:",omitempty"`
	Seen    int64  // when it last sent a message; the methods use this as the current time
	Columns []Column
	Unread  []string `json:",omitempty"` // the baseline of fields that it has sent and that nothing reads

	watch   *Watch
	sampled int64 // when Sample last ran; 0 makes a sample due at once
}

// Column is the state of one column of a device.
//
// For example, a device sends "temp" three times, which completes Streak. After a firmware update it sends
// "temperature" instead. Absent then counts a gap, and searches the next few messages for an unread field that is not
// in the baseline. Finding one creates Evidence, which holds once it has lasted for Lasting. A usable value removes the
// evidence, but silence never removes evidence that holds.
type Column struct {
	Name     string
	Used     bool      `json:",omitempty"` // whether it has ever had a usable value; see hadValues
	Streak   uint8     `json:",omitempty"` // the number of consecutive usable values, up to inARow
	Gaps     uint8     `json:",omitempty"` // how often it was absent after a full streak, up to optionalAfter
	Searches uint8     `json:",omitempty"` // how many more messages without its field are searched for a replacement
	Evidence *Evidence `json:",omitempty"`
}

// hadValues reports whether the column has ever had a usable value. State stored by release 0.7.0 lacks Used, so it
// also checks the counters.
func (c *Column) hadValues() bool { return c.Used || c.Streak > 0 || c.Gaps > 0 }

// Evidence is an unbroken run of unusable input.
type Evidence struct {
	Code        condition.Code
	Since, Last int64    // the first and the latest time of such input
	Count       int      // how often it was confirmed, up to inARow
	Detail      string   // why a value is refused, or the field that has appeared
	Appeared    []string `json:",omitempty"` // the new fields; Detail is the one that was last seen
	NeverUsable bool     `json:",omitempty"` // see condition.Input

	// The remaining fields apply to a column that has never had a usable value.
	Numeric uint64 `json:",omitempty"` // the hash of the first refused string that has a digit
	Varies  bool   `json:",omitempty"` // a different such string has followed, so the device measures something
}

// holds reports whether the evidence is strong enough for a condition. e may be nil.
func (e *Evidence) holds() bool {
	if e == nil || e.Last-e.Since < Lasting {
		return false
	}
	return e.Count >= inARow || e.Code == condition.FieldVanished
}

// Field is a field of a message that nothing reads.
type Field struct {
	Name string
	// Unlike means that the field's value is of another kind than those of the column in question, so it cannot be its
	// replacement.
	Unlike bool
}

// Known records that a device is sending now, and returns it. It returns nil if the device has not been added.
func (w *Watch) Known(stream, name string, now int64) *Device {
	d := w.Streams[stream][name]
	if d != nil {
		d.watch = w
		// Store Seen once a day. Otherwise the device would look silent after the next restart.
		w.Changed = w.Changed || now/day != d.Seen/day
		d.Seen = now
	}
	return d
}

// Device is like Known, but adds an unknown device if there is room.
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

// Column returns the state of a column, and adds it if necessary. The pointer is valid until the next call. hint is the
// column's likely index. Beyond maxColumns, the result is a throwaway value.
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

// Usable records that a value was accepted, which ends any evidence for the column.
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

// RefusedText records a value that does not fit its column. code is condition.ValuesRefused, or ReadingsRefused if the
// whole reading is lost with the value.
//
// If the column has never had a usable value, the text may be normal: a sentinel for a missing probe, or the state of
// an entity that has no number. Texts that have digits and change are treated as measurements.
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

// Refused is like RefusedText, for input that cannot be normal, such as a reading without a valid time.
func (d *Device) Refused(c *Column, code condition.Code, why string) {
	if c.Evidence == nil {
		c.Evidence = &Evidence{Since: d.Seen}
	}

	// Refresh the example once a second, because an old example could still quote data after a forget.
	if e := c.Evidence; e.Code != code || e.Last != d.Seen {
		e.Code = code
		e.Detail = strings.Clone(wording.Shorten(why, maxDetailBytes))
	}

	c.Evidence.NeverUsable = false
	d.confirm(c.Evidence)
}

const maxDetailBytes = 200

// confirm records that the unusable input has occurred again.
func (d *Device) confirm(e *Evidence) {
	d.watch.Changed = d.watch.Changed || !e.holds()
	e.Since = min(e.Since, d.Seen) // the clock may have been set back
	e.Last = d.Seen
	e.Count = min(e.Count+1, inARow)
}

// Absent records a message that lacks the field of a column. unread lists the message's unread fields, and is called
// only rarely. The replacement field may be in any of the first few such messages, because after an update a device
// often announces itself first.
func (d *Device) Absent(c *Column, unread func() []Field) {
	// A field that used to be sent regularly, and is not known to be optional, starts a search for its replacement.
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

	// From time to time, confirm that a replacement is still being sent.
	if e := c.Evidence; e.vanished() && elapsed(e.Last, d.Seen) >= sampleEvery/3 {
		fields := unread()
		if i := slices.IndexFunc(fields, func(f Field) bool { return slices.Contains(e.Appeared, f.Name) }); i >= 0 {
			e.Detail = fields[i].Name
			d.confirm(e)
		}
	}
}

// vanished reports whether the evidence is about a vanished field. e may be nil.
func (e *Evidence) vanished() bool { return e != nil && e.Code == condition.FieldVanished }

// findReplacements adds to the column's evidence each unread field that is new and of a suitable kind. It reports
// whether there was any.
func (d *Device) findReplacements(c *Column, unread []Field) (found bool) {
	d.sampled = 0 // sample this message too, so that a field counts as new only once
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

// elapsed returns the absolute distance between two times, because the clock may have been set back.
func elapsed(from, to int64) int64 { return max(to-from, from-to) }

// SampleDue reports whether the current message should be passed to Sample. Call it after recording the message's
// columns.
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

// Define takes a hash of each column's definition, by "stream.column". It forgets the columns that were removed. For
// edited columns it forgets everything except whether they have had values.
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

// Ignore removes the evidence that rests only on fields that are deliberately unread.
func (w *Watch) Ignore(ignored func(field string) bool) {
	for _, devices := range w.Streams {
		for _, d := range devices {
			for i := range d.Columns {
				w.ignore(&d.Columns[i], ignored)
			}
		}
	}
}

// ignore implements Ignore for one column.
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
	e.Since = e.Last // the remaining field has to last for the full time itself
}

// Forget removes a device.
func (w *Watch) Forget(stream, name string) {
	delete(w.Streams[stream], name)
	w.Changed = true
}

// Retire ends the evidence about a device up to device.Last. The evidence comes back if the device sends such input
// again.
func (w *Watch) Retire(device condition.Device) {
	for _, devices := range w.Streams {
		d := devices[device.Name]
		for i := 0; d != nil && i < len(d.Columns); i++ {
			switch e := d.Columns[i].Evidence; {
			case e == nil || e.Last > device.Last:
			case e.vanished():
				// The column has no values, so the replacement could not be detected again. Only restart the evidence's
				// time.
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
