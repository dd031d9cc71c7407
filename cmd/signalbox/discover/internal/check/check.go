// Package check is the stage that reports what the user should verify, and alternatives to the device key.
package check

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/engine"
	"signalbox/engine/sql"
	"signalbox/internal/lists"
	"signalbox/internal/wording"
)

// minWrappedNegative is the lowest 16-bit value that may be a negative number read without its sign.
const minWrappedNegative = 65000

// Input is what the checks know about one stream.
type Input struct {
	Stream     *model.Stream
	Readings   *model.Readings
	Engine     *engine.Engine // after the trial run
	Faults     []decode.Fault
	Unreadable []string // paths of timestamps that the clock stage has reported
	UserKey    bool     // the user chose the key
}

// Check is one kind of finding. Earlier stages use the same names to report problems that only they can see.
type Check struct {
	Name      model.CheckName
	Doc       string
	detectors []detector
}

type detector func(*Input) ([]model.Finding, error)

// All lists the checks, the most severe first. The table of checks in docs/discover.md is generated from it.
var All = []Check{
	{model.ValueLost, "A value in the messages reaches no column, or a reading is rejected.",
		[]detector{fromReadings(emptyColumns, duplicateFields, falseHeader, typeConflict)}},
	{model.DevicesShareRow, "Readings in one row contradict each other, so the key probably lacks a column.",
		[]detector{devicesSharingRow, fromReadings(rareMessageType)}},
	{model.KeyUnproven, "A key column may be a state or a message ID, so one device would get several rows.",
		[]detector{unprovenKey}},
	{model.TimeField, "The event time may come from the wrong field, or cannot be parsed.",
		[]detector{unusedTime}},
	{model.TimeZone, "A timestamp has no zone, or its day and month are ambiguous.", nil},
	{model.TimeStalled, "Timestamps are old or do not advance, so the latest value is unknown.",
		[]detector{fromReadings(stalledTime, retainedOnly), devicesWithoutRows}},
	{model.UndecodedBytes, "Measurements seem to be inside binary data, or its format was guessed.",
		[]detector{fromReadings(undecodedBytes, splitFloats, hexStrings)}},
	{model.NumbersInText, "Numbers remain inside a string, or were extracted by a guessed pattern.",
		[]detector{fromReadings(numbersInStrings, splitStrings)}},
	{model.NumberFormat, "A decimal separator or leading zeros can be read in two ways.",
		[]detector{fromReadings(paddedStrings, paddedDecimals)}},
	{model.ScaleUnknown, "A scale or sign was guessed, or numbers are implausible without one.",
		[]detector{fromReadings(guessedScales, unappliedScales, guessedSigns, unappliedSigns)}},
	{model.MixedUnits, "One column receives values in different units.",
		[]detector{fromReadings(magnitudeJumps, deviceScaleMismatch, unconvertedUnits, mixedUnitStrings)}},
	{model.NoValueMarker, "A sentinel such as -127, or a quality flag, seems to mark a missing value.",
		[]detector{fromReadings(reportSentinels), invalidatedValues}},
	{model.DevicesInColumns, "Several columns look like one measurement of different devices.",
		[]detector{fromReadings(addressedColumns, deviceLikeColumns, splitMeasurement)}},
	{model.StaleValue, "A field is sometimes null or absent, so its row may keep an outdated value.",
		[]detector{fromReadings(staleAfterNull, omittedZeros)}},
	{model.UnnamedColumns, "The messages do not say what a value measures, or its name was guessed.",
		[]detector{fromReadings(unnamedValues)}},
	{model.AlertCoverage, "An alert is disabled, will fire at once, or does not cover every value.",
		[]detector{fromReadings(raisedAlarms, lateReadings, unaveragedColumns), devicesWithoutMainValue}},
}

// Run runs all checks on one stream.
func Run(in *Input) (out model.Report, err error) {
	for _, c := range All {
		for _, detect := range c.detectors {
			list, err := detect(in)
			if err != nil {
				return nil, fmt.Errorf("check %s: %w", c.Name, err)
			}
			for _, f := range list {
				f.Check = c.Name
				f.Stream = in.Stream.Name
				out.Add(f)
			}
		}
	}
	return out, nil
}

// BySeverity orders findings as their checks are listed.
func BySeverity(x, y model.Finding) int {
	index := func(f model.Finding) int {
		return slices.IndexFunc(All, func(c Check) bool { return c.Name == f.Check })
	}
	return index(x) - index(y)
}

// fromReadings combines detectors that need only the stream and its readings.
func fromReadings(list ...func(*model.Stream, *model.Readings) []model.Finding) detector {
	return func(in *Input) (out []model.Finding, _ error) {
		for _, detect := range list {
			out = append(out, detect(in.Stream, in.Readings)...)
		}
		return out, nil
	}
}

func oneFinding(format string, args ...any) []model.Finding {
	return []model.Finding{model.Findingf(format, args...)}
}

func isNumericValue(c *model.Column) bool { return c.Type == "DOUBLE" && !c.Key }

// isPayloadValue reports whether c is a non-key column from the payload.
func isPayloadValue(c *model.Column) bool { return !c.Key && !c.InTopic }

// isStringField reports whether c is a non-key payload string that was not split into columns.
func isStringField(c *model.Column) bool { return c.Type == "STRING" && isPayloadValue(c) && !c.Split }

func typeConflict(s *model.Stream, _ *model.Readings) []model.Finding {
	if s.Conflict == nil {
		return nil
	}
	return oneFinding("%v", s.Conflict)
}

func devicesSharingRow(in *Input) ([]model.Finding, error) {
	s := in.Stream
	e := in.Readings
	key := s.KeyIndexes()
	by := e.GroupBy(key)

	if in.UserKey {
		if lacking := incompleteUserKey(s, e); lacking != "" {
			return keyFinding(s, lacking+". If they come from several devices, identify devices by a column that "+
				"every reading has: --key "+s.Name+"=COLUMN"), nil
		}
		return keyFinding(s, overwrittenReadings(s, e, key), alternatingValues(s, e, by),
			burstValues(s, e, by, true), cyclingValues(s, e)), nil
	}
	return keyFinding(s, overwrittenReadings(s, e, key), missingKeyColumns(s, e, key),
		alternatingValues(s, e, by), burstValues(s, e, by, false), cyclingValues(s, e)), nil
}

func unprovenKey(in *Input) ([]model.Finding, error) {
	if in.UserKey {
		return nil, nil
	}
	s, e, key := in.Stream, in.Readings, in.Stream.KeyIndexes()
	return keyFinding(s, unprovenColumns(s, e, key), disjointFields(s, e, key), transientElements(s, e, key)), nil
}

// keyFinding returns a finding for the first objection to the key that is not empty, or nil.
func keyFinding(s *model.Stream, objections ...string) []model.Finding {
	first := cmp.Or(objections...)
	if first == "" {
		return nil
	}
	return oneFinding("stream `%s`: %s", s.Name, first)
}

func unusedTime(in *Input) ([]model.Finding, error) {
	out := unusedTimestamps(in.Stream, in.Readings, in.Unreadable)
	if out == nil {
		out = recentTimeFields(in.Stream, in.Readings)
	}
	return append(out, missingTimestamps(in.Stream, in.Faults)...), nil
}

// Observation describes numbers that are stored as sent. That is usually right, so it goes on the card and is not a
// finding.
type Observation struct {
	Text string
	Fix  fmt.Stringer // a Setting, if one applies
}

// raisedAlarms reports alarms that were already active, and whose rules are therefore disabled.
func raisedAlarms(s *model.Stream, _ *model.Readings) []model.Finding {
	_, raised := traits.Alarms(s)
	if raised == nil {
		return nil
	}
	return oneFinding("stream `%s`: an alarm was already active during discovery, in %s. Its alert would fire at "+
		"once, so the rule is commented out. If it is a real alarm, uncomment the rule in rules.yaml", s.Name,
		prose.Labelled("column", lists.Map(raised, func(c *model.Column) string { return prose.Name(c.Name) })))
}

// emptyColumns reports columns that stay empty although the messages have values for them. Comparing values cannot
// find these: a lost 1 looks like any other 1 in its message.
func emptyColumns(s *model.Stream, e *model.Readings) []model.Finding {
	var names []string
	for i, c := range s.Columns {
		inRow := strings.HasPrefix(c.From, "@") && !strings.HasPrefix(c.From, "@^")
		// Fields outside the rows may come from messages without any row.
		inMessage := strings.HasPrefix(c.From, "$") && s.Drafts[0].Rows == ""
		expected := (inRow || inMessage) && c.Stats.Count > c.Stats.Nulls+c.Stats.Unknown
		if expected && e.Filled(i) == 0 && !e.Partial {
			names = append(names, c.Name)
		}
	}

	if len(names) == 0 {
		return nil
	}
	return oneFinding("stream `%s`: nothing is stored in %s, although the messages have such values. In edge.yaml, "+
		"correct the column's path (`from`), or the path of the list that the mapping reads (`rows`)", s.Name,
		prose.Columns(names))
}

// staleAfterNull reports numbers that became null. Their last value would otherwise look current.
func staleAfterNull(s *model.Stream, _ *model.Readings) []model.Finding {
	var names []string
	timed := traits.WithOwnTime(s)
	for _, c := range s.Columns {
		if c.Type == "DOUBLE" && c.Intermittent && timed[c.Name] {
			names = append(names, c.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return oneFinding("stream `%s`: some messages have null for %s. The dashboard then keeps showing the last value, "+
		"in grey. No action is needed", s.Name, prose.Columns(names))
}

// invalidatedValues reports values that a quality field currently excludes, since that field may mean something else.
func invalidatedValues(in *Input) (out []model.Finding, err error) {
	s := in.Stream
	byCondition := map[string][]model.Column{}
	for _, c := range slices.Concat(s.Measurements(), traits.Positions(s)) {
		if condition := traits.QualityCondition(s, c); condition != "" && c.When == nil {
			byCondition[condition] = append(byCondition[condition], *c)
		}
	}

	for _, condition := range slices.Sorted(maps.Keys(byCondition)) {
		rows, err := in.Engine.Query(fmt.Sprintf("SELECT 1 FROM %s WHERE NOT %s",
			sql.QuoteName(s.Name+model.NowTable), condition))
		if err != nil {
			return out, err
		}
		if rows.Len > 0 {
			out = append(out,
				model.Findingf("stream `%s`: for %s, a status field in the latest message marks the reading as "+
					"invalid, so the tables and alerts ignore %s there. If these values are usable, delete this "+
					"condition from pipeline.sql and rules.yaml: %s", s.Name, wording.Count(rows.Len, "device"),
					traits.ColumnList(byCondition[condition]),
					condition))
		}
	}

	return out, nil
}

// GuessedOnly lists fixed levels in a shared topic prefix that may name the only device so far.
func GuessedOnly(streams []*model.Stream) (out []model.Guess) {
	for _, s := range streams {
		if len(s.Keys()) > 0 || s.Drafts[0].Profile != nil {
			continue
		}

		levels, alone := commonPrefix(s, streams)
		for i, l := range slices.Backward(levels) {
			// The first level is usually the product or site. As a device it would match all topics.
			eligible := i > 0 || (alone && strings.ContainsAny(l.Text, "-_"))
			if isName := vocab.IsID(l.Text) || l.IsGivenName(); isName && !l.UserSet && eligible {
				pattern := append(slices.Clone(levels[:i]), model.Level{Variable: true, Name: "device"})
				out = append(out,
					model.Guess{Stream: s.Name, Made: "the mapping reads the topics of one device only",
						Names:   []string{l.Text},
						Unless:  prose.Name(l.Text) + " in the topic is a device name and you will add more devices",
						Devices: model.Devices(model.TopicPattern(pattern))})
				break
			}
		}
	}
	return out
}

// commonPrefix returns the fixed prefix of all topics that share the first level of s. alone means that there is no
// other first level and no other device.
func commonPrefix(s *model.Stream, streams []*model.Stream) (levels []model.Level, alone bool) {
	levels = s.Drafts[0].Levels[:len(s.Drafts[0].Levels)-1]
	alone = true
	for _, o := range streams {
		for _, t := range o.Drafts {
			own := t.Levels[0].Text == traits.Branch(s)
			alone = alone && own && len(o.Keys()) == 0
			if own {
				levels = levels[:model.CommonLevels(levels, t.Levels)]
			}
		}
	}
	return levels, alone
}

// lateReadings reports a stream whose readings arrive late.
func lateReadings(s *model.Stream, _ *model.Readings) []model.Finding {
	if s.Late == 0 {
		return nil
	}
	return oneFinding("stream `%s`: readings arrived up to %s late. So that they still trigger alerts, the generated "+
		"rules accept readings up to %s old. No action is needed unless yours can be later: then raise the INTERVAL "+
		"in the `time` line of each rule in rules.yaml", s.Name,
		prose.Duration(s.Late.Round(time.Minute)),
		prose.Duration(s.CountsFor()))
}

// devicesWithoutMainValue reports devices that will get an alert for a value they have never sent.
func devicesWithoutMainValue(in *Input) (out []model.Finding, err error) {
	s := in.Stream
	main := s.MainValue()
	keys := s.Keys()
	if main == nil || keys == nil || !main.Watched {
		return out, nil
	}
	if s.Extends() || s.Occasional || !traits.WithOwnTime(s)[main.Name] {
		return out, nil
	}

	rows, err := in.Engine.Query(fmt.Sprintf("SELECT concat_ws(' ', %s) FROM %s WHERE %s IS NULL AND %s IS NOT "+
		"NULL ORDER BY 1", prose.QuoteNames(keys), sql.QuoteName(s.Name+model.NowTable), sql.QuoteName(main.Name),
		sql.QuoteName(main.Name+traits.OwnTime)))
	if err != nil || rows.Len == 0 {
		return out, err
	}

	var names []string
	for row := range rows.Len {
		names = append(names, rows.Cols[0].Datum(row).S)
	}
	out = append(out,
		model.Findingf("stream `%s`: %s sent no value for `%s`, so the missing-value alert `%s` will fire. "+
			"If that is because no such sensor is fitted, append \"AND %s IS NOT NULL\" to that alert's `expr` in "+
			"rules.yaml", s.Name, prose.Labelled("device", prose.EachName(names)), main.Name,
			traits.AlertName(s, main, "Gone", map[string]int{}), sql.QuoteName(main.Name)))
	return out, nil
}

// unconvertedUnits reports fields with several units of one quantity, such as °C and °F.
func unconvertedUnits(s *model.Stream, _ *model.Readings) (out []model.Finding) {
	for _, c := range s.Columns {
		other := func(unit string) bool { return !sameQuantity(unit, c.Stats.First()) }
		differs := func(unit string) bool {
			return strings.TrimPrefix(unit, "°") != strings.TrimPrefix(c.Stats.First(), "°")
		}

		if c.IsUnitColumn() && slices.ContainsFunc(c.Stats.Distinct, differs) &&
			!slices.ContainsFunc(c.Stats.Distinct, other) {
			out = append(out,
				model.Findingf("stream `%s`: devices report different units in field `%s` (%s). The measurements are "+
					"not converted, so one threshold cannot fit them all. Set the devices to one unit, or convert "+
					"the values in pipeline.sql",
					s.Name,
					c.Name,
					c.Stats.Examples()))
		}
	}
	return out
}

func sameQuantity(unit, other string) bool {
	return traits.DimensionOf(unit) == traits.DimensionOf(other) ||
		(vocab.DegreesTerm.MatchString(unit) && vocab.DegreesTerm.MatchString(other))
}

// GuessedPivot returns the guess that the pivoted names are not devices.
func GuessedPivot(s *model.Stream) []model.Guess {
	p := s.Pivoted()
	if p == nil || p.Said {
		return nil
	}
	return []model.Guess{{Stream: s.Name, Names: p.Names, Key: p.Key, Unpivots: true,
		Made:   fmt.Sprintf("each value of %s gets its own column", prose.Names(p.By)),
		Unless: prose.FirstNames(p.Names, maxGuessNames) + ", which are now columns, are really devices"}}
}

// reportSentinels reports the sentinel values that are excluded, and the suspected ones that are kept.
func reportSentinels(s *model.Stream, _ *model.Readings) (out []model.Finding) {
	lists := map[bool][]string{}
	fixes := map[bool]fmt.Stringer{}
	measures := s.Measurements()
	for i := range s.Columns {
		c := &s.Columns[i]

		hasSentinel := c.Stats.Sentinel != 0
		counted := hasSentinel && len(c.Stats.SentinelCounts) > 0
		unwrapped := c.Stats.Max < minWrappedNegative || c.Stats.Max > math.MaxUint16
		rawNumber := isNumericValue(c) && !c.Scaled && c.ValidWhen == ""
		if counted && unwrapped && slices.Contains(measures, c) {
			lists[true] = append(lists[true], describeValue(c, c.Stats.Sentinel))
			fixes[true] = cmp.Or(fixes[true], s.FixFor(c.Name, "no_value", model.NoColumns))
		} else if hasSentinel && rawNumber && !slices.Contains(measures, c) { // such as time_to_go
			lists[false] = append(lists[false], describeValue(c, c.Stats.Sentinel))
			fixes[false] = cmp.Or(fixes[false], s.FixFor(c.Name, "no_value", c.AsNoValue(c.Stats.Sentinel)))
		}

		for _, odd := range c.Sentinels {
			text := describeValue(c, odd.Number)
			if odd.Beside != "" {
				text += " (other readings are near " + odd.Beside + ")"
			}
			lists[odd.Sure] = append(lists[odd.Sure], text)
			fixes[odd.Sure] = cmp.Or(fixes[odd.Sure],
				s.FixFor(c.Name, "no_value",
					map[bool]string{true: model.NoColumns, false: c.AsNoValue(odd.Number)}[odd.Sure]))
		}
	}

	if list := lists[true]; len(list) > 0 {
		out = append(out,
			model.Findingf("stream `%s`: some values look like error codes, so the tables and alerts ignore them: "+
				"%s. If they are real measurements, use %s%s", s.Name,
				prose.And(list), fixes[true], likewiseSuffix(list)))
	}
	if list := lists[false]; len(list) > 0 {
		out = append(out,
			model.Findingf("stream `%s`: some values may be error codes, but are treated as real readings: %s. "+
				"To ignore such a value, use %s%s", s.Name, prose.And(list), fixes[false], likewiseSuffix(list)))
	}
	return out
}

// likewiseSuffix ends a remedy that is shown only for the first of several items.
func likewiseSuffix(items []string) string {
	if len(items) > 1 {
		return ", and likewise for the rest"
	}
	return ""
}

func describeValue(c *model.Column, number float64) string {
	return fmt.Sprintf("%.10g in `%s`", number, c.Name)
}

// unaveragedColumns reports numbers that did not fit into the table of means.
func unaveragedColumns(s *model.Stream, _ *model.Readings) []model.Finding {
	list, others := traits.AveragedColumns(s)
	if others == nil {
		return nil
	}
	return oneFinding("stream `%s`: to limit the size of pipeline.sql, only %d numeric columns get a one-minute "+
		"average and a last-updated time. The other %d are stored without them (%s). To get an average for one of "+
		"these, add it to the tables in pipeline.sql",
		s.Name, len(list), len(others),
		prose.Clean(prose.Join(others, func(c *model.Column) string { return c.Name }), prose.MaxListLength))
}
