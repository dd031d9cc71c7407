package clock

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// These are the base scores of a timestamp, by its distance from the time of receipt.
const (
	scoreNearReceipt = 3
	scoreParsed      = 1   // late, or the time of receipt is unknown
	scoreFar         = 0.5 // an old reading, or the time of another event
)

const (
	nearReceipt      = 2 * time.Minute // largest distance that earns scoreNearReceipt
	nearReceiptLocal = 15 * time.Hour  // the same when the zone is unknown
	clockJitter      = 5 * time.Second // variation in the delay of a running clock
	pastEventAge     = 2 * time.Hour   // from this age, a repeated timestamp marks a past event
	enoughDistinct   = 4               // this many different values show that a field changes
	maxParseAttempts = 5               // a format is abandoned if it fails on this many leading values
	minParsedPercent = 60

	zoneTolerance                = 6 * time.Minute
	minZoneOffset, maxZoneOffset = -12 * time.Hour, 14 * time.Hour
)

// These are the plausible ranges of numeric timestamps whose epoch is not 1970.
const (
	minDays, maxDays           = 40000, 80000
	minTicks, maxTicks         = 1e17, 1e18
	minSince2000, maxSince2000 = 4e8, 1.4e9
)

// usualTimeNames lists the usual names of the event time, best first.
var usualTimeNames = []string{"time", "timestamp", "tst", "ts", "datetime", "date_time", "measured_at", "event_time",
	"t"}

var (
	// periodEnd matches the end of a counting period, which is when the count is sent.
	periodEnd = vocab.Compile(`(^|_)(end_|to$)`)
	// readingsPath matches objects whose timestamp outranks one of the same name in the envelope.
	readingsPath = vocab.Compile(`(?i)\.(telemetry|measurements?|readings?|samples?|values|data|after|current)\.[^.]*$|^first\(`)
)

// partialFormats are the time formats that lack the day, the month or the year.
var partialFormats = []string{"HH:mm:ss", "H:m:s", "HHmmss", "HH:mm", "h:mm:ss a", "ddHHmmX", "MMM d HH:mm:ss",
	"MM-dd HH:mm:ss", "MM/dd HH:mm:ss", "dd/MM HH:mm:ss", "dd.MM. HH:mm:ss", "dd.MM. HH:mm"}

// timeField is a candidate for the event time.
type timeField struct {
	path, key string
	stats     *payload.Stats
	depth     int
	parts     []*timeField // fields that complete it, such as the time of day of a date
	format    string       // if known in advance
	rare      bool         // missing from many readings
	isFixTime bool         // time of a GPS fix, in a message whose temperature needs no fix
	sixDigits bool         // date and time of six digits each: accepted only near the time of receipt
}

// timeEstimate is the result of parsing a candidate.
type timeEstimate struct {
	time      decode.Time
	score     float64
	note      string
	local     bool          // the values carry no zone
	offset    time.Duration // median offset from the time of receipt
	hasOffset bool          // off was measured

	spread       time.Duration // range of the offsets
	steady       bool          // the offset is nearly constant
	rivalFormats []string      // formats that fit equally well
}

// clockOffset returns the offset from the time of receipt, less any zone offset.
func (s *timeEstimate) clockOffset() time.Duration {
	if s.local {
		return s.offset - s.offset.Round(15*time.Minute)
	}
	return s.offset
}

// isRunning reports a usable timestamp that advances with each message.
func (s *timeEstimate) isRunning() bool { return s.score > 0 && s.hasOffset && s.spread < clockJitter }

// estimate parses a candidate, and corrects the result by comparing it with this machine's zone.
func (ch *Chooser) estimate(c *timeField) timeEstimate {
	s := c.parse()

	_, here := ch.localOffset()
	matchesNoClock := s.offset.Abs() > payload.MaxAhead && (s.offset-here).Abs() > payload.MaxAhead
	if slices.Contains(partialFormats, s.time.Format) && s.local && matchesNoClock {
		s.score = 0 // it may be a duration, and the time of receipt is as good
	}

	showsLocalTime := func() bool { return here != 0 && (s.offset-here).Abs() < payload.OneMoment }
	claimsZone := s.score > 0 && !s.local && s.time.Format == ""
	wrongZone := claimsZone && s.steady && showsLocalTime()
	if wrongZone && c.hasTimeName() {
		c.format = decode.AsLocal
		s = c.parse()
		s.score = min(s.score, scoreFar) // below a timestamp with a correct zone
	}

	// Such counts may be in local time, as with DateTime.Now in .NET.
	if (s.time.Format == decode.InTicks || s.time.Format == decode.Since2000) && showsLocalTime() {
		s.local = true
	}
	return s
}

// eventTime chooses the event time among the candidates, and falls back to the time of receipt. It also returns the
// paths that it used, and the reason for the card. zone is that of the enclosing message's timestamp, or "".
func (ch *Chooser) eventTime(list []timeField, zone string) (t decode.Time, used []string, note string) {
	best := timeEstimate{}
	at := -1
	ahead := time.Duration(0)
	var future *timeField
	estimates := make([]timeEstimate, len(list))

	most := 0
	for _, c := range list {
		if c.depth < outerDepth {
			most = max(most, c.stats.Count)
		}
	}

	for i := range list {
		c := &list[i]
		if c.parts == nil && slices.ContainsFunc(list, func(o timeField) bool {
			completes := len(o.parts) == 1 && o.parts[0].path == c.path
			return completes && !o.sixDigits && o.parse().score > 0
		}) {
			continue // c is the time of day that completes another candidate
		}

		c.rare = c.depth < outerDepth && c.stats.Count*3 < most*2
		s := ch.estimate(c)
		estimates[i] = s
		if !s.local && s.offset > payload.MaxAhead { // readings cannot come from the future
			ahead = s.offset
			future = c
		} else if s.score > best.score {
			best = s
			at = i
		}
	}

	switch {
	case at < 0 && ahead > 0:
		if _, known := rankOfTime(vocab.Snake(future.key)); known && future.path != "$" {
			ch.Unreadable = append(ch.Unreadable, future.path)
			ch.Note(model.TimeZone, ch.stream, "the timestamp in field `%s` is %s in the future, so readings get the "+
				"time of receipt instead. If the device's clock is wrong, no action is needed. If it sends local "+
				"time labelled as UTC, use %s %s %s, and set that zone to the device's own",
				prose.Clean(future.path, 60),
				prose.Duration(ahead.Round(time.Minute)), ch.setting("from", future.path),
				ch.setting("format", decode.AsLocal), ch.setting("zone", ch.ZoneName))
		}
		return decode.Time{From: "received"}, nil,
			"the clock of the device is " + prose.Duration(ahead.Round(time.Minute)) +
				" ahead of the time of receipt, so its timestamps are not used"
	case at < 0:
		ch.reportUnparsable(list)
		return decode.Time{From: "received"}, nil, "no field was recognized as the time of the measurement"
	case best.offset < -payload.MaxBehind && !best.local:
		old := prose.Clean(list[at].stats.Times[0].Text, 30)
		ch.Note(model.TimeStalled, ch.stream, "readings get their timestamp from field `%s`, whose value `%s` is far "+
			"in the past. If the device's clock is wrong, use the time of receipt instead with %s",
			prose.Clean(list[at].path, 60), old, ch.setting("from", "received"))
	}

	at = preferredTime(list, estimates, at)
	best = estimates[at]
	ch.reportDoubts(list, estimates, at)

	if isDelayedDelivery(list, estimates, at) {
		best.time.Clock = "keep"
		best.note = "the timestamps are old on arrival; that looks like delayed delivery, " +
			"not a wrong clock, so they are used"
	}

	if len(best.rivalFormats) > 0 { // as for 05/05, where either number may be the day
		best.time.Format = ch.chooseDateFormat(&best, list[at].stats)
	}

	best.time.From = list[at].path
	used = []string{list[at].path}
	best.time.Plus = ""
	for _, p := range list[at].parts {
		best.time.Plus = strings.TrimSpace(best.time.Plus + " " + p.path)
		used = append(used, p.path)
	}

	if best.time.Format == decode.AsLocal {
		ch.Note(model.TimeZone, ch.stream, "field `%s` is labelled UTC, but matches local time in %s, and is read as "+
			"local time. If it really is UTC, remove time.format and time.zone in edge.yaml",
			prose.Clean(best.time.From, 60),
			ch.ZoneName)
	}

	tooOldToShowZone := best.clockOffset().Abs() > payload.OneMoment || best.offset < -payload.MaxAhead
	if best.local && zone != "" && tooOldToShowZone {
		best.time.Zone = zone
		best.note = "the field states no time zone, so it is read in the same zone as the " +
			"other timestamps of this message"
	} else if best.local {
		s, v := list[at].withoutZone(best)
		best.time.Zone, best.note = ch.inferZone(&s, v)
	}

	return best.time, used, best.note
}

// chooseDateFormat takes the most common of several date formats that fit, and reports the ambiguity.
func (ch *Chooser) chooseDateFormat(s *timeEstimate, v *payload.Stats) string {
	ch.Note(model.TimeZone, ch.stream, "the date in `%s` could have the day or the month first. It is read in the "+
		"format `%s`. If the dates shown are wrong, swap day and month with %s",
		prose.Clean(v.Times[0].Text, 30), s.time.Format, ch.setting("format", s.rivalFormats[0]))
	return s.time.Format
}

var (
	SixDigits   = vocab.Compile(`^\d{6}(\.\d+)?$`)
	dottedClock = vocab.Compile(`^[012]\d\.[0-5]\d\.[0-5]\d$`)
)

// combinedTimeFields returns the candidates that combine several fields: a date with a time of day beside it, or
// separate fields for year, month and day.
func combinedTimeFields(list []timeField) (out []timeField) {
	allMatch := func(c *timeField, form vocab.Pattern) bool {
		return len(c.stats.Times) > 0 && !strings.Contains(c.path, "\n") &&
			!slices.ContainsFunc(c.stats.Times, func(m payload.TimedValue) bool { return !form.MatchString(m.Text) })
	}
	isTimeOfDay := func(c *timeField) bool {
		if allMatch(c, vocab.ClockOnly) || allMatch(c, dottedClock) {
			return true
		}
		return allMatch(c, SixDigits) && vocab.TimeNames.MatchString(vocab.Snake(c.key))
	}

	for i := range list {
		for j := range list {
			if i == j {
				continue
			}

			d := &list[i]
			t := &list[j]
			timePerRow := d.depth >= outerDepth && t.depth < outerDepth && len(t.stats.Distinct)*3 > len(t.stats.Times)
			related := d.depth == t.depth || timePerRow
			if related && allMatch(d, vocab.AnyDate) && isTimeOfDay(t) {
				key := "datetime"
				if vocab.OtherEventTime.MatchString(vocab.Snake(t.key)) {
					key = t.key
				}
				out = append(out,
					timeField{path: d.path, key: key, stats: repeatPerRow(d.stats, t.stats), depth: t.depth,
						parts: []*timeField{t}})
			} else if d.depth == t.depth && allMatch(d, SixDigits) && allMatch(t, SixDigits) {
				out = append(out,
					timeField{path: d.path, key: "datetime", stats: d.stats, depth: d.depth, parts: []*timeField{t},
						sixDigits: true})
			}
		}
	}

	// A mapping's time.plus takes several paths, but no functions.
	list = slices.DeleteFunc(slices.Clone(list), func(c timeField) bool { return !strings.ContainsAny(c.path[:1], "$@") })
	for i := range list {
		for _, year := range []string{"yyyy", "yy"} {
			if c := timeFromParts(list, i, year); c != nil {
				out = append(out, *c)
			}
		}
	}

	return out
}

// dateParts are the field names of the components of a time, with their format letters.
var dateParts = []struct {
	name   vocab.Pattern
	letter string
}{{vocab.Compile(`(^|_)(year|yr|yyyy|yy|jahr)$`), ""}, {vocab.Compile(`(^|_)(mou?nth|mon|monat)$`), " M"},
	{vocab.Compile(`(^|_)(day|mday|dom|tag|date)$`), " d"}, {vocab.Compile(`(^|_)(hours?|hr|stunde)$`), " H"},
	{vocab.Compile(`(^|_)(minutes?|min)$`), " m"}, {vocab.Compile(`(^|_)(seconds?|sec|sekunde)$`), " s"}}

// timeFromParts combines separate year, month and day fields, and the time of day if present. In a positional list
// they must come in this order.
func timeFromParts(list []timeField, first int, year string) *timeField {
	c := list[first]
	holder, listed := model.ListOf(c.path)
	c.format = year
	if !dateParts[0].name.MatchString(vocab.Snake(c.key)) && !listed {
		return nil
	}

	for i, part := range dateParts[1:] {
		at := slices.IndexFunc(list, func(o timeField) bool {
			return o.depth == c.depth && part.name.MatchString(vocab.Snake(o.key))
		})
		if listed {
			at = -1
			if next := first + 1 + i; next < len(list) && strings.HasPrefix(list[next].path, holder+"[") {
				at = next
			}
		}

		letter := part.letter
		if at < 0 && i == 2 {
			at = slices.IndexFunc(list, func(o timeField) bool {
				return o.depth == c.depth && len(o.stats.Distinct) > 0 &&
					vocab.ClockOnly.MatchString(o.stats.Distinct[0])
			})
			letter = " HH:mm:ss"
		}
		if at < 0 || slices.ContainsFunc(list[at].stats.Distinct, func(v string) bool {
			return len(v) > 2 && letter == part.letter
		}) {
			break
		}

		c.parts = append(c.parts, &list[at])
		c.format += letter
		if letter != part.letter {
			break
		}
	}

	if len(c.parts) < 2 || len(c.stats.Distinct) > 2 {
		return nil
	}

	c.key = "datetime"
	if holder := vocab.LastPart(c.path[:max(0, strings.LastIndexByte(c.path, '.'))]); !listed &&
		vocab.SentTime.MatchString(vocab.Snake(holder)) {
		c.key = holder
	}
	return &c
}

// parse parses the values in each plausible format and returns the best result. A score of 0 rejects the field.
func (c *timeField) parse() (best timeEstimate) {
	key := vocab.Snake(c.key)
	if key == model.OfMinute || vocab.CoreQuantity.MatchString(key) {
		return best
	}

	// A field that is named after another event still qualifies if it advances with each message.
	other := vocab.OtherEventTime.MatchString(key) || vocab.PreviousValue.MatchString(c.path)
	sparse := len(c.stats.Times) == 0 || c.stats.Count-c.stats.Nulls < (c.stats.Count+1)/2
	if (other && !c.mayAdvance()) || sparse {
		return best
	}

	named := vocab.TimeNames.MatchString(key)
	if !named && vocab.FullTime.MatchString(c.stats.Times[0].Text) {
		named = strings.HasSuffix(key, "ts") || (vocab.MeasuredTime.MatchString(key) && c.stats.AreRecent())
	}
	var dateless []string
	if named || len(c.stats.Distinct) > 2 {
		dateless = c.datelessFormats()
	}

	text := c.stats.Times[0].Text
	looksLikeTime := vocab.FullTime.MatchString(text) || vocab.WordTime.MatchString(text)
	inNestedList := vocab.Digits.MatchString(c.key) && !vocab.OwnPlace.MatchString(c.path)
	convincing := looksLikeTime && !inNestedList
	unsure := !convincing && !named && len(dateless) == 0
	if unsure && (!vocab.MayBeTimestamp.MatchString(text) || len(c.stats.Distinct) < 2) { // a plain number needs a name
		return best
	}

	_, known := rankOfTime(key)
	receipts := len(slices.CompactFunc(slices.Clone(c.stats.Times), func(x, y payload.TimedValue) bool {
		return x.Received.Equal(y.Received)
	}))
	rarelyChanges := len(c.stats.Distinct)*3 <= receipts
	compoundName := !known && strings.Contains(key, "_")
	if compoundName && rarelyChanges && vocab.NamesQuantity(model.FirstWord(key)) {
		return best // the time of one infrequent value, such as gas_time
	}
	if c.isClockDisplay() {
		return best
	}

	for _, format := range c.candidateFormats(named, dateless) {
		s := c.tryFormat(format)
		if s.score <= 0 || (c.sixDigits && s.score <= scoreParsed) {
			continue
		}

		near := s.score == scoreNearReceipt
		followsReceipt := near && s.steady
		scattered := !near || (s.spread > payload.MaxBehind && receipts == len(c.stats.Times))
		erratic := !s.steady && len(c.stats.Times) > 2 && scattered
		unconfirmed := unsure && !followsReceipt
		if (erratic && !named) || unconfirmed {
			continue
		}

		ofOtherEvent := other && (!followsReceipt || s.clockOffset() > clockJitter)
		ofPastEvent := !near && !known && c.marksPastEvent(&s, named, receipts)
		wrongFormat := format != "" && s.score < scoreParsed && s.spread > payload.MaxBehind
		if ofOtherEvent || ofPastEvent || wrongFormat {
			continue
		}

		s.score = c.finalScore(&s, named, other)
		if s.score > best.score {
			best = s
		} else if s.score == best.score && best.time.Format != "" && !slices.Contains(partialFormats, format) {
			best.rivalFormats = append(best.rivalFormats, format)
		}
		if format == "" {
			break
		}
	}

	return best
}

// candidateFormats lists the formats to try; "" is the decoder's default. Later rules override earlier ones.
func (c *timeField) candidateFormats(named bool, dateless []string) []string {
	text := c.stats.Times[0].Text
	formats := []string{""}
	if c.stats.Numbers < c.stats.Count-c.stats.Nulls || c.parts != nil || len(text) == len("260105060000") {
		formats = append(formats, payload.PatternsOf(strings.TrimSpace(text+" "+c.partsAt(0)))...)
	}

	fits := func(format string, low, high float64) bool {
		return c.stats.Min > low && c.stats.Max < high && c.tryFormat(format).score == scoreNearReceipt
	}
	if named && !c.stats.Integers && fits(decode.InDays, minDays, maxDays) {
		formats = []string{decode.InDays}
	}
	if c.stats.Magnitude() < maxTicks && c.stats.Min > minTicks {
		formats = []string{decode.InTicks}
	}
	if named && fits(decode.Since2000, minSince2000, maxSince2000) {
		formats = []string{decode.Since2000}
	}

	if len(dateless) > 0 {
		formats = dateless
	}
	if c.format != "" {
		formats = []string{c.format}
	}

	return formats
}

// marksPastEvent reports whether an old timestamp records when something last happened, as last_open_time does.
func (c *timeField) marksPastEvent(s *timeEstimate, named bool, receipts int) bool {
	key := vocab.Snake(c.key)
	past := strings.Contains(key, "last") || s.offset < -pastEventAge
	if past && !vocab.SentTime.MatchString(key) && len(c.stats.Distinct)*2 <= receipts {
		return true
	}
	constantField := len(c.stats.Distinct) == 1 && !vocab.OwnPlace.MatchString(c.path) && c.path != "$"
	return vocab.EventTerm.MatchString(key) || (!named && constantField)
}

// mayAdvance reports timestamps that are new in most messages. The end of a counting period may repeat, because
// several devices can close and send it at the same moment.
func (c *timeField) mayAdvance() bool {
	ends := periodEnd.MatchString(vocab.Snake(c.key))
	s := c.tryFormat("")
	sentAtOnce := s.hasOffset && s.spread < payload.OneMoment && s.clockOffset().Abs() < payload.OneMoment
	if ends && sentAtOnce {
		return true
	}
	varies := len(c.stats.Distinct)*2 > len(c.stats.Times) || len(c.stats.Distinct) >= enoughDistinct
	return (ends || len(c.stats.Times) > 2) && varies
}

// isClockDisplay reports a topic that carries the current time to the minute. The time of receipt is more precise.
func (c *timeField) isClockDisplay() bool {
	return c.path == "$" && strings.Count(c.stats.First(), ":") == 1 &&
		!slices.ContainsFunc(c.stats.Times, func(m payload.TimedValue) bool {
			return !strings.HasSuffix(m.Text, m.Received.Format(":04"))
		})
}

func (c *timeField) hasTimeName() bool {
	_, known := rankOfTime(vocab.Snake(c.key))
	return known || strings.HasSuffix(vocab.Snake(c.key), "time")
}

// rankOfTime ranks a field name as the event time, 0 being best, and reports whether it is a usual name.
func rankOfTime(key string) (rank int, known bool) {
	if vocab.MeasuredTime.MatchString(key) {
		return 0, true
	}
	if at := slices.Index(usualTimeNames, strings.Replace(key, "time_stamp", "timestamp", 1)); at >= 0 {
		return at + 1, true
	}
	return len(usualTimeNames) + 1, false
}

// These scores and adjustments order the candidates.
const (
	scoreSent        = 0.95 // below a late measurement time, above any other late time
	scorePeriodEnd   = 0.9  // end of a row's period: above the timestamp of its message
	scoreLateUnusual = 0.8  // late, and without one of the usual names
	scoreUnnamed     = 0.7  // below all recent fields that are named as times
	scoreDateless    = 0.2  // upper limit for a time with an incomplete date
	scoreLastResort  = 0.01 // better than no timestamp

	unnamedPenalty = 0.9
	depthPenalty   = 0.01
	readingsBonus  = 0.002
	rareDivisor    = 4
	outerFactor    = 0.28 // below the rows' own timestamp, unless that is old
)

// finalScore scores a parsed field as the event time. named means that its name suggests a time. other means that its
// name suggests another event.
func (c *timeField) finalScore(s *timeEstimate, named, other bool) float64 {
	key := vocab.Snake(c.key)
	rank, known := rankOfTime(key)
	if c.isFixTime {
		rank += len(usualTimeNames) + 1
	}

	score := s.score
	near := s.score == scoreNearReceipt
	late := s.score == scoreParsed
	switch {
	case near && vocab.SentTime.MatchString(key):
		score = scoreSent
	case late && !known:
		score = scoreLateUnusual
	}

	constant := len(c.stats.Distinct) == 1 && len(c.stats.Times) > 2 // such as the time of an hourly event
	if constant && !(near && readingsPath.MatchString(c.path)) {
		score--
	}
	switch {
	case !named && near:
		score = scoreUnnamed
	case !named:
		score -= unnamedPenalty
	case slices.Contains(partialFormats, s.time.Format):
		score = min(score-1, scoreDateless)
	}

	if c.rare {
		score /= rareDivisor
	}
	score += 1/float64(2+rank) - depthPenalty*float64(c.depth)
	if readingsPath.MatchString(c.path) {
		score += readingsBonus
	}
	if c.depth >= outerDepth {
		score *= outerFactor
	}

	if near && periodEnd.MatchString(key) && strings.HasPrefix(c.path, "@") {
		return scorePeriodEnd
	}
	nearButWeak := near && (score <= 0 || other)
	lateOuter := late && named && c.depth >= outerDepth
	if nearButWeak || (lateOuter && score <= 0) {
		// The timestamp nearest to the receipt wins, so the end of a period beats its start.
		return scoreLastResort/float64(1+c.depth) - s.clockOffset().Abs().Seconds()/1e9
	}
	return score
}

// datelessFormats returns the formats in which the values follow the wall clock, and so are not durations.
func (c *timeField) datelessFormats() []string {
	return slices.DeleteFunc(slices.Clone(partialFormats), func(format string) bool {
		if c.parts != nil || len(c.stats.Distinct) < 2 {
			return true
		}
		s := c.tryFormat(format)
		// Rounding to half an hour allows for a clock in any time zone.
		return !s.steady || (s.offset-s.offset.Round(30*time.Minute)).Abs() > payload.MaxAhead
	})
}

// partsAt joins the i-th values of the fields that complete this one.
func (c *timeField) partsAt(i int) (text string) {
	for _, p := range c.parts {
		if i < len(p.stats.Times) {
			text = strings.TrimSpace(text + " " + p.stats.Times[i].Text)
		}
	}
	return text
}

// tryFormat parses the values in one format and gives them a base score.
func (c *timeField) tryFormat(format string) (s timeEstimate) {
	s.time = decode.Time{From: "$.x", Format: format}
	if c.parts != nil {
		s.time.Plus = "$.y"
	}
	clock, err := decode.NewClock(s.time)
	if err != nil {
		return s
	}
	inUTC := s.time
	inUTC.Zone = "UTC"
	utc, _ := decode.NewClock(inUTC)

	good := 0
	unit := ""
	var offs []time.Duration
	for i, m := range c.stats.Times {
		if i >= maxParseAttempts && good == 0 {
			break
		}

		more := c.partsAt(i)
		ns, u, err := clock.Read(m.Text, more, m.Received)
		if decode.NoZone(err) {
			s.local = true
			ns, u, err = utc.Read(m.Text, more, m.Received)
		}
		if err != nil {
			continue
		}

		good++
		unit = cmp.Or(unit, u)
		switch off := time.Unix(0, ns).Sub(m.Received); {
		case m.Received.IsZero():
		case len(offs) > 0 && m.Received.Equal(c.stats.Times[i-1].Received):
			// A message with several values counts with its newest.
			offs[len(offs)-1] = max(offs[len(offs)-1], off)
		default:
			offs = append(offs, off)
		}
	}

	if good*100 < len(c.stats.Times)*minParsedPercent {
		return timeEstimate{}
	}

	s.score = scoreParsed
	if len(offs) > 0 {
		slices.Sort(offs)
		s.offset = offs[len(offs)/2]
		s.hasOffset = true
		s.spread = offs[len(offs)-1] - offs[0]
		// A time without a date wraps at midnight, so its offsets may also differ by 24 hours.
		s.steady = good == len(c.stats.Times) && (s.spread < nearReceipt || (s.spread-24*time.Hour).Abs() < nearReceipt)
		switch {
		case s.offset.Abs() < nearReceipt || (s.local && s.offset.Abs() < nearReceiptLocal):
			s.score = scoreNearReceipt
		case s.offset.Abs() > payload.MaxBehind:
			s.score = scoreFar
		}
	}

	s.note = map[string]string{"s": "the field is read as seconds since 1970", "ms": "the field is read as " +
		"milliseconds since 1970", "us": "the field is read as microseconds since 1970",
		"ns": "the field is read as nanoseconds since 1970"}[unit]
	return s
}

// inferZone infers the zone of local timestamps from their offset to the time of receipt, or else assumes one.
func (ch *Chooser) inferZone(s *timeEstimate, v *payload.Stats) (zone, note string) {
	here, offset := ch.localOffset()
	example := prose.Clean(v.Times[len(v.Times)-1].Text, 24)
	step := time.Duration(math.Round(s.offset.Minutes()/15)) * 15 * time.Minute
	validOffset := step >= minZoneOffset && step <= maxZoneOffset
	near := s.hasOffset && (s.offset-step).Abs() < zoneTolerance && validOffset

	switch {
	case near && step == offset:
		return here, "read in that zone, the timestamps match the time of receipt"
		// The ends of counting periods may arrive hours later, so their offset proves nothing.
	case !slices.ContainsFunc(v.Distinct, func(text string) bool { return !onTheHour.MatchString(text) }):
	case near && step == 0:
		return "UTC", "the timestamps match UTC; if the device uses daylight saving time, set time.zone in edge.yaml " +
			"to a zone such as Europe/London"
	case near && fractionalZones[step] != "":
		ch.Note(model.TimeZone, ch.stream, "timestamps such as `%s` have no time zone. They match local time in %s, so "+
			"that zone is assumed. If it is wrong, set time.zone in edge.yaml", example, fractionalZones[step])
		return fractionalZones[step], "read in that zone, the timestamps match the time of receipt"
	case near && step%time.Hour == 0:
		hours := int(step.Hours())
		ch.Note(model.TimeZone, ch.stream, "timestamps such as `%s` have no time zone. They match the time of receipt "+
			"in UTC%+d, so that fixed offset is assumed. If it is wrong, or the device uses daylight saving time, "+
			"set time.zone in edge.yaml to a zone such as Europe/Berlin", example, hours)
		return fmt.Sprintf("Etc/GMT%+d", -hours),
			fmt.Sprintf("the timestamps match UTC%+d (Etc/GMT names reverse the sign); if the device uses daylight "+
				"saving time, set time.zone in edge.yaml to a zone such as Europe/Berlin", hours)
	}

	// Assume UTC if the local zone would make the readings older.
	if s.hasOffset && s.offset <= 0 && s.offset > -offset {
		here = "UTC"
	}
	ch.assumedZone = cmp.Or(ch.assumedZone, here)
	ch.Note(model.TimeZone, ch.stream, "timestamps such as `%s` have no time zone, and were read as %s. To change the "+
		"zone, use --set %s.time.zone=ZONE, with a name such as Europe/Berlin", example, ch.assumedZone, ch.stream)
	return ch.assumedZone, fmt.Sprintf("this time zone is a guess, because timestamps such as `%s` do not state one; "+
		"if it is wrong, set time.zone in edge.yaml", example)
}

// fractionalZones holds the zones that are not a whole number of hours from UTC and have no daylight saving time.
var fractionalZones = map[time.Duration]string{210 * time.Minute: "Asia/Tehran", 270 * time.Minute: "Asia/Kabul",
	330 * time.Minute: "Asia/Kolkata", 345 * time.Minute: "Asia/Kathmandu", 390 * time.Minute: "Asia/Yangon"}

var onTheHour = vocab.Compile(`[T ]\d\d:[03]0:00$`)

// LocalZone returns the name of this machine's time zone.
func LocalZone() string {
	name := os.Getenv("TZ")
	if link, err := filepath.EvalSymlinks("/etc/localtime"); name == "" && err == nil {
		_, name, _ = strings.Cut(link, "/zoneinfo/")
	}

	_, err := decode.Zone(name)
	invalid := name == "" || err != nil || strings.HasPrefix(name, "/")
	if invalid || name == "Etc/UTC" {
		return "UTC"
	}
	return name
}

// localOffset returns this machine's time zone and its current offset from UTC.
func (ch *Chooser) localOffset() (string, time.Duration) {
	zone, err := decode.Zone(ch.ZoneName)
	if err != nil {
		return "UTC", 0
	}
	_, offset := ch.Now.In(zone).Zone()
	return ch.ZoneName, time.Duration(offset) * time.Second
}

// repeatPerRow repeats the values of a message-level field once per row.
func repeatPerRow(s *payload.Stats, rows *payload.Stats) *payload.Stats {
	out := *s
	if rows.Count > s.Count {
		out.Times = nil
		for _, row := range rows.Times {
			out.Times = append(out.Times,
				s.Times[max(0,
					slices.IndexFunc(s.Times, func(m payload.TimedValue) bool { return m.Received.Equal(row.Received) }))])
		}
		out.Count = rows.Count
		out.Nulls = 0
	}
	return &out
}
