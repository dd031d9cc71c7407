package sample

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf8"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/decode/lineproto"
	"signalbox/edge/decode/sparkplug"
	"signalbox/edge/recording"
)

const (
	minSentenceLength = 40 // a string this long is prose rather than a name or value
	maxFlagLength     = 3  // the length of a scale's status flag or unit
	minAddressParts   = 6
)

var onePair = vocab.Compile(`^\s*[A-Za-z_][\w .,\-/]*=[^=&;,]*$`)

// xmlStart matches an opening element, but not <Idle|12.5>.
var xmlStart = vocab.Compile(`^<[?!\pL_][\pL\d_.:\-]*(\s[^<]*)?/?>`)

// jsonLookalike matches lines that only start like JSON, such as [pump-2] bar=3.1, or a quoted timestamp before other
// values.
var jsonLookalike = vocab.Compile(`^\[[^\[\]",{}]+\] +\pL|^"[^"]*"[,;]`)

// Sample detects the format of a payload and parses it.
func (d *Schema) Sample(m *recording.Message) payload.Sample {
	if s := d.read(m); s != nil {
		return *s
	}

	s := payload.Sample{Message: m}
	text := m.Payload
	if sparkplug.Said(m.Topic, text) {
		s = sampleJSON(s)
		if s.Format.Unreadable == "" {
			s.Format.Packed = "sparkplug"
			WithoutEmptied(s.Docs)
		}
		return s
	}

	// A small binary map or array starts this way. Without a control byte it would pass for text in a legacy encoding.
	if (len(text) > 0 && !utf8.RuneStart(text[0])) || packedFloat(text) != "" {
		if packed, ok := sampleBinary(s); ok {
			return packed
		}
	}

	for _, encoding := range []string{"", "deflate"} {
		docs, err := decode.Look("text", "", encoding, false, text)
		switch {
		case len(bytes.TrimSpace(text)) == 0:
			s.Format.Unreadable = "empty"
			return s
		case len(text) == 2 && !utf8.Valid(text) && !slices.Contains(text, '°'): // it is a 16-bit number
		case err == nil && len(docs) == 1:
			s.Format.Encoding = encoding
			return sampleText(s, docs[0].Text)
		}
	}

	if packed, ok := sampleBinary(s); ok {
		return packed
	}

	s.Format.Unreadable = model.BinaryWhy
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) { // it may be JSON with a control character
		return sampleJSON(s)
	}
	return s
}

// sampleBinary parses CBOR or MessagePack.
func sampleBinary(s payload.Sample) (payload.Sample, bool) {
	for _, format := range []string{"cbor", "msgpack"} {
		docs, err := decode.Look(format, "", "", false, s.Payload)
		parsed := err == nil && len(docs) == 1
		if parsed && (len(docs[0].Members) > 0 || packedFloat(s.Payload) == format) {
			s.Docs = docs
			s.Format = payload.Format{Name: "json", Packed: format}
			return reparseSenML(s), true
		}
	}
	return s, false
}

// packedFloat returns the format of a payload that is a single 32- or 64-bit float, or "". Other scalars cannot be
// distinguished from arbitrary bytes.
func packedFloat(payload []byte) string {
	if n := len(payload); (n != 5 && n != 9) || utf8.Valid(payload) {
		return ""
	}
	return map[[2]int]string{{0xFA, 5}: "cbor", {0xFB, 9}: "cbor", {0xCA, 5}: "msgpack",
		{0xCB, 9}: "msgpack"}[[2]int{int(payload[0]), len(payload)}]
}

// reparseSenML reparses a SenML pack (RFC 8428), recognized by a base field in its first record. CBOR uses numeric
// labels.
func reparseSenML(s payload.Sample) payload.Sample {
	has := func(names ...string) func(decode.Value) bool {
		return func(record decode.Value) bool {
			return slices.ContainsFunc(record.Members, func(v decode.Value) bool { return slices.Contains(names, v.Key) })
		}
	}

	pack := s.Docs[0].Members
	if len(pack) == 0 {
		return s
	}
	textLabels := has("bn", "bt", "bu")(pack[0]) && slices.ContainsFunc(pack, has("v", "vs", "vb", "s"))
	if textLabels || has("-2", "-3", "-4")(pack[0]) {
		if docs, err := decode.Look("senml", "", s.Format.Encoding, false, s.Payload); err == nil {
			s.Docs = docs
			s.Format.Packed = "senml"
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
		s.Docs = docs
		s.Format.Name = "json"
		s.Format.Packed = "xml"
		if err != nil {
			s.Format.Name = ""
			s.Format.Unreadable = "the payloads are truncated or invalid XML"
		}
	case jsonLookalike.MatchString(trimmed):
		return sampleDelimited(s, trimmed)
	case strings.IndexByte("{[\"", trimmed[0]) >= 0:
		j := sampleJSON(s)
		structured := j.Format.Unreadable == "" && j.Docs[0].Kind >= decode.Array
		if structured && (trimmed[0] == '{' || j.Docs[len(j.Docs)-1].Kind >= decode.Array) {
			return reparseSenML(j)
		} else if trimmed[0] != '"' && !strings.HasPrefix(trimmed, "[") {
			return j
		}
		return s.As("text", "")
	case bytes.HasPrefix(s.Payload, []byte(`"`)): // the quotes make it one value
		return s.As("text", "")
	case isPrefixedJSON(s, trimmed):
		return sampleJSON(s)
	case isLineProtocol(trimmed):
		s.Format.Name = "line_protocol"
		s.Lines = trimmed
	default:
		if parts := sampleDelimited(s, trimmed); len(parts.Docs) > 0 {
			return parts
		}
		return s.As("text", "") // for example, CSV with a quote in the wrong place
	}
	return s
}

// isPrefixedJSON reports whether text is a JSON object after a prefix that the decoder skips.
func isPrefixedJSON(s payload.Sample, text string) bool {
	if !strings.HasSuffix(strings.TrimRight(text, " |>;#$*"), "}") { // this rules out nearly all payloads
		return false
	}
	j := sampleJSON(s)
	return j.Format.Unreadable == "" && len(j.Docs) == 1 && j.Docs[0].Kind == decode.Object
}

func sampleJSON(s payload.Sample) payload.Sample {
	docs, err := decode.Look("json", "", s.Format.Encoding, false, s.Payload)
	s.Docs = docs
	s.Format.Name = "json"
	s.Format.Unreadable = ""
	if err != nil {
		s.Format.Name = ""
		s.Format.Unreadable = "the payloads are truncated or invalid JSON"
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

// isLineProtocol reports whether text is line protocol. The library alone would also accept a=1 b=2.
func isLineProtocol(text string) bool {
	stream, rest, ok := strings.Cut(text, " ")
	stream, _, _ = strings.Cut(stream, ",")
	if !ok || strings.ContainsAny(stream, "=:") || !strings.Contains(rest, "=") {
		return false
	}
	refused := 0
	d := lineproto.NewDecoder(lineproto.DecoderOptions{OnError: func(*lineproto.LineError) { refused++ }})
	return d.Append([]byte(text), 0) > refused
}

// sampleDelimited distinguishes single values, key-value pairs and CSV.
func sampleDelimited(s payload.Sample, text string) payload.Sample {
	// Both 21,5 °C and 3.2E-07 are single values.
	if _, _, _, ok := payload.ParseQuantity(text); ok || vocab.NumberText.MatchString(text) {
		return s.As("text", "")
	}

	oneLine := !strings.Contains(text, "\n")
	for _, separator := range []string{"&", ";", "|", "\n", "\t", ","} {
		if arePairs(text, separator) {
			mayMixSeparators := oneLine && separator != "&" && separator != ","
			if mayMixSeparators && pairAfterComma.MatchString(text) {
				separator = " "
			}
			return s.As("pairs", strings.TrimSuffix(separator, "&"))
		}
	}
	if areTabbedPairs(text) {
		return s.As("pairs", "\n")
	}

	spaced := s.As("pairs", " ")
	one := onePair.MatchString(text)
	if oneLine && payload.AreSpoken(spaced.Docs) {
		isDeviceID := func(v decode.Value) bool { return v.Key == "name" && vocab.IsID(v.Text) }
		if !one || slices.ContainsFunc(spaced.Docs[0].Members, isDeviceID) {
			return spaced
		}
	}
	if one {
		return s.As("pairs", "")
	}

	first, _, several := strings.Cut(text, "\n")
	separators := []string{";", "\t", "|", ",", "#", "/", ":", "-", " "}
	// With many more commas than bars, the bars are part of some values, so try commas first.
	if strings.Count(first, ",") > 2*strings.Count(first, "|")+2 {
		separators[2] = ","
		separators[3] = "|"
	}

	for _, separator := range separators {
		s.Format.Header = several && isHeader(first, separator)
		if s.Format.Header || areValues(first, separator) {
			return s.As("csv", strings.TrimSuffix(separator, ","))
		}
	}
	return s.As("text", "")
}

// pairAfterComma matches a pair after a comma, as in 12:30 | room1: free, room2: full.
var pairAfterComma = vocab.Compile(`[=:][^=:|;]*[^=:|;\s], *\pL[^\s=:,|;]*: *[^\s=:|;]`)

// urlEncodedPair matches a URL-encoded pair, whose value is everything after the equals sign.
var urlEncodedPair = vocab.Compile(`^[\pL_][\pL\d_.\-%]*=`)

// arePairs reports whether text consists of delimited key-value pairs. Leading parts may name the device, and 20,5 may
// be one value.
func arePairs(text, separator string) bool {
	pairs := 0
	leading := 0
	for part := range strings.SplitSeq(strings.TrimRight(text, separator+" \r\n"), separator) {
		inForm := separator == "&" && urlEncodedPair.MatchString(part)
		switch {
		case inForm, vocab.Pair.MatchString(part) && !strings.ContainsAny(part, "&;"):
			pairs++
		case pairs == 0:
			leading++
		case separator != "," || !decimalFraction.MatchString(part):
			return false
		}
	}

	shortPrefix := leading < 2 || (leading <= pairs && separator != "\n")
	return pairs > 1 && shortPrefix
}

// areTabbedPairs reports whether text consists of lines of name, tab and value, as opposed to a table with a header and
// numbers below it.
func areTabbedPairs(text string) bool {
	seen := map[string]bool{}
	numbers := 0
	words := 0
	for line := range strings.Lines(text) {
		name, value, ok := strings.Cut(strings.TrimSpace(line), "\t")
		if !ok && name == "" {
			continue
		}
		twoCells := ok && !strings.Contains(value, "\t")
		if !twoCells || seen[name] || vocab.NumberText.MatchString(name) {
			return false
		}

		seen[name] = true
		if vocab.NumberText.MatchString(value) {
			numbers++
		} else if len(seen) > 1 || strings.ContainsAny(value, "0123456789") {
			words++
		}
	}

	likeTable := words == 0 && numbers != len(seen)
	return len(seen) > 2 && numbers > 0 && !likeTable
}

// decimalFraction matches what follows a decimal comma.
var decimalFraction = vocab.Compile(`^\d+\D{0,4}$`)

// isHeader reports whether line is a CSV header.
func isHeader(line, separator string) bool {
	parts := strings.Split(strings.TrimSpace(line), separator)
	return len(parts) > 1 && !strings.Contains(" #/:-", separator) && !slices.ContainsFunc(parts, func(v string) bool {
		return vocab.NumberText.MatchString(v) || strings.TrimSpace(v) == "" || len(v) >= minSentenceLength
	})
}

// areValues reports whether line consists of delimited values. If the separator also occurs in sentences, dates or
// times, the values must be numbers.
func areValues(line, separator string) bool {
	parts := strings.Split(strings.TrimSpace(line), separator)
	if separator == " " {
		parts = strings.Fields(line)
	}

	numbers := 0
	words := 0
	times := 0
	short := 0
	for _, v := range parts {
		v = strings.Trim(v, "\" \t\r")
		nan := v == "nan" && numbers > 0
		if _, _, _, ok := payload.ParseQuantity(v); ok || vocab.NumberText.MatchString(v) || nan {
			numbers = numbers + 1
			short = short + 1
		} else if len(v) <= maxFlagLength {
			words = words + 1
			short = short + 1
		} else if vocab.FullTime.MatchString(v) {
			times++
		} else if len(v) < minSentenceLength || !strings.Contains(v, " ") {
			words++
		}
	}

	isTime := separator == " " && len(parts) == 2 && vocab.DateOnly.MatchString(parts[0])
	oneValue := len(parts) < 2 || isTime || vocab.Colour.MatchString(line)
	numeric := numbers+times == len(parts)
	switch {
	case oneValue, splitsNumber(line, separator):
		return false
	case separator == "#":
		return numbers > 1
	case strings.Contains("/:-", separator):
		if separator == "/" && !strings.Contains(line, " ") && isTimedRecord(parts, numbers) {
			return true
		}
		if numbers != len(parts) || vocab.DateOnly.MatchString(line) {
			return false
		}
		colonList := separator == ":" && !vocab.WholeTime.MatchString(line) && !isAddress(parts)
		return strings.Contains(line, ".") || colonList
	case numbers == 0:
		return false
	case separator == " ":
		halfNumbers := numbers > 1 && numbers*2 >= len(parts)
		return numeric || short == len(parts) || halfNumbers
	}

	mostlyNumbers := numbers > 2 && numbers*2 > len(parts)
	sentence := strings.Contains(line, ", ") && !mostlyNumbers
	return numeric || (numbers+times+words == len(parts) && !sentence)
}

// splitsNumber reports whether the separator would cut the sign or the exponent off a number.
func splitsNumber(line, separator string) bool {
	if separator == " " {
		return detachedSign.MatchString(line)
	}
	return separator == "-" && hasExponent.MatchString(line)
}

// isTimedRecord reports whether parts has a timestamp and at least two other parts, as in A17/1767247201/1.
func isTimedRecord(parts []string, numbers int) bool {
	timed := slices.ContainsFunc(parts, vocab.UnixTime.MatchString) ||
		(len(payload.PatternsOf(parts[0])) > 0 && numbers == len(parts)-1)
	return timed && len(parts) > 2
}

// isAddress reports whether these are the parts of a MAC address, or of a date and time.
func isAddress(parts []string) bool {
	return len(parts) >= minAddressParts && !slices.ContainsFunc(parts[1:], func(p string) bool { return len(p) != 2 })
}

// detachedSign and hasExponent match signs that belong to a number. Scales print the sign at a fixed position, apart
// from the digits.
var detachedSign, hasExponent = vocab.Compile(`(^|[ \pL])(\+|- ) +\d`), vocab.Compile(vocab.WithExponent)

// WithoutEmptied removes the Sparkplug metadata fields Emptied and Units.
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
