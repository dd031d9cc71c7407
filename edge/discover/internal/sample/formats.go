package sample

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf8"

	"signalbox/edge/decode"
	"signalbox/edge/decode/sparkplug"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/edge/recording"
	"signalbox/engine/lineproto"
)

var onePair = vocab.Compile(`^\s*[A-Za-z_][\w .,\-/]*=[^=&;,]*$`)

// xmlStart is a first element; <Idle|12.5> is none.
var xmlStart = vocab.Compile(`^<[?!\pL_][\pL\d_.:\-]*(\s[^<]*)?/?>`)

// labelled are lines that begin as JSON does: [pump-2] bar=3.1, and a quoted time before other values.
var labelled = vocab.Compile(`^\[[^\[\]",{}]+\] +\pL|^"[^"]*"[,;]`)

// Sample finds out how a payload is written.
func (d *Schema) Sample(m *recording.Message) payload.Sample {
	if s := d.read(m); s != nil {
		return *s
	}
	s := payload.Sample{Message: m}
	text := m.Payload
	if sparkplug.Said(m.Topic, text) {
		if s = json(s); s.Format.Unreadable == "" {
			s.Format.Packed = "sparkplug"
			WithoutEmptied(s.Docs)
		}
		return s
	}
	// as a small map or array begins. Without a control byte it would pass for old text
	if len(text) > 0 && !utf8.RuneStart(text[0]) || packedFloat(text) != "" {
		if packed, ok := unpacked(s); ok {
			return packed
		}
	}
	for _, encoding := range []string{"", "deflate"} {
		docs, err := decode.Look("text", "", encoding, false, text)
		switch {
		case len(bytes.TrimSpace(text)) == 0:
			s.Format.Unreadable = "empty"
			return s
		case len(text) == 2 && !utf8.Valid(text) && !slices.Contains(text, '°'): // a number of 16 bits
		case err == nil && len(docs) == 1:
			s.Format.Encoding = encoding
			return sampleText(s, docs[0].Text)
		}
	}
	if packed, ok := unpacked(s); ok {
		return packed
	}
	s.Format.Unreadable = model.BinaryWhy
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) { // a control character within JSON
		return json(s)
	}
	return s
}

// unpacked reads CBOR or MessagePack.
func unpacked(s payload.Sample) (payload.Sample, bool) {
	for _, format := range []string{"cbor", "msgpack"} {
		if docs, err := decode.Look(format, "", "", false, s.Payload); err == nil && len(docs) == 1 &&
			(len(docs[0].Members) > 0 || packedFloat(s.Payload) == format) {
			s.Docs, s.Format = docs, payload.Format{Name: "json", Packed: format}
			return senML(s), true
		}
	}
	return s, false
}

// packedFloat is the format of a message that is nothing but a number of 32 or 64 bits, "" if it is none. Other lone
// values look like any bytes.
func packedFloat(payload []byte) string {
	if n := len(payload); n != 5 && n != 9 || utf8.Valid(payload) {
		return ""
	}
	return map[[2]int]string{{0xFA, 5}: "cbor", {0xFB, 9}: "cbor", {0xCA, 5}: "msgpack",
		{0xCB, 9}: "msgpack"}[[2]int{int(payload[0]), len(payload)}]
}

// senML reads a pack of SenML (RFC 8428) as such: its first record has a base field. In CBOR their names are numbers.
func senML(s payload.Sample) payload.Sample {
	has := func(names ...string) func(decode.Value) bool {
		return func(record decode.Value) bool {
			return slices.ContainsFunc(record.Members, func(v decode.Value) bool { return slices.Contains(names, v.Key) })
		}
	}
	if pack := s.Docs[0].Members; len(pack) > 0 &&
		(has("bn", "bt", "bu")(pack[0]) && slices.ContainsFunc(pack, has("v", "vs", "vb", "s")) ||
			has("-2", "-3", "-4")(pack[0])) {
		if docs, err := decode.Look("senml", "", s.Format.Encoding, false, s.Payload); err == nil {
			s.Docs, s.Format.Packed = docs, "senml"
		}
	}
	return s
}

func sampleText(s payload.Sample, text string) payload.Sample {
	trimmed := strings.TrimSpace(text)
	switch {
	case trimmed == "":
		s.Format.Unreadable = "empty"
	case xmlStart.MatchString(trimmed):
		docs, err := decode.Look("xml", "", s.Format.Encoding, false, s.Payload)
		if s.Docs, s.Format.Name, s.Format.Packed = docs, "json", "xml"; err != nil {
			s.Format.Name, s.Format.Unreadable = "", "XML that is cut off or broken"
		}
	case labelled.MatchString(trimmed):
		return plain(s, trimmed)
	case strings.IndexByte("{[\"", trimmed[0]) >= 0:
		if j := json(s); j.Format.Unreadable == "" && j.Docs[0].Kind >= decode.Array &&
			(trimmed[0] == '{' || j.Docs[len(j.Docs)-1].Kind >= decode.Array) {
			return senML(j)
		} else if trimmed[0] != '"' && !strings.HasPrefix(trimmed, "[") {
			return j
		}
		return s.As("text", "")
	case bytes.HasPrefix(s.Payload, []byte(`"`)): // the quotes make it one value
		return s.As("text", "")
	case behindWord(s, trimmed):
		return json(s)
	case isLines(trimmed):
		s.Format.Name, s.Lines = "line_protocol", trimmed
	default:
		if parts := plain(s, trimmed); len(parts.Docs) > 0 {
			return parts
		}
		return s.As("text", "") // such as CSV with a quote in the wrong place
	}
	return s
}

// behindWord reports JSON behind a word, as a mapping reads it.
func behindWord(s payload.Sample, text string) bool {
	if !strings.HasSuffix(strings.TrimRight(text, " |>;#$*"), "}") { // nearly always
		return false
	}
	j := json(s)
	return j.Format.Unreadable == "" && len(j.Docs) == 1 && j.Docs[0].Kind == decode.Object
}

func json(s payload.Sample) payload.Sample {
	docs, err := decode.Look("json", "", s.Format.Encoding, false, s.Payload)
	if s.Docs, s.Format.Name, s.Format.Unreadable = docs, "json", ""; err != nil {
		s.Format.Name, s.Format.Unreadable = "", "JSON that is cut off or broken"
	}
	for i := range docs {
		payload.SplitNumberLists(&docs[i])
	}
	object := func(v decode.Value) bool { return v.Kind == decode.Object }
	s.Format.List = !slices.ContainsFunc(docs, func(d decode.Value) bool {
		return d.Kind != decode.Array || slices.ContainsFunc(d.Members, object)
	})
	return s
}

// isLines reports line protocol. The library takes a=1 b=2 for it, too.
func isLines(text string) bool {
	stream, rest, ok := strings.Cut(text, " ")
	if stream, _, _ = strings.Cut(stream, ","); !ok || strings.ContainsAny(stream, "=:") || !strings.Contains(rest, "=") {
		return false
	}
	refused := 0
	d := lineproto.NewDecoder(lineproto.DecoderOptions{OnError: func(*lineproto.LineError) { refused++ }})
	return d.Append([]byte(text), 0) > refused
}

// plain tells values, pairs and lines of values apart.
func plain(s payload.Sample, text string) payload.Sample {
	// 21,5 °C is one value, and so is 3.2E-07
	if _, _, _, ok := payload.ParseQuantity(text); ok || vocab.NumberText.MatchString(text) {
		return s.As("text", "")
	}
	for _, separator := range []string{"&", ";", "|", "\n", "\t", ","} {
		if arePairs(text, separator) {
			// now this separator, now that
			if separator != "&" && separator != "," && !strings.Contains(text, "\n") && pairWithin.MatchString(text) {
				separator = " "
			}
			return s.As("pairs", strings.TrimSuffix(separator, "&"))
		}
	}
	if arePairsOfLines(text) {
		return s.As("pairs", "\n")
	}
	spoken, one := s.As("pairs", " "), onePair.MatchString(text)
	if !strings.Contains(text, "\n") && payload.AreSpoken(spoken.Docs) &&
		(!one || slices.ContainsFunc(spoken.Docs[0].Members, func(v decode.Value) bool {
			return v.Key == "name" && vocab.IsID(v.Text)
		})) {
		return spoken
	}
	if one {
		return s.As("pairs", "")
	}
	first, _, several := strings.Cut(text, "\n")
	separators := []string{";", "\t", "|", ",", "#", "/", ":", "-", " "}
	if strings.Count(first, ",") > 2*strings.Count(first, "|")+2 { // bars stand within some values
		separators[2], separators[3] = ",", "|"
	}
	for _, separator := range separators {
		if s.Format.Header = several && areNames(first, separator); s.Format.Header || areValues(first, separator) {
			return s.As("csv", strings.TrimSuffix(separator, ","))
		}
	}
	return s.As("text", "")
}

// pairWithin is a pair behind a comma: 12:30 | room1: free, room2: full.
var pairWithin = vocab.Compile(`[=:][^=:|;]*[^=:|;\s], *\pL[^\s=:,|;]*: *[^\s=:|;]`)

// formPart is a pair of a form: whatever stands behind the sign is its value.
var formPart = vocab.Compile(`^[\pL_][\pL\d_.\-%]*=`)

// arePairs reports pairs between separators. The first parts may say whose they are, and 20,5 may have a comma.
func arePairs(text, separator string) bool {
	n, before := 0, 0
	for part := range strings.SplitSeq(strings.TrimRight(text, separator+" \r\n"), separator) {
		switch {
		case separator == "&" && formPart.MatchString(part),
			vocab.Pair.MatchString(part) && !strings.ContainsAny(part, "&;"):
			n++
		case n == 0:
			before++
		case separator != "," || !fraction.MatchString(part):
			return false
		}
	}
	return n > 1 && (before < 2 || before <= n && separator != "\n")
}

// arePairsOfLines reports lines with a name, a tab and its value. A table has a first line with names, and numbers
// below it.
func arePairsOfLines(text string) bool {
	seen, numbers, words := map[string]bool{}, 0, 0
	for line := range strings.Lines(text) {
		name, value, ok := strings.Cut(strings.TrimSpace(line), "\t")
		if !ok && name == "" {
			continue
		}
		if !ok || seen[name] || strings.Contains(value, "\t") || vocab.NumberText.MatchString(name) {
			return false
		}
		if seen[name] = true; vocab.NumberText.MatchString(value) {
			numbers++
		} else if len(seen) > 1 || strings.ContainsAny(value, "0123456789") {
			words++
		}
	}
	return len(seen) > 2 && numbers > 0 && (words > 0 || numbers == len(seen))
}

// fraction is what follows a decimal comma.
var fraction = vocab.Compile(`^\d+\D{0,4}$`)

// areNames reports a first line with the names of what is below it.
func areNames(line, separator string) bool {
	parts := strings.Split(strings.TrimSpace(line), separator)
	return len(parts) > 1 && !strings.Contains(" #/:-", separator) && !slices.ContainsFunc(parts, func(v string) bool {
		return vocab.NumberText.MatchString(v) || strings.TrimSpace(v) == "" || len(v) >= 40
	})
}

// areValues reports a line of values. Where a separator may stand in a sentence, a date or a time, they must be
// numbers.
func areValues(line, separator string) bool {
	parts := strings.Split(strings.TrimSpace(line), separator)
	if separator == " " {
		parts = strings.Fields(line)
	}
	numbers, words, times, short := 0, 0, 0, 0
	for _, v := range parts {
		v = strings.Trim(v, "\" \t\r")
		if _, _, _, ok := payload.ParseQuantity(v); ok || vocab.NumberText.MatchString(v) || v == "nan" && numbers > 0 {
			numbers, short = numbers+1, short+1
		} else if len(v) < 4 { // states of a scale, and its unit
			words, short = words+1, short+1
		} else if vocab.FullTime.MatchString(v) {
			times++
		} else if len(v) < 40 || !strings.Contains(v, " ") {
			words++
		}
	}
	isTime := separator == " " && len(parts) == 2 && vocab.DateOnly.MatchString(parts[0])
	switch {
	case len(parts) < 2 || isTime || vocab.Colour.MatchString(line), separator == " " && signApart.MatchString(line),
		separator == "-" && hasExponent.MatchString(line):
		return false
	case separator == "#":
		return numbers > 1
	case strings.Contains("/:-", separator):
		if (slices.ContainsFunc(parts, vocab.UnixTime.MatchString) ||
			len(payload.PatternsOf(parts[0])) > 0 && numbers == len(parts)-1) && separator == "/" && len(parts) > 2 &&
			!strings.Contains(line, " ") { // A17/1767247201/1
			return true
		}
		return numbers == len(parts) && !vocab.DateOnly.MatchString(line) &&
			(strings.Contains(line, ".") || separator == ":" && !vocab.WholeTime.MatchString(line) && !isAddress(parts))
	case separator == " ":
		return numbers > 0 && (numbers+times == len(parts) || short == len(parts)) || numbers > 1 && numbers*2 >= len(parts)
	}
	return numbers > 0 &&
		(numbers+times == len(parts) ||
			numbers+times+words == len(parts) && (!strings.Contains(line, ", ") || numbers > 2 && numbers*2 > len(parts)))
}

// isAddress reports the parts of a MAC address, or of a day with its time.
func isAddress(parts []string) bool {
	return len(parts) > 5 && !slices.ContainsFunc(parts[1:], func(p string) bool { return len(p) != 2 })
}

// Signs that are parts of a number, and would be lost between values. Scales write them in a fixed place.
var signApart, hasExponent = vocab.Compile(`(^|[ \pL])(\+|- ) +\d`), vocab.Compile(vocab.WithExponent)

// WithoutEmptied takes that field, and the units, out of messages: they are no values.
func WithoutEmptied(docs []decode.Value) {
	for i := range docs {
		docs[i].Members = slices.DeleteFunc(docs[i].Members, func(v decode.Value) bool {
			return v.Key == sparkplug.Emptied || v.Key == sparkplug.Units
		})
		if docs[i].Kind == decode.Array {
			WithoutEmptied(docs[i].Members)
		}
	}
}
