package columns

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// Strings with a fixed layout, such as "192 Watt(21 %)" or "well,119.6", are split: each number gets a column, and so
// does each word that changes.

const (
	minPieces          = 3 // two pieces, and the end of the string
	maxOddStrings      = 2 // strings with another layout, such as a startup banner
	maxLabelWithDigits = 5 // in bytes; a longer word with digits is an ID
	maxDeviceNumbers   = 3 // an integer with more variants may be a measurement
	minTokenLength     = 8 // from this length, a word is an ID or encoded bytes
	minIDDigits        = 10
)

// textLayout holds the strings of a field that share one layout.
type textLayout struct {
	texts  []string
	pieces [][]vocab.Piece // the pieces of each text
}

// textLayoutOf returns the common layout of the strings, or nil if they have none.
func textLayoutOf(v *payload.Stats) *textLayout {
	l := &textLayout{}
	same := func(x, y vocab.Piece) bool {
		return x.Number == y.Number && strings.TrimSpace(x.Before) == strings.TrimSpace(y.Before)
	}

	texts := slices.DeleteFunc(slices.Clone(v.Distinct), func(text string) bool {
		return slices.Contains(vocab.MissingWords(), strings.ToLower(text))
	})
	if len(texts) < 2 {
		return nil
	}

	cut := vocab.Pieces
	comma := model.HaveDecimalComma(texts)
	if comma {
		cut = piecesWithComma
	}
	usual := cut(v.Richest())
	if len(usual) < minPieces || len(usual) > vocab.MaxPieces {
		return nil
	}

	for _, text := range texts {
		if !comma && ambiguousComma.MatchString(text) && strings.Count(text, ",") < 2 {
			return nil
		}
		if list := cut(text); slices.EqualFunc(list, usual, same) {
			l.texts = append(l.texts, text)
			l.pieces = append(l.pieces, list)
		}
	}

	if others := len(texts) - len(l.texts); others > maxOddStrings || others*4 > len(l.texts) {
		return nil
	}
	return l
}

// ambiguousComma matches digits around a comma: one decimal number, or two integers.
var ambiguousComma = vocab.Compile(`(^|[^\d.])\d+,\d+($|[^\d.])`)

// variants counts the distinct values of a piece.
func (l *textLayout) variants(at int) int {
	seen := map[string]bool{}
	for _, list := range l.pieces {
		seen[list[at].Text] = true
	}
	return len(seen)
}

// constantWord returns the constant word at a position, or "" if the piece is a number or an ID, or changes.
func (l *textLayout) constantWord(at int) string {
	if at < 0 || l.pieces[0][at].Number || l.variants(at) > 1 {
		return ""
	}
	if text := l.pieces[0][at].Text; strings.ContainsAny(text, "0123456789") && len(text) > maxLabelWithDigits {
		return ""
	}
	return l.pieces[0][at].Text
}

// isUnit reports a piece that is the unit of the number before it.
func (l *textLayout) isUnit(at int) bool {
	followsNumber := at > 0 && l.pieces[0][at-1].Number && strings.TrimSpace(l.pieces[0][at].Before) == ""
	return followsNumber && slices.ContainsFunc(l.pieces, func(list []vocab.Piece) bool {
		return vocab.IsUnitText(list[at].Text) || vocab.IsUnit(strings.ToLower(list[at].Text)) ||
			strings.Contains(list[at].Text, "/")
	})
}

// isPartOfName reports whether a piece is a number that belongs to the word before it, as in L1 or PM2.5.
func (l *textLayout) isPartOfName(at int) bool {
	p := l.pieces[0][at]
	attached := p.Number && p.Before == ""
	return attached && l.constantWord(at-1) != "" && l.variants(at) == 1
}

// isMeasurement reports a number that varies like a measurement, rather than like the IDs of a few devices.
func (l *textLayout) isMeasurement(at, messages int) bool {
	p, n := l.pieces[0][at], l.variants(at)
	if !p.Number || n < 2 {
		return false
	}
	if strings.ContainsAny(p.Text, ".,") || l.isUnit(at+1) || l.constantWord(at-1) == "%" {
		return true
	}
	followsQuantity := at == 1 && len(l.pieces[0]) == minPieces && vocab.CoreQuantity.MatchString(l.constantWord(0))
	return followsQuantity || (n > maxDeviceNumbers && len(l.texts)*2 > min(messages, payload.MaxDistinct))
}

// pattern returns the shortest pattern that extracts a piece from all strings, by label or by position, or "".
func (l *textLayout) pattern(at int) string {
	literal := func(i int) string {
		if l.constantWord(i) != "" || l.isPartOfName(i) {
			return l.pieces[0][i].Text
		}
		return "*"
	}
	separator := func(i int) string {
		if slices.ContainsFunc(l.pieces, func(list []vocab.Piece) bool { return list[i].Before != l.pieces[0][i].Before }) {
			return strings.TrimSpace(l.pieces[0][i].Before)
		}
		return l.pieces[0][i].Before
	}

	last := len(l.pieces[0]) - 1
	behind := separator(at + 1)
	end := at + 1
	if end < last && (behind == "" || l.isUnit(end)) {
		behind += literal(end) + separator(end+1)
		end++
	}
	// Match all later positions, so that a missing value does not shift the others.
	for ; end < last && !l.hasLabel(at); end++ {
		behind += "*" + separator(end+1)
	}
	if end < last {
		behind += "*"
	}

	for from, text := at, "{}"+behind; from >= 0; from-- {
		if from < at {
			text = literal(from) + text
		}
		text = separator(from) + text
		whole := text
		if from > 0 {
			whole = "*" + text
			if from == at || l.constantWord(from) == "" || l.isUnit(from) {
				continue
			}
		}

		whole = quotesAndStars.ReplaceAllString(whole, "*")
		if l.extracts(whole, at) {
			return whole
		}
	}
	return ""
}

// quotesAndStars matches what becomes a single wildcard. A pattern cannot contain quotes.
var quotesAndStars = regexp.MustCompile(`['*]+`)

// extracts reports whether a pattern extracts the piece from every string.
func (l *textLayout) extracts(pattern string, at int) bool {
	c, err := decode.NewCutter(pattern)
	for i := 0; err == nil && i < len(l.texts); i++ {
		if text, _ := c.Cut(l.texts[i]); text != l.pieces[i][at].Text {
			return false
		}
	}
	return err == nil
}

// hasLabel reports a piece that follows its label.
func (l *textLayout) hasLabel(at int) bool {
	p := l.pieces[0][at]
	attached := (p.Number || strings.ContainsAny(p.Before, ":=")) && !strings.ContainsAny(p.Before, ",;|")
	return l.constantWord(at-1) != "" && !l.isUnit(at-1) && attached
}

// name returns the suffix for the column name of a piece, or "" if it has none.
func (l *textLayout) name(at int) string {
	label := at - 1
	if label > 0 && l.isPartOfName(label) {
		return l.constantWord(label-1) + l.pieces[0][label].Text
	}

	p := l.pieces[0][at]
	isDateTime := !p.Number && vocab.FullTime.MatchString(p.Text)
	switch {
	case l.isUnit(at):
		return strings.TrimSpace(l.name(at-1) + " unit")
	case l.hasLabel(at):
		return l.constantWord(label)
	case isDateTime, vocab.UnixTime.MatchString(p.Text), vocab.ClockOnly.MatchString(p.Text):
		return "time"
	}
	return ""
}

// splitStrings adds the pieces of a draft's strings as sources.
func splitStrings(t *model.Draft) {
	for i, s := range t.Sources {
		more := telegramSources(s)
		if more == nil && mayHavePieces(&s) {
			if l := textLayoutOf(s.Stats); l != nil {
				more = l.sources(s)
			}
		}

		if last := len(s.Names) - 1; len(more) > 0 {
			t.Sources[i].Names = append(slices.Clone(s.Names[:last]),
				s.LeafName()+"_text")
			t.Sources[i].Split = true
			t.Sources[i].Key = false
			t.Sources = append(t.Sources, more...)
		}
	}
}

// mayHavePieces reports a string field that is neither a name nor a time.
func mayHavePieces(s *model.Candidate) bool {
	switch name := vocab.Snake(s.LeafName()); {
	case s.Text, s.Stats.Words == 0, s.Stats.Mixed():
		return false
	case !strings.ContainsAny(s.From[:1], "$@"), vocab.TimeNames.MatchString(name), model.NamesIt(name, s.Stats):
		return false
	case s.Key, vocab.ProductInfo.MatchString(name):
		return s.Stats.Sentences()
	case len(s.Stats.Times) > 0 &&
		s.Stats.Times[len(s.Stats.Times)-1].Received.Sub(s.Stats.Times[0].Received) < model.Briefly &&
		!slices.ContainsFunc(s.Stats.Distinct, func(v string) bool { return !numberedName.MatchString(v) }):
		return false // these may be names of devices that have sent only once or twice
	}
	return !slices.ContainsFunc(s.Stats.Distinct, isIndivisible)
}

var numberedName = vocab.Compile(`^\pL+[-_]?\d+$`)

// isIndivisible reports a string that is a time, an address or undecoded bytes.
func isIndivisible(text string) bool {
	bare := !strings.ContainsFunc(text, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !slices.Contains([]rune{'-', '_', '=', '+'}, r)
	})
	isTime := (vocab.WholeTime.MatchString(text) && !vocab.SeveralDecimals.MatchString(text)) ||
		strings.HasPrefix(text, "/Date(")
	isDate := len(payload.PatternsOf(text)) > 0 && (strings.Contains(text, ":") || vocab.DateOnly.MatchString(text))
	isToken := bare && (len(text) >= minTokenLength || vocab.Hexadecimal.MatchString(text))
	isOpaque := isToken || strings.Contains(text, "://") || vocab.Colour.MatchString(text)
	return isTime || isDate || isOpaque
}

// values returns the statistics of a piece, in order of arrival.
func (l *textLayout) values(texts *payload.Stats, at int) *payload.Stats {
	v := &payload.Stats{}
	add := func(m payload.TimedValue) {
		i := slices.Index(l.texts, m.Text)
		if i < 0 {
			return
		}

		m.Text = l.pieces[i][at].Text
		kind := decode.Text
		plainDigits := len(m.Text) < minIDDigits && !strings.HasPrefix(m.Text, "0") && !strings.Contains(m.Text, ",")
		// Plain digits are a number, whatever the column's name.
		if l.pieces[0][at].Number && plainDigits {
			kind = decode.Word
		}
		v.Add(decode.Value{Kind: kind, Text: m.Text}, m.Received)
	}

	for _, m := range texts.Times {
		add(m)
	}
	for _, text := range l.texts {
		if !slices.ContainsFunc(texts.Times, func(m payload.TimedValue) bool { return m.Text == text }) {
			add(payload.TimedValue{Text: text})
		}
	}
	return v
}

// sources returns the pieces that get columns, or nil unless one is a measurement and all can be extracted.
func (l *textLayout) sources(text model.Candidate) (out []model.Candidate) {
	measures := false
	var nameless []int
	for at := range len(l.pieces[0]) - 1 {
		if l.constantWord(at) != "" || l.isPartOfName(at) {
			continue
		}

		s := text
		pattern := l.pattern(at)
		if pattern == "" {
			return nil
		}

		s.Key = false
		s.From = fmt.Sprintf("part(%s, '%s')", text.From, pattern)
		s.Stats = l.values(text.Stats, at)
		s.Owner = nil
		s.Names = slices.Clone(text.Names)

		if l.isUnit(at + 1) {
			s.Unit = l.constantWord(at + 1)
		}
		if name := l.name(at); name != "" {
			s.Names = append(s.Names, name)
		} else {
			nameless = append(nameless, len(out))
		}

		timestamped := text.From == "$" && vocab.UnixTime.MatchString(l.pieces[0][at].Text)
		out = append(out, s)
		measures = measures || l.isMeasurement(at, text.Stats.Count) || timestamped
	}

	// The first unnamed piece keeps the field's name, unless it is one of several plain numbers.
	for n, i := range nameless {
		s := &out[i]
		oneOfSeveral := len(nameless) > 1 && s.Unit == "" && out[nameless[1]].Stats.ColumnType("") == "DOUBLE"
		if n > 0 || oneOfSeveral {
			s.Names = append(s.Names, cmp.Or(model.Quantities[s.Unit], fmt.Sprint(n+1)))
		}
	}

	if !measures {
		return nil
	}
	return out
}

// registerLine matches a line of a meter telegram (IEC 62056-21): an OBIS code and a time, or a number with its unit,
// as in 1-0:1.8.0(001234.567*kWh). The time at which a submeter was read may precede the value.
var registerLine = regexp.MustCompile(`(?m)^((?:\d-\d+:)?(\d+\.\d+\.\d+)(?:\*255)?)(\(\d+[SW]\))?\((?:-?[\d.]+\*(\w+)|\d{12}[SW])\)`)

// obisNames names the common OBIS codes.
var obisNames = map[string]string{
	"1.8.0": "energy in", "1.8.1": "energy in tariff 1", "1.8.2": "energy in tariff 2", "2.8.0": "energy out",
	"2.8.1": "energy out tariff 1", "2.8.2": "energy out tariff 2",
	"1.0.0": "time", "1.7.0": "power in", "2.7.0": "power out", "16.7.0": "power", "14.7.0": "frequency",
	"21.7.0": "power in l1", "41.7.0": "power in l2", "61.7.0": "power in l3", "22.7.0": "power out l1",
	"42.7.0": "power out l2", "62.7.0": "power out l3",
	"31.7.0": "current l1", "51.7.0": "current l2", "71.7.0": "current l3", "32.7.0": "voltage l1", "52.7.0": "voltage l2",
	"72.7.0": "voltage l3",
}

// telegramSources returns a source for each register of a meter telegram, or nil for any other string.
func telegramSources(text model.Candidate) (out []model.Candidate) {
	isString := !text.Text && text.Stats.Words > 0
	if !isString || (text.From[0] != '$' && text.From[0] != '@') {
		return nil
	}

	for _, m := range registerLine.FindAllStringSubmatch(text.Stats.Richest(), vocab.MaxColumns) {
		pattern := "* " + m[1]
		if m[3] != "" { // skip the time before the value
			pattern += "(*)"
		}
		pattern += "({})*"
		if strings.HasPrefix(text.Stats.Richest(), m[0]) { // the telegram has no header line
			pattern = strings.TrimPrefix(pattern, "* ")
		}
		cutter, err := decode.NewCutter(pattern)
		if err != nil {
			return nil
		}

		s := model.Candidate{From: fmt.Sprintf("part(%s, '%s')", text.From, pattern),
			Names: []string{cmp.Or(obisNames[m[2]], "obis "+m[1])}, Stats: &payload.Stats{}, Unit: m[4]}
		for _, telegram := range text.Stats.Times {
			if value, ok := cutter.Cut(telegram.Text); ok {
				s.Stats.Add(decode.Value{Kind: decode.Text, Text: value}, telegram.Received)
			}
		}

		if s.Stats.Count > 0 && !slices.ContainsFunc(out, func(o model.Candidate) bool { return o.From == s.From }) {
			out = append(out, s)
		}
	}
	return out
}
