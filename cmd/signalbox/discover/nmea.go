package discover

import (
	"bytes"
	"slices"
	"strings"

	"signalbox/edge/decode"
)

// The router of a vehicle may pass on the sentences of its receiver for GPS. The standard says what they mean.

const nmea = "nmea"

// otherSentence is what that format would leave out: JSON, a sentence of another instrument, and the name of a vehicle behind the last field.
var otherSentence = lazy(`(?m)^([!{]|\$[^GBP]|\$..(RMC(,[^,\n]*){11,}|GGA(,[^,\n]*){14,}),\w\w)`)

// ofFix are the sentences that it reads, and those that only describe satellites.
var ofFix = lazy(`^\$..(RMC|GGA|VTG|GSA|GSV)`)

// asNMEA reads a group in that way, nil = its messages are others.
func (g *group) asNMEA() *group {
	if !slices.ContainsFunc(g.samples, func(s sample) bool { return bytes.HasPrefix(s.Payload, []byte("$")) }) {
		return nil
	}
	out, read := *g, 0
	out.form, out.samples = form{format: "json", packed: nmea}, nil
	for _, s := range g.samples {
		if otherSentence.MatchString(string(s.Payload)) {
			return nil
		}
		if docs, err := decode.Look(nmea, "", "", false, s.Payload); err == nil {
			if read++; len(docs) == 1 && len(docs[0].Members) > 0 {
				out.samples = append(out.samples, sample{Message: s.Message, form: out.form, docs: docs[0].Members})
			}
		}
	}
	if out.samples == nil || read*4 < len(g.samples)*3 { // a serial line spoils some
		return nil
	}
	return &out
}

// timeOfFixes gives them their time. Only RMC says the day.
func (t *table) timeOfFixes() {
	root := fieldOf(t.samples)
	t.time, t.note = decode.Time{From: "$.time"}, "that of the satellites"
	if dated := root.index["time"]; !dated.some() || dated.v.nulls > root.index["clock"].v.nulls {
		t.time = decode.Time{From: "$.clock", Format: "HH:mm:ss", Zone: "UTC"}
	}
	t.sources = slices.DeleteFunc(t.sources, func(s source) bool { return s.from == "$.time" || s.from == "$.clock" })
}

// noteSentences names those of such a group whose values get no column.
func (a *grouper) noteSentences(g *group) {
	var names []string
	for _, text := range g.texts() {
		for line := range strings.Lines(text) {
			if name, _, is := strings.Cut(line, ","); is && !ofFix.MatchString(name) && !slices.Contains(names, name) && len(names) < maxDistinct {
				names = append(names, name)
			}
		}
	}
	if names != nil {
		a.note(ValueLost, "", "%s: the sentences %s are not read. If you need one, write a mapping for it, with format: csv and where", clean(pattern(g.levels), 80), clean(strings.Join(names, ", "), 200))
	}
}

func (s *stream) hasFixes() bool { return len(s.tables) > 0 && s.tables[0].form.packed == nmea }

// withoutSentence makes one topic of those that end with the name of their sentence: bus/7/GPRMC, bus/7/gga.
func withoutSentence(levels []level, payload []byte) {
	last, start := &levels[len(levels)-1], string(payload[:min(len(payload), len("$GPRMC"))])
	if len(levels) > 1 && !last.said && len(last.text) >= len("RMC") && strings.HasPrefix(start, "$G") && strings.HasSuffix(start, strings.ToUpper(last.text)) {
		*last = level{variable: true, name: anyLevel, names: []string{last.text}}
	}
}

var sentenceName = lazy(`^[$\pL ]+$`)

// withSentences gives each of these topics a mapping again. One for all would take the other topics of the vehicle, too.
func withSentences(tables []*table) (out []*table) {
	for _, t := range tables {
		last := len(t.levels) - 1
		if t.levels[last].name != anyLevel || !sentenceName.MatchString(strings.Join(t.levels[last].names, " ")) || !bytes.HasPrefix(t.samples[0].Payload, []byte("$G")) {
			out = append(out, t)
			continue
		}
		for _, name := range slices.Compact(slices.Sorted(slices.Values(t.levels[last].names))) {
			one, g := *t, *t.group
			g.levels, one.group = append(slices.Clone(t.levels[:last]), level{text: name}), &g
			out = append(out, &one)
		}
	}
	return out
}
