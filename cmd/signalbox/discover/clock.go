package discover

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
)

// timeNames are names of the event time, the best first.
var timeNames = lazy(`(?i)^(\$?time|now|timestamp|time_?stamp|event_?time(stamp)?|tst|ts|datetime|date_?time|date_?utc|measured_?at|time_?(created|sent|received|measured|utc|local|iso|unix|ms)|sample_?time|time_?of_?(sample|measurement|reading)|(window|period|interval)_?end|\$?\w*timestamp|device_?time|gps_?time|fix_?time|` +
	`\w+_ts|reported_?at|recorded_?at|created_?at|received_?at|recv_?time|gateway_?time|last_?seen|(last_?)?updated|last_?update|\w*_?time|\w+_date|\w*_at|dt|t|utc|epoch|date|at|bt|t0|when|seen|detected|captured|recorded|(ts|time|epoch|unix)_?(ms|us|ns|s|sec|millis)|seconds|unix(_?time)?|\w*_?stamp|\w*timestamp\w*|\w+_(time_?)?(utc|gmt|epoch|unix)|\w+_time_(local|iso)|date_string|date_obs|tme|zeit|zeitstempel|zeitpunkt|datum|aika|aikaleima|hora|ora|fecha|fecha_?hora|horodatage|tijd|tijdstip)$`)

var timeOrder = []string{"time", "timestamp", "tst", "ts", "datetime", "date_time", "measured_at", "event_time", "t"}

// notNow are times that say when something else was.
var notNow = lazy(`(?i)(start|boot|since|until|expir|install|valid|next|begin|(^|[^a-z])end_|first|commission|birth|reset|previous|uptime|up_?time|complet|finish|remain|sync|(^|_)(on|run|power|work)_?time|last_?(activ|success|fail|err|(self_?)?test|calib|service|maint)|(^|_)from$)`)

var (
	// sentTime are times at which a message was written or passed on, which may be long after the measurement.
	sentTime = lazy(`(?i)(modified|seen|update|^last_(status|report|comm(unication)?|contact|heard|data|message)_|received?|receipt|recv|sent|send|envio|invio|verzonden|transmit|publish|queue|gateway|server|arriv|ingest|upload|(^|_)ul_|creat(ed?|ion)|processed|^result_|response|request|publication|^sys(tem)?_|^[tr]x_|^pub|^msg_?time|^current_?time$)`)
	// ofEvent are times of something that has happened to a device.
	ofEvent = lazy(`changed|connected|_detected|opened|closed|motion|alarm|tamper|release`)
	// ending are ends of a count, at which it is sent.
	ending = lazy(`(^|_)(end_|to$)`)
	// former are objects that say what was before.
	former = lazy(`(?i)[.'](old|before|prev|previous)(_\w+|value|state)?[.']`)
	// ofReadings are objects whose time is better than one of the same name in the envelope.
	ofReadings = lazy(`(?i)\.(telemetry|measurements?|readings?|samples?|values|data|after|current)\.[^.]*$|^first\(`)
	// measuredTime are names that only the time of a measurement has.
	measuredTime = lazy(`(?i)(source|measure|^(window|period|interval)_?end$|sampl|^data_?time|^obs_|_obs$|^generat|collect|acqui|observ|phenomenon|captur|^detected$|taken|lectura|leitura|lettura|gemeten|gemessen|mess(zeit|ung)|mesure|medicion|misura|reading|recorded|fix_?time)`)
)

// ofMinute is when the minute began for which a Shelly counts energy. Its other values are of now.
const ofMinute = "minute_ts"

// clocks are patterns of times without a day, a month or a year.
var clocks = []string{"HH:mm:ss", "H:m:s", "HHmmss", "HH:mm", "h:mm:ss a", "ddHHmmX", "MMM d HH:mm:ss", "MM-dd HH:mm:ss", "MM/dd HH:mm:ss", "dd/MM HH:mm:ss", "dd.MM. HH:mm:ss", "dd.MM. HH:mm"}

const (
	maxAhead  = 4 * time.Minute // beyond it the time of receipt is better
	maxBehind = 25 * time.Hour
)

// candidate is a place that may have the event time.
type candidate struct {
	path, key string
	v         *values
	depth     int
	plus      []*candidate
	format    string // it has this one
	rare      bool   // most readings lack it
	ofFix     bool   // and the message has a thermometer, which needs none
	short     bool   // six digits each: a date only if it is that of today
}

// stamp is what was found out about a candidate.
type stamp struct {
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
func (s *stamp) ahead() time.Duration {
	if s.local {
		return s.off - s.off.Round(15*time.Minute)
	}
	return s.off
}

// eventTime chooses the event time of messages; without one it is the time of receipt. zone is that of another time in them, "" = none has one.
func (a *timeChooser) eventTime(list []candidate, zone string) (t decode.Time, used []string, note string) {
	best, at, ahead := stamp{}, -1, time.Duration(0)
	var early *candidate
	stamps := make([]stamp, len(list))
	most := 0
	for _, c := range list {
		if c.depth < outside {
			most = max(most, c.v.n)
		}
	}
	for i := range list {
		c := &list[i]
		if c.plus == nil && slices.ContainsFunc(list, func(o candidate) bool {
			return len(o.plus) == 1 && o.plus[0].path == c.path && !o.short && o.read().score > 0
		}) {
			continue // the time of day of a date
		}
		c.rare = c.depth < outside && c.v.n*3 < most*2
		s := c.read()
		if _, here := a.here(); slices.Contains(clocks, s.time.Format) && s.local && s.off.Abs() > maxAhead && (s.off-here).Abs() > maxAhead {
			s.score = 0 // it may be a duration, and the receipt is as good
		}
		if _, here := a.here(); s.score > 0 && !s.local && s.time.Format == "" && here != 0 && s.steady && (s.off-here).Abs() < oneMoment && c.isCalledTime() { // its Z is not true
			c.format = decode.AsLocal
			s = c.read()
			s.score = min(s.score, 0.5) // behind a time that is what it claims
		}
		if _, here := a.here(); (s.time.Format == decode.InTicks || s.time.Format == decode.Since2000) && here != 0 && (s.off-here).Abs() < oneMoment { // as DateTime.Now counts
			s.local = true
		}
		stamps[i] = s
		if !s.local && s.off > maxAhead { // it is no time of a reading
			ahead, early = s.off, c
		} else if s.score > best.score {
			best, at = s, i
		}
	}
	switch {
	case at < 0 && ahead > 0:
		if _, known := rankOfTime(snake(early.key)); known && early.path != "$" {
			a.unreadable = append(a.unreadable, early.path)
			a.note(TimeZone, a.stream, "%s is %s after its receipt, so the time of receipt is taken. If it is a local time that is written as UTC: %s %s %s", clean(early.path, 60), spell(ahead.Round(time.Minute)), a.setting("from", early.path), a.setting("format", decode.AsLocal), a.setting("zone", a.zoneName))
		}
		return decode.Time{From: "received"}, nil, "the clock of the device is " + spell(ahead.Round(time.Minute)) + " ahead"
	case at < 0:
		a.noteTimes(list)
		return decode.Time{From: "received"}, nil, "no time in the message"
	case best.off < -maxBehind && !best.local:
		old := clean(list[at].v.times[0].text, 30)
		a.note(TimeStalled, a.stream, "%s is %s, which is long ago. If the clock of the device is wrong: %s", clean(list[at].path, 60), old, a.setting("from", "received"))
	}
	at = better(list, stamps, at)
	best = stamps[at]
	a.doubtTime(list, stamps, at)
	if sentLater(list, stamps, at) {
		best.time.Clock, best.note = "keep", "the readings are sent later, by a clock that is right"
	}
	if len(best.rivals) > 0 { // on the fifth of May
		best.time.Format = a.pattern(&best, list[at].v)
	}
	best.time.From, used = list[at].path, []string{list[at].path}
	best.time.Plus = ""
	for _, p := range list[at].plus {
		best.time.Plus, used = strings.TrimSpace(best.time.Plus+" "+p.path), append(used, p.path)
	}
	if best.time.Format == decode.AsLocal {
		a.note(TimeZone, a.stream, "%s claims to be UTC, and shows the clock of %s. It is read as local time; if it is UTC, take format and zone out of its time in edge.yaml", clean(best.time.From, 60), a.zoneName)
	}
	if best.local && zone != "" && (best.ahead().Abs() > oneMoment || best.off < -maxAhead) { // too old to show it
		best.time.Zone, best.note = zone, "the zone of the time of the message"
	} else if best.local {
		s, v := list[at].withoutZone(best)
		best.time.Zone, best.note = a.zone(&s, v)
	}
	return best.time, used, best.note
}

// pattern takes the most common of several date formats that fit, and reports the ambiguity.
func (a *timeChooser) pattern(s *stamp, v *values) string {
	a.note(TimeZone, a.stream, "day and month of %s are ambiguous, and were read as %s. If that is wrong: %s", clean(v.times[0].text, 30), s.time.Format, a.setting("format", s.rivals[0]))
	return s.time.Format
}

var (
	ownPlace    = lazy(`^[$@]\[\d+\]$`) // in a line, or in a message that is a list
	dateOnly    = lazy(`^(\d{4}[-/.]\d\d?[-/.]\d\d?|\d\d?[-/.]\d\d?[-/.]\d{4}|\d{8})$`)
	anyDate     = lazy(`^(\d{1,4}|\pL{3,9})[-/. ](\d\d?|\pL{3,9})[-/., ]+\d{1,4}$|^\d{8}$`)
	fullTime    = lazy(`^\d{1,4}[-/.]\d\d?[-/.]\d{1,4}[Tt ,]+\d\d?:\d\d|^\d{10,19}(\.\d+)?$|^/Date\(\d{13}`)
	wordTime    = lazy(`(?i)\b(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*\b.*\d\d:\d\d`)
	written     = lazy(`^\D{0,12}(\d\D{0,10}){9,}$`) // it may be a time: it is one when it advances as the clock here does
	sixDigits   = lazy(`^\d{6}(\.\d+)?$`)
	dottedClock = lazy(`^[012]\d\.[0-5]\d\.[0-5]\d$`)
	clockOnly   = lazy(`^\d\d?:(\d\d|\d\d?:\d\d?(\.\d+|:\d{3})?)( ?[AaPp][Mm])?$`)
)

// pairs finds dates with a time of day beside them.
func pairs(list []candidate) (out []candidate) {
	of := func(c *candidate, form lazyRegexp) bool {
		return len(c.v.times) > 0 && !strings.Contains(c.path, "\n") && !slices.ContainsFunc(c.v.times, func(m moment) bool { return !form.MatchString(m.text) })
	}
	for i := range list {
		for j := range list {
			if d, t := &list[i], &list[j]; i != j && (d.depth == t.depth || d.depth >= outside && t.depth < outside && len(t.v.distinct)*3 > len(t.v.times)) && of(d, anyDate) && (of(t, clockOnly) || of(t, dottedClock) || of(t, sixDigits) && timeNames.MatchString(snake(t.key))) {
				key := "datetime"
				if notNow.MatchString(snake(t.key)) {
					key = t.key
				}
				out = append(out, candidate{path: d.path, key: key, v: d.v.beside(t.v), depth: t.depth, plus: []*candidate{t}})
			} else if i != j && d.depth == t.depth && of(d, sixDigits) && of(t, sixDigits) {
				out = append(out, candidate{path: d.path, key: "datetime", v: d.v, depth: d.depth, plus: []*candidate{t}, short: true})
			}
		}
	}
	list = slices.DeleteFunc(slices.Clone(list), func(c candidate) bool { return !strings.ContainsAny(c.path[:1], "$@") }) // plus takes several paths, but no functions
	for i := range list {
		for _, year := range []string{"yyyy", "yy"} {
			if c := together(list, i, year); c != nil {
				out = append(out, *c)
			}
		}
	}
	return out
}

// dateParts are the names of the parts of a time that stand apart, and their letters in a pattern.
var dateParts = []struct {
	name   lazyRegexp
	letter string
}{{lazy(`(^|_)(year|yr|yyyy|yy|jahr)$`), ""}, {lazy(`(^|_)(mou?nth|mon|monat)$`), " M"}, {lazy(`(^|_)(day|mday|dom|tag|date)$`), " d"}, {lazy(`(^|_)(hours?|hr|stunde)$`), " H"}, {lazy(`(^|_)(minutes?|min)$`), " m"}, {lazy(`(^|_)(seconds?|sec|sekunde)$`), " s"}}

// together finds year, month and day in members of their own, with what they are followed by. In a line without names they stand in this order.
func together(list []candidate, first int, year string) *candidate {
	c := list[first]
	holder, listed := listOf(c.path)
	if c.format = year; !dateParts[0].name.MatchString(snake(c.key)) && !listed {
		return nil
	}
	for i, part := range dateParts[1:] {
		at := slices.IndexFunc(list, func(o candidate) bool { return o.depth == c.depth && part.name.MatchString(snake(o.key)) })
		if listed {
			at = -1
			if next := first + 1 + i; next < len(list) && strings.HasPrefix(list[next].path, holder+"[") {
				at = next
			}
		}
		letter := part.letter
		if at < 0 && i == 2 {
			at, letter = slices.IndexFunc(list, func(o candidate) bool {
				return o.depth == c.depth && len(o.v.distinct) > 0 && clockOnly.MatchString(o.v.distinct[0])
			}), " HH:mm:ss"
		}
		if at < 0 || slices.ContainsFunc(list[at].v.distinct, func(v string) bool { return len(v) > 2 && letter == part.letter }) {
			break
		}
		c.plus, c.format = append(c.plus, &list[at]), c.format+letter
		if letter != part.letter {
			break
		}
	}
	if len(c.plus) < 2 || len(c.v.distinct) > 2 {
		return nil
	}
	c.key = "datetime"
	if holder := lastPart(c.path[:max(0, strings.LastIndexByte(c.path, '.'))]); !listed && sentTime.MatchString(snake(holder)) {
		c.key = holder
	}
	return &c
}

// listOf returns the list that a path is a place of.
func listOf(path string) (list string, ok bool) {
	at := strings.LastIndexByte(path, '[')
	if at < 0 || !digits.MatchString(strings.TrimSuffix(path[at+1:], "]")) {
		return "", false
	}
	return path[:at], true
}

// read tries to read the values as times.
func (c *candidate) read() (best stamp) {
	key := snake(c.key)
	if key == ofMinute || measures.MatchString(key) {
		return best
	}
	other := notNow.MatchString(key) || former.MatchString(c.path) // it may be the time all the same when it advances with each message
	if other && !c.mayAdvance() || len(c.v.times) == 0 || c.v.n-c.v.nulls < (c.v.n+1)/2 {
		return best
	}
	named := timeNames.MatchString(key) || (strings.HasSuffix(key, "ts") || measuredTime.MatchString(key) && c.v.areRecent()) && fullTime.MatchString(c.v.times[0].text)
	var ticks []string
	if named || len(c.v.distinct) > 2 {
		ticks = c.ticks()
	}
	text := c.v.times[0].text
	unsure := !fullTime.MatchString(text) && !wordTime.MatchString(text) || digits.MatchString(c.key) && !ownPlace.MatchString(c.path) // a place in a list that is a part of the message says nothing
	unsure = unsure && !named && len(ticks) == 0
	if unsure && (!written.MatchString(text) || len(c.v.distinct) < 2) { // a number is a time only by its name
		return best
	}
	_, known := rankOfTime(key)
	receipts := len(slices.CompactFunc(slices.Clone(c.v.times), func(x, y moment) bool { return x.near.Equal(y.near) }))
	if !known && strings.Contains(key, "_") && len(c.v.distinct)*3 <= receipts && saysWhat(firstWord(key)) {
		return best // of one value that comes rarely: gas_time
	}
	if c.isDisplay() {
		return best
	}
	formats := []string{""}
	if c.v.numbers < c.v.n-c.v.nulls || c.plus != nil || len(text) == len("260105060000") {
		formats = append(formats, patternsOf(strings.TrimSpace(text+" "+c.more(0)))...)
	}
	if named && !c.v.whole && c.v.lo > 40000 && c.v.hi < 80000 && c.try(decode.InDays).score == 3 {
		formats = []string{decode.InDays}
	}
	if c.v.size() < 1e18 && c.v.lo > 1e17 {
		formats = []string{decode.InTicks}
	}
	if named && c.v.lo > 4e8 && c.v.hi < 1.4e9 && c.try(decode.Since2000).score == 3 {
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
			near := s.score == 3
			if !named && !s.steady && len(c.v.times) > 2 && (!near || s.spread > maxBehind && receipts == len(c.v.times)) || other && (!near || !s.steady || s.ahead() > 5*time.Second) || unsure && !(near && s.steady) || format != "" && s.score < 1 && s.spread > maxBehind {
				continue
			}
			if !near && !known && !sentTime.MatchString(key) && len(c.v.distinct)*2 <= receipts && (strings.Contains(key, "last") || s.off < -2*time.Hour) { // of something that has happened: last_open_time
				continue
			}
			if !near && !known && (ofEvent.MatchString(key) || !named && len(c.v.distinct) == 1 && !ownPlace.MatchString(c.path) && c.path != "$") {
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

// mayAdvance reports times that are new in most messages. Several devices may end their counts at the same moment, and send them at once.
func (c *candidate) mayAdvance() bool {
	ends := ending.MatchString(snake(c.key))
	if s := c.try(""); ends && s.known && s.spread < oneMoment && s.ahead().Abs() < oneMoment {
		return true
	}
	return (ends || len(c.v.times) > 2) && (len(c.v.distinct)*2 > len(c.v.times) || len(c.v.distinct) > 3)
}

// isDisplay reports a topic with times that end with the minute of their receipt. The receipt is more exact.
func (c *candidate) isDisplay() bool {
	return c.path == "$" && strings.Count(c.v.first(), ":") == 1 && !slices.ContainsFunc(c.v.times, func(m moment) bool { return !strings.HasSuffix(m.text, m.near.Format(":04")) })
}

func (c *candidate) isCalledTime() bool {
	_, known := rankOfTime(snake(c.key))
	return known || strings.HasSuffix(snake(c.key), "time")
}

// rankOfTime is the place of a name among those of the event time, the best first, and whether it is one of them.
func rankOfTime(key string) (rank int, known bool) {
	if measuredTime.MatchString(key) {
		return 0, true
	}
	if at := slices.Index(timeOrder, strings.Replace(key, "time_stamp", "timestamp", 1)); at >= 0 {
		return at + 1, true
	}
	return len(timeOrder) + 1, false
}

// weigh is how well times that were read fit as the event time. named says that they are called a time, other that it is that of something else.
func (c *candidate) weigh(s *stamp, named, other bool) float64 {
	key := snake(c.key)
	rank, known := rankOfTime(key)
	if c.ofFix {
		rank += len(timeOrder) + 1
	}
	score, near, late := s.score, s.score == 3, s.score == 1
	switch {
	case near && sentTime.MatchString(key):
		score = 0.95 // behind a late measurement, before any other late time
	case late && !known:
		score = 0.8
	}
	if len(c.v.distinct) == 1 && len(c.v.times) > 2 && !(near && ofReadings.MatchString(c.path)) { // it stands still: of something that comes once an hour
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
	if c.depth >= outside { // behind what the rows say themselves, unless that is old
		score *= 0.28
	}
	if near && ending.MatchString(key) && strings.HasPrefix(c.path, "@") { // of a count in a list: before the time around it
		return 0.9
	}
	if near && (score <= 0 || other) || late && named && c.depth >= outside && score <= 0 { // better than none
		return 0.01/float64(1+c.depth) - s.ahead().Abs().Seconds()/1e9 // of the start and the end of a count, the end
	}
	return score
}

// ticks finds the pattern of times without a date that go on as the clock here does, and are no duration.
func (c *candidate) ticks() []string {
	return slices.DeleteFunc(slices.Clone(clocks), func(format string) bool {
		if c.plus != nil || len(c.v.distinct) < 2 {
			return true
		}
		s := c.try(format)
		return !s.steady || (s.off-s.off.Round(30*time.Minute)).Abs() > maxAhead // from the clock of any zone
	})
}

// more is what completes one of its times.
func (c *candidate) more(i int) (text string) {
	for _, p := range c.plus {
		if i < len(p.v.times) {
			text = strings.TrimSpace(text + " " + p.v.times[i].text)
		}
	}
	return text
}

func (c *candidate) try(format string) (s stamp) {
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
	for i, m := range c.v.times {
		if i > 4 && good == 0 {
			break
		}
		more := c.more(i)
		ns, u, err := clock.Read(m.text, more, m.near)
		if decode.NoZone(err) {
			s.local = true
			ns, u, err = utc.Read(m.text, more, m.near)
		}
		if err != nil {
			continue
		}
		good, unit = good+1, cmp.Or(unit, u)
		switch off := time.Unix(0, ns).Sub(m.near); {
		case m.near.IsZero():
		case len(offs) > 0 && m.near.Equal(c.v.times[i-1].near): // of a series the newest one counts
			offs[len(offs)-1] = max(offs[len(offs)-1], off)
		default:
			offs = append(offs, off)
		}
	}
	if good*10 < len(c.v.times)*6 {
		return stamp{}
	}
	s.score = 1
	if len(offs) > 0 {
		slices.Sort(offs)
		s.off, s.known = offs[len(offs)/2], true
		s.spread = offs[len(offs)-1] - offs[0]
		s.steady = good == len(c.v.times) && (s.spread < 2*time.Minute || (s.spread-24*time.Hour).Abs() < 2*time.Minute) // a time without a day passes midnight
		switch {
		case s.off.Abs() < 2*time.Minute || s.local && s.off.Abs() < 15*time.Hour:
			s.score = 3
		case s.off.Abs() > maxBehind:
			s.score = 0.5 // an old reading, or a time of something else
		}
	}
	s.note = map[string]string{"s": "seconds since 1970", "ms": "milliseconds since 1970", "us": "microseconds since 1970", "ns": "nanoseconds since 1970"}[unit]
	return s
}

// zone finds the zone of clocks that do not say it: by how far they are from the time of receipt, else it assumes one.
func (a *timeChooser) zone(s *stamp, v *values) (zone, note string) {
	here, offset := a.here()
	example := clean(v.times[len(v.times)-1].text, 24)
	step := time.Duration(math.Round(s.off.Minutes()/15)) * 15 * time.Minute
	near := s.known && (s.off-step).Abs() < 6*time.Minute && step >= -12*time.Hour && step <= 14*time.Hour
	switch {
	case near && step == offset:
		return here, "the clock shows the time of " + here
	case !slices.ContainsFunc(v.distinct, func(text string) bool { return !onTheHour.MatchString(text) }): // the ends of counts, which may come hours later
	case near && step == 0:
		return "UTC", "the clock shows UTC; write Europe/London or another zone if it changes in summer"
	case near && halfHours[step] != "":
		a.note(TimeZone, a.stream, "times such as %s do not say their zone, and show the clock of %s: that was taken. If it is another one, write it in edge.yaml", example, halfHours[step])
		return halfHours[step], "the clock shows the time of " + halfHours[step]
	case near && step%time.Hour == 0:
		hours := int(step.Hours())
		a.note(TimeZone, a.stream, "times such as %s do not say their zone, and are %+d h from UTC: that was taken for their zone. If the readings are that old, or the clock changes in summer, write the zone in edge.yaml", example, hours)
		return fmt.Sprintf("Etc/GMT%+d", -hours), fmt.Sprintf("the clock is %+d h from UTC. Write the name of its zone, such as Europe/Berlin, if it changes in summer", hours)
	}
	if s.known && s.off <= 0 && s.off > -offset { // here, the readings would be older
		here = "UTC"
	}
	a.assumedZone = cmp.Or(a.assumedZone, here)
	a.note(TimeZone, a.stream, "times such as %s do not say their zone, and were read as %s. For another: --set %s.time.zone=ZONE", example, a.assumedZone, a.stream)
	return a.assumedZone, fmt.Sprintf("not sure: times such as %s do not say their zone", example)
}

// halfHours are zones that are not whole hours from UTC, and do not change in summer.
var halfHours = map[time.Duration]string{210 * time.Minute: "Asia/Tehran", 270 * time.Minute: "Asia/Kabul", 330 * time.Minute: "Asia/Kolkata", 345 * time.Minute: "Asia/Kathmandu", 390 * time.Minute: "Asia/Yangon"}

var onTheHour = lazy(`[T ]\d\d:[03]0:00$`)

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
