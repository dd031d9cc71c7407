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

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/vocab"
)

var timeOrder = []string{"time", "timestamp", "tst", "ts", "datetime", "date_time", "measured_at", "event_time", "t"}

var (
	// periodEnd are ends of a count, at which it is sent.
	periodEnd = vocab.Compile(`(^|_)(end_|to$)`)
	// ofReadings are objects whose time is better than one of the same name in the envelope.
	ofReadings = vocab.Compile(`(?i)\.(telemetry|measurements?|readings?|samples?|values|data|after|current)\.[^.]*$|^first\(`)
)

// clocks are patterns of times without a day, a month or a year.
var clocks = []string{"HH:mm:ss", "H:m:s", "HHmmss", "HH:mm", "h:mm:ss a", "ddHHmmX", "MMM d HH:mm:ss", "MM-dd HH:mm:ss",
	"MM/dd HH:mm:ss", "dd/MM HH:mm:ss", "dd.MM. HH:mm:ss", "dd.MM. HH:mm"}

// timeField is a place that may have the event time.
type timeField struct {
	path, key string
	v         *payload.Stats
	depth     int
	plus      []*timeField
	format    string // it has this one
	rare      bool   // most readings lack it
	ofFix     bool   // and the message has a thermometer, which needs none
	short     bool   // six digits each: a date only if it is that of today
}

// timeEstimate is what was found out about a candidate.
type timeEstimate struct {
	time  decode.Time
	score float64
	note  string
	local bool // the clock does not say its zone
	off   time.Duration
	known bool // off was measured

	spread time.Duration // of how far it is from the receipt
	steady bool          // it is always the same
	rivals []string      // patterns that fit as well as its own
}

// ahead is how far a time is after its receipt, whatever its zone is.
func (s *timeEstimate) ahead() time.Duration {
	if s.local {
		return s.off - s.off.Round(15*time.Minute)
	}
	return s.off
}

// eventTime chooses the event time of messages; without one it is the time of receipt. zone is that of another time
// in them, "" if none has one.
func (a *Chooser) eventTime(list []timeField, zone string) (t decode.Time, used []string, note string) {
	best, at, ahead := timeEstimate{}, -1, time.Duration(0)
	var early *timeField
	stamps := make([]timeEstimate, len(list))
	most := 0
	for _, c := range list {
		if c.depth < outerDepth {
			most = max(most, c.v.Count)
		}
	}
	for i := range list {
		c := &list[i]
		if c.plus == nil && slices.ContainsFunc(list, func(o timeField) bool {
			return len(o.plus) == 1 && o.plus[0].path == c.path && !o.short && o.read().score > 0
		}) {
			continue // the time of day of a date
		}
		c.rare = c.depth < outerDepth && c.v.Count*3 < most*2
		s := c.read()
		if _, here := a.localOffset(); slices.Contains(clocks, s.time.Format) && s.local &&
			s.off.Abs() > payload.MaxAhead && (s.off-here).Abs() > payload.MaxAhead {
			s.score = 0 // it may be a duration, and the receipt is as good
		}
		if _, here := a.localOffset(); s.score > 0 && !s.local && s.time.Format == "" && here != 0 && s.steady &&
			(s.off-here).Abs() < payload.OneMoment && c.isCalledTime() { // its Z is not true
			c.format = decode.AsLocal
			s = c.read()
			s.score = min(s.score, 0.5) // behind a time that is what it claims
		}
		if _, here := a.localOffset(); (s.time.Format == decode.InTicks || s.time.Format == decode.Since2000) &&
			here != 0 && (s.off-here).Abs() < payload.OneMoment { // as DateTime.Now counts
			s.local = true
		}
		stamps[i] = s
		if !s.local && s.off > payload.MaxAhead { // it is no time of a reading
			ahead, early = s.off, c
		} else if s.score > best.score {
			best, at = s, i
		}
	}
	switch {
	case at < 0 && ahead > 0:
		if _, known := rankOfTime(vocab.Snake(early.key)); known && early.path != "$" {
			a.Unreadable = append(a.Unreadable, early.path)
			a.Note(model.TimeZone, a.stream, "%s is %s after its receipt, so the time of receipt is taken. If it is "+
				"a local time that is written as UTC: %s %s %s", prose.Clean(early.path, 60),
				prose.Duration(ahead.Round(time.Minute)), a.setting("from", early.path),
				a.setting("format", decode.AsLocal), a.setting("zone", a.ZoneName))
		}
		return decode.Time{From: "received"}, nil,
			"the clock of the device is " + prose.Duration(ahead.Round(time.Minute)) + " ahead"
	case at < 0:
		a.noteTimes(list)
		return decode.Time{From: "received"}, nil, "no time in the message"
	case best.off < -payload.MaxBehind && !best.local:
		old := prose.Clean(list[at].v.Times[0].Text, 30)
		a.Note(model.TimeStalled, a.stream, "%s is %s, which is long ago. If the clock of the device is wrong: %s",
			prose.Clean(list[at].path, 60), old, a.setting("from", "received"))
	}
	at = preferredTime(list, stamps, at)
	best = stamps[at]
	a.doubtTime(list, stamps, at)
	if sentLater(list, stamps, at) {
		best.time.Clock, best.note = "keep", "the readings are sent later, by a clock that is right"
	}
	if len(best.rivals) > 0 { // on the fifth of May
		best.time.Format = a.chooseDateFormat(&best, list[at].v)
	}
	best.time.From, used = list[at].path, []string{list[at].path}
	best.time.Plus = ""
	for _, p := range list[at].plus {
		best.time.Plus, used = strings.TrimSpace(best.time.Plus+" "+p.path), append(used, p.path)
	}
	if best.time.Format == decode.AsLocal {
		a.Note(model.TimeZone, a.stream, "%s claims to be UTC, and shows the clock of %s. It is read as local time; "+
			"if it is UTC, take format and zone out of its time in edge.yaml", prose.Clean(best.time.From, 60), a.ZoneName)
	}
	if best.local && zone != "" && (best.ahead().Abs() > payload.OneMoment || best.off < -payload.MaxAhead) { // too old to show it
		best.time.Zone, best.note = zone, "the zone of the time of the message"
	} else if best.local {
		s, v := list[at].withoutZone(best)
		best.time.Zone, best.note = a.zone(&s, v)
	}
	return best.time, used, best.note
}

// chooseDateFormat takes the most common of several date formats that fit, and reports the ambiguity.
func (a *Chooser) chooseDateFormat(s *timeEstimate, v *payload.Stats) string {
	a.Note(model.TimeZone, a.stream, "day and month of %s are ambiguous, and were read as %s. If that is wrong: %s",
		prose.Clean(v.Times[0].Text, 30), s.time.Format, a.setting("format", s.rivals[0]))
	return s.time.Format
}

var (
	SixDigits   = vocab.Compile(`^\d{6}(\.\d+)?$`)
	dottedClock = vocab.Compile(`^[012]\d\.[0-5]\d\.[0-5]\d$`)
)

// dateTimePairs finds dates with a time of day beside them.
func dateTimePairs(list []timeField) (out []timeField) {
	of := func(c *timeField, form vocab.Pattern) bool {
		return len(c.v.Times) > 0 && !strings.Contains(c.path, "\n") &&
			!slices.ContainsFunc(c.v.Times, func(m payload.TimedValue) bool { return !form.MatchString(m.Text) })
	}
	for i := range list {
		for j := range list {
			if d, t := &list[i],
				&list[j]; i != j &&
				(d.depth == t.depth ||
					d.depth >= outerDepth && t.depth < outerDepth && len(t.v.Distinct)*3 > len(t.v.Times)) &&
				of(d, vocab.AnyDate) &&
				(of(t, vocab.ClockOnly) || of(t, dottedClock) ||
					of(t, SixDigits) && vocab.TimeNames.MatchString(vocab.Snake(t.key))) {
				key := "datetime"
				if vocab.OtherEventTime.MatchString(vocab.Snake(t.key)) {
					key = t.key
				}
				out = append(out,
					timeField{path: d.path, key: key, v: repeatedFor(d.v, t.v), depth: t.depth, plus: []*timeField{t}})
			} else if i != j && d.depth == t.depth && of(d, SixDigits) && of(t, SixDigits) {
				out = append(out,
					timeField{path: d.path, key: "datetime", v: d.v, depth: d.depth, plus: []*timeField{t}, short: true})
			}
		}
	}
	// plus takes several paths, but no functions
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

// dateParts are the names of the parts of a time that stand apart, and their letters in a pattern.
var dateParts = []struct {
	name   vocab.Pattern
	letter string
}{{vocab.Compile(`(^|_)(year|yr|yyyy|yy|jahr)$`), ""}, {vocab.Compile(`(^|_)(mou?nth|mon|monat)$`), " M"},
	{vocab.Compile(`(^|_)(day|mday|dom|tag|date)$`), " d"}, {vocab.Compile(`(^|_)(hours?|hr|stunde)$`), " H"},
	{vocab.Compile(`(^|_)(minutes?|min)$`), " m"}, {vocab.Compile(`(^|_)(seconds?|sec|sekunde)$`), " s"}}

// timeFromParts finds year, month and day in fields of their own, with what they are followed by. In a line without
// names they stand in this order.
func timeFromParts(list []timeField, first int, year string) *timeField {
	c := list[first]
	holder, listed := model.ListOf(c.path)
	if c.format = year; !dateParts[0].name.MatchString(vocab.Snake(c.key)) && !listed {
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
			at, letter = slices.IndexFunc(list, func(o timeField) bool {
				return o.depth == c.depth && len(o.v.Distinct) > 0 && vocab.ClockOnly.MatchString(o.v.Distinct[0])
			}), " HH:mm:ss"
		}
		if at < 0 || slices.ContainsFunc(list[at].v.Distinct, func(v string) bool {
			return len(v) > 2 && letter == part.letter
		}) {
			break
		}
		c.plus, c.format = append(c.plus, &list[at]), c.format+letter
		if letter != part.letter {
			break
		}
	}
	if len(c.plus) < 2 || len(c.v.Distinct) > 2 {
		return nil
	}
	c.key = "datetime"
	if holder := vocab.LastPart(c.path[:max(0, strings.LastIndexByte(c.path, '.'))]); !listed &&
		vocab.SentTime.MatchString(vocab.Snake(holder)) {
		c.key = holder
	}
	return &c
}

// read tries to read the values as times.
func (c *timeField) read() (best timeEstimate) {
	key := vocab.Snake(c.key)
	if key == model.OfMinute || vocab.CoreQuantity.MatchString(key) {
		return best
	}
	// it may be the time all the same when it advances with each message
	other := vocab.OtherEventTime.MatchString(key) || vocab.PreviousValue.MatchString(c.path)
	if other && !c.mayAdvance() || len(c.v.Times) == 0 || c.v.Count-c.v.Nulls < (c.v.Count+1)/2 {
		return best
	}
	named := vocab.TimeNames.MatchString(key) ||
		(strings.HasSuffix(key, "ts") || vocab.MeasuredTime.MatchString(key) && c.v.AreRecent()) &&
			vocab.FullTime.MatchString(c.v.Times[0].Text)
	var ticks []string
	if named || len(c.v.Distinct) > 2 {
		ticks = c.ticks()
	}
	text := c.v.Times[0].Text
	unsure := !vocab.FullTime.MatchString(text) && !vocab.WordTime.MatchString(text) ||
		vocab.Digits.MatchString(c.key) && !vocab.OwnPlace.MatchString(c.path) // a place in a list that is a part of the message says nothing
	unsure = unsure && !named && len(ticks) == 0
	if unsure && (!vocab.MayBeTimestamp.MatchString(text) || len(c.v.Distinct) < 2) { // a number is a time only by its name
		return best
	}
	_, known := rankOfTime(key)
	receipts := len(slices.CompactFunc(slices.Clone(c.v.Times), func(x, y payload.TimedValue) bool {
		return x.Received.Equal(y.Received)
	}))
	if !known && strings.Contains(key, "_") && len(c.v.Distinct)*3 <= receipts &&
		vocab.NamesQuantity(model.FirstWord(key)) {
		return best // of one value that comes rarely: gas_time
	}
	if c.isDisplay() {
		return best
	}
	formats := []string{""}
	if c.v.Numbers < c.v.Count-c.v.Nulls || c.plus != nil || len(text) == len("260105060000") {
		formats = append(formats, payload.PatternsOf(strings.TrimSpace(text+" "+c.more(0)))...)
	}
	if named && !c.v.Integers && c.v.Min > 40000 && c.v.Max < 80000 && c.try(decode.InDays).score == scoreNearReceipt {
		formats = []string{decode.InDays}
	}
	if c.v.Magnitude() < 1e18 && c.v.Min > 1e17 {
		formats = []string{decode.InTicks}
	}
	if named && c.v.Min > 4e8 && c.v.Max < 1.4e9 && c.try(decode.Since2000).score == scoreNearReceipt {
		formats = []string{decode.Since2000}
	}
	if len(ticks) > 0 {
		formats = ticks
	}
	if c.format != "" {
		formats = []string{c.format}
	}
	for _, format := range formats {
		if s := c.try(format); s.score > 0 && (!c.short || s.score > 1) {
			near := s.score == scoreNearReceipt
			scattered := !near || s.spread > payload.MaxBehind && receipts == len(c.v.Times)
			erratic := !named && !s.steady && len(c.v.Times) > 2 && scattered
			ofOtherEvent := other && (!near || !s.steady || s.ahead() > 5*time.Second)
			unconfirmed := unsure && !(near && s.steady)
			wrongFormat := format != "" && s.score < 1 && s.spread > payload.MaxBehind
			if erratic || ofOtherEvent || unconfirmed || wrongFormat {
				continue
			}
			if !near && !known && !vocab.SentTime.MatchString(key) && len(c.v.Distinct)*2 <= receipts &&
				(strings.Contains(key, "last") || s.off < -2*time.Hour) { // of something that has happened: last_open_time
				continue
			}
			if !near && !known &&
				(vocab.EventTerm.MatchString(key) ||
					!named && len(c.v.Distinct) == 1 && !vocab.OwnPlace.MatchString(c.path) && c.path != "$") {
				continue
			}
			s.score = c.weigh(&s, named, other)
			if s.score > best.score {
				best = s
			} else if s.score == best.score && best.time.Format != "" && !slices.Contains(clocks, format) {
				best.rivals = append(best.rivals, format)
			}
			if format == "" {
				break
			}
		}
	}
	return best
}

// mayAdvance reports times that are new in most messages. Several devices may end their counts at the same moment,
// and send them at once.
func (c *timeField) mayAdvance() bool {
	ends := periodEnd.MatchString(vocab.Snake(c.key))
	if s := c.try(""); ends && s.known && s.spread < payload.OneMoment && s.ahead().Abs() < payload.OneMoment {
		return true
	}
	return (ends || len(c.v.Times) > 2) && (len(c.v.Distinct)*2 > len(c.v.Times) || len(c.v.Distinct) > 3)
}

// isDisplay reports a topic with times that end with the minute of their receipt. The receipt is more exact.
func (c *timeField) isDisplay() bool {
	return c.path == "$" && strings.Count(c.v.First(), ":") == 1 &&
		!slices.ContainsFunc(c.v.Times, func(m payload.TimedValue) bool {
			return !strings.HasSuffix(m.Text, m.Received.Format(":04"))
		})
}

func (c *timeField) isCalledTime() bool {
	_, known := rankOfTime(vocab.Snake(c.key))
	return known || strings.HasSuffix(vocab.Snake(c.key), "time")
}

// rankOfTime is the place of a name among those of the event time, the best first, and whether it is one of them.
func rankOfTime(key string) (rank int, known bool) {
	if vocab.MeasuredTime.MatchString(key) {
		return 0, true
	}
	if at := slices.Index(timeOrder, strings.Replace(key, "time_stamp", "timestamp", 1)); at >= 0 {
		return at + 1, true
	}
	return len(timeOrder) + 1, false
}

// weigh is how well times that were read fit as the event time. named says that they are called a time, other that it
// is that of something else.
func (c *timeField) weigh(s *timeEstimate, named, other bool) float64 {
	key := vocab.Snake(c.key)
	rank, known := rankOfTime(key)
	if c.ofFix {
		rank += len(timeOrder) + 1
	}
	score, near, late := s.score, s.score == scoreNearReceipt, s.score == 1
	switch {
	case near && vocab.SentTime.MatchString(key):
		score = 0.95 // behind a late measurement, before any other late time
	case late && !known:
		score = 0.8
	}
	// it stands still: of something that comes once an hour
	if len(c.v.Distinct) == 1 && len(c.v.Times) > 2 && !(near && ofReadings.MatchString(c.path)) {
		score--
	}
	switch {
	case !named && near: // behind all that are called a time, and are of today
		score = 0.7
	case !named:
		score -= 0.9
	case slices.Contains(clocks, s.time.Format): // better with a day
		score = min(score-1, 0.2)
	}
	if c.rare {
		score /= 4
	}
	score += 1/float64(2+rank) - 0.01*float64(c.depth)
	if ofReadings.MatchString(c.path) {
		score += 0.002
	}
	if c.depth >= outerDepth { // behind what the rows say themselves, unless that is old
		score *= 0.28
	}
	if near && periodEnd.MatchString(key) && strings.HasPrefix(c.path, "@") { // of a count in a list: before the time around it
		return 0.9
	}
	if near && (score <= 0 || other) || late && named && c.depth >= outerDepth && score <= 0 { // better than none
		return 0.01/float64(1+c.depth) - s.ahead().Abs().Seconds()/1e9 // of the start and the end of a count, the end
	}
	return score
}

// ticks finds the pattern of times without a date that go on as the clock here does, and are no duration.
func (c *timeField) ticks() []string {
	return slices.DeleteFunc(slices.Clone(clocks), func(format string) bool {
		if c.plus != nil || len(c.v.Distinct) < 2 {
			return true
		}
		s := c.try(format)
		return !s.steady || (s.off-s.off.Round(30*time.Minute)).Abs() > payload.MaxAhead // from the clock of any zone
	})
}

// more is what completes one of its times.
func (c *timeField) more(i int) (text string) {
	for _, p := range c.plus {
		if i < len(p.v.Times) {
			text = strings.TrimSpace(text + " " + p.v.Times[i].Text)
		}
	}
	return text
}

func (c *timeField) try(format string) (s timeEstimate) {
	s.time = decode.Time{From: "$.x", Format: format}
	if c.plus != nil {
		s.time.Plus = "$.y"
	}
	clock, err := decode.NewClock(s.time)
	if err != nil {
		return s
	}
	inUTC := s.time
	inUTC.Zone = "UTC"
	utc, _ := decode.NewClock(inUTC)
	good, unit := 0, ""
	var offs []time.Duration
	for i, m := range c.v.Times {
		if i > 4 && good == 0 {
			break
		}
		more := c.more(i)
		ns, u, err := clock.Read(m.Text, more, m.Received)
		if decode.NoZone(err) {
			s.local = true
			ns, u, err = utc.Read(m.Text, more, m.Received)
		}
		if err != nil {
			continue
		}
		good, unit = good+1, cmp.Or(unit, u)
		switch off := time.Unix(0, ns).Sub(m.Received); {
		case m.Received.IsZero():
		case len(offs) > 0 && m.Received.Equal(c.v.Times[i-1].Received): // of a series the newest one counts
			offs[len(offs)-1] = max(offs[len(offs)-1], off)
		default:
			offs = append(offs, off)
		}
	}
	if good*10 < len(c.v.Times)*6 {
		return timeEstimate{}
	}
	s.score = 1
	if len(offs) > 0 {
		slices.Sort(offs)
		s.off, s.known = offs[len(offs)/2], true
		s.spread = offs[len(offs)-1] - offs[0]
		// a time without a day passes midnight
		s.steady = good == len(c.v.Times) && (s.spread < nearReceipt || (s.spread-24*time.Hour).Abs() < nearReceipt)
		switch {
		case s.off.Abs() < nearReceipt || s.local && s.off.Abs() < 15*time.Hour:
			s.score = scoreNearReceipt
		case s.off.Abs() > payload.MaxBehind:
			s.score = 0.5 // an old reading, or a time of something else
		}
	}
	s.note = map[string]string{"s": "seconds since 1970", "ms": "milliseconds since 1970", "us": "microseconds since 1970",
		"ns": "nanoseconds since 1970"}[unit]
	return s
}

// zone finds the zone of clocks that do not say it: by how far they are from the time of receipt, else it assumes one.
func (a *Chooser) zone(s *timeEstimate, v *payload.Stats) (zone, note string) {
	here, offset := a.localOffset()
	example := prose.Clean(v.Times[len(v.Times)-1].Text, 24)
	step := time.Duration(math.Round(s.off.Minutes()/15)) * 15 * time.Minute
	near := s.known && (s.off-step).Abs() < 6*time.Minute && step >= -12*time.Hour && step <= 14*time.Hour
	switch {
	case near && step == offset:
		return here, "the clock shows the time of " + here
	// the ends of counts, which may come hours later
	case !slices.ContainsFunc(v.Distinct, func(text string) bool { return !onTheHour.MatchString(text) }):
	case near && step == 0:
		return "UTC", "the clock shows UTC; write Europe/London or another zone if it changes in summer"
	case near && halfHours[step] != "":
		a.Note(model.TimeZone, a.stream, "times such as %s do not say their zone, and show the clock of %s: that was "+
			"taken. If it is another one, write it in edge.yaml", example, halfHours[step])
		return halfHours[step], "the clock shows the time of " + halfHours[step]
	case near && step%time.Hour == 0:
		hours := int(step.Hours())
		a.Note(model.TimeZone, a.stream, "times such as %s do not say their zone, and are %+d h from UTC: that was "+
			"taken for their zone. If the readings are that old, or the clock changes in summer, write the "+
			"zone in edge.yaml", example, hours)
		return fmt.Sprintf("Etc/GMT%+d", -hours),
			fmt.Sprintf("the clock is %+d h from UTC. Write the name of its zone, such as Europe/Berlin, if it "+
				"changes in summer", hours)
	}
	if s.known && s.off <= 0 && s.off > -offset { // here, the readings would be older
		here = "UTC"
	}
	a.assumedZone = cmp.Or(a.assumedZone, here)
	a.Note(model.TimeZone, a.stream, "times such as %s do not say their zone, and were read as %s. For another: "+
		"--set %s.time.zone=ZONE", example, a.assumedZone, a.stream)
	return a.assumedZone, fmt.Sprintf("not sure: times such as %s do not say their zone", example)
}

// halfHours are zones that are not whole hours from UTC, and do not change in summer.
var halfHours = map[time.Duration]string{210 * time.Minute: "Asia/Tehran", 270 * time.Minute: "Asia/Kabul",
	330 * time.Minute: "Asia/Kolkata", 345 * time.Minute: "Asia/Kathmandu", 390 * time.Minute: "Asia/Yangon"}

var onTheHour = vocab.Compile(`[T ]\d\d:[03]0:00$`)

// LocalZone returns the zone of this machine by its name.
func LocalZone() string {
	name := os.Getenv("TZ")
	if link, err := filepath.EvalSymlinks("/etc/localtime"); name == "" && err == nil {
		_, name, _ = strings.Cut(link, "/zoneinfo/")
	}
	if _, err := decode.Zone(name); name == "" || err != nil || strings.HasPrefix(name, "/") || name == "Etc/UTC" {
		return "UTC"
	}
	return name
}

// scoreNearReceipt is the score of a timestamp that is close to the time of receipt.
const scoreNearReceipt = 3

// nearReceipt is how far such a timestamp may be from the receipt.
const nearReceipt = 2 * time.Minute

// localOffset is the zone of this machine, and how far its clock is from UTC now.
func (a *Chooser) localOffset() (string, time.Duration) {
	zone, err := decode.Zone(a.ZoneName)
	if err != nil {
		return "UTC", 0
	}
	_, offset := a.Now.In(zone).Zone()
	return a.ZoneName, time.Duration(offset) * time.Second
}

// repeatedFor returns what stands around rows once for each of them.
func repeatedFor(s *payload.Stats, rows *payload.Stats) *payload.Stats {
	out := *s
	if rows.Count > s.Count {
		out.Times = nil
		for _, row := range rows.Times {
			out.Times = append(out.Times,
				s.Times[max(0,
					slices.IndexFunc(s.Times, func(m payload.TimedValue) bool { return m.Received.Equal(row.Received) }))])
		}
		out.Count, out.Nulls = rows.Count, 0
	}
	return &out
}
