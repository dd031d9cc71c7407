package discover

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/decode/frames"
)

// Gateways pass on the bytes of a sensor as text. What they mean stands in its manual, unless they say it themselves.

// unpack adds columns for the values within bytes of a known format.
func (a *drafter) unpack(t *table) {
	if len(t.columns) > maxColumns-maxPlaces || slices.ContainsFunc(t.columns, func(c col) bool { return decodedIn.MatchString(c.From) || c.Name == "temperature" }) || decodedIn.MatchString(t.rows) { // the gateway decodes them, too
		return
	}
	for i, c := range t.columns {
		coding := c.coding()
		if coding == "" || c.text || !strings.ContainsAny(c.From[:1], "$@") {
			continue
		}
		format, found := a.formatOf(t.stream, &c, coding)
		if format == nil {
			continue
		}
		if at := slices.IndexFunc(c.v.times, func(m moment) bool { _, err := frameOf(m.text, coding, format); return err != nil }); at >= 0 {
			a.note(UndecodedBytes, t.stream, "%s: %s was read as %s, but some messages do not fit that (%s). If other kinds of devices send these, their values are missing or wrong: give each kind a mapping with where in edge.yaml",
				t.stream, c.Name, format.Product, clean(c.v.times[at].text, 24))
		} else if format.Name != "ble" { // whose frames say their maker
			a.note(UndecodedBytes, t.stream, "%s: the bytes of %s fit %s, and were read so: %s. Other bytes may fit by chance. If the device is of another kind, take these columns out of edge.yaml", t.stream, c.Name, format.Product, columnList(found))
		}
		t.columns[i].apart, t.product = true, format.Product
		for _, n := range found {
			n.From = fmt.Sprintf("%s(%s, %s.%s)", coding, c.From, format.Name, n.Name)
			for slices.ContainsFunc(t.columns, func(o col) bool { return o.Name == n.Name }) {
				n.Name = "sensor_" + n.Name
			}
			t.columns = append(t.columns, n)
		}
	}
}

// formatOf finds the format that bytes are written in, and their values. Where they fit two, the first is taken and reported. nil = they fit none.
func (a *drafter) formatOf(stream string, c *col, coding string) (*frames.Format, []col) {
	var names []string
	found := map[string][]col{}
	for _, f := range frames.Formats {
		if found[f.Name] = valuesIn(c.v.times, coding, &f); found[f.Name] != nil {
			names = append(names, f.Name)
		}
	}
	if len(names) == 0 {
		return nil, nil
	}
	name, subject := names[0], stream+"."+c.Name
	if chosen := a.formats[subject]; found[chosen] != nil {
		name = chosen
	} else if len(names) > 1 {
		a.note(UndecodedBytes, stream, "the bytes of %s (%s) fit several formats (%s), and are read as the first. For another: %s", c.Name, clean(c.v.first(), 24), strings.Join(names, ", "), Override{"--decode", subject + "=" + names[1]})
	}
	return &frames.Formats[slices.IndexFunc(frames.Formats, func(f frames.Format) bool { return f.Name == name })], found[name]
}

func frameOf(text, coding string, f *frames.Format) ([]frames.Value, error) {
	frame, err := decode.Bytes(coding, text)
	if err != nil {
		return nil, err
	}
	return f.Read(frame)
}

// valuesIn reads texts as frames. Some bytes fit a format by chance, so nearly all must be read to their end, none may have an impossible
// value, and one must have several. nil = that is not so.
func valuesIn(texts []moment, coding string, f *frames.Format) (out []col) {
	unread, most := 0, 0
	for _, m := range texts {
		list, err := frameOf(m.text, coding, f)
		if err != nil {
			unread++
			continue
		}
		most = max(most, len(list))
		for _, v := range list {
			if usual, ok := possible[v.Unit]; ok && (v.Number < usual[0] || v.Number > usual[1]) || v.Name == "battery_voltage" && (v.Number < 1.5 || v.Number > 4.5) {
				return nil
			}
			at := slices.IndexFunc(out, func(c col) bool { return c.Name == v.Name })
			if at < 0 {
				at, out = len(out), append(out, col{Column: decode.Column{Name: v.Name, Type: "DOUBLE"}, v: &values{}, unit: v.Unit, scaled: true})
			}
			out[at].v.add(decode.Value{Kind: decode.Word, Text: short(v.Number)}, m.near)
		}
	}
	if unread*4 > len(texts) || most < 2 || len(out) > maxPlaces || !slices.ContainsFunc(out, func(c col) bool { return c.unit != "" }) {
		return nil
	}
	return out
}

// possible is what radio sensors measure, by unit.
var possible = map[string][2]float64{"°C": {-90, 130}, "%": {0, 110}, "hPa": {300, 1200}, "ppm": {0, 20000}, "°": {-180, 360}}

var (
	// signs are names of bytes that only say or prove who sent a message, or that have no numbers.
	signs = lazy(`(^|_)(id|image|mic|crc|sign|signature|hash|encrypted)(_|$)`)
	// ofRadio are numbers that a gateway adds, and that a device says about itself.
	ofRadio = lazy(`rssi|snr|batt|^bat(_|$)|signal|tx_?power|freq|lat(itude)?$|lon(gitude)?$|lng$|alt(itude)?$`)
	// decodedIn are objects into which gateways write what they have decoded.
	decodedIn = lazy(`(?i)decoded|parsed|\.object`)
)

// mayHoldBytes reports a column that is called so, or that is too long for an address and has no name or always another text.
func (c *col) mayHoldBytes() bool {
	return rawWord.MatchString(c.Name) || oneValue.MatchString(c.Name) || calledBytes.MatchString(c.Name) || len(c.v.first()) > longToken && (ownPlace.MatchString(c.From) || len(c.v.distinct) > 1 && !c.v.again && !namesIt(c.Name, c.v) && !placeWord.MatchString(c.Name) && !passing.MatchString(c.Name) && !technical.MatchString(c.Name) && !c.v.areFleeting())
}

var calledBytes = lazy(`(^|_)(b64|base_?64)(_|$)`)

// coding is how a column has bytes as text: hex or base64; "" = it has none.
func (c *col) coding() string {
	if c.raw && !c.apart {
		return "hex"
	}
	if c.Type != "STRING" || c.key || c.topic || c.apart || c.v.words == 0 && !c.v.names || strings.HasSuffix(c.Name, "_raw") || signs.MatchString(c.Name) || !c.mayHoldBytes() {
		return ""
	}
	hex, other, signed := 0, 0, false // signed: one of them is no word
	for _, text := range c.v.distinct {
		_, err := base64.StdEncoding.DecodeString(text)
		switch digits := strings.TrimPrefix(text, "0x"); {
		case len(digits) > 3 && len(digits)%2 == 0 && hexadecimal.MatchString(digits):
			hex++
		case err == nil && text != "":
			other, signed = other+1, signed || strings.ContainsAny(text, "=+/") || len(text) > 7 && digitsOf(text) != "" || strings.Count(text, "A") > 2
		}
	}
	switch {
	case signed && (hex+other)*2 > len(c.v.distinct):
		return "base64"
	case hex*2 > len(c.v.distinct):
		return "hex"
	}
	return ""
}

// decoded reports a stream with measurements that are not about the radio or the device itself.
func (s *stream) decoded() bool {
	return slices.ContainsFunc(s.columns, func(c col) bool {
		return decodedIn.MatchString(c.From) || c.Type == "DOUBLE" && !c.key && (saysWhat(c.Name) || oneValue.MatchString(c.Name) && !ownPlace.MatchString(c.From)) && !ofRadio.MatchString(c.Name) && !noLimit.MatchString(c.Name) && !c.describes() && !passing.MatchString(c.Name) && !placeWord.MatchString(c.Name)
	})
}

// inHex names texts of hexadecimal digits that change while the device stays, whatever they are called.
func (s *stream) inHex(e *evidence) []Finding {
	var list []string
	for i := range s.columns {
		c := &s.columns[i]
		hex := c.v.words > 0 && !slices.ContainsFunc(c.v.distinct, func(v string) bool { return !hexadecimal.MatchString(strings.TrimPrefix(v, "0x")) })
		if hex && c.Type == "STRING" && !c.key && !c.topic && !c.passed && !c.apart && c.coding() == "" && !namesIt(c.Name, c.v) && !passing.MatchString(c.Name) && !technical.MatchString(c.Name) && c.called() != device && e.course(s.keyPlaces(), i).changes > 0 {
			list = append(list, fmt.Sprintf("%s (%s)", c.Name, clean(c.v.distinct[len(c.v.distinct)-1], 24)))
		}
	}
	if len(list) == 0 || s.decoded() {
		return nil
	}
	return oneFinding("%s: %s seem to be numbers in hexadecimal, and stay texts. If they are measurements, make a column for each: %s", s.name, clean(strings.Join(list, ", "), maxNamed), s.answer("NAME", "from", "hex("+firstListed(list)+", 0, uint16)"))
}

// undecoded names bytes of which no column has a measurement.
func (s *stream) undecoded(_ *evidence) []Finding {
	var list []string
	from := ""
	for _, c := range s.columns {
		if coding := c.coding(); coding != "" && c.From != "" && (!s.decoded() || c.raw || strings.Contains(c.Name, "pdin") || calledBytes.MatchString(c.Name) && saysWhat(c.Name)) { // of IO-Link, whose master has measurements of its own
			list = append(list, fmt.Sprintf("%s (%s)", c.Name, clean(c.v.first(), 24)))
			from = cmp.Or(from, fmt.Sprintf("%s(%s, 0, int16)", coding, c.Name))
		}
	}
	if len(list) == 0 {
		return nil
	}
	return oneFinding("%s: the measurements seem to be within the bytes of %s, and have no columns. A time or the name of a device in them is not used either. Let the gateway decode them, or make a column for each, as the manual of the device says: %s", s.name, clean(strings.Join(list, ", "), maxNamed), s.answer("NAME", "from", from))
}

// columnList lists some columns for a remark.
func columnList(list []col) string {
	var names []string
	for _, c := range list {
		names = append(names, c.Name)
	}
	return clean(strings.Join(names, ", "), maxNamed)
}

// firstListed is the first column of a list in a remark, where each stands before one of its values.
func firstListed(list []string) string { return strings.Fields(list[0])[0] }
