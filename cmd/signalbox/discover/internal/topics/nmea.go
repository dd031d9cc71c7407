package topics

import (
	"bytes"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// asNMEA parses a group as NMEA sentences, which a vehicle's router may forward from its GPS. It returns nil if the
// group has another format.
func asNMEA(g *model.Group) *model.Group {
	if !slices.ContainsFunc(g.Samples, func(s payload.Sample) bool { return bytes.HasPrefix(s.Payload, []byte("$")) }) {
		return nil
	}

	out := *g
	read := 0
	out.Format = payload.Format{Name: "json", Packed: model.NMEA}
	out.Samples = nil
	for _, s := range g.Samples {
		if vocab.OtherSentence.MatchString(string(s.Payload)) {
			return nil
		}
		if docs, err := decode.Look(model.NMEA, "", "", false, s.Payload); err == nil {
			read++
			if len(docs) == 1 && len(docs[0].Members) > 0 {
				out.Samples = append(out.Samples,
					payload.Sample{Message: s.Message, Format: out.Format, Docs: docs[0].Members})
			}
		}
	}

	if out.Samples == nil || read*4 < len(g.Samples)*3 { // a serial line may corrupt some sentences
		return nil
	}
	return &out
}

// noteSentences adds a finding about the NMEA sentences that get no columns.
func (a *grouper) noteSentences(g *model.Group) {
	var names []string
	for _, text := range payloadTexts(g) {
		for line := range strings.Lines(text) {
			name, _, found := strings.Cut(line, ",")
			unread := found && !vocab.FixTerm.MatchString(name)
			if unread && !slices.Contains(names, name) && len(names) < payload.MaxDistinct {
				names = append(names, name)
			}
		}
	}

	if names != nil {
		a.Note(model.ValueLost, "", "topic `%s`: the NMEA sentences %s are not read. If you need one, write a "+
			"mapping for it in edge.yaml, with format: csv and a `where` filter",
			prose.Clean(model.TopicPattern(g.Levels), 80),
			prose.Clean(strings.Join(names, ", "), 200))
	}
}

// wildcardSentenceLevel merges topics that end with their sentence name, such as bus/7/GPRMC and bus/7/gga.
func wildcardSentenceLevel(levels []model.Level, payload []byte) {
	last := &levels[len(levels)-1]
	start := string(payload[:min(len(payload), len("$GPRMC"))])
	candidate := len(levels) > 1 && !last.UserSet && len(last.Text) >= len("RMC")
	if candidate && strings.HasPrefix(start, "$G") && strings.HasSuffix(start, strings.ToUpper(last.Text)) {
		*last = model.Level{Variable: true, Name: model.AnyLevel, Names: []string{last.Text}}
	}
}
