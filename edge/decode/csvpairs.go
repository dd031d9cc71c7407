package decode

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"signalbox/edge/decode/transcode"
	"signalbox/engine/column"
)

var severalBlanks = regexp.MustCompile(" +")

// csv decodes each line of a CSV payload as a row. The first line is a header if the mapping reads fields by name.
func (d *Decoder) csv(m *mapping, b *column.Batch, payload []byte) {
	if m.Separator == " " {
		payload = severalBlanks.ReplaceAll(payload, []byte(" "))
	}
	r := csv.NewReader(bytes.NewReader(payload))
	r.Comma, _ = utf8.DecodeRuneInString(m.Separator)
	r.FieldsPerRecord = -1

	var names []string
	want := m.Values
	for lines := 0; ; lines++ {
		values, err := r.Read()
		switch {
		case err == io.EOF && (lines == 0 || (lines == 1 && names != nil)):
			d.reject(m.Stream, Missing, "there is no line with values", payload)
			return
		case err == io.EOF:
			return
		case err != nil: // only this line is rejected
			d.reject(m.Stream, Malformed, "not CSV: "+err.Error(), payload)
		case m.hasHeader && names == nil:
			for _, v := range values {
				names = append(names, strings.TrimSpace(v))
			}
			want = len(names)
		case m.Values > 0 && len(values) != want:
			d.reject(m.Stream, Missing, fmt.Sprintf("the line has %d values, and not %d: nobody knows which ones",
				len(values), want), payload)
		default:
			d.doc.loadFields(names, values, m.Separator)
			d.decodeRow(m, b, 0, 0)
		}
	}
}

// pairs decodes key-value pairs such as a=1&b=2 as one row. The separator is configurable, and a colon may replace the
// equals sign. A timestamp without a key gets the key "time", and text before the first pair gets the key "name".
func (d *Decoder) pairs(m *mapping, b *column.Batch, payload []byte) {
	var keys, values []string
	var before string
	text := string(payload)
	time := ""

	if m.Separator == " " {
		time, text = cutTime(timeBefore, text)
		before, keys, values = spaceSeparatedPairs(text)
	} else {
		time, text = cutTime(anyTimeBefore, text)
		var between string
		before, between, keys, values = separatedPairs(text, m.Separator)
		time = cmp.Or(time, between)
	}

	if time != "" && keys != nil && !slices.Contains(keys, "time") {
		keys, values = append(keys, "time"), append(values, time)
	}
	if keys == nil {
		d.reject(m.Stream, Malformed, "no pair such as a=1", payload)
		return
	}
	before = strings.TrimSpace(before)
	if before != "" && !slices.Contains(keys, "name") {
		keys, values = append(keys, "name"), append(values, before)
	}

	d.doc.loadFields(keys, values, m.Separator)
	d.decodeRow(m, b, 0, 0)
}

// cutTime removes a leading timestamp that matches form. time is "" if there is none.
func cutTime(form *regexp.Regexp, text string) (time, rest string) {
	m := form.FindStringSubmatch(text)
	if m == nil {
		return "", text
	}
	return m[1], text[len(m[0]):]
}

// namedTime matches a date or a time of day that follows its key without = or a colon. It splits "Boiler Time 06:00:01"
// into the text before the key, the key Time and the value 06:00:01.
var namedTime = regexp.MustCompile(`^([^=:]*?)(\pL+) +(\d{4}-\d\d-\d\d|\d\d?[./]\d\d?[./]\d{4}|\d\d?:\d\d(?::\d\d)?)$`)

// wholeTime matches a date and time without a key.
var wholeTime = regexp.MustCompile(`^ *\d{1,4}[-./]\d\d?[-./]\d{1,4}[T ]\d\d?:\d\d[\d:.+\-Z]* *$`)

// withExponent matches a number such as 1.5e+3, whose plus is not a URL-encoded space.
var withExponent = regexp.MustCompile(`^[+-]?\d\.\d+[eE]\+\d+$`)

// separatedPairs splits text into pairs at a separator other than a space. It also returns the text before the first
// pair, and a timestamp without a key if there is one.
func separatedPairs(text, separator string) (before, time string, keys, values []string) {
	for part := range strings.SplitSeq(strings.TrimSuffix(strings.TrimSpace(text), separator), separator) {
		// i is where the key ends, or -1. With one pair per line, that may be a tab, as in "V\t13250" from a solar
		// charger. The tab counts unless it is only padding before = or a colon.
		i := strings.IndexAny(part, "=:")
		if tab := strings.IndexByte(part, '\t'); separator == "\n" && tab > 0 {
			if i < 0 || (tab < i && strings.TrimSpace(part[tab:i]) != "") {
				i = tab
			}
		}

		var m []string
		if blank := strings.LastIndexByte(part, ' '); blank > 0 && (i < 0 || i > blank) { // rare, so the regexp seldom runs
			m = namedTime.FindStringSubmatch(part)
		}

		switch {
		case i >= 0 && part[i] == ':' && wholeTime.MatchString(part): // the colon belongs to the time
			time = strings.TrimSpace(part)
		case m != nil:
			before += " " + m[1]
			keys, values = append(keys, m[2]), append(values, m[3])
		case i < 0 && keys != nil: // the separator is part of the previous value, as in temp=20,5
			values[len(values)-1] += separator + part
		case i < 0:
			before += " " + part
		default:
			key := strings.TrimSpace(part[:i])
			value := strings.TrimSpace(part[i+1:])
			text, err := url.QueryUnescape(value)
			urlEncoded := err == nil && separator == "&" && text != value
			if urlEncoded && !withExponent.MatchString(value) {
				value = text
			}
			keys, values = append(keys, key), append(values, value)
		}
	}
	return before, time, keys, values
}

var (
	// keyWithSign matches a key and the = or colon after it. A key before a colon must not begin with a digit, so that
	// a time of day is not taken for a pair.
	keyWithSign = regexp.MustCompile(`(?:^|\s)(?:([^\s=:]+)\s*=|([^\s=:\d][^\s=:]*)\s*:)`)
	// timeBefore matches a leading ISO 8601 timestamp, as logs and the Ultralight protocol write it.
	timeBefore = regexp.MustCompile(`^(\d{4}-\d\d-\d\dT[\d:.+\-Z]+)[| ]`)
	// anyTimeBefore matches a leading timestamp or time of day in more forms. Its colons would otherwise look like
	// those of pairs.
	anyTimeBefore = regexp.MustCompile(`^\[?((?:\d{1,4}[-./]\d\d?[-./]\d{1,4}[T ,;|])\d\d?:\d\d[\d:.+\-Z]*|` +
		`\d\d?:\d\d:\d\d(?:\.\d+)?)\]?[\s,;|&]+`)
	// barePair matches a key and its number, which may have a unit, without = or a colon between them. It splits "hum
	// 40 %" into hum and "40 %".
	barePair = regexp.MustCompile(`^[\s,;|]*(\pL[\pL_.\-/ ]*?)[ |]*` +
		`([+-]?\d+(?:[.,]\d+)?(?: ?[%°µ][^\s,;|]*| ?\pL{1,3}/\pL{1,3}|[\pL/]{0,4}))(?:[\s,;|]+|$)`)
)

// spaceSeparatedPairs splits text such as "T=21.5 H = 40 %" into pairs, and also returns the text before the first
// pair. If no key has = or a colon, it accepts "temp 21.5 hum 40", "T21.5 H40" and "t|21.5|h|40".
func spaceSeparatedPairs(text string) (before string, keys, values []string) {
	at := keyWithSign.FindAllStringSubmatchIndex(text, -1)
	for i, m := range at {
		end := len(text)
		if i+1 < len(at) {
			end = at[i+1][0]
		}
		from, to := max(m[2], m[4]), max(m[3], m[5]) // the key is in one of two groups, and the other one is -1
		keys = append(keys, text[from:to])
		values = append(values, strings.TrimRight(strings.TrimSpace(text[m[1]:end]), " ,;|"))
	}
	if len(at) > 0 {
		return text[:at[0][0]], keys, values
	}

	for rest := text; rest != ""; {
		m := barePair.FindStringSubmatch(rest)
		if m == nil { // the text may be prose
			return "", nil, nil
		}
		keys, values = append(keys, m[1]), append(values, m[2])
		rest = rest[len(m[0]):]
	}
	return "", keys, values
}

// prefixedJSON matches a JSON object after a prefix, such as a word or the timestamp and level of a log line. Framing
// characters may follow the object. In `2026-12-17 18:00:00 INFO {"t":21}`, group 1 is the timestamp, group 2 is INFO
// with its spaces, and group 3 is the object.
var prefixedJSON = regexp.MustCompile(`(?s)^(\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d\S*)?([^{}\["&;=]{0,100})=?\s*(\{\s*".*\})[\s|>;#$*]*$`)

// foldPrefix moves the prefix of a JSON object into the object, as the fields "time" and "name". Any other payload is
// returned unchanged.
func foldPrefix(payload []byte) []byte {
	if len(payload) == 0 || payload[0] == '{' || payload[0] == '[' || payload[0] == '"' { // nearly always
		return payload
	}
	m := prefixedJSON.FindSubmatch(payload)
	if m == nil {
		return payload
	}

	time, _ := json.Marshal(string(m[1]))
	name, _ := json.Marshal(string(bytes.Trim(m[2], " :\t\r\n")))
	out := []byte("{")
	if len(m[1]) > 0 {
		out = slices.Concat(out, []byte(`"time":`), time, []byte(","))
	}
	return slices.Concat(out, []byte(`"name":`), name, []byte(","), m[3][1:])
}

const noText = "binary: it needs format cbor, msgpack, protobuf or sparkplug; if it is none of them, let the sender write JSON"

// notJSON returns an error message that says what a payload is instead of JSON, and which format it needs. The payload
// must not be empty.
func notJSON(payload []byte) string {
	switch {
	case !utf8.Valid(payload) || transcode.Binary(payload):
		return "not JSON but " + noText
	case payload[0] == '<':
		return "not JSON but XML: it needs format xml"
	case payload[0] != '{' && payload[0] != '[':
		return "not JSON: plain text needs format text, csv, pairs or line_protocol"
	}
	return "not JSON"
}
