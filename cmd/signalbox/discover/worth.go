package discover

import (
	"slices"
	"strings"

	"signalbox/engine/sql"
)

// A message has what its device is there for among settings, numbers of its radio and names of its program. One order says which columns
// come first where not all can: in the first rows that a person sees, and among the means.

// worth is a place in that order.
type worth int

const (
	varying    worth = iota // a measurement that had several values
	steady                  // one that had not
	aState                  // a state, a count or a setting
	incidental              // about the message, the radio or the program
	empty
)

func (c *col) worth() worth {
	number := c.Type == "DOUBLE" || c.Type == "BIGINT" || c.hasNumber()
	switch {
	case c.v.n == c.v.nulls+c.v.unknown && !c.text && c.From != "":
		return empty
	case position.MatchString(c.Name), c.drifts() && saysWhat(c.Name) && !ofTransport.MatchString(lastPart(c.Name)):
	case c.apart, c.text, c.topic, c.isTime(), c.describes(), c.identifies(), ofTransport.MatchString(c.Name), c.isCarrier(),
		technical.MatchString(c.Name) && !oneValue.MatchString(c.Name) && !saysWhat(c.Name):
		return incidental
	case !number && c.Type == "STRING" && len(c.v.distinct) < 2 && !stateName.MatchString(c.Name) && !opposites(c.v.first(), c.v.first()):
		return incidental
	case !number, c.isSetting(), c.isCode():
		return aState
	}
	if len(c.v.distinct) > 1 {
		return varying
	}
	return steady
}

var (
	// ofTransport are numbers of a radio or a program.
	ofTransport = lazy(`rssi|rsr[pq]|link_?quality|up_?time|air_?time|heap|earfcn|(^|_)(snr|lqi|c?sq|retries|num)$`)
	// ofSetting are values that people choose, for sure.
	ofSetting = lazy(`set_?point|desired|soll|thresh|hyster|(^|_)(set|target|limit)(_|$)`)
	// ofCode are names of codes.
	ofCode = lazy(`(^|_)(status|state|mode|flags?|tarr?iff?|priority(_level)?)$`)
)

// drifts reports fractions that are too many for what people choose.
func (c *col) drifts() bool { return c.hasFractions() && len(c.v.distinct) > 3 && !c.apart }

func (c *col) isSetting() bool { return ofSetting.MatchString(c.Name) && !c.drifts() }

// isCode reports a number that stands for a word. Any value may be called just state.
func (c *col) isCode() bool {
	return c.v.whole && ofCode.MatchString(c.Name) && !saysNothing.MatchString(c.Name)
}

// isTime reports numbers that are each a time of the last weeks, whatever they are called.
func (c *col) isTime() bool { return c.v.lo > 1e9 && len(c.v.times) > 0 && c.v.areRecent() }

// isCarrier reports the frequency of a radio in Hz. LoRa has another one for each message.
func (c *col) isCarrier() bool { return c.v.lo > 1e8 && strings.Contains(c.Name, "freq") }

// byWorth sorts columns, and returns them. Those of one worth keep their order.
func byWorth(list []*col) []*col {
	worths := map[*col]worth{}
	for _, c := range list {
		worths[c] = c.worth()
	}
	slices.SortStableFunc(list, func(x, y *col) int { return int(worths[x] - worths[y]) })
	return list
}

// How many numbers of a stream get a mean and a time of their own: usually, and where pipeline.sql would be too long with these.
const (
	maxMeans = 100
	fewMeans = 12
)

// fitMeans chooses between the two.
func (f *Findings) fitMeans() {
	long := len(f.pipelineSQL()) > sql.MaxQueryBytes
	for _, s := range f.streams {
		s.fewMeans = long
	}
}

// followed parts the measurements into those that get them, and the others.
func (s *stream) followed() (list, others []*col) {
	most := maxMeans
	if s.fewMeans {
		most = fewMeans
	}
	if list = s.measures(); len(list) <= most {
		return list, nil
	}
	list = s.mainFirst(byWorth(list))
	return list[:most], list[most:]
}

func (s *stream) mainFirst(list []*col) []*col {
	if at := slices.Index(list, s.main()); at > 0 {
		return slices.Concat(list[at:at+1], list[:at], list[at+1:])
	}
	return list
}

// unfollowed names the others.
func (s *stream) unfollowed(_ *evidence) []Finding {
	list, others := s.followed()
	if others == nil {
		return nil
	}
	return oneFinding("%s: %d numbers get a mean and a time of their own, and %d do not: %s. Add those that you need to the tables in pipeline.sql",
		s.name, len(list), len(others), clean(joined(others, func(c *col) string { return c.Name }), maxNamed))
}
