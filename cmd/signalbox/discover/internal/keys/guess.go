package keys

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

const (
	minIDDigits  = 6  // of a number that is clearly an ID
	minRawLength = 8  // of a raw payload in hex
	narrowRange  = 20 // a measurement varies by less than 1/narrowRange of its maximum
)

// confirmKey decides whether a column supported only by the readings belongs to the key. Uncertain decisions are
// logged.
func confirmKey(s *model.Stream, e *model.Readings, c int, keys []int, log *Guesses) bool {
	name := &s.Columns[c]
	other := func(v string) bool { return !vocab.IsID(v) || (!payload.NotNumber(v) && len(v) < minIDDigits) }
	if model.RankOf(name) != model.RankNone && !vocab.PersonWord.MatchString(name.Name) {
		proved := len(keys) == 0 || !e.Sequence(keys, c).Even || traits.ContradictionsResolved(e, s, keys, c) > 0
		recurs := proved && e.KeysRepeat(withKey(keys, c))
		if recurs && (vocab.AreMeasured(name.Stats.Distinct) || !slices.ContainsFunc(name.Stats.Distinct, other)) {
			return true
		}
	}

	recurringString := name.Stats.Repeats && name.Type == "STRING"
	if values := traits.ValueIndexes(s); len(values) > 0 && !slices.Contains(values, c) && recurringString {
		// Measurement names belong to the key, although they are neither devices nor states.
		if _, sure := traits.AreMeasurands(s, e, c, keys, values); sure {
			return true
		}
	}

	name.KeyGuessed = true
	return log.decide(s, e, c, keys)
}

// rawBytesPath matches the paths of undecoded payloads.
var rawBytesPath = vocab.Compile(`(?i)\.(raw\w*\b|data$|code$)`)

// displayText matches strings written for display, which are not names.
var displayText = vocab.Compile(`\*\*|[!?]$|\.\.\.|\S  +\S`)

// likelyKey is the default for a column supported only by the readings. It is false for a number that behaves like a
// measurement, and for rarely recurring values where the topic identifies the devices.
func likelyKey(s *model.Stream, e *model.Readings, c int, keys []int) bool {
	col, seq := &s.Columns[c], e.Sequence(keys, c)
	levels := traits.InTopic(s, keys)
	numeric := traits.MayMeasure(col)
	namedAsID := vocab.IDWord.MatchString(col.Name)
	quantity := numeric && (vocab.QuantityOf(col.Name) != "" || vocab.HowManyOf.MatchString(col.Name))
	passerBy := vocab.PersonWord.MatchString(col.Name) && seq.Returns == 0
	freshUUID := vocab.UUID.MatchString(col.Stats.First()) && traits.MayBeMessageID(col) && seq.Returns == 0

	switch {
	case slices.ContainsFunc(col.Stats.Distinct, displayText.MatchString), holdsRawBytes(s, e, keys, c):
		return false
	case quantity && !seq.Together && !namedAsID:
		return false
	case e.Varies(levels) && vocab.StateName.MatchString(col.Name):
		return false
	case passerBy && len(levels) > 0 && len(s.Measurements()) == 0: // such as people at a gate
		return false
	case freshUUID && seq.Even && seq.Pairs > minPairs: // the UUIDs arrive at the reporting interval of one device
		return false
	case isChangingProperty(s, e, seq, c, keys), isKindOfUplink(s, e, keys, c):
		return false
	case namedAsID || model.FirstWord(col.Name) == "id" || vocab.OwnPlace.MatchString(col.From):
		return true
	case numeric && !e.SideBySide(seq, keys, c) && behavesAsMeasurement(s, e, seq, keys, c):
		return false
	}

	weak := seq.Returns < 2 && traits.RankByName(*col) == model.RankAnyName
	return !weak || !e.Varies(levels) || s.HasValue()
}

// holdsRawBytes reports an undecoded hex payload: one that does not recur, or that several devices send.
func holdsRawBytes(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	col := &s.Columns[c]
	first := s.Columns[c].Stats.First()
	longHex := rawBytesPath.MatchString(col.From) && len(first) >= minRawLength && vocab.Hexadecimal.MatchString(first)
	if longHex && len(keys) > 0 && !e.KeysRepeat(withKey(keys, c)) {
		return true
	}
	namedRaw := vocab.RawWord.MatchString(col.Name) && vocab.Hexadecimal.MatchString(strings.TrimPrefix(first, "0x"))
	return namedRaw && e.Varies(keys) && e.Shared(keys, c)
}

// behavesAsMeasurement reports a number that often repeats, varies little, or follows no polling order.
func behavesAsMeasurement(s *model.Stream, e *model.Readings, seq model.Sequence, keys []int, c int) bool {
	switch v := s.Columns[c].Stats; {
	case seq.Changes*4 < seq.Pairs*3, v.Max-v.Min < v.Max/narrowRange && seq.Even:
		return true
	case seq.InTurn:
		return false
	}
	sparse := e.Filled(c)*8 < len(e.Instants)*7 // many readings would have no device
	return e.Varies(keys) || (sparse && traits.Splits(s, e, keys, c))
}

// isChangingProperty reports whether column c is merely a changing property of devices that keys already identify for
// certain. It is no ID, and its values neither coexist nor take turns with measurements of their own.
func isChangingProperty(s *model.Stream, e *model.Readings, seq model.Sequence, c int, keys []int) bool {
	own := &s.Columns[c]
	named := slices.ContainsFunc(keys, func(i int) bool {
		o := &s.Columns[i]
		if !o.InTopic {
			return traits.RankByName(*o) == model.RankDevice && vocab.IDWord.MatchString(o.Name)
		}
		return slices.ContainsFunc(s.Columns, func(m model.Column) bool {
			idField := !m.InTopic && vocab.IDWord.MatchString(m.Name)
			return idField && len(m.Stats.Distinct) > 1 && slices.Equal(m.Stats.Distinct, o.Stats.Distinct)
		})
	})

	measured := slices.ContainsFunc(s.Measurements(), func(m *model.Column) bool { return !m.Stats.Integers })
	isID := (traits.Identifies(own) && own.Name != "user") || model.FirstWord(own.Name) == "id"
	if !named || s.HasValue() || isID {
		return false
	}
	return !measured || (!seq.InTurn && !e.SideBySide(seq, keys, c))
}

// HasColumns returns an error for the first name that is not a column of every reading.
func HasColumns(s *model.Stream, names []string) error {
	for _, name := range names {
		at := slices.IndexFunc(s.Columns, func(c model.Column) bool { return c.Name == name })
		if at < 0 {
			return fmt.Errorf("stream `%s` has no column `%s`. Choose from: %s", s.Name, prose.Clean(name, 60),
				traits.Choices(s))
		}
		if c := &s.Columns[at]; c.When != nil {
			return fmt.Errorf("column `%s` cannot identify devices, because it is missing from some readings. %s",
				name, listKeyHint(s, c))
		}
	}
	return nil
}

// listKeyHint explains how to use the value of one list element as the key of all of them.
func listKeyHint(s *model.Stream, c *model.Column) string {
	t := s.Drafts[0]
	for _, name := range s.LongColumns() {
		if is, ok := c.When[name.Name]; ok && strings.HasPrefix(name.From, "@.") && strings.HasPrefix(c.From, "@.") {
			list := t.Rows
			if at := strings.LastIndexByte(list, '.'); at > 1 {
				list = "@^" + list[at:]
			}
			from := fmt.Sprintf("%s[?%s=='%s']%s", list, name.From, is, c.From[1:])
			return fmt.Sprintf("To give every reading that value, read it into a new column, device_id: "+
				"%s --key %s=device_id",
				s.FixFor("device_id", "from", from), s.Name)
		}
	}
	return "Choose a column that each reading has"
}
