package extend

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/check"
	"signalbox/cmd/signalbox/discover/internal/infer"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/pivot"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/trial"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

// Moves holds the changes to existing streams: mappings for devices that have moved to a new topic or format, and
// fields that were renamed.
type Moves struct {
	drafts  []*model.Draft
	renames []rename
	leftOut []string        // suspected renamed keys and the fields that only occur with them; they get no stream
	decided map[string]bool // new topics already accepted or declined for an existing stream
	Notes   []string
}

// With returns the folder with the moves applied.
func (h Folder) With(m Moves) Folder {
	h.Mappings = slices.Clone(h.Mappings)
	h.LeftOut = slices.Concat(h.LeftOut, m.leftOut)
	for _, r := range m.renames {
		r.apply(h.Mappings)
	}
	for _, t := range m.drafts {
		h.Mappings = append(h.Mappings, t.Mapping())
	}
	return h
}

// Some reports whether any device has moved or any field was renamed.
func (m Moves) Some() bool { return len(m.drafts)+len(m.renames) > 0 }

// Moved finds moved devices in fresh and returns the remaining messages. heard holds the messages of mapped topics.
func (h Folder) Moved(fresh, heard []recording.Message, opt AddOptions) (moves Moves, rest []recording.Message) {
	before := h.byMapping(heard)
	moves.decided = map[string]bool{}

	rest = h.addSlashedNames(&moves, fresh, heard)
	rest = h.addMoved(&moves, h.groupByPattern(rest, withVersion), slices.Clone(rest), before, opt)
	rest = h.addRenamedTopics(&moves, h.groupByPattern(rest, withRenamedLevel), slices.Clone(rest), before, opt)
	rest = h.addMoved(&moves, h.groupByPattern(rest, withGenericSuffix), slices.Clone(rest), before, opt)
	if behind := h.groupByPattern(rest, withGateway); len(behind) <= maxGateways {
		rest = h.addMoved(&moves, behind, slices.Clone(rest), before, opt)
	}

	quiet := opt.Options
	quiet.Keys = nil
	quiet.Pivots = nil
	if plan, err := infer.Infer(rest, quiet); err == nil { // the caller's inference on rest reports errors
		rest = h.addMoved(&moves, plan.Drafts, rest, before, opt)
	}
	return moves, rest
}

// groupByPattern groups messages whose topic matches an existing pattern after a small change. Inference cannot tell
// from a single device which level is its name.
func (h Folder) groupByPattern(messages []recording.Message,
	change func(old []model.Level, topic []string) []model.Level) (out []*model.Draft) {
	of := map[string]*model.Draft{} // by topic and by pattern, nil if none
	for i := range messages {
		m := &messages[i]
		t, known := of[m.Topic]
		for j := 0; !known && t == nil && j < len(h.Mappings); j++ {
			if old := &h.Mappings[j]; old.Stream != "" {
				if levels := change(model.LevelsOf(old.Topic), strings.Split(m.Topic, "/")); levels != nil {
					t = of[model.TopicPattern(levels)]
					if t == nil {
						t = &model.Draft{Group: &model.Group{Levels: levels, Format: payload.Format{Name: old.Format}},
							Stream: old.Stream}
						of[model.TopicPattern(levels)], out = t, append(out, t)
					}
				}
			}
		}

		of[m.Topic] = t
		if t != nil {
			t.Samples = append(t.Samples, payload.Sample{Message: m})
		}
	}
	return out
}

// withVersion fits a pattern to a topic by adding or changing a version level. It returns nil unless exactly one fits.
func withVersion(old []model.Level, topic []string) (out []model.Level) {
	for i, part := range topic {
		levels := slices.Clone(old)
		switch {
		case !versionLevel.MatchString(part):
			continue
		case len(topic) == len(old)+1:
			levels = slices.Insert(levels, i, model.Level{Text: part})
		case len(topic) == len(old) && versionLevel.MatchString(old[i].Text):
			levels[i].Text = part
		default:
			continue
		}

		if fitsLevels(levels, topic) {
			if out != nil {
				return nil
			}
			out = levels
		}
	}
	return out
}

// withGateway fits a pattern to a topic by inserting a level before one of its leading fixed levels, or returns nil.
// A new level next to the device name is ambiguous and left to inference.
func withGateway(old []model.Level, topic []string) []model.Level {
	for i := range min(len(topic), slices.IndexFunc(old, func(l model.Level) bool { return l.Variable })) {
		if levels := slices.Insert(slices.Clone(old), i, model.Level{Text: topic[i]}); fitsLevels(levels, topic) &&
			!strings.ContainsAny(topic[i], "{}") {
			return levels
		}
	}
	return nil
}

// withGenericSuffix fits a pattern to a topic by appending a generic level such as state, or returns nil.
func withGenericSuffix(old []model.Level, topic []string) []model.Level {
	last := topic[len(topic)-1]
	generic := vocab.VagueLevel.MatchString(last) || vocab.NeutralLevel.MatchString(last)
	levels := append(slices.Clone(old), model.Level{Text: last})
	if generic && !old[len(old)-1].Rest && fitsLevels(levels, topic) {
		return levels
	}
	return nil
}

func fitsLevels(levels []model.Level, topic []string) bool {
	return slices.EqualFunc(levels, topic, func(l model.Level, part string) bool { return l.Variable || l.Text == part })
}

// addMoved adds the drafts of moved devices and returns the other messages. before holds each old mapping's messages.
func (h Folder) addMoved(moves *Moves, drafts []*model.Draft, rest []recording.Message, before [][]recording.Message,
	opt AddOptions) []recording.Message {
	own := map[string]bool{}
	for _, t := range drafts {
		topic := model.TopicPattern(t.Levels)
		if moves.isDecided(t) ||
			slices.ContainsFunc(drafts, func(o *model.Draft) bool {
				return o != t && model.TopicPattern(o.Levels) == topic
			}) {
			continue
		}

		best, sure := h.bestCopy(moves, t, before, opt)
		if best == nil {
			rest = h.addMoved(moves, byGateway(t), rest, before, opt)
			continue
		}

		old, now := best.Base, prose.Clean(model.TopicPattern(best.Levels), 80)
		intro := fmt.Sprintf("The new topic `%s` resembles the mapped topic `%s`%s", now, old.Topic,
			best.TimeReason)
		if one, other := h.concurrentTopics(moves, best, before); one != "" {
			intro = fmt.Sprintf("The new topic `%[3]s` resembles the mapped topic `%[4]s`%[5]s. But one ID is active "+
				"under both (`%[1]s` and `%[2]s`), so it may belong to two devices", prose.Clean(other, 80),
				prose.Clean(one, 80), now, old.Topic,
				best.TimeReason)
		}

		moves.markDecided(t)
		if moves.confirmStream(intro, old.Stream, sure, opt) {
			h.copyAll(moves, old, t, own, opt)
		}
	}

	return slices.DeleteFunc(rest, func(m recording.Message) bool { return own[m.Topic] })
}

// bestCopy returns a copy of the existing mapping that best fits a draft, or nil. sure means it needs no confirmation.
func (h Folder) bestCopy(moves *Moves, t *model.Draft, before [][]recording.Message,
	opt AddOptions) (best *model.Draft, sure bool) {
	topic := model.TopicPattern(t.Levels)
	for i := range h.Mappings {
		c := h.verifiedCopy(&h.Mappings[i], t, opt)
		if c == nil || (isOneValue(c.Base) && lastFixedLevel(c.Base.Topic) != lastFixedLevel(topic)) {
			continue
		}

		both, _ := h.concurrentTopics(moves, c, before)
		// A name that is active on both topics belongs to two devices if their kinds differ: oven/1 is not freezer/1.
		if both != "" && !slices.Contains(fixedLevels(topic), lastFixedLevel(c.Base.Topic)) {
			continue
		}

		c.TimeReason += scaleCaveat(c, c.Base, before[i], opt)
		if sameExceptVersion(c.Base.Topic, topic) &&
			c.TimeReason == "" && both == "" {
			return c, true
		}
		best = cmp.Or(best, c)
	}
	return best, false
}

// isOneValue reports a mapping whose payload is a single value, which only the topic names.
func isOneValue(m *decode.Mapping) bool { return m.Format == "text" || m.Format == "bytes" }

// copyAll copies all mappings of old's topic to the draft's topic, and adds the draft's topics to own.
func (h Folder) copyAll(moves *Moves, old *decode.Mapping, t *model.Draft, own map[string]bool, opt AddOptions) {
	for i := range h.Mappings {
		if o := &h.Mappings[i]; o.Topic == old.Topic {
			c := cmp.Or(h.verifiedCopy(o, t, opt), copyOf(o, t))
			c.TimeReason = ""
			moves.drafts = append(moves.drafts, c)
		}
	}
	for _, s := range t.Samples {
		own[s.Topic] = true
	}
}

// markDecided prevents further prompts about a draft's topics.
func (moves *Moves) markDecided(t *model.Draft) {
	for _, s := range t.Samples {
		moves.decided[s.Topic] = true
	}
}

func (moves *Moves) isDecided(t *model.Draft) bool {
	return !slices.ContainsFunc(t.Samples, func(s payload.Sample) bool { return !moves.decided[s.Topic] })
}

// maxGateways limits the gateways that get a prompt each. More are treated as the sites of a fleet.
const maxGateways = 8

// byGateway splits a draft by the first of several variable levels, which becomes fixed in each part. Inference makes
// that level variable because a gateway such as gw2 looks like a device name.
func byGateway(t *model.Draft) (out []*model.Draft) {
	at := slices.IndexFunc(t.Levels, func(l model.Level) bool { return l.Variable })
	if len(t.Levels)-len(fixedLevels(model.TopicPattern(t.Levels))) < 2 || t.Levels[at].UserSet {
		return nil
	}

	for _, s := range t.Samples {
		word := strings.Split(s.Topic, "/")[at]
		i := slices.IndexFunc(out, func(o *model.Draft) bool { return o.Levels[at].Text == word })
		if i < 0 {
			if len(out) == maxGateways || strings.ContainsAny(word, "{}") {
				return nil
			}
			part := *t
			g := *t.Group
			g.Levels = slices.Clone(t.Levels)
			g.Samples = nil
			part.Group = &g
			g.Levels[at] = model.Level{Text: word}
			i = len(out)
			out = append(out, &part)
		}

		out[i].Samples = append(out[i].Samples, s)
	}
	return out
}

// confirmStream decides whether similar messages go into an existing stream, asking if necessary, and adds a note.
func (moves *Moves) confirmStream(intro, stream string, sure bool, opt AddOptions) bool {
	switch {
	case sure:
	case opt.Ask == nil: // never merge unasked, because an oven may send the same fields as a freezer
		moves.Notes = append(moves.Notes,
			fmt.Sprintf("%s. The readings go into a new stream, which your existing alerts do not cover. "+
				"To merge them into stream `%s` instead: 1) undo the changes to %s and delete the new files, both "+
				"listed below; 2) run discover --add in an interactive shell; 3) confirm the merge when asked",
				intro,
				stream, model.EdgeFile))
		return false
	case !strings.HasPrefix(strings.ToLower(opt.Ask(fmt.Sprintf("%s.\nyes: store its readings in the existing stream "+
		"`%s`, whose tables and alerts then cover them.\nno:  create a new stream for it.\nAdd it to the stream "+
		"`%[2]s`?",
		intro, stream), "no")), "y"):
		return false
	}

	moves.Notes = append(moves.Notes,
		fmt.Sprintf("%s. The readings go into the existing stream `%s`, whose tables and alerts cover them", intro,
			stream))
	return true
}

// copyOf returns an existing mapping with a draft's topic, or nil if their variable levels do not correspond.
func copyOf(old *decode.Mapping, t *model.Draft) *model.Draft {
	g := *t.Group
	g.Levels = slices.Clone(t.Levels)
	g.Where = old.Where
	g.Profile = nil

	names := slices.DeleteFunc(model.LevelsOf(old.Topic), func(l model.Level) bool { return !l.Variable })
	pinLevels(t, g.Levels, model.LevelsOf(old.Topic), len(names))
	for i, l := range g.Levels {
		if l.Variable {
			if len(names) == 0 || names[0].Rest != l.Rest {
				return nil
			}
			g.Levels[i] = names[0]
			names = names[1:]
		}
	}
	if len(names) > 0 {
		return nil
	}

	out := &model.Draft{Group: &g, Rows: old.Rows, Stream: old.Stream, Time: old.Time, Base: old}
	for _, c := range old.Columns {
		c.Type = cmp.Or(strings.ToUpper(c.Type), "STRING")
		// These placeholder statistics keep a comment about the values out of the mapping.
		out.Columns = append(out.Columns, model.Column{Column: c, Stats: &payload.Stats{Count: 1}})
	}
	return out
}

// pinLevels turns variable levels into fixed ones if they are fixed in the old topic and constant in the messages, as a
// new gateway's name is. names is the number of variable levels in the old topic.
func pinLevels(t *model.Draft, levels, old []model.Level, names int) {
	if len(levels) != len(old) || len(levels)-len(fixedLevels(model.TopicPattern(levels))) <= names {
		return
	}
	for i, l := range levels {
		word := func(s payload.Sample) string { return strings.Split(s.Topic, "/")[i] }
		differs := func(s payload.Sample) bool { return word(s) != word(t.Samples[0]) }
		newlyVariable := l.Variable && !l.Rest && !old[i].Variable
		if newlyVariable && !slices.ContainsFunc(t.Samples, differs) {
			levels[i] = model.Level{Text: word(t.Samples[0])}
		}
	}
}

// verifiedCopy returns the result of copyOf if it reads the draft's messages and fills every column, or else nil. Only
// a version update may add or drop fields. TimeReason then lists the empty columns.
func (h Folder) verifiedCopy(old *decode.Mapping, t *model.Draft, opt AddOptions) *model.Draft {
	c := copyOf(old, t)
	named := old.Stream != "" && t.Stream != ""
	if c == nil || !named || old.Format != t.Mapping().Format {
		return nil
	}

	tried, err := trial.Decode([]decode.Mapping{c.Mapping()}, pivot.Messages(t), opt.Now, func(string) bool {
		return false
	}, nil)
	misread := func(f decode.Fault) bool { return f.Reason != decode.Missing && f.Reason != decode.NoColumn }
	if err != nil || slices.ContainsFunc(tried.Faults, misread) {
		return nil
	}

	isUpdate := sameExceptVersion(old.Topic, model.TopicPattern(t.Levels))
	isNewField := func(l model.Loss) bool {
		return !slices.Contains(h.LeftOut, l.Key) && !h.hasPath(view{Mapping: old}, "$"+payload.PathStep(l.Key), " ")
	}
	if !isUpdate && slices.ContainsFunc(tried.Losses, isNewField) {
		return nil
	}

	var lacks []string
	for i := range c.Columns {
		if v := valuesOf(tried, i+1); v.Count > 0 {
			c.Columns[i].Stats = v
		} else if c.Columns[i].From != model.Emptied.From && isFromPayload(c.Columns[i].Column) {
			lacks = append(lacks, c.Columns[i].Name)
		}
	}

	if len(lacks) > 0 {
		if !isUpdate ||
			len(samplesOf(old, pivot.Messages(t), trial.SchemaIn([]decode.Mapping{c.Mapping()}, pivot.Messages(t)))) == 0 {
			return nil
		}
		c.TimeReason = fmt.Sprintf(", except that it has no value for %s", prose.Columns(lacks))
	}
	return c
}

// scaleCaveat describes a value that is implausible, or differs in magnitude from those of unmoved devices.
func scaleCaveat(t *model.Draft, like *decode.Mapping, unmoved []recording.Message, opt AddOptions) string {
	old, err := trial.Decode([]decode.Mapping{*like}, unmoved, opt.Now, func(string) bool { return false }, nil)
	s := &model.Stream{Name: t.Stream, Columns: t.Columns, Drafts: []*model.Draft{t}}
	for i := range t.Columns {
		c := &t.Columns[i]
		if err != nil || c.Type != "DOUBLE" || vocab.NotAveraged.MatchString(c.Name) {
			continue
		}

		v := valuesOf(old, i+1)
		size := c.Stats.Magnitude()
		sent := model.Column{Name: vocab.Snake(c.From), Type: c.Type, Stats: &payload.Stats{}}
		for _, text := range c.Stats.Distinct {
			sent.Stats.Add(decode.Value{Kind: decode.Word, Text: strings.TrimSuffix(text, ".0")}, opt.Now)
		}

		if differsInScale(size, v) || (v.Count == 0 && traits.LooksScaled(s, &sent)) {
			return fmt.Sprintf(", but the values for `%s` (e.g. %s) seem to have another unit or scale. Merging does "+
				"not convert values, so merge only if the scale is the same",
				c.Name, prose.Number(c.Stats.Farthest()))
		}
	}
	return ""
}

// differsInScale reports a magnitude far outside a range of values that excludes zero.
func differsInScale(size float64, v *payload.Stats) bool {
	const minFactor = 7
	nonZero := v.Count > 0 && v.Min*v.Max > 0 && size > 0
	return nonZero && (size > minFactor*v.Magnitude() || minFactor*size < min(math.Abs(v.Min), math.Abs(v.Max)))
}

func lastFixedLevel(topic string) string {
	words := slices.DeleteFunc(fixedLevels(topic), vocab.GenericValue.MatchString)
	return strings.Join(words[max(0, len(words)-1):], "")
}

// fixedLevels lists the fixed levels of a topic.
func fixedLevels(topic string) (out []string) {
	for _, l := range model.LevelsOf(topic) {
		if !l.Variable {
			out = append(out, l.Text)
		}
	}
	return out
}

var versionLevel = vocab.Compile(`^v\d[\d.]*$`)

// sameExceptVersion reports topics whose fixed levels differ at most in a version. Any other difference may mean
// another site or device type.
func sameExceptVersion(old, topic string) bool {
	return slices.Equal(slices.DeleteFunc(fixedLevels(old), versionLevel.MatchString),
		slices.DeleteFunc(fixedLevels(topic), versionLevel.MatchString))
}

// concurrentTopics finds a device name that still sends on another topic after appearing on the new one: two devices,
// or one in range of two gateways. It returns both topics, or empty strings.
func (h Folder) concurrentTopics(moves *Moves, t *model.Draft, before [][]recording.Message) (topic, other string) {
	first := map[string]payload.Sample{}
	for _, s := range slices.Backward(t.Samples) {
		first[check.NamesIn(t.Levels, s.Topic)] = s
	}

	look := func(like *decode.Mapping, levels []model.Level, messages []recording.Message) {
		if like.Topic != t.Base.Topic &&
			(like.Stream != t.Stream ||
				!slices.EqualFunc(like.Columns, t.Base.Columns, func(x, y decode.Column) bool {
					return x.Name == y.Name
				})) {
			return
		}
		for _, m := range messages {
			s, ok := first[check.NamesIn(levels, m.Topic)]
			stillSends := ok && !m.Retained && m.At.After(s.At)
			if topic == "" && stillSends {
				topic = s.Topic
				other = m.Topic
			}
		}
	}

	for i := range h.Mappings {
		look(&h.Mappings[i], model.LevelsOf(h.Mappings[i].Topic), before[i])
	}
	for _, o := range moves.drafts {
		look(o.Base, o.Levels, pivot.Messages(o))
	}
	return topic, other
}
