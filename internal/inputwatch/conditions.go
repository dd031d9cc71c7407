package inputwatch

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"signalbox/internal/condition"
	"signalbox/internal/lists"
	"signalbox/internal/wording"
)

// finding identifies one kind of evidence for one column. The devices with the same finding share a condition.
type finding struct {
	code           condition.Code
	stream, column string
	neverUsable    bool
}

// affected is a device with a finding, and the Detail of its evidence.
type affected struct {
	condition.Device
	detail string
}

// Conditions returns a condition for each column and kind of evidence that has lasted. It also forgets devices that
// have long been silent, unless they have such evidence.
func (w *Watch) Conditions(now int64) (list []condition.Condition) {
	keepFor := int64(forgetAfter)
	if w.full() {
		keepFor = day
	}

	found := map[finding][]affected{}
	w.devices = 0
	w.columns = 0
	for stream, devices := range w.Streams {
		for name, d := range devices {
			keep := now-d.Seen < keepFor
			for _, c := range d.Columns {
				if e := c.Evidence; e.holds() {
					keep = true
					f := finding{e.Code, stream, c.Name, e.NeverUsable}
					device := condition.Device{Name: name, Agent: d.Agent, Since: e.Since, Last: e.Last}
					found[f] = append(found[f], affected{device, e.Detail})
				}
			}

			if !keep {
				delete(devices, name)
				continue
			}
			w.devices++
			w.columns += len(d.Columns)
		}
		if len(devices) == 0 {
			delete(w.Streams, stream)
		}
	}

	for f, devices := range found {
		list = append(list, f.condition(devices))
	}
	lists.Sort(list, func(a, b condition.Condition) int { return cmp.Compare(a.Key(), b.Key()) })
	return list
}

func (f finding) condition(devices []affected) condition.Condition {
	lists.Sort(devices, func(a, b affected) int { return NewestFirst(a.Device, b.Device) })
	in := &condition.Input{Stream: f.stream, Column: f.column, Example: devices[0].detail, NeverUsable: f.neverUsable}
	for _, d := range devices[:min(len(devices), maxListed)] {
		in.Devices = append(in.Devices, d.Device)
	}

	c := condition.Condition{Code: f.code, Subject: Subject(in), Input: in, Count: uint64(len(devices))}
	c.Message = Describe(c)
	return c
}

// NewestFirst orders devices by when they began to fail, latest first. A message that names only a few devices then
// includes the one that has just failed.
func NewestFirst(a, b condition.Device) int {
	return cmp.Or(cmp.Compare(b.Since, a.Since), cmp.Compare(a.Name, b.Name))
}

// Subject returns the subject for a condition that has an Input.
func Subject(in *condition.Input) string {
	if in.NeverUsable {
		return "unused column " + in.Stream + "." + in.Column
	}
	return "column " + in.Stream + "." + in.Column
}

// notANumber matches the error for "nan", which ESPHome and others send while a sensor has no reading.
var notANumber = regexp.MustCompile(`(?i)\bnan\b`)

// Describe returns the message for a condition that has an Input.
func Describe(c condition.Condition) string {
	in := c.Input
	var names []string
	for _, d := range in.Devices {
		names = append(names, d.Name)
	}

	why := "they are refused: " + in.Example
	switch {
	case c.Code == condition.FieldVanished:
		why = "its field has vanished, and the unread field " + in.Example + " has appeared"
	case notANumber.MatchString(in.Example):
		why += ". If that is normal for them, add no_value: [nan] to the column of their mapping"
	case strings.HasPrefix(in.Example, "column "): // this is how a mapping's error about a value begins
		why += ". If such a value stands for no reading, list it under no_value in the column of their mapping"
	}
	return fmt.Sprintf("%s.%s gets no values from %s, because %s",
		in.Stream, in.Column, wording.FewOf(names, 5, int(c.Count)), why)
}
