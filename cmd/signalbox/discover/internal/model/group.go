package model

import (
	"slices"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// Group holds the messages of one topic pattern and format.
type Group struct {
	Levels  []Level
	Format  payload.Format
	Samples []payload.Sample
	Profile *catalog.TopicProfile
	Lone    bool   // the last topic level is generic, and has no meaningful sibling
	Shared  bool   // its topics also carry another format
	Named   bool   // its lines begin with the name of a device
	InRows  bool   // the user turned pivoting off
	Where   string // the mapping's filter, which selects only these messages
	Needs   string // the path of a field that only they have, if messages that match no mapping must be rejected
	Keyless string // the field that these messages lack, and that names a device in the others of their topics
	Beats   bool   // the keyless messages arrived throughout the capture
}

// DeviceDepth returns how many leading levels of the topic name a device.
func (g *Group) DeviceDepth() int {
	for i, l := range slices.Backward(g.Levels) {
		if l.Variable && !l.Rest {
			return i + 1
		}
	}
	n := len(g.Levels) - 1
	if g.Lone { // as in battery_voltage/data
		n--
	}
	return max(1, n)
}

// IsSingleValue reports whether the messages have one value each.
func (g *Group) IsSingleValue() bool {
	last := g.Levels[len(g.Levels)-1]
	generic := last.Variable || matchesAny(last.Text, vocab.VagueLevel, vocab.NeutralLevel)
	namesValue := !generic && g.DeviceDepth() != len(g.Levels)
	for i := range g.Samples {
		for j := range g.Samples[i].Docs {
			doc := &g.Samples[i].Docs[j]
			single := payload.SingleValue(doc) != nil || (namesValue && payload.OnlyField(doc))
			if !single || (generic && payload.BareValue(doc) == nil) {
				return false
			}
		}
	}
	return g.Format.Name != "json" || !payload.FieldOf(g.Samples).InTurn()
}

// headerLength returns the number of CSV header fields, or 0 if no line has that many values or one has more.
func (g *Group) headerLength() (n int) {
	if g.Format.Name != "csv" || !g.Format.Header {
		return 0
	}

	for _, s := range g.Samples {
		lines, _ := decode.Look("csv", g.Format.Separator, g.Format.Encoding, false, s.Payload) // ignore bad lines
		for i := 1; i < len(lines); i++ {
			if names, values := len(lines[0].Members), len(lines[i].Members); values > names {
				return 0
			} else if values == names {
				n = names
			}
		}
	}
	return n
}

// LineLength returns how many values each line of headerless CSV has, or 0 if that varies or the format is another.
func (g *Group) LineLength() (n int) {
	if g.Format.Name != "csv" || g.Format.Header {
		return 0
	}
	for _, s := range g.Samples {
		for _, d := range s.Docs {
			if n != 0 && len(d.Members) != n {
				return 0
			}
			n = len(d.Members)
		}
	}
	return n
}
