package traits

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// MaxNameLevels is how many levels of a topic still look like the name of a device.
const MaxNameLevels = 7

// Proves reports whether both the name and the readings of column c show that it belongs in the key, beside the other
// key columns in rest. seq is the sequence of c within rest.
func Proves(s *model.Stream, e *model.Readings, seq model.Sequence, rest []int, c int) bool {
	col := &s.Columns[c]
	names := col.Stats.Distinct
	restIsConstant := !e.Varies(rest)
	unshared := !e.Shared(rest, c)
	resolvesJumps := ContradictionsResolved(e, s, rest, c) > 0
	eachValueOnce := seq.Returns == 0 && seq.Changes == seq.Pairs
	device := identifiesDevice(col)
	plainNumber := !col.InTopic && col.Type != "STRING" && !Identifies(col)
	unordered := seq.Even && !seq.InTurn && seq.Returns > 0
	directions := len(names) > 1 && vocab.Direction.MatchString(names[0]) && vocab.Direction.MatchString(names[1])
	messageID := func() bool { return MayBeMessageID(col) || (!HasDeviceName(col) && e.Grows(rest, c, 1)) }
	deviceID := func() bool { return device && (Identifies(col) || s.MainValue() == nil) }

	switch {
	case seq.Together:
		return !MayMeasure(col)
	case !seq.Even && Toggles(s, e, rest, c):
		return true
	case col.InTopic && e.SideBySide(seq, rest, c):
		return true
	case col.Stats.AreStates(), directions:
		return false
	case vocab.AreMeasured(names) && !vocab.SameStem(names[0], names[1]):
		severalSeries := !seq.Even || seq.InTurn || eachValueOnce
		return (col.InTopic && restIsConstant) || severalSeries
	case !keyLooksLikeDevices(s, c, unshared):
		return false
	case !col.InTopic && eachValueOnce && messageID():
		return false
	case plainNumber && (eachValueOnce || unordered): // it is a measurement
		return false
	case restIsConstant && (col.InTopic || deviceID()):
		return true
	case e.SideBySide(seq, rest, c), seq.InTurn && seq.Quick*2 >= seq.Changes:
		return true
	case seq.Returns == 0:
		return areDevicesSeenOnce(s, e, seq, rest, c)
	case seq.Even && seq.Slow && !unshared: // each device has its interval without it
		return false
	case seq.Even: // a gateway polls its devices in turn
		supported := col.InTopic || device || resolvesJumps
		return (seq.InTurn || restIsConstant) && supported
	case col.InTopic:
		separate := unshared || seq.InTurn
		return separate || Regular(s) || slices.ContainsFunc(names, vocab.IsID)
	}

	inList := s.Drafts[0].Rows != "" && !strings.HasPrefix(col.From, "@.")
	recurs := seq.Returns > 2 && (unshared || seq.InTurn)
	recurringPart := seq.Returns > 1 && RankByName(*col) == model.RankPart
	if resolvesJumps && (recurs || recurringPart) {
		return true
	}

	polled := device && seq.InTurn
	return polled && (unshared || inList)
}

// areDevicesSeenOnce reports whether non-recurring values look like devices with one message each, because they arrive
// in a burst or are named like devices. A value that lasted for a while before the next one is a state.
func areDevicesSeenOnce(s *model.Stream, e *model.Readings, seq model.Sequence, rest []int, c int) bool {
	col := &s.Columns[c]
	earlierKey := func(i int) bool { return i < c && len(s.Columns[i].Stats.Distinct) > 1 }
	switch {
	case col.InTopic && !slices.ContainsFunc(rest, earlierKey): // it is the first name in the topic
		return true
	case HasDeviceOnlyName(col) && col.Type == "STRING" && !e.Varies(InTopic(s, rest)): // or in the message
		return true
	case seq.Stays > 0 && e.Varies(rest):
		return false
	case seq.Quick*2 >= seq.Changes, !e.Varies(rest):
		return seq.Stays == 0 || seq.Pairs < 3
	}

	irregularLevel := col.InTopic && !seq.Even && !e.Grows(rest, c, math.Inf(1))
	return irregularLevel && (col.Stats.AreIDs() || !e.Shared(rest, c))
}

// Relays reports whether column c is a topic level that names the receiver. The same device address then appears under
// several of its values.
func Relays(s *model.Stream, e *model.Readings, rest []int, c int) bool {
	return s.Columns[c].InTopic && slices.ContainsFunc(rest, func(i int) bool {
		names := s.Columns[i].Stats.Distinct
		laterAddress := i > c && len(names) > 1 && vocab.MacAddress.MatchString(names[0])
		return laterAddress && e.Shared([]int{c}, i)
	})
}

// Moving reports whether c is named like a coordinate or a distance, which suggests a device that moves.
func Moving(c model.Column) bool { return vocab.MovingTerm.MatchString(c.Name) }

// keyLooksLikeDevices reports whether the name or the values of key column c suggest devices, their parts or
// measurement names. unshared means that no two devices share a value.
func keyLooksLikeDevices(s *model.Stream, c int, unshared bool) bool {
	col := &s.Columns[c]
	switch r := RankByName(*col); {
	case col.InTopic, strings.HasPrefix(col.From, "key("):
		return true
	case r == model.RankDevice, r == model.RankModel, r == model.RankPart:
		return true
	case s.HasValue() && col.Type == "STRING":
		return true
	}
	return (col.Stats.AreIDs() || unshared) && !MayMeasure(col)
}

// IsBareList reports whether each row of the stream is a single value from a list.
func IsBareList(s *model.Stream) bool {
	return slices.ContainsFunc(s.Columns, func(c model.Column) bool { return c.From == "@" })
}

// Regular reports whether the stream's messages mostly arrive on topics with a steady interval. Such topics are active
// at the same time.
func Regular(s *model.Stream) bool {
	times := map[string][]time.Time{}
	all := 0
	steady := 0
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
		all += len(list)
		if (len(gaps) > 1 && model.AreEven(gaps)) || model.IntervalOf(gaps) > 0 {
			steady += len(list)
		}
	}

	return steady*2 > all
}

// TopicsRepeat reports whether the stream has enough messages per topic for IDs to have recurred.
func TopicsRepeat(s *model.Stream) bool {
	messages := 0
	topics := map[string]bool{}
	for _, t := range s.Drafts {
		for _, m := range t.Samples {
			messages = messages + 1
			topics[m.Topic] = true
		}
	}
	const minMessagesPerTopic = 4
	return messages >= minMessagesPerTopic*len(topics)
}

// Spread counts the measurements that appear under one value of a key, those that appear under several, and the key
// values that have any.
func Spread(s *model.Stream, e *model.Readings, key int) (exclusive, shared, names int) {
	keysWithAny := map[int]bool{}
	radio := IsLoRa(s)
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Type != "DOUBLE" || c.Key || i == key {
			continue
		}
		metadata := IsMetadata(c) && !vocab.Position.MatchString(c.Name)
		aboutRadio := radio && (c.IsCarrier() || vocab.ProgramTerm.MatchString(c.Name))
		if metadata || c.Stats.AreTimes() || aboutRadio {
			continue
		}

		keysWithColumn := map[int]bool{}
		for row, code := range e.Codes[i] {
			if name := e.Codes[key][row]; code > 0 {
				keysWithColumn[name] = true
				keysWithAny[name] = true
			}
		}

		if len(keysWithColumn) > 1 {
			shared++
		} else {
			exclusive += len(keysWithColumn)
		}
	}
	return exclusive, shared, len(keysWithAny)
}

// OtherFields reports whether each value of a key comes with a different set of columns.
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

// MayPivot reports whether discover is free to choose the columns of the stream.
func MayPivot(s *model.Stream) bool {
	return !s.SendsChanges() && !slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
		return t.Stream == "" || t.Base != nil
	})
}

// DescribeConflict describes two consecutive readings of one device that differ in column c, together with the
// measurement that differs most between them.
func DescribeConflict(s *model.Stream, e *model.Readings, c int, keys []int) (description string) {
	last := map[int]int{}
	maxDistance := 0.0
	devices := e.GroupBy(keys)
	for row, device := range devices {
		before, ok := last[device]
		last[device] = row
		if !ok || e.Codes[c][before] == e.Codes[c][row] {
			continue
		}

		for i := range s.Columns {
			x, y := e.Numbers[i][before], e.Numbers[i][row]
			distance := math.Abs(x-y) / max(1e-9, math.Abs(x)+math.Abs(y))
			m := &s.Columns[i]
			measured := i != c && m.Type == "DOUBLE" && !vocab.NotAveraged.MatchString(m.Name)
			inBoth := e.Codes[i][before] > 0 && e.Codes[i][row] > 0
			if measured && inBoth && distance > maxDistance {
				maxDistance = distance
				description = fmt.Sprintf("column `%s` is %s when `%s` = `%s`, but %s when `%[3]s` = `%[6]s`",
					m.Name, prose.Number(x), s.Columns[c].Name,
					prose.Clean(model.PlainValue(e.Texts[c][e.Codes[c][before]]), 30), prose.Number(y),
					prose.Clean(model.PlainValue(e.Texts[c][e.Codes[c][row]]), 30))
			}
		}
	}

	if description == "" {
		description = fmt.Sprintf("column `%s` has values such as %s", s.Columns[c].Name, s.Columns[c].Stats.Examples())
	}
	return description
}

// Choices lists, for a message, the columns that may be a key.
func Choices(s *model.Stream) string {
	var names []string
	for _, c := range s.Columns {
		if discrete := c.Key || c.Type == "STRING" || c.Stats.Integers; discrete && c.When == nil {
			names = append(names, c.Name)
		}
	}
	return cmp.Or(prose.Clean(strings.Join(names, ", "), 400), "only measurements")
}

// Toggles reports whether adding columns to the key stops a state from repeating, too often to be chance.
func Toggles(s *model.Stream, e *model.Readings, keys []int, add ...int) bool {
	const minPairs = 6
	for i, m := range s.Columns[:min(len(s.Columns), model.MaxTelling)] {
		isKey := m.InTopic || slices.Contains(keys, i) || slices.Contains(add, i)
		if isKey || !m.Stats.Repeats || len(m.Stats.Distinct) < 2 {
			continue
		}
		pairsBefore, repeatsBefore := e.Repeats(i, keys)
		repeatsOften := repeatsBefore > 1 && repeatsBefore*5 >= pairsBefore
		pairs, repeatsAfter := e.Repeats(i, slices.Concat(keys, add))
		if repeatsOften && repeatsAfter == 0 && pairs >= minPairs {
			return true
		}
	}
	return false
}

// These thresholds apply to the jumps between consecutive readings of a measurement.
const (
	jumpReduction      = 3  // the factor by which a key must reduce the jumps
	smallJumpReduction = 10 // the same factor for jumps below model.MinJump
	negligibleJump     = model.MinJump / 20
	unprovenDiscount   = 10 // the divisor for the gain of names that have hardly recurred
)

// ContradictionsResolved scores how much adding columns to the key reduces the jumps in the measurements.
func ContradictionsResolved(e *model.Readings, s *model.Stream, keys []int, add ...int) (gain float64) {
	c := add[0]
	v := s.Columns[c].Stats
	// few marks plausible names that have hardly recurred so far.
	fewValues := len(v.Distinct) > 1 && len(v.Distinct) <= 2+v.Count*3/4
	unproven := len(add) == 1 && s.Columns[c].Type == "STRING" && fewValues
	if unproven && len(keys) > 0 {
		r := model.RankOf(&s.Columns[c])
		onlyTopicKeys := len(InTopic(s, keys)) == len(keys)
		unproven = (r == model.RankKind || onlyTopicKeys) && r < model.RankAnyName
	}
	if _, changed := e.Changes(c, keys); changed == 0 {
		unproven = false
	}

	recurs := s.Columns[c].Type == "STRING" || e.KeysRepeat(slices.Concat(keys, add))
	for _, i := range e.Indicators {
		m := &s.Columns[i]
		if slices.Contains(add, i) || slices.Contains(keys, i) {
			continue
		}

		before, _ := e.Jump(m, i, keys)
		after, n := e.Jump(m, i, slices.Concat(keys, add))
		unclear := n < 2 || before < negligibleJump || after > before/smallJumpReduction
		switch {
		case before < model.MinJump && unclear: // small jumps count only if two series clearly alternate
		case n > 1 && recurs && after <= before/jumpReduction:
			gain += before - after
		case n < 2 && unproven:
			gain += before / unprovenDiscount
		}
	}
	return gain
}

// IsMetadata reports whether c describes the message rather than a measurement.
func IsMetadata(c *model.Column) bool {
	return vocab.NotAveraged.MatchString(c.Name) || (c.Type != "DOUBLE" && c.Stats.NeverRepeat())
}

// IsLoRa reports whether the first message of the stream mentions terms of a LoRaWAN network.
func IsLoRa(s *model.Stream) bool {
	return len(s.Drafts) > 0 && vocab.LoRaTerm.MatchString(string(s.Drafts[0].Samples[0].Payload))
}

// Unsettled returns the columns that change irregularly within a device, recur, and are not named like values.
func Unsettled(s *model.Stream, e *model.Readings, keys []int, rank func(int) model.Rank) (out []int) {
	for i, c := range s.Columns {
		r := rank(i)
		likeReading := len(c.Stats.Distinct) > MaxRooms || c.Stats.Max <= 1 // it may be a measurement or a switch
		switch {
		case len(out) == model.MaxPaired, r == model.RankNone, r == model.RankPosition:
		case slices.Contains(keys, i), IsStop(s, &c), IsPassage(s, &c):
		case r == model.RankUnlikely && !vocab.ActuatorName.MatchString(c.Name):
		case r > model.RankKind && c.Type == "DOUBLE" && likeReading:
		case vocab.EventAttribute.MatchString(c.Name) && (r > model.RankKind || !s.HasValue()):
		default:
			k := e.Sequence(keys, i)
			irregular := k.Returns > 0 && k.Changes > 2 && !k.Even
			if irregular && e.KeysRepeat(slices.Concat(keys, []int{i})) {
				out = append(out, i)
			}
		}
	}
	return out
}

// MaxRooms is how many distinct numbers may still be IDs without other evidence.
const MaxRooms = 8

// ExplainingColumn returns a non-key column, whatever its name, that stops the measurements from jumping, or -1. With
// strict, its values must also behave like device IDs.
func ExplainingColumn(s *model.Stream, e *model.Readings, keys, refused []int, strict bool) int {
	for i := range s.Columns {
		c := &s.Columns[i]
		decided := slices.Contains(keys, i) || slices.Contains(refused, i) || c.KeyGuessed
		if decided || !MayName(c) {
			continue
		}
		k := e.Sequence(keys, i)
		likeState := k.Returns < 2 || (k.Even && !k.InTurn)
		if likeState || ContradictionsResolved(e, s, keys, i) == 0 {
			continue
		}
		if names := c.Type == "STRING" && !c.Stats.AreUnits(); !strict || (names && e.SideBySide(k, keys, i)) {
			return i
		}
	}
	return -1
}

func Without(keys []int, c int) []int {
	return slices.DeleteFunc(slices.Clone(keys), func(k int) bool { return k == c })
}

// KeyNamesDevices reports whether the keys tell devices apart, and not only what they measure.
func KeyNamesDevices(s *model.Stream, e *model.Readings, keys []int) bool {
	return e.Varies(slices.DeleteFunc(slices.Clone(keys), func(k int) bool {
		return RankByName(s.Columns[k]) == model.RankKind || e.IsPosition[k] ||
			vocab.AreMeasured(s.Columns[k].Stats.Distinct)
	}))
}

// Jumps reports whether a temperature or level changes implausibly between consecutive readings of a device.
func Jumps(s *model.Stream, e *model.Readings, keys []int) bool {
	at := slices.IndexFunc(s.Columns, func(c model.Column) bool {
		return c.Type == "DOUBLE" && vocab.Temperature.MatchString(c.Name)
	})
	threshold := model.MinJump
	if at < 0 {
		at = slices.IndexFunc(s.Columns, func(c model.Column) bool {
			return c.Type == "DOUBLE" && vocab.SlowQuantity.MatchString(c.Name)
		})
		threshold = 5 * model.MinJump
	}

	if at < 0 {
		return false
	}
	mean, _ := e.Jump(&s.Columns[at], at, keys)
	return mean > threshold
}

// GoesRound reports whether each number is far from the previous one, but near the one that came two, three or four
// places earlier, as when devices report in turn.
func GoesRound(list []float64) bool {
	distanceRange := func(n int) (least, most float64) {
		least = math.Inf(1)
		for i := n; i < len(list); i++ {
			d := math.Abs(list[i] - list[i-n])
			least = min(least, d)
			most = max(most, d)
		}
		return least, most
	}

	least, _ := distanceRange(1)
	const maxPeriod, minCycles, minContrast = 4, 3, 4
	for n := 2; n <= maxPeriod && len(list) >= minCycles*n; n++ {
		_, most := distanceRange(n)
		if least > minContrast*most && least > model.MinJump*math.Abs(list[0]) && least > 0 {
			return true
		}
	}
	return false
}

// Splits reports whether some readings lack key column c, while others of the same device have both it and the same
// measurement.
func Splits(s *model.Stream, e *model.Readings, rest []int, c int) bool {
	by := e.GroupBy(rest)
	for i := range s.Columns {
		m := &s.Columns[i]
		aboutMessage := m.InTopic || IsMetadata(m) || vocab.TimeNames.MatchString(m.Name)
		if aboutMessage || (m.Type == "STRING" && !vocab.GenericValue.MatchString(m.Name)) {
			continue
		}

		has := map[int]int{} // by device: bit 0 if seen without the key, bit 1 if seen with it
		for row, device := range by {
			if e.Codes[i][row] > 0 {
				has[device] |= 1 << min(1, e.Codes[c][row])
				if has[device] == 3 {
					return true
				}
			}
		}
	}
	return false
}

// NamesNumber reports whether column c may name the measurement in a generic value.
func NamesNumber(s *model.Stream, c int) bool {
	changes := func(o model.Column) bool {
		return !o.Key && vocab.GenericValue.MatchString(vocab.LastPart(o.Name)) && len(o.Stats.Distinct) > 1
	}
	v := s.Columns[c].Stats
	measurementNames := vocab.AreMeasured(v.Distinct) && !vocab.Direction.MatchString(v.First())
	return measurementNames || (s.HasValue() && slices.ContainsFunc(s.Columns, changes))
}
