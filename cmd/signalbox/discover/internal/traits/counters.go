package traits

import (
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// Passenger counts never contradict each other and are sent when a bus stops, so neither values nor intervals reveal
// the key. The field names do, because they are nearly the same across vendors.

// PassengerCounts returns the in and out counts, or nil if the stream is not a passenger counter.
func PassengerCounts(s *model.Stream) (out []*model.Column) {
	for _, direction := range []vocab.Pattern{vocab.WayIn, vocab.WayOut} {
		countBefore := len(out)
		for i := range s.Columns {
			c := &s.Columns[i]
			numeric := c.Type != "STRING" && c.Type != "BOOLEAN"
			count := numeric && c.Stats.Integers && c.Stats.Min >= 0
			if count && direction.MatchString(c.Name) && vocab.PeopleTerm.MatchString(c.Name) {
				out = append(out, c)
			}
		}

		if len(out) == countBefore {
			return nil
		}
	}
	return out
}

// IsPassage reports whether c is one of the PassengerCounts. It checks the name first, which avoids most scans of the
// columns.
func IsPassage(s *model.Stream, c *model.Column) bool {
	return (vocab.WayIn.MatchString(c.Name) || vocab.WayOut.MatchString(c.Name)) &&
		slices.ContainsFunc(PassengerCounts(s), func(o *model.Column) bool { return o.Name == c.Name })
}

// IsDoor reports whether c is the number or name of a counter's door, as opposed to its open or closed state.
func IsDoor(s *model.Stream, c *model.Column) bool {
	if c.InTopic || !vocab.DoorName.MatchString(c.Name) || PassengerCounts(s) == nil {
		return false
	}
	if c.Type == "BOOLEAN" || c.Stats.AreStates() || payload.Opposites(c.Stats.First(), c.Stats.First()) {
		return false
	}
	firstDoor := c.Stats.Min == 1 && OnVehicle(s)
	numbered := c.Stats.Max > 1 || firstDoor || strings.Contains(c.Name, "_")
	return c.Stats.Words > 0 || (c.Stats.Integers && numbered)
}

// IsStop reports whether c is the current location of a vehicle's passenger counter.
func IsStop(s *model.Stream, c *model.Column) bool {
	named := !c.InTopic && vocab.OnTheWay.MatchString(c.Name)
	return named && PassengerCounts(s) != nil && OnVehicle(s)
}

// OnVehicle reports whether a column or a topic level of the stream names vehicles.
func OnVehicle(s *model.Stream) bool {
	return slices.ContainsFunc(s.Columns, func(c model.Column) bool {
		if c.InTopic {
			return len(s.Drafts) > 0 && vocab.Vehicle.MatchString(s.Drafts[0].Samples[0].Topic)
		}
		return namesVehicle(&c)
	})
}

func namesVehicle(c *model.Column) bool {
	named := vocab.Vehicle.MatchString(c.Name) && !vocab.OnTheWay.MatchString(c.Name)
	return !c.InTopic && named && HasDeviceOnlyName(c)
}

// IsVehicle reports whether c identifies the vehicle of a passenger counter.
func IsVehicle(s *model.Stream, c *model.Column) bool {
	return namesVehicle(c) && PassengerCounts(s) != nil
}

// IsClass reports whether column i is the category that a list element counts, such as adult, pram or out. It
// identifies the element, but is not a device that could go silent.
func IsClass(s *model.Stream, e *model.Readings, i int) bool {
	c := &s.Columns[i]
	words := c.Type == "STRING" && c.Stats.Words >= c.Stats.Count
	if !strings.HasPrefix(c.From, "@.") || !words || e.Filled(i) < len(e.Instants) {
		return false
	}
	return PassengerCounts(s) != nil &&
		(vocab.ClassName.MatchString(c.Name) ||
			slices.ContainsFunc(c.Stats.Distinct, func(v string) bool { return strings.EqualFold(v, "adult") }))
}
