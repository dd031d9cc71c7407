package infer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/alerts"
	"signalbox/cmd/signalbox/discover/internal/check"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/render"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/sql"
)

const (
	shownRows    = 5
	shownColumns = 8
)

// CardColumns returns the names of the columns that a stream's card shows.
func CardColumns(s *model.Stream) []string {
	names := append(s.Keys(), "time")
	if name, _ := render.DeviceColumn(s); name != "" {
		names = append(names, name)
	}

	var list []*model.Column
	for i := range s.Columns {
		if !s.Columns[i].Key {
			list = append(list, &s.Columns[i])
		}
	}
	if room := max(0, shownColumns-len(names)); len(list) > room {
		list = traits.MainFirst(s, traits.ByRelevance(list))[:room]
	}

	for _, c := range list {
		names = append(names, c.Name)
	}
	return names
}

// Card is what the user confirms about one stream.
type Card struct {
	Stream                   string
	Rows                     *column.Batch // the first rows of the table of latest values
	TotalRows, HiddenColumns int
	Decisions                []Decision      // device, time, units and silence
	Findings                 []model.Finding // the most severe first
}

// Decision is one choice, with its reason.
type Decision struct {
	Subject, Value string
	Reasons        []string
	Alternatives   []Alternative
}

// Alternative is another choice, and the overrides that make it.
type Alternative struct {
	When      string // when to choose it; may be empty
	Overrides []model.Override
}

func (a Alternative) String() string { return model.FlagsOf(a.Overrides) }

func (d *Decision) offer(when string, list ...model.Override) {
	known := slices.ContainsFunc(d.Alternatives, func(a Alternative) bool { return slices.Equal(a.Overrides, list) })
	if len(list) > 0 && !known {
		d.Alternatives = append(d.Alternatives, Alternative{when, list})
	}
}

// offerFixes offers the fixes of those findings that come from the named checks.
func (d *Decision) offerFixes(list []model.Finding, names ...model.CheckName) {
	for _, found := range list {
		if slices.Contains(names, found.Check) && len(found.Fix) > 0 {
			d.offer(describeFix(found), found.Fix...)
		}
	}
}

// MaxCardFindings is the number of findings that a card shows unless the user asks for all of them.
const MaxCardFindings = 3

const (
	setByUser   = "you chose this with a flag"
	maxObserved = 6   // columns in a list of observations
	maxExamples = 3   // devices on a card
	maxCardText = 200 // characters of a list on a card
)

// Cards returns a card for each stream.
func (plan *Plan) Cards() (cards []Card, err error) {
	for _, s := range plan.Streams {
		c, names := Card{Stream: s.Name}, CardColumns(s)
		if c.TotalRows, err = check.RowCount(plan.Engine, s); err != nil {
			return nil, err
		}

		query := fmt.Sprintf("SELECT %s FROM %s ORDER BY 1 LIMIT %d",
			prose.QuoteNames(names), sql.QuoteName(s.Name+model.NowTable), shownRows)
		if c.Rows, err = plan.Engine.Query(query); err != nil {
			return nil, err
		}

		for i := range s.Columns {
			if !slices.Contains(names, s.Columns[i].Name) {
				c.HiddenColumns++
			}
		}

		c.Findings = plan.findingsWhere(func(found model.Finding) bool { return found.Stream == s.Name })
		c.Decisions = []Decision{plan.deviceDecision(s, &c), timeDecision(s, &c), plan.unitsDecision(s, &c),
			SilenceDecision(s)}
		cards = append(cards, c)
	}

	return cards, nil
}

// findingsWhere selects findings, and makes their messages safe to print.
func (plan *Plan) findingsWhere(keep func(model.Finding) bool) (out []model.Finding) {
	for _, found := range plan.Findings {
		if keep(found) {
			found.Message = prose.Clean(found.Message, maxFindingLength)
			out = append(out, found)
		}
	}
	return out
}

func (plan *Plan) deviceDecision(s *model.Stream, c *Card) Decision {
	d := Decision{Subject: "Device", Value: "all messages are treated as coming from one device",
		Reasons: []string{"no device ID was found in the topics or payloads"}}
	if key := s.Keys(); len(key) > 0 {
		d.Value = fmt.Sprintf("identified by %s, e.g. %s", prose.Columns(key), exampleDevices(c, len(key)))
		d.Reasons = keyReasons(s)
	}
	if _, ok := plan.Options.Keys[s.Name]; ok {
		d.Reasons = []string{setByUser}
	}

	for _, g := range plan.Guesses {
		if g.Stream == s.Name || slices.ContainsFunc(g.Also, func(o model.Guess) bool { return o.Stream == s.Name }) {
			d.offer(prose.Clean(describeGuess(g), maxFindingLength), g.Overrides()...)
		}
	}

	d.offerFixes(c.Findings, model.DevicesShareRow, model.KeyUnproven, model.ValueLost)
	return d
}

// exampleDevices lists the device keys of a card's first rows. The key is in the first width columns.
func exampleDevices(c *Card, width int) string {
	var list []string
	for row := range min(c.Rows.Len, maxExamples) {
		cells := slices.Repeat([]string{"NULL"}, width)
		for i := range cells {
			if v := c.Rows.Cols[i].Datum(row); !v.Null {
				cells[i] = text.Of(c.Rows.Schema.Fields[i].Type, v)
			}
		}
		list = append(list, prose.Name(prose.Clean(strings.Join(cells, "/"), maxNameLength)))
	}

	if more := c.TotalRows - len(list); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(list, ", "), more)
	}
	return strings.Join(list, ", ")
}

// keyReasons explains why the key columns were chosen. Columns with the same reason share a line.
func keyReasons(s *model.Stream) (lines []string) {
	var reasons []string
	columns := map[string][]string{}
	for _, i := range s.KeyIndexes() {
		reason := keyReason(s, &s.Columns[i])
		if columns[reason] == nil {
			reasons = append(reasons, reason)
		}
		columns[reason] = append(columns[reason], s.Columns[i].Name)
	}

	for _, reason := range reasons {
		lines = append(lines, prose.And(prose.EachName(columns[reason]))+": "+reason)
	}
	return lines
}

func keyReason(s *model.Stream, c *model.Column) string {
	switch t := s.Drafts[0]; {
	case c.UserKey:
		return "as you specified, with --devices or in edge.yaml"
	case t.Profile != nil && (c.KeyFixed || check.Names(t.Profile, c.From)):
		return "chosen by the built-in " + t.Profile.Name + " profile"
	case c.InTopic:
		return "read from the topic " + prose.Name(model.TopicPattern(t.Levels))
	case c.From == "{key}":
		return "the key of the Kafka or Kinesis record"
	case c.Tag:
		return "read from the line protocol tags"
	case strings.HasPrefix(c.From, "index("):
		return "each message has a list of values without IDs, so this column numbers them (0, 1, 2, …)"
	case traits.HasDeviceName(c):
		return "read from the payload, and named like a device ID"
	}
	return "read from the payload, and needed to tell the readings apart"
}

func timeDecision(s *model.Stream, c *Card) Decision {
	at := slices.IndexFunc(s.Drafts, func(t *model.Draft) bool { return t.Time.From != "received" && t.Time.From != "$" })
	t := s.Drafts[max(0, at)]
	d := Decision{Subject: "Time", Value: "taken from " + describePath(t.Time.From)}
	reason := cmp.Or(t.TimeReason, "this field looks like the time of the measurement")
	switch {
	case t.Stream == "":
		d.Value = "readings use the timestamp of each line protocol line"
		reason = "a line without a timestamp gets " +
			"the time of receipt"
	case at < 0 && t.Time.From == "$":
		d.Value = "readings get the time of receipt"
		reason = "the device's timestamp is not used, because it " +
			"arrives in a separate message"
	case at < 0:
		d.Value, reason = "readings get the time of receipt", cmp.Or(t.TimeReason, "the messages that carry the "+
			"measurements have no timestamp")
	case t.Time.Zone != "":
		d.Value += ", in time zone " + t.Time.Zone
	}

	d.Reasons = []string{prose.Clean(reason, maxCardText)}
	if t.Time.Every != "" {
		d.Reasons = append(d.Reasons,
			"the numbers in the list "+prose.Name(t.Rows)+" are stored as consecutive readings, the newest last")
	}

	// The time cannot be set for line protocol, or for a draft that extends an existing mapping.
	if t.Stream != "" && t.Base == nil {
		d.offerFixes(c.Findings, model.TimeField, model.TimeZone, model.TimeStalled)
		if at >= 0 {
			received := model.Setting{Stream: s.Name, Column: model.TimeColumn, Key: "from", Value: "received"}
			d.offer(describeOverride(received.Override()), received.Override())
		}
	}

	return d
}

func (plan *Plan) unitsDecision(s *model.Stream, c *Card) Decision {
	d := Decision{Subject: "Units"}
	var list []string
	columns := map[string][]string{}   // by conversion
	explained := map[string][]string{} // by reason

	for i := range s.Columns {
		if how := describeConversion(&s.Columns[i]); how != "" {
			if columns[how] == nil {
				list = append(list, how)
			}
			columns[how] = append(columns[how], s.Columns[i].Name)
			reason := unitReason(s, &s.Columns[i])
			if explained[reason] == nil {
				d.Reasons = append(d.Reasons, reason)
			}
			explained[reason] = append(explained[reason], s.Columns[i].Name)
		}
	}

	for i, reason := range d.Reasons {
		if len(d.Reasons) > 1 {
			d.Reasons[i] = prose.FirstNames(explained[reason], maxExamples) + ": " + reason
		}
	}

	for i, how := range list {
		list[i] = prose.FirstNames(columns[how], shownColumns) + ": " + how
	}
	d.Value = prose.Clean(strings.Join(list, "; "), prose.MaxListLength)
	if list == nil {
		d.Value = "values are stored as sent"
		d.Reasons = []string{"no unit or scale was recognized"}
	}

	d.offerFixes(c.Findings, model.ScaleUnknown, model.NumberFormat, model.NoValueMarker, model.NumbersInText,
		model.UndecodedBytes, model.StaleValue)
	d.addObservations(unscaledIntegers, plan.Integers[s.Name])
	d.addObservations(ConstantNumbers, plan.Constants[s.Name])
	return d
}

const (
	unscaledIntegers = "check whether these integers are tenths, so that 215 would mean 21.5"
	ConstantNumbers  = "check whether these constant or outlying values are error codes"
)

// addObservations lists numbers that are stored as sent, and offers a setting for the first of them.
func (d *Decision) addObservations(label string, list []check.Observation) {
	if len(list) == 0 {
		return
	}
	d.Reasons = append(d.Reasons,
		label+": "+Observed(list[:min(len(list), maxObserved)])+andMore(len(list)-maxObserved))
	if fix, ok := list[0].Fix.(model.Setting); ok {
		d.offer(describeOverride(fix.Override()), fix.Override())
	}
}

func andMore(n int) string {
	if n <= 0 {
		return ""
	}
	return fmt.Sprintf(" and %d more", n)
}

func Observed(list []check.Observation) string {
	return prose.Join(list, func(o check.Observation) string { return prose.Clean(o.Text, maxCardText) })
}

// describeConversion describes the scale and the unit of a column. It is empty if there are none.
func describeConversion(c *model.Column) string {
	var steps []string
	if c.Divide != 0 {
		steps = append(steps, "divided by "+prose.Number(c.Divide))
	}
	if c.Exponent != "" {
		steps = append(steps, "multiplied by 10 to the power of "+describePath(c.Exponent))
	}
	if c.Plus != 0 {
		steps = append(steps, fmt.Sprintf("offset by %+g", c.Plus))
	}

	switch {
	case c.DisplayUnit == "":
	case len(c.Units) > 0:
		steps = append(steps, "converted to "+c.DisplayUnit)
	case steps == nil:
		steps = append(steps, "in "+c.DisplayUnit)
	default:
		steps = append(steps, "stored in "+c.DisplayUnit)
	}
	return strings.Join(steps, " and ")
}

func unitReason(s *model.Stream, c *model.Column) string {
	at := slices.IndexFunc(s.Drafts, func(t *model.Draft) bool { return t.Product != "" && t.HasColumn(c.Name) })
	switch {
	case c.ScaleGuessed:
		return "the scale was guessed from the size of the values; compare with the device's display"
	case c.Settings != nil:
		return setByUser
	case at >= 0:
		return "units and scales come from the built-in " + s.Drafts[at].Product + " profile"
	}
	return "the device's own messages declare the unit or scale"
}

func SilenceDecision(s *model.Stream) Decision {
	after, reason := alerts.SilenceAndWhy(s)
	d := Decision{Subject: "Timeout", Value: "an alert fires when a device sends nothing for " + prose.Duration(after)}

	when := "If devices may be switched off over a weekend"
	other := alerts.ParkedFor
	if after >= alerts.OverAnHour {
		when = "If devices report every few minutes"
		other = 15 * time.Minute
	}

	switch excuse := alerts.SilenceExcuse(s); {
	case s.UserSilence <= 0 && s.HasBirths():
		d.Value = "an alert fires when a device goes offline"
		reason = "Sparkplug B announces that with a death " +
			"certificate, so no timeout is needed"
	case s.UserSilence <= 0 && s.Extends():
		d.Value = "this stream gets no alert for devices that stop sending"
		reason = "these devices also send to an " +
			"existing stream, and its alert covers them"
	case excuse != "":
		d.Value = "no alert fires when a device stops sending"
		reason = excuse
		when = "If devices report at least hourly"
		other = alerts.OverAnHour
	case s.DrivingSQL != "" && after < alerts.ParkedFor:
		d.Value += " (" + prose.Duration(alerts.ParkedFor) + " for a parked vehicle)"
	case s.MeasuringSQL != "" && after < alerts.LongSilence:
		d.Value += " (" + prose.Duration(alerts.LongSilence) + " for a device that sends only states, such as a switch)"
	}

	d.Reasons = []string{reason}
	d.offer(when+", this sets a no-data timeout of "+prose.Duration(other)+" for all of them.",
		model.Setting{Stream: s.Name, Column: model.TimeColumn, Key: model.SilenceKey,
			Value: prose.ShortDuration(other)}.Override())
	return d
}
