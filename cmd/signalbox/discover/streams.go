package discover

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/engine/column"
	"signalbox/engine/text"
)

// stream is what the pipeline is written from: the columns that readings have, whatever mappings they come through.
type stream struct {
	name      string
	columns   []col
	tables    []*table
	pause     time.Duration // the longest between two messages of a device, 0 = none sent two
	uneven    bool          // but some may pause much longer
	byChance  bool          // no timer shows in the pauses
	events    bool          // its devices send when something happens: their pauses say nothing
	rests     bool          // for days, as a bus or a shop does
	sleeps    bool          // each night
	measuring string        // the condition for readings of those that do not, if only some do so
	drives    string        // and for vehicles that are not parked, if they say so

	late        time.Duration   // how old its readings may be when they come, 0 = they are of now
	names       map[string]bool // in its keys
	nickname    string          // the column that alerts show beside them
	occasional  bool            // its messages come now and then, beside the readings
	saidSilence time.Duration   // by a person, 0 = nothing

	fewMeans bool  // pipeline.sql has no room for more
	waits    bool  // its rows lack a key that stands around them: its own is chosen in the next try
	conflict error // lines that do not agree on the type of a column
}

// assemble combines the drafts that fill the same stream. batches are the readings that came through them.
func assemble(tables []*table, batches []*column.Batch) (out []*stream) {
	tags := map[string]map[string]bool{} // of line protocol, by stream
	fills := map[string][]*table{}       // and the mappings that fill it
	find := func(name string) *stream {
		i := slices.IndexFunc(out, func(s *stream) bool { return strings.EqualFold(s.name, name) })
		if i < 0 {
			i = len(out)
			out = append(out, &stream{name: name})
		}
		return out[i]
	}
	for _, t := range tables {
		if t.stream == "" {
			for name, own := range t.tags() {
				fills[name] = append(fills[name], t)
				if tags[name] == nil {
					tags[name] = own
				}
				maps.Copy(tags[name], own)
			}
			continue
		}
		s := find(t.stream)
		s.tables = append(s.tables, t)
		for _, c := range t.columns {
			if i := slices.IndexFunc(s.columns, func(x col) bool { return x.Name == c.Name }); i < 0 {
				s.columns = append(s.columns, c)
			}
		}
	}
	for _, b := range batches {
		if !slices.ContainsFunc(tables, func(t *table) bool { return t.stream == b.Schema.Name }) && b.Schema.Name != decode.RejectedStream {
			find(b.Schema.Name).lines(b, tags[b.Schema.Name])
		}
	}
	for _, s := range out {
		if len(s.tables) == 0 { // of lines
			for _, c := range s.columns {
				c.v.settle()
			}
		}
		s.tables = append(s.tables, fills[s.name]...)
	}
	return out
}

// streamsOf assembles the streams and runs the stages that work on readings. declared holds the keys from the user.
// Uncertain keys are added to log; if it is nil, none are chosen.
func streamsOf(tables []*table, batches []*column.Batch, declared map[string][]string, log *keyLog) []*stream {
	out := assemble(tables, batches)
	for i, s := range out {
		key, isDeclared := declared[s.name]
		s.waits = !isDeclared && slices.ContainsFunc(s.tables, func(t *table) bool { return t.lacks(out) })
		switch {
		case isDeclared:
			for j := range s.columns {
				s.columns[j].key = slices.Contains(key, s.columns[j].Name)
			}
		case s.waits, s.pivoted() != nil:
		case log == nil:
			out[i] = withSureKey(s, batches)
		default:
			out[i], *log = withKey(s, batches, *log)
		}
	}
	for i, s := range out {
		if _, ok := declared[s.name]; !ok && s.pivoted() == nil {
			s = withBorrowedKey(s, out)
		}
		e := s.evidence(batches)
		s = withIntervals(s, e)
		s = withValidity(s, e)
		out[i] = withEnds(s, e)
	}
	out = withRestPeriods(out)
	slices.SortStableFunc(out, func(x, y *stream) int { return cmp.Compare(y.weight(), x.weight()) })
	return out
}

// weight puts the streams first that people look for: with measurements, and with many messages.
func (s *stream) weight() (n int) {
	for _, t := range s.tables {
		if n += len(t.samples); len(t.others) > 0 { // the same messages in each
			break
		}
	}
	if s.main() != nil {
		n += 1 << 30
	}
	return n
}

// lines adds the columns of line protocol, as its readings have them.
func (s *stream) lines(b *column.Batch, tags map[string]bool) {
	for i, f := range b.Schema.Fields {
		if i == b.Schema.Time {
			continue
		}
		at := slices.IndexFunc(s.columns, func(x col) bool { return x.Name == f.Name })
		if at < 0 {
			at = len(s.columns)
			s.columns = append(s.columns, col{Column: decode.Column{Name: f.Name, Type: strings.ToUpper(f.Type.String())}, v: &values{}})
		}
		c := &s.columns[at]
		for row := range b.Len {
			if d := b.Cols[i].Datum(row); !d.Null {
				kind := map[bool]decode.Kind{true: decode.Text, false: decode.Word}[f.Type.Kind == column.String]
				c.v.add(decode.Value{Kind: kind, Text: text.Of(f.Type, d)}, time.Time{})
			}
		}
		switch have := strings.ToUpper(f.Type.String()); {
		case have == c.Type:
		case strings.Contains("BIGINT DOUBLE", have) && strings.Contains("BIGINT DOUBLE", c.Type): // an integer here, a float there
			c.Type = "DOUBLE"
		default:
			s.conflict = fmt.Errorf("stream %s: column %s is %s in one reading and %s in another. Readings that do not fit the declaration are rejected: correct the sender, or declare the other type", s.name, f.Name, c.Type, have)
		}
		c.tag = tags[f.Name]
	}
}

// Declare writes CREATE STREAM statements for readings of line protocol.
func Declare(w io.Writer, readings []*column.Batch) error {
	var b strings.Builder
	for _, s := range streamsOf(nil, readings, nil, nil) {
		if s.conflict != nil {
			return s.conflict
		}
		s.declare(&b)
	}
	_, err := io.WriteString(w, strings.TrimPrefix(b.String(), "\n"))
	return err
}

// In names of line protocol blanks, commas and equal signs are escaped.
var (
	hideEscapes = strings.NewReplacer(`\ `, "\x00", `\,`, "\x01", `\=`, "\x02")
	showEscapes = strings.NewReplacer("\x00", " ", "\x01", ",", "\x02", "=")
)

// tags collects the tags in lines by stream, and the columns that the mapping adds to them.
func (t *table) tags() map[string]map[string]bool {
	out := map[string]map[string]bool{}
	for _, s := range t.samples {
		for line := range strings.Lines(s.lines) {
			head, _, _ := strings.Cut(hideEscapes.Replace(line), " ")
			parts := strings.Split(head, ",")
			parts[0] = showEscapes.Replace(parts[0])
			if out[parts[0]] == nil {
				out[parts[0]] = map[string]bool{}
			}
			for _, p := range parts[1:] {
				name, _, _ := strings.Cut(p, "=")
				out[parts[0]][showEscapes.Replace(name)] = true
			}
			for _, c := range t.columns {
				out[parts[0]][c.Name] = true
			}
		}
	}
	return out
}

// nameLines adds to lines what only their topic says.
func (t *table) nameLines() {
	for i, l := range t.levels {
		says := func(s sample) bool {
			parts := strings.Split(s.Topic, "/")
			return i < len(parts) && strings.Contains(s.lines, parts[i])
		}
		if !l.variable || l.rest || !slices.ContainsFunc(t.samples, func(s sample) bool { return !says(s) }) {
			continue
		}
		name := snake(l.name)
		for slices.ContainsFunc(t.samples, func(s sample) bool { return strings.Contains(s.lines, name+"=") }) {
			name += "_topic"
		}
		t.columns = append(t.columns, col{Column: decode.Column{Name: name, From: "{" + l.name + "}", Type: "STRING"}, v: &values{distinct: l.names}})
	}
}

// ofMessages reports names that are new with each message: its number, or its UUID.
func (s *values) ofMessages() bool { return s.n-s.nulls >= 4 && !s.again }

// keys are the names of the columns that tell devices apart.
func (s *stream) keys() (out []string) {
	for _, c := range s.columns {
		if c.key {
			out = append(out, c.Name)
		}
	}
	return out
}

// keyPlaces are their places among the columns.
func (s *stream) keyPlaces() (out []int) {
	for i := range s.columns {
		if s.columns[i].key {
			out = append(out, i)
		}
	}
	return out
}

// paceNames finds out after which time a value is missed: five of its pauses, or an hour while its pace is not known.
func (s *stream) paceNames(e *evidence) {
	keys := s.keyPlaces()
	for i := range s.columns {
		c := &s.columns[i]
		if !c.own && !c.missed {
			continue
		}
		last, pause := map[int]time.Time{}, time.Duration(0)
		for row, device := range e.by(keys) {
			if e.codes[i][row] > 0 {
				pause, last[device] = max(pause, e.times[row].Sub(cmp.Or(last[device], e.times[row]))), e.times[row]
			}
		}
		pairs, changed := e.changes(i, keys)
		c.paced = e.beat(e.inOrder(keys, i)) > 0
		switch k := e.course(keys, i); {
		case !c.own && !(c.paced && changed < pairs):
		case k.even, k.regular, c.paced, changed < pairs: // what only sends changes does not repeat itself
			c.stops = afterPauses(pause)
		case c.Type == "DOUBLE" && !chosenNumber.MatchString(c.Name) && (!c.v.whole || saysWhat(c.Name)):
			c.stops = max(time.Hour, afterPauses(pause))
		}
	}
}

// Numbers that people set limits for, the best first.
var important = []lazyRegexp{lazy(`temp|celsius|fahrenheit|^t_(air|cabinet|product)`), lazy(`humid|moisture`), lazy(`passengers|load|co2|level|pressure`), lazy(`power|watt|current|soc|battery`)}

// Numbers of which a mean says nothing.
var noMean = lazy(`(^|_)(lat|latitude|lon|lng|long|longitude|hdg|heading|bearing|course|id|seq|seqno|port|fcnt|f_cnt|f_port|channel|counter|epoch|ts|tst|time|timestamp|code|version|type|jrn|(line|route|stop|point|direction|journey|block|operator)_ref|place|frequency_plan|dr|spreading_factor)($|_)`)

// measures are the columns with numbers that have a mean.
func (s *stream) measures() (out []*col) {
	for i := range s.columns {
		c := &s.columns[i]
		numeric := c.Type == "DOUBLE" && !c.apart || c.Type == "BIGINT" || c.Type == "STRING" && c.v.mixed() && !c.text || c.text && c.v.numbers > 1
		if numeric && !c.key && !noMean.MatchString(ownWords(c.Name)) && !c.topic && !c.isTime() {
			out = append(out, c)
		}
	}
	return out
}

// Numbers that nobody sets a limit for.
var noLimit = lazy(`rssi|snr|lqi|linkquality|link_quality|uptime|up_time|heap|memory|version|interval|size|total|today|yesterday|altitude|gateways`)

// ofElectronics is what a device says about its own board and its cell.
var ofElectronics = lazy(`^(cpu|chip|board|pcb|mcu|esp32)_?temp(erature)?(_c)?$|^(akku|bateria|batterie|batteria|batterij|batteri|pile)$`)

var ofSupply = lazy(`^battery_(v|volts?)$`)

// ofComputer is what else it says where the board is the device.
var ofComputer = lazy(`(^|_)(load(_?avg)?|cpu|gpu|usage|mem|ram|swap|disk|fan)(_|\d|$)`)

// isMeasured reports a number that a device may be there for: it has fractions, or its name says what it is.
func (c *col) isMeasured() bool {
	return c.Type == "DOUBLE" && c.v.lo <= c.v.hi && (!c.v.inSteps() || saysWhat(c.Name)) && !ofElectronics.MatchString(c.Name) && !ofComputer.MatchString(c.Name) && !ofEveryDevice.MatchString(c.Name) && !noLimit.MatchString(c.Name)
}

// main is the number that a limit makes sense for, nil = none.
func (s *stream) main() *col {
	list := s.measures()
	if slices.ContainsFunc(list, func(c *col) bool { return c.hasFractions() && !ofEveryDevice.MatchString(c.Name) }) {
		list = slices.DeleteFunc(list, (*col).isCode)
	}
	settings := slices.DeleteFunc(slices.Clone(list), func(c *col) bool { return !c.isSetting() })
	list = append(slices.DeleteFunc(list, (*col).isSetting), settings...)
	if slices.ContainsFunc(list, (*col).isMeasured) {
		list = slices.DeleteFunc(list, func(c *col) bool { return ofElectronics.MatchString(c.Name) })
	}
	if slices.ContainsFunc(list, func(c *col) bool {
		return c.Type == "DOUBLE" && c.v.lo <= c.v.hi && (saysWhat(c.Name) || sluggish.MatchString(c.Name) || c.isMeasured()) && !ofEveryDevice.MatchString(c.Name) && !noLimit.MatchString(c.Name)
	}) { // a battery only feeds what measures that
		list = slices.DeleteFunc(list, func(c *col) bool {
			return charge.MatchString(c.Name) && c.Name != "soc" || c.Name == "battery_voltage" || ofSupply.MatchString(c.Name) && c.v.hi < 5
		})
	}
	for _, want := range important {
		for _, c := range list {
			if want.MatchString(c.Name) && c.Type == "DOUBLE" && c.v.lo <= c.v.hi {
				return c
			}
		}
	}
	list = slices.DeleteFunc(list, func(c *col) bool { return c.Type != "DOUBLE" || c.v.lo > c.v.hi || noLimit.MatchString(c.Name) })
	if len(list) == 0 {
		return nil
	}
	for _, says := range []func(*col) bool{
		func(c *col) bool { return !c.v.whole || saysWhat(c.Name) }, // a whole one may be that of the vehicle
		func(c *col) bool { return oneValue.MatchString(c.Name) || wayIn.MatchString(c.Name) },
		func(c *col) bool { return len(c.v.distinct) > 1 },
	} {
		if at := slices.IndexFunc(list, says); at >= 0 {
			return list[at]
		}
	}
	for _, c := range s.measures() { // before a number that stands still, as that of a nozzle does
		if c.Type == "DOUBLE" && c.v.lo < c.v.hi && strings.Contains(c.Name, "total") && !ofProgram.MatchString(c.Name) {
			return c
		}
	}
	return list[0]
}

// mainPlace is its place among the columns, -1 = there is none.
func (s *stream) mainPlace() int {
	main := s.main()
	return slices.IndexFunc(s.columns, func(c col) bool { return main != nil && c.Name == main.Name })
}

// limit is a number a bit above all that were seen, round enough to be changed.
func limit(lo, hi float64) float64 {
	size := max(math.Abs(hi)*0.2, hi-lo, 1)
	unit := math.Pow(10, math.Floor(math.Log10(size)))
	return math.Ceil((hi+size)/unit) * unit
}
