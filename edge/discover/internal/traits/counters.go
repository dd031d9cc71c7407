package traits

import (
	"slices"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/vocab"
)

// A counter at a door says who went in and out. Such numbers never contradict each other, and they come when a bus
// stops. So neither the readings nor a regular interval show its key, but its fields are nearly the same with all
// makers.

// PassengerCounts are the counts of a counter, nil = the stream is none.
func PassengerCounts(s *model.Stream) (out []*model.Column) {
	for _, way := range []vocab.Pattern{vocab.WayIn, vocab.WayOut} {
		had := len(out)
		for i := range s.Columns {
			if c := &s.Columns[i]; c.Type != "STRING" && c.Type != "BOOLEAN" && c.Stats.Integers && c.Stats.Min >= 0 &&
				way.MatchString(c.Name) && vocab.PeopleTerm.MatchString(c.Name) {
				out = append(out, c)
			}
		}
		if len(out) == had {
			return nil
		}
	}
	return out
}

// IsPassage reports one of them. Most columns are known by their name to be none, without a look at all the others.
func IsPassage(s *model.Stream, c *model.Column) bool {
	return (vocab.WayIn.MatchString(c.Name) || vocab.WayOut.MatchString(c.Name)) &&
		slices.ContainsFunc(PassengerCounts(s), func(o *model.Column) bool { return o.Name == c.Name })
}

// IsDoor reports the number or the name of the door at which a counter is, and not whether that is open.
func IsDoor(s *model.Stream, c *model.Column) bool {
	if c.InTopic || !vocab.DoorName.MatchString(c.Name) || PassengerCounts(s) == nil || c.Type == "BOOLEAN" ||
		c.Stats.AreStates() || payload.Opposites(c.Stats.First(), c.Stats.First()) {
		return false
	}
	return c.Stats.Words > 0 ||
		c.Stats.Integers && (c.Stats.Max > 1 || c.Stats.Min == 1 && OnVehicle(s) || strings.Contains(c.Name, "_"))
}

// IsStop reports where the counter of a vehicle is now.
func IsStop(s *model.Stream, c *model.Column) bool {
	return !c.InTopic && vocab.OnTheWay.MatchString(c.Name) && PassengerCounts(s) != nil && OnVehicle(s)
}

// OnVehicle reports a column, or a level of the topic, that names vehicles.
func OnVehicle(s *model.Stream) bool {
	return slices.ContainsFunc(s.Columns, func(c model.Column) bool {
		return namesVehicle(&c) || c.InTopic && len(s.Drafts) > 0 && vocab.Vehicle.MatchString(s.Drafts[0].Samples[0].Topic)
	})
}

func namesVehicle(c *model.Column) bool {
	return !c.InTopic && vocab.Vehicle.MatchString(c.Name) && HasDeviceOnlyName(c) && !vocab.OnTheWay.MatchString(c.Name)
}

func IsVehicle(s *model.Stream, c *model.Column) bool {
	return namesVehicle(c) && PassengerCounts(s) != nil
}

// IsClass reports the sort that an element counts: adult, pram, out. It names the element, but is no device that
// could be silent.
func IsClass(s *model.Stream, e *model.Readings, i int) bool {
	c := &s.Columns[i]
	if !strings.HasPrefix(c.From, "@.") || c.Type != "STRING" || c.Stats.Words < c.Stats.Count ||
		e.Filled(i) < len(e.Instants) {
		return false
	}
	return PassengerCounts(s) != nil &&
		(vocab.ClassName.MatchString(c.Name) ||
			slices.ContainsFunc(c.Stats.Distinct, func(v string) bool { return strings.EqualFold(v, "adult") }))
}
