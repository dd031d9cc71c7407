package discover

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"signalbox/edge/decode"
)

// Texts that are always built the same way, as 192 Watt(21 %) or well,119.6, are taken apart: each number in them gets a column, and each
// word that changes.

// piece is a time, a number or some words of a text, with the signs before it.
type piece struct {
	before, text string
	number       bool
}

// pieceOf finds the next one. What has letters and digits in turn is one word.
var pieceOf = lazy(`^(?:\d{4}[-/.]\d\d?[-/.]\d\d?|\d\d?[-/.]\d\d?[-/.]\d{4})(?:[T ]\d\d?:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:?\d\d)?)?|^\d\d?:\d\d:\d\d\b|^[[:xdigit:]]{2}(?::[[:xdigit:]]{2}){5}|^\d+(?:\.\d+){2,}` +
	`|^(?:\pL+\d+\pL|\d+\pL+\d)[\pL\d]*\b|^(` + withExponent + `|(?:\+ *|-  +|[−-])?\d+(?:\.\d+)?(?:[eE][+-]\d+)?|[+−-]?\.\d+)|^[\pL°µ%]+(?:/\pL{1,3}\b|(?:[ _][\pL°µ%]+)*)`)

// pieces takes a text apart. The last piece has only signs.
func pieces(text string) (out []piece) {
	before := ""
	for text != "" && len(out) <= maxPieces && len(before) <= maxPieces {
		m := pieceOf.FindStringSubmatch(text)
		if m == nil || before == "" && len(out) > 0 && strings.ContainsAny(text[:1], "+-") && out[len(out)-1].number || text[0] == '.' && (before == "" && len(out) > 0 || strings.HasSuffix(before, ".")) { // 12-40, No.5
			first := string([]rune(text[:min(4, len(text))])[0])
			before, text = before+first, text[min(len(first), len(text)):]
			continue
		}
		n := len(m[0])
		switch first, _, several := strings.Cut(m[0], " "); {
		case !several:
		case len(out) > 0 && out[len(out)-1].number && (before == "" || isUnit(first) || isUnitText(first)): // 21 C humidity 40
			n = len(first)
		case strings.HasPrefix(text[n:], "="): // cellar temp=4
			n = strings.LastIndexByte(m[0], ' ')
		}
		out, before, text = append(out, piece{before, text[:n], m[1] != ""}), "", text[n:]
	}
	return append(out, piece{before: before})
}

// maxPieces is how many a text may have that is taken apart.
const maxPieces = 64

// build is what all texts of a place have in common.
type build struct {
	texts []string
	cut   [][]piece // of each text
}

// buildOf returns it, nil = the texts are not built the same way.
func buildOf(v *values) *build {
	b := &build{}
	same := func(x, y piece) bool {
		return x.number == y.number && strings.TrimSpace(x.before) == strings.TrimSpace(y.before)
	}
	texts := slices.DeleteFunc(slices.Clone(v.distinct), func(text string) bool { return slices.Contains(unknowns, strings.ToLower(text)) })
	if len(texts) < 2 {
		return nil
	}
	cut, comma := pieces, haveDecimalComma(texts)
	if comma {
		cut = piecesWithComma
	}
	usual := cut(v.richest())
	if len(usual) < 3 || len(usual) > maxPieces {
		return nil
	}
	for _, text := range texts {
		if !comma && twoOrOne.MatchString(text) && strings.Count(text, ",") < 2 {
			return nil
		}
		if list := cut(text); slices.EqualFunc(list, usual, same) {
			b.texts, b.cut = append(b.texts, text), append(b.cut, list)
		}
	}
	if others := len(texts) - len(b.texts); others > 2 || others*4 > len(b.texts) { // more than a greeting
		return nil
	}
	return b
}

// sameBuild reports two lines that differ in their numbers only.
func sameBuild(x, y string) bool {
	a, b := pieces(x), pieces(y)
	return len(a) > 6 && slices.EqualFunc(a, b, func(p, q piece) bool { return p.before == q.before && (p.number && q.number || p.text == q.text) }) && slices.ContainsFunc(a, func(p piece) bool { return !p.number && p.text != "" })
}

// richest is the text with the most digits: no greeting.
func (s *values) richest() string {
	return slices.MaxFunc(s.distinct, func(x, y string) int { return len(digitsOf(x)) - len(digitsOf(y)) })
}

// twoOrOne are digits with a comma that may be a decimal one.
var twoOrOne = lazy(`(^|[^\d.])\d+,\d+($|[^\d.])`)

// variants counts the different texts at a place.
func (b *build) variants(at int) int {
	seen := map[string]bool{}
	for _, list := range b.cut {
		seen[list[at].text] = true
	}
	return len(seen)
}

// word is what all texts say at a place, "" = that is a number, or changes.
func (b *build) word(at int) string {
	if at < 0 || b.cut[0][at].number || b.variants(at) > 1 || strings.ContainsAny(b.cut[0][at].text, "0123456789") && len(b.cut[0][at].text) > 5 {
		return ""
	}
	return b.cut[0][at].text
}

// unit reports a piece that says the unit of the number before it.
func (b *build) unit(at int) bool {
	return at > 0 && b.cut[0][at-1].number && strings.TrimSpace(b.cut[0][at].before) == "" && slices.ContainsFunc(b.cut, func(list []piece) bool {
		return isUnitText(list[at].text) || isUnit(strings.ToLower(list[at].text)) || strings.Contains(list[at].text, "/")
	})
}

// inName reports a number that is a part of the word before it: L1, PM2.5.
func (b *build) inName(at int) bool {
	p := b.cut[0][at]
	return p.number && p.before == "" && b.word(at-1) != "" && b.variants(at) == 1
}

// measured reports a number that changes as a measurement does, and not as the names of a few devices.
func (b *build) measured(at, messages int) bool {
	p, n := b.cut[0][at], b.variants(at)
	return p.number && n > 1 && (strings.ContainsAny(p.text, ".,") || b.unit(at+1) || b.word(at-1) == "%" || at == 1 && len(b.cut[0]) == 3 && measures.MatchString(b.word(0)) || n > 3 && len(b.texts)*2 > min(messages, maxDistinct))
}

// pattern is the shortest that finds a piece in all texts by the words before it, or by its place; "" = there is none.
func (b *build) pattern(at int) string {
	said := func(i int) string {
		if b.word(i) != "" || b.inName(i) {
			return b.cut[0][i].text
		}
		return "*"
	}
	signs := func(i int) string {
		if slices.ContainsFunc(b.cut, func(list []piece) bool { return list[i].before != b.cut[0][i].before }) {
			return strings.TrimSpace(b.cut[0][i].before)
		}
		return b.cut[0][i].before
	}
	last := len(b.cut[0]) - 1
	behind, end := signs(at+1), at+1
	if end < last && (behind == "" || b.unit(end)) {
		behind, end = behind+said(end)+signs(end+1), end+1
	}
	for ; end < last && !b.labelled(at); end++ { // all places: when a value is missing, the others must not take its own
		behind += "*" + signs(end+1)
	}
	if end < last {
		behind += "*"
	}
	for from, text := at, "{}"+behind; from >= 0; from-- {
		if from < at {
			text = said(from) + text
		}
		text = signs(from) + text
		whole := text
		if from > 0 {
			if whole = "*" + text; from == at || b.word(from) == "" || b.unit(from) {
				continue
			}
		}
		if whole = unsayable.ReplaceAllString(whole, "*"); b.finds(whole, at) {
			return whole
		}
	}
	return ""
}

// unsayable is what a pattern cannot have, and stars behind each other.
var unsayable = regexp.MustCompile(`['*]+`)

// finds reports a pattern that gives a piece of each text.
func (b *build) finds(pattern string, at int) bool {
	c, err := decode.NewCutter(pattern)
	for i := 0; err == nil && i < len(b.texts); i++ {
		if text, _ := c.Cut(b.texts[i]); text != b.cut[i][at].text {
			return false
		}
	}
	return err == nil
}

// labelled reports a piece behind a word that says what it is.
func (b *build) labelled(at int) bool {
	p := b.cut[0][at]
	return b.word(at-1) != "" && !b.unit(at-1) && (p.number || strings.ContainsAny(p.before, ":=")) && !strings.ContainsAny(p.before, ",;|")
}

// name is what a piece is called behind the name of its text, "" = nothing says that.
func (b *build) name(at int) string {
	label := at - 1
	if label > 0 && b.inName(label) {
		return b.word(label-1) + b.cut[0][label].text
	}
	switch p := b.cut[0][at]; {
	case b.unit(at):
		return strings.TrimSpace(b.name(at-1) + " unit")
	case b.labelled(at):
		return b.word(label)
	case fullTime.MatchString(p.text) && !p.number, unixTime.MatchString(p.text), clockOnly.MatchString(p.text):
		return "time"
	}
	return ""
}

// takeApart adds the pieces of the texts of a table as its sources.
func (t *table) takeApart() {
	for i, s := range t.sources {
		more := ofTelegram(s)
		if more == nil && s.mayHavePieces() {
			if b := buildOf(s.v); b != nil {
				more = b.sources(s)
			}
		}
		if last := len(s.names) - 1; len(more) > 0 {
			t.sources[i].names, t.sources[i].apart, t.sources[i].key = append(slices.Clone(s.names[:last]), s.called()+"_text"), true, false
			t.sources = append(t.sources, more...)
		}
	}
}

// mayHavePieces reports a text of the message that is no name and no time.
func (s *source) mayHavePieces() bool {
	switch name := snake(s.called()); {
	case s.text, s.v.words == 0, s.v.mixed(), !strings.ContainsAny(s.from[:1], "$@"), timeNames.MatchString(name), namesIt(name, s.v):
		return false
	case s.key, ofMaking.MatchString(name):
		return s.v.sentences()
	case len(s.v.times) > 0 && s.v.times[len(s.v.times)-1].near.Sub(s.v.times[0].near) < briefly && !slices.ContainsFunc(s.v.distinct, func(v string) bool { return !numberedName.MatchString(v) }):
		return false // of devices that have sent once or twice, perhaps
	}
	return !slices.ContainsFunc(s.v.distinct, isOneThing)
}

var numberedName = lazy(`^\pL+[-_]?\d+$`)

// isOneThing reports a text that is a time, an address or undecoded bytes.
func isOneThing(text string) bool {
	bare := !strings.ContainsFunc(text, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '-' && r != '_' && r != '=' && r != '+'
	})
	return wholeTime.MatchString(text) && !severalDecimals.MatchString(text) || len(patternsOf(text)) > 0 && (strings.Contains(text, ":") || dateOnly.MatchString(text)) || strings.Contains(text, "://") || colour.MatchString(text) || strings.HasPrefix(text, "/Date(") || bare && (len(text) > 7 || hexadecimal.MatchString(text))
}

// values are those of a piece, in the order in which their texts came.
func (b *build) values(texts *values, at int) *values {
	v := &values{}
	add := func(m moment) {
		i := slices.Index(b.texts, m.text)
		if i < 0 {
			return
		}
		m.text = b.cut[i][at].text
		kind := decode.Text
		if b.cut[0][at].number && len(m.text) < 10 && !strings.HasPrefix(m.text, "0") && !strings.Contains(m.text, ",") { // whatever it is called
			kind = decode.Word
		}
		v.add(decode.Value{Kind: kind, Text: m.text}, m.near)
	}
	for _, m := range texts.times {
		add(m)
	}
	for _, text := range b.texts {
		if !slices.ContainsFunc(texts.times, func(m moment) bool { return m.text == text }) {
			add(moment{text: text})
		}
	}
	return v
}

// sources are the pieces of a text that get columns. There are none unless one is measured, and each can be found.
func (b *build) sources(text source) (out []source) {
	measures := false
	var nameless []int
	for at := range len(b.cut[0]) - 1 {
		if b.word(at) != "" || b.inName(at) {
			continue
		}
		s, pattern := text, b.pattern(at)
		if pattern == "" {
			return nil
		}
		s.key = false
		s.from, s.v, s.owner, s.names = fmt.Sprintf("part(%s, '%s')", text.from, pattern), b.values(text.v, at), nil, slices.Clone(text.names)
		if b.unit(at + 1) {
			s.unit = b.word(at + 1)
		}
		if name := b.name(at); name != "" {
			s.names = append(s.names, name)
		} else {
			nameless = append(nameless, len(out))
		}
		out, measures = append(out, s), measures || b.measured(at, text.v.n) || text.from == "$" && unixTime.MatchString(b.cut[0][at].text)
	}
	for n, i := range nameless { // the first one is called as the text is, unless all are equal
		if s := &out[i]; n > 0 || len(nameless) > 1 && s.unit == "" && out[nameless[1]].v.kind("") == "DOUBLE" {
			s.names = append(s.names, cmp.Or(quantities[s.unit], fmt.Sprint(n+1)))
		}
	}
	if !measures {
		return nil
	}
	return out
}

// piece reports a column that has a piece of a text. Other texts, such as a greeting, do not fit it and are counted.
func (c *col) piece() bool { return strings.HasPrefix(c.From, "part(") }

// takenApart names the texts of a stream whose pieces have columns.
func (s *stream) takenApart(_ *evidence) []Finding {
	var list []string
	for _, c := range s.columns {
		if c.apart && !c.explained && slices.ContainsFunc(s.columns, func(o col) bool { return strings.HasPrefix(o.From, "part("+c.From+",") }) {
			list = append(list, "'"+clean(c.v.richest(), 40)+"'")
		}
	}
	if len(list) == 0 {
		return nil
	}
	made := slices.DeleteFunc(slices.Clone(s.columns), func(c col) bool { return !c.piece() })
	return oneFinding("%s: texts such as %s were taken apart: %s. Look at their names and values, and whether one is the device or the time, or counts tenths", s.name, clean(strings.Join(list, " and "), 200), columnList(made))
}
