package model

import (
	"slices"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/catalog"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/vocab"
)

// Group are the messages of one topic pattern, written in one way.
type Group struct {
	Levels  []Level
	Format  payload.Format
	Samples []payload.Sample
	Profile *catalog.TopicProfile
	Lone    bool   // the last level of the topic says nothing, and has no sibling that does
	Shared  bool   // messages written in another way have the same topics
	Named   bool   // its lines begin with the name of a device
	InRows  bool   // the user has said that names beside values get no columns
	Where   string // a field that only these messages have
	Needs   string // the path of such a field, where a message that no mapping takes is to be refused
	Keyless string // the field that names a device in the other messages of their topics
	Beats   bool   // and these have come all the time
}

// DeviceDepth is how many levels of the topic name a device.
func (g *Group) DeviceDepth() int {
	for i, l := range slices.Backward(g.Levels) {
		if l.Variable && !l.Rest {
			return i + 1
		}
	}
	n := len(g.Levels) - 1
	if g.Lone { // battery_voltage/data
		n--
	}
	return max(1, n)
}

// IsSingleValue reports messages that have one value each.
func (g *Group) IsSingleValue() bool {
	last := g.Levels[len(g.Levels)-1]
	// the topic does not say what the value is
	silent := last.Variable || vocab.VagueLevel.MatchString(last.Text) || vocab.NeutralLevel.MatchString(last.Text)
	for i := range g.Samples {
		for j := range g.Samples[i].Docs {
			if doc := &g.Samples[i].Docs[j]; payload.SingleValue(doc) == nil &&
				(silent || !payload.OnlyField(doc) || g.DeviceDepth() == len(g.Levels)) ||
				silent && payload.BareValue(doc) == nil {
				return false
			}
		}
	}
	return g.Format.Name != "json" || !payload.FieldOf(g.Samples).InTurn()
}

// headingLength is how many names stand above lines of CSV; 0 if no line has a value for each, or one has more.
func (g *Group) headingLength() (n int) {
	if g.Format.Name != "csv" || !g.Format.Header {
		return 0
	}
	for _, s := range g.Samples {
		lines, _ := decode.Look("csv", g.Format.Separator, g.Format.Encoding, false, s.Payload) // a broken line says nothing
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

// LineLength is how many values each line of CSV has, 0 if it is not always the same.
func (t *Group) LineLength() (n int) {
	if t.Format.Name != "csv" || t.Format.Header {
		return 0
	}
	for _, s := range t.Samples {
		for _, d := range s.Docs {
			if n != 0 && len(d.Members) != n {
				return 0
			}
			n = len(d.Members)
		}
	}
	return n
}
