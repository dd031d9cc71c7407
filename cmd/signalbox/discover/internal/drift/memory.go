package drift

import (
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/edge/decode"
)

// SeriesKept is the retention of an idle series. It matches that of the tables of latest values.
const SeriesKept = 30 * 24 * time.Hour

// Memory is the state of a Watch, stored as JSON so that changes during downtime are detected.
type Memory struct {
	Columns map[string]*columnState                             // by STREAM.COLUMN
	Series  map[string]*series                                  // by STREAM.COLUMN of DEVICE
	Words   map[string]*stateFormat                             // state notations, indexed like Series
	Units   map[string]string                                   // the first announced unit of each value
	Found   struct{ Scales, Shared, Changes map[string]string } // notices, by subject
	Now     int64                                               // receipt of the last message, in Unix seconds
}

// columnState is the state of a column across all devices.
type columnState struct {
	Calculation string // how its mappings convert a number
	Wild        bool   // its values jump naturally, as power and light do

	largest         series       // the stable series with the largest magnitude
	mapped          model.Column // from its last mapping
	supportsNoValue bool         // that mapping supports no_value
}

// updateLargest updates the largest stable series.
func (c *columnState) updateLargest(v *series) {
	if v.Calm >= CalmReadings && v.From == 0 && math.Abs(v.Last) >= math.Abs(c.largest.Last) {
		c.largest = *v
	}
}

// Edit says whether the user has changed how a column of a stream is read.
type Edit func(stream, column string) bool

// These are special column arguments of an Edit. AnyPart stands for any part of the stream's mappings, and ItsRows for
// their row selection.
const (
	AnyPart = "*"
	ItsRows = "[]"
)

// Answered reports whether the user has edited a notice's subject: a column, a stream or a value that a topic
// describes.
func (w *Watch) Answered(about string, edited Edit) bool {
	subject := about
	if kind, rest, has := strings.Cut(about, " of "); has && !strings.Contains(kind, ".") { // as in "sign of shop.t1"
		subject = rest
	}

	first, _, _ := strings.Cut(subject, " ")
	if stream, column, _ := strings.Cut(first, "."); edited(stream, column) {
		return true
	}

	at := strings.LastIndex(about, " of ")
	return at >= 0 && w.Units[strings.TrimPrefix(about, "unit of ")] != "" &&
		slices.ContainsFunc(w.mappings, func(m decode.Mapping) bool {
			return hasTopic(&m, about[at+len(" of "):]) && edited(m.Stream, AnyPart)
		})
}

func hasTopic(m *decode.Mapping, topic string) bool {
	topics, _ := decode.ParseTopics([]string{m.Topic}) // the agent reports errors
	return topics.Has(topic)
}

// recalculated reports whether a column has a new calculation or is not in a mapping. With AnyPart, it checks all
// columns of the stream.
func (w *Watch) recalculated(old *Memory, stream, column string) bool {
	for name, was := range old.Columns {
		about := name == stream+"."+column || (column == AnyPart && strings.HasPrefix(name, stream+"."))
		c := w.Columns[name]
		unmapped := was == nil || c == nil || c.mapped.Name == ""
		if about && (unmapped || c.Calculation != was.Calculation) {
			return true
		}
	}
	return false
}

// Recall restores the state of an earlier Watch. Columns with a new calculation start over. An edit clears the notices
// that it can fix.
func (w *Watch) Recall(old *Memory, edited Edit) {
	// Only some edits count for notices about units and clocks. Settings such as no_value fix neither.
	rescaled := func(stream, column string) bool {
		return edited(stream, column) && (edited(stream, ItsRows) || w.recalculated(old, stream, column))
	}
	ends := func(about, _ string) bool {
		if strings.HasPrefix(about, "clock of ") { // stored by release 0.9.0 or older; the agent reports stuck clocks
			return true
		}
		ofUnit := old.Found.Scales[about] != "" || strings.HasPrefix(about, aboutDegrees) ||
			strings.HasPrefix(about, "unit of ")
		if ofUnit || strings.HasPrefix(about, aboutClockJump) {
			return w.Answered(about, rescaled)
		}
		return w.Answered(about, edited)
	}

	// In a column whose scale jumped, a divisor that fixes one device breaks the others. The others keep their
	// state, so that this is detected.
	jumped := map[string]bool{}
	for who := range old.Found.Scales {
		name, _, _ := strings.Cut(who, " of ")
		jumped[name] = true
	}
	for who, v := range old.Series {
		name, device, _ := strings.Cut(who, " of ")
		w.topics.recall(device)
		was := old.Columns[name]
		if v == nil || was == nil || old.Now-v.Heard > int64(SeriesKept.Seconds()) {
			continue
		}
		if c := w.Column(name); c.Calculation == was.Calculation || (jumped[name] && v.From == 0) {
			w.Series[who] = v
			c.Wild = was.Wild
			c.updateLargest(v)
		}
	}

	for who, v := range old.Words {
		recent := v != nil && old.Now-v.Heard <= int64(SeriesKept.Seconds())
		if recent && (!w.Answered(who, edited) || old.Found.Changes[AboutWords+who] == "") {
			w.Words[who] = v
		}
	}

	w.Now = old.Now
	maps.Copy(w.Units, old.Units)
	maps.Copy(w.Found.Scales, old.Found.Scales)
	maps.Copy(w.Found.Shared, old.Found.Shared)
	maps.Copy(w.Found.Changes, old.Found.Changes)

	maps.DeleteFunc(w.Found.Scales, ends)
	maps.DeleteFunc(w.Found.Changes, ends)
	maps.DeleteFunc(w.Found.Shared, func(stream, _ string) bool { return edited(stream, ItsRows) })
	for who := range old.Found.Scales {
		if ends(who, "") {
			delete(w.Units, who)
		}
	}
}

// Mended clears the notices about topics that have a new mapping.
func (w *Watch) Mended(topics decode.Topics) {
	for _, found := range []map[string]string{w.Found.Scales, w.Found.Changes} {
		maps.DeleteFunc(found, func(about, _ string) bool {
			_, device, _ := strings.Cut(about[strings.LastIndex(about, " of ")+1:], " ")
			return slices.ContainsFunc(strings.Fields(device), topics.Has)
		})
	}
}

// Rename moves the state of devices to their new names.
func (m *Memory) Rename(list []NewName) {
	m.Series, m.Words = renameSubjects(m.Series, list), renameSubjects(m.Words, list)
	m.Found.Scales, m.Found.Changes = renameSubjects(m.Found.Scales, list), renameSubjects(m.Found.Changes, list)
}

func renameSubjects[T any](old map[string]T, list []NewName) map[string]T {
	out := map[string]T{}
	moved := map[string]T{}
	for about, v := range old {
		if now := renameSubject(about, list); now != about {
			moved[now] = v
		} else {
			out[about] = v
		}
	}
	maps.Copy(out, moved) // replaces the previous owner of the name
	return out
}

// renameSubject renames the device at the end of a subject: a topic, followed by the key values that are not in it.
func renameSubject(about string, list []NewName) string {
	for _, x := range list {
		_, column, _ := strings.Cut(" "+about, " "+x.Stream+".")
		_, device, _ := strings.Cut(column, " of ")
		topic, named := strings.CutSuffix(device, " "+x.From)
		switch head := strings.TrimSuffix(about, device); {
		case device == "", !named && !isLevel(x.From, topic):
		case isLevel(x.To, topic):
			return head + topic
		default:
			return head + topic + " " + x.To
		}
	}
	return about
}

func isLevel(name, topic string) bool { return strings.Contains("/"+topic+"/", "/"+name+"/") }
