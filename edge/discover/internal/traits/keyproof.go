package traits

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/vocab"
)

// MaxNameLevels is how many levels of a topic still look like the name of a device.
const MaxNameLevels = 7

// Proves reports a key for which both witnesses speak, beside the other keys.
func Proves(s *model.Stream, e *model.Readings, k model.Sequence, rest []int, c int) bool {
	col := &s.Columns[c]
	names := col.Stats.Distinct
	alone, own, ends := !e.Varies(rest), !e.Shared(rest, c), ContradictionsResolved(e, s, rest, c) > 0
	switch {
	case k.Together:
		return !MayMeasure(col)
	case !k.Even && Toggles(s, e, rest, c), col.InTopic && e.SideBySide(k, rest, c):
		return true
	case col.Stats.AreStates(),
		len(names) > 1 && vocab.Direction.MatchString(names[0]) && vocab.Direction.MatchString(names[1]):
		return false
	case vocab.AreMeasured(names) && !vocab.SameStem(names[0], names[1]):
		return col.InTopic && alone || !k.Even || k.InTurn || k.Returns == 0 && k.Changes == k.Pairs
	case !keyLooksLikeDevices(s, c, own):
		return false
	case !col.InTopic && k.Returns == 0 && k.Changes == k.Pairs &&
		(MayBeMessageID(col) || !HasDeviceName(col) && e.Grows(rest, c, 1) || col.Type != "STRING" && !Identifies(col)): // of the message, or a reading
		return false
	// at one interval, and in no order: a reading
	case k.Even && !k.InTurn && k.Returns > 0 && !col.InTopic && col.Type != "STRING" && !Identifies(col):
		return false
	case alone && (col.InTopic || callsDevice(col) && (Identifies(col) || s.MainValue() == nil)), e.SideBySide(k, rest, c),
		k.InTurn && k.Quick*2 >= k.Changes:
		return true
	case k.Returns == 0:
		return cameOnce(s, e, k, rest, c)
	case k.Even && k.Slow && !own: // each device has its interval without it
		return false
	case k.Even: // a gateway asks its devices in turn
		return (k.InTurn || alone) && (col.InTopic || callsDevice(col) || ends)
	case col.InTopic:
		return own || k.InTurn || Regular(s) || slices.ContainsFunc(names, vocab.IsID)
	}
	inList := s.Drafts[0].Rows != "" && !strings.HasPrefix(col.From, "@.")
	return ends && (k.Returns > 2 && (own || k.InTurn) || k.Returns > 1 && RankByName(*col) == model.RankPart) ||
		callsDevice(col) && k.InTurn && (own || inList)
}

// cameOnce reports values that follow each other and have not come again, as devices do that were heard once: in a
// burst, or with names that say so. A value that has lasted before the next one came is a state.
func cameOnce(s *model.Stream, e *model.Readings, k model.Sequence, rest []int, c int) bool {
	col := &s.Columns[c]
	switch {
	case col.InTopic &&
		!slices.ContainsFunc(rest, func(i int) bool { return i < c && len(s.Columns[i].Stats.Distinct) > 1 }): // the first name in the topic
		return true
	case HasDeviceOnlyName(col) && col.Type == "STRING" && !e.Varies(InTopic(s, rest)): // or in the message
		return true
	case k.Stays > 0 && e.Varies(rest):
		return false
	case k.Quick*2 >= k.Changes, !e.Varies(rest):
		return k.Stays == 0 || k.Pairs < 3
	}
	return col.InTopic && !k.Even && !e.Grows(rest, c, math.Inf(1)) && (col.Stats.AreIDs() || !e.Shared(rest, c))
}

// Relays reports a key under several of whose names stands one address: it says who heard a device, not which it is.
func Relays(s *model.Stream, e *model.Readings, rest []int, c int) bool {
	return s.Columns[c].InTopic && slices.ContainsFunc(rest, func(i int) bool {
		names := s.Columns[i].Stats.Distinct
		return i > c && len(names) > 1 && vocab.MacAddress.MatchString(names[0]) && e.Shared([]int{c}, i)
	})
}

func Moving(c model.Column) bool { return vocab.MovingTerm.MatchString(c.Name) }

// keyLooksLikeDevices reports a key whose name or values are those of devices, of their parts, or of what one value
// measures. own says that no two devices have the same.
func keyLooksLikeDevices(s *model.Stream, c int, own bool) bool {
	col := &s.Columns[c]
	switch r := RankByName(*col); {
	case col.InTopic, strings.HasPrefix(col.From, "key("), r == model.RankDevice, r == model.RankModel, r == model.RankPart:
		return true
	case s.HasValue() && col.Type == "STRING":
		return true
	}
	return (col.Stats.AreIDs() || own) && !MayMeasure(col)
}

// IsBareList reports rows that are one value of a list each.
func IsBareList(s *model.Stream) bool {
	return slices.ContainsFunc(s.Columns, func(c model.Column) bool { return c.From == "@" })
}

// Regular reports a stream most of whose messages come on topics with a steady interval: these live side by side.
func Regular(s *model.Stream) bool {
	times, all, steady := map[string][]time.Time{}, 0, 0
	for _, t := range s.Drafts {
		for _, m := range t.Samples {
			times[m.Topic] = append(times[m.Topic], m.At)
		}
	}
	for _, list := range times {
		var gaps []time.Duration
		for i := 1; i < len(list); i++ {
			gaps = append(gaps, list[i].Sub(list[i-1]))
		}
		if all += len(list); len(gaps) > 1 && model.AreEven(gaps) || model.IntervalOf(gaps) > 0 {
			steady += len(list)
		}
	}
	return steady*2 > all
}

// TopicsRepeat reports a stream whose topics had several messages each, so that names had their chance to come again.
func TopicsRepeat(s *model.Stream) bool {
	messages, topics := 0, map[string]bool{}
	for _, t := range s.Drafts {
		for _, m := range t.Samples {
			messages, topics[m.Topic] = messages+1, true
		}
	}
	return messages >= 4*len(topics)
}

// Spread counts the measurements that one name of a key has alone, those that several have, and the names that have
// any.
func Spread(s *model.Stream, e *model.Readings, key int) (own, shared, names int) {
	with, radio := map[int]bool{}, IsLoRa(s)
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Type != "DOUBLE" || c.Key || IsMetadata(c) && !vocab.Position.MatchString(c.Name) || c.Stats.AreTimes() ||
			i == key || radio && (c.IsCarrier() || vocab.ProgramTerm.MatchString(c.Name)) {
			continue
		}
		has := map[int]bool{}
		for row, code := range e.Codes[i] {
			if name := e.Codes[key][row]; code > 0 {
				has[name], with[name] = true, true
			}
		}
		if len(has) > 1 {
			shared++
		} else {
			own += len(has)
		}
	}
	return own, shared, len(with)
}

// OtherFields reports that no two names of a key have the same columns.
func OtherFields(s *model.Stream, e *model.Readings, key int) bool {
	seen := map[string]bool{}
	has := make([][]byte, len(e.Texts[key]))
	for row, name := range e.Codes[key] {
		if has[name] == nil {
			has[name] = make([]byte, len(s.Columns))
		}
		for i := range s.Columns {
			has[name][i] |= byte(min(1, e.Codes[i][row]))
		}
	}
	for _, columns := range has[1:] {
		seen[string(columns)] = true
	}
	return len(seen) == len(has)-1
}

// MayPivot reports a stream whose columns are ours to choose.
func MayPivot(s *model.Stream) bool {
	return !s.SendsChanges() && !slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
		return t.Stream == "" || t.Base != nil
	})
}

// DescribeConflict describes two readings of one device that have different values of a column, and what else differs
// most.
func DescribeConflict(s *model.Stream, e *model.Readings, c int, keys []int) (said string) {
	last, most, by := map[int]int{}, 0.0, e.GroupBy(keys)
	for row, device := range by {
		before, ok := last[device]
		if last[device] = row; !ok || e.Codes[c][before] == e.Codes[c][row] {
			continue
		}
		for i := range s.Columns {
			x, y := e.Numbers[i][before], e.Numbers[i][row]
			far := math.Abs(x-y) / max(1e-9, math.Abs(x)+math.Abs(y))
			if m := &s.Columns[i]; i != c && m.Type == "DOUBLE" && !vocab.NotAveraged.MatchString(m.Name) &&
				e.Codes[i][before] > 0 && e.Codes[i][row] > 0 && far > most {
				most = far
				said = fmt.Sprintf("%s is %s with %s = %s, and %s with %s",
					m.Name, prose.Number(x), s.Columns[c].Name,
					prose.Clean(model.PlainValue(e.Texts[c][e.Codes[c][before]]), 30), prose.Number(y),
					prose.Clean(model.PlainValue(e.Texts[c][e.Codes[c][row]]), 30))
			}
		}
	}
	if said == "" {
		said = fmt.Sprintf("messages have %s = %s", s.Columns[c].Name, s.Columns[c].Stats.Examples())
	}
	return said
}

// Choices are the columns that may be a key.
func Choices(s *model.Stream) string {
	var names []string
	for _, c := range s.Columns {
		if c.When == nil && (c.Key || c.Type == "STRING" || c.Stats.Integers) {
			names = append(names, c.Name)
		}
	}
	return cmp.Or(prose.Clean(strings.Join(names, ", "), 400), "only measurements")
}

// Toggles reports columns with which a state no longer repeats itself, in so many cases that it is no chance.
func Toggles(s *model.Stream, e *model.Readings, keys []int, add ...int) bool {
	for i, m := range s.Columns[:min(len(s.Columns), model.MaxTelling)] {
		if m.InTopic || slices.Contains(keys, i) || slices.Contains(add, i) || !m.Stats.Repeats ||
			len(m.Stats.Distinct) < 2 {
			continue
		}
		all, before := e.Repeats(i, keys)
		if pairs, after := e.Repeats(i, slices.Concat(keys, add)); before > 1 && before*5 >= all &&
			after == 0 && pairs >= 6 {
			return true
		}
	}
	return false
}

// ContradictionsResolved is how many contradictions columns end when they become a part of the key.
func ContradictionsResolved(e *model.Readings, s *model.Stream, keys []int, add ...int) (gain float64) {
	c := add[0]
	v := s.Columns[c].Stats
	// names that hardly came again so far
	few := len(add) == 1 && s.Columns[c].Type == "STRING" && len(v.Distinct) > 1 && len(v.Distinct) <= 2+v.Count*3/4 &&
		(model.RankOf(&s.Columns[c]) == model.RankKind ||
			!slices.ContainsFunc(keys, func(k int) bool { return !s.Columns[k].InTopic })) &&
		(len(keys) == 0 || model.RankOf(&s.Columns[c]) < model.RankAnyName)
	if _, changed := e.Changes(c, keys); changed == 0 {
		few = false
	}
	again := s.Columns[c].Type == "STRING" || e.KeysRepeat(slices.Concat(keys, add))
	for _, i := range e.Indicators {
		m := &s.Columns[i]
		if slices.Contains(add, i) || slices.Contains(keys, i) {
			continue
		}
		before, _ := e.Jump(m, i, keys)
		after, n := e.Jump(m, i, slices.Concat(keys, add))
		switch {
		// unless they are two values in turn, for sure
		case before < model.MinJump && (n < 2 || before < model.MinJump/20 || after > before/10):
		case n > 1 && again && after <= before/3:
			gain += before - after
		case n < 2 && few:
			gain += before / 10
		}
	}
	return gain
}

// IsMetadata reports a column that says something about a message, and not what was measured.
func IsMetadata(c *model.Column) bool {
	return vocab.NotAveraged.MatchString(c.Name) || c.Type != "DOUBLE" && c.Stats.NeverRepeat()
}

func IsLoRa(s *model.Stream) bool {
	return len(s.Drafts) > 0 && vocab.LoRaTerm.MatchString(string(s.Drafts[0].Samples[0].Payload))
}

// Unsettled are the columns that change within a row at no steady interval, come again, and are not called as values
// are.
func Unsettled(s *model.Stream, e *model.Readings, keys []int, rank func(int) model.Rank) (out []int) {
	for i, c := range s.Columns {
		r := rank(i)
		switch {
		case len(out) == model.MaxPaired, r == model.RankNone, r == model.RankPosition, slices.Contains(keys, i),
			IsStop(s, &c), IsPassage(s, &c):
		case r == model.RankUnlikely && !vocab.ActuatorName.MatchString(c.Name),
			r > model.RankKind && c.Type == "DOUBLE" && (len(c.Stats.Distinct) > MaxRooms || c.Stats.Max <= 1): // a measurement, or off and on
		case vocab.EventAttribute.MatchString(c.Name) && (r > model.RankKind || !s.HasValue()):
		default:
			if k := e.Sequence(keys, i); k.Returns > 0 && k.Changes > 2 && !k.Even &&
				e.KeysRepeat(slices.Concat(keys, []int{i})) {
				out = append(out, i)
			}
		}
	}
	return out
}

// MaxRooms is how many numbers still look like names when nothing else speaks for that.
const MaxRooms = 8

// ExplainingColumn finds a column that is no key, whatever it is called, although the measurements only stop jumping
// with it; -1 if there is none. sure wants values that come as those of devices do, too.
func ExplainingColumn(s *model.Stream, e *model.Readings, keys, refused []int, sure bool) int {
	for i := range s.Columns {
		c := &s.Columns[i]
		if slices.Contains(keys, i) || slices.Contains(refused, i) || c.KeyGuessed || !MayName(c) {
			continue
		}
		k := e.Sequence(keys, i)
		if k.Returns < 2 || k.Even && !k.InTurn || ContradictionsResolved(e, s, keys, i) == 0 {
			continue
		}
		if !sure || c.Type == "STRING" && !c.Stats.AreUnits() && e.SideBySide(k, keys, i) {
			return i
		}
	}
	return -1
}

func Without(keys []int, c int) []int {
	return slices.DeleteFunc(slices.Clone(keys), func(k int) bool { return k == c })
}

// KeyNamesDevices reports keys that tell devices apart, and not only what they measure.
func KeyNamesDevices(s *model.Stream, e *model.Readings, keys []int) bool {
	return e.Varies(slices.DeleteFunc(slices.Clone(keys), func(k int) bool {
		return RankByName(s.Columns[k]) == model.RankKind || e.IsPosition[k] ||
			vocab.AreMeasured(s.Columns[k].Stats.Distinct)
	}))
}

// Jumps reports a temperature or a level that changes from one reading of a row to the next as none does.
func Jumps(s *model.Stream, e *model.Readings, keys []int) bool {
	at, least := slices.IndexFunc(s.Columns, func(c model.Column) bool {
		return c.Type == "DOUBLE" && vocab.Temperature.MatchString(c.Name)
	}), model.MinJump
	if at < 0 {
		at, least = slices.IndexFunc(s.Columns, func(c model.Column) bool {
			return c.Type == "DOUBLE" && vocab.SlowQuantity.MatchString(c.Name)
		}), 5*model.MinJump
	}
	if at < 0 {
		return false
	}
	mean, _ := e.Jump(&s.Columns[at], at, keys)
	return mean > least
}

// GoesRound reports numbers that are far from the one before, and near the one two, three or four before.
func GoesRound(list []float64) bool {
	apart := func(n int) (least, most float64) {
		least = math.Inf(1)
		for i := n; i < len(list); i++ {
			d := math.Abs(list[i] - list[i-n])
			least, most = min(least, d), max(most, d)
		}
		return least, most
	}
	least, _ := apart(1)
	for n := 2; n <= 4 && len(list) >= 3*n; n++ {
		if _, most := apart(n); least > 4*most && least > model.MinJump*math.Abs(list[0]) && least > 0 {
			return true
		}
	}
	return false
}

// Splits reports a key that some readings lack, while others of the same device have it and the same measurement.
func Splits(s *model.Stream, e *model.Readings, rest []int, c int) bool {
	by := e.GroupBy(rest)
	for i := range s.Columns {
		if m := &s.Columns[i]; m.InTopic || IsMetadata(m) || vocab.TimeNames.MatchString(m.Name) ||
			m.Type == "STRING" && !vocab.GenericValue.MatchString(m.Name) {
			continue
		}
		has := map[int]int{} // by device: 1 without the key, 2 with it
		for row, device := range by {
			if e.Codes[i][row] > 0 {
				if has[device] |= 1 << min(1, e.Codes[c][row]); has[device] == 3 {
					return true
				}
			}
		}
	}
	return false
}

// NamesNumber reports a column that may say what the one value of a reading is.
func NamesNumber(s *model.Stream, c int) bool {
	changes := func(o model.Column) bool {
		return !o.Key && vocab.GenericValue.MatchString(vocab.LastPart(o.Name)) && len(o.Stats.Distinct) > 1
	}
	return vocab.AreMeasured(s.Columns[c].Stats.Distinct) && !vocab.Direction.MatchString(s.Columns[c].Stats.First()) ||
		s.HasValue() && slices.ContainsFunc(s.Columns, changes)
}
