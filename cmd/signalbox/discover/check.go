package discover

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/text"
)

// Loss is a value of the messages that the mappings do not take.
type Loss struct {
	Topic, Key, Value string // of the first one
	Count             int
}

// WholeMessage is the Key of a message that is refused.
const WholeMessage = "the whole message"

func (l Loss) String() string {
	return fmt.Sprintf("%s = %s of %s (%s)", clean(l.Key, 40), clean(l.Value, 40), clean(l.Topic, 60), count(l.Count, "time"))
}

// trial is what the agent's own decoder makes of the messages.
type trial struct {
	batches  []*column.Batch // in the order of the messages, for each stream and chunk
	at       []time.Time     // of receipt
	losses   []Loss
	faults   []decode.Fault
	divided  []float64 // by which mappings divide numbers
	switches string    // paths of the columns in which 1 is true
	paths    string    // of columns and times
}

// ofPieces are the paths of texts of which a column has a piece.
var ofPieces = lazy(`^(?:(?:part|hex|base64)\( *)+([$@][^,]*),`)

// try runs the messages through the mappings, and looks for each of their values in the readings.
func try(maps []decode.Mapping, messages []recording.Message, now time.Time, skipped func(topic string) bool, schema *schema) (*trial, error) {
	d, err := decode.New(maps)
	if err != nil {
		return nil, err
	}
	out, topics := &trial{}, make([]decode.Topics, len(maps))
	for i := range maps {
		if topics[i], err = decode.ParseTopics([]string{maps[i].Topic}); err != nil {
			return nil, err
		}
		out.paths += " " + maps[i].Time.From + " " + maps[i].Time.Every + " " + maps[i].Time.Plus + " "
		for _, c := range maps[i].Columns {
			if strings.Contains(c.From, "=='") {
				out.paths += c.From
			}
			if c.Kind() == column.Boolean {
				out.switches += c.From + " "
			}
			if c.Exponent != "" || c.Plus != 0 || c.Signed != 0 || c.Bits != "" || c.Names != nil || c.NoValue != nil || c.Units != nil || c.Divide < 0 || c.Divide > 0 && c.Unit+c.Decimal != "" { // its value is another one in the reading
				out.paths += " " + c.From + " " + c.UnitFrom + " "
			}
			for _, path := range decode.Registers(c.From) { // an element is called as its list is
				out.paths += " " + path + " " + strings.TrimSuffix(strings.TrimRight(path, "0123456789]"), "[") + " "
			}
			if maps[i].Rows != "" && strings.HasPrefix(c.From, "$.") && unitName.MatchString(c.Name) { // messages without these rows may say it, too
				out.paths += " " + c.From + " "
			}
			if m := ofPieces.FindStringSubmatch(c.From); m != nil { // no column need have all of the text
				out.paths += " " + m[1] + " "
			}
			if c.Divide > 0 && !slices.Contains(out.divided, c.Divide) {
				out.divided = append(out.divided, c.Divide)
			}
		}
	}
	for i := range messages {
		m := &messages[i]
		if skipped(m.Topic) {
			continue
		}
		at := m.At
		if at.IsZero() {
			at = now // a recording without times is not older than its clocks say
		}
		_, refused := d.Decode(decode.Message{Topic: m.Topic, Payload: m.Payload, Key: m.Key, Headers: m.Headers, Received: at.UnixNano(), Retained: m.Retained, Unsure: true})
		rows := d.Take()
		s := schema.sample(m)
		if refused > 0 {
			bad := rows[len(rows)-1]
			if rows = rows[:len(rows)-1]; len(rows) == 0 && s.says() {
				out.lose(m.Topic, WholeMessage, bad.Cols[4].Datum(0).S)
			}
		}
		if len(rows) > 0 || refused == 0 {
			at := slices.IndexFunc(topics, func(t decode.Topics) bool { return t.Has(m.Topic) })
			if at >= 0 && len(rows) > 0 { // it may be for a fallback
				at = max(at, slices.IndexFunc(maps, func(o decode.Mapping) bool {
					return o.Fallback && o.Topic == maps[at].Topic && o.Stream == rows[0].Schema.Name
				}))
			}
			if at >= 0 && s.form.format == "text" && (maps[at].Format == "csv" || maps[at].Format == "pairs") { // one message alone does not show that
				s = s.as(maps[at].Format, maps[at].Separator)
			}
			if at >= 0 && (maps[at].Format == rawForm.packed || maps[at].Format == nmea) { // what looks like a value in them is none
				s.docs = nil
			}
			out.compare(&s, rows, at < 0 || slices.ContainsFunc(maps, func(o decode.Mapping) bool { return o.Topic == maps[at].Topic && o.Time.From != "received" }))
		}
		for _, b := range rows {
			out.batches, out.at = append(out.batches, b), append(out.at, at)
		}
	}
	out.faults = d.Faults(0)
	return out, nil
}

// withoutReserved leaves out lines that name a stream as none may be called, so that the others get their files.
func (t *trial) withoutReserved(a *analysis) {
	for i, b := range slices.Backward(t.batches) {
		if why := ddl.Reserved(strings.ToLower(b.Schema.Name)); why != "" && b.Schema.Name != decode.RejectedStream {
			a.note(ValueLost, "", "lines of the measurement %s get no stream, and will be refused: %s. Let the sender call it otherwise", clean(b.Schema.Name, 60), why)
			t.batches, t.at = slices.Delete(t.batches, i, i+1), slices.Delete(t.at, i, i+1)
		}
	}
}

// compare looks for the values of a message in its readings. timed says that these may have their time from it.
func (t *trial) compare(s *sample, rows []*column.Batch, timed bool) {
	if s.docs == nil || s.form.why != "" {
		return
	}
	cells, times, long := map[string]bool{}, map[int64]bool{}, ""
	for _, b := range rows {
		for i, f := range b.Schema.Fields {
			for r := range b.Len {
				if v := b.Cols[i].Datum(r); !v.Null {
					if i == b.Schema.Time {
						times[v.I/1e3] = true
						continue
					}
					cell := text.Of(f.Type, v)
					if cells[plainValue(cell)] = true; strings.ContainsAny(cell, "{[\"") {
						long += cell
					}
				}
			}
		}
	}
	if cells[plainValue(string(s.Payload))] { // kept as a whole
		return
	}
	var walk func(v *decode.Value, key string)
	walk = func(v *decode.Value, key string) {
		for i := range v.Members {
			name := v.Members[i].Key
			if v.Kind == decode.Array {
				if name = key; key == "" { // of a line
					name = fmt.Sprintf("[%d]", i)
				}
			}
			walk(&v.Members[i], name)
		}
		value := strings.TrimSpace(v.Text)
		if v.Kind == decode.Null || v.Kind >= decode.Array || key != "" && strings.Contains(t.paths, step(key)+" ") || len(rows) > 0 && strings.Contains(t.paths, "$"+key+" ") || strings.Contains(t.paths, "=='"+value+"'") || slices.Contains(strings.Split(s.Topic, "/"), value) || slices.Contains(unknowns, strings.ToLower(value)) || cells[plainValue(value)] || long != "" && strings.Contains(long, value) {
			return
		}
		if (value == "1" && cells["true"] || value == "0" && cells["false"]) && strings.Contains(t.switches, step(key)+" ") {
			return
		}
		_, unit, _, _ := measured(value)
		for _, decimal := range []string{",", "."} { // 1.235 W beside 1.234,5 kWh
			if f, ok := decode.LocalNumber(strings.TrimSpace(strings.TrimSuffix(value, unit)), decimal); ok && cells[short(f)] {
				return
			}
		}
		if f, ok := decode.Number(value); ok && slices.ContainsFunc(t.divided, func(by float64) bool { return cells[short(f/by)] }) {
			return
		}
		if f, _, _, ok := measured(value); ok && cells[short(f)] || timed && len(rows) > 0 && (timeNames.MatchString(snake(key)) || isTime(value, times) || dateOnly.MatchString(value) || clockOnly.MatchString(value)) {
			return // it may be the event time, which has another form
		}
		t.lose(s.Topic, key, value)
	}
	for i := range s.docs {
		walk(&s.docs[i], "")
	}
}

var inUTC, _ = decode.NewClock(decode.Time{Zone: "UTC"})

// isTime reports a time of a reading, or one that does not say its zone.
func isTime(text string, times map[int64]bool) bool {
	ns, unit, err := inUTC.Read(text, "", time.Time{})
	return err == nil && (unit == "rfc3339" || times[ns/1e3]) || sixDigits.MatchString(text) && ofTime(text, times)
}

// ofTime reports six digits that are the day of a reading, or its minute and second.
func ofTime(text string, times map[int64]bool) bool {
	for us := range times {
		t := time.UnixMicro(us).UTC()
		if text == t.Format("020106") || text == t.Format("060102") || text[2:6] == t.Format("0405") {
			return true
		}
	}
	return false
}

func (t *trial) lose(topic, key, value string) {
	i := slices.IndexFunc(t.losses, func(l Loss) bool { return l.Key == key })
	if i < 0 {
		i = len(t.losses)
		t.losses = append(t.losses, Loss{Topic: topic, Key: key, Value: value})
	}
	t.losses[i].Count++
}

// plainValue makes the same text of the ways to write a value.
func plainValue(s string) string {
	s = strings.TrimSpace(s)
	if f, ok := decode.Number(s); ok {
		return short(f)
	}
	switch l := strings.ToLower(s); l {
	case "on", "yes", "true":
		return "true"
	case "off", "no", "false":
		return "false"
	}
	return s
}

// run gives the readings to the engine with the pipeline, as a core node would, and returns what the tables hold.
func (t *trial) run(opt engine.Options, change ddl.Change) (*engine.Engine, []engine.Refused, error) {
	eng := engine.New(opt)
	p, err := eng.Plan(change)
	if err == nil {
		err = p.Commit()
	}
	if err != nil {
		return nil, nil, err
	}
	var refused []engine.Refused
	clock := int64(0)
	for i := 0; i < len(t.batches); {
		in := engine.Input{Index: uint64(i + 1)}
		for ; i < len(t.batches) && len(in.Batches) < 512; i++ {
			in.Batches = append(in.Batches, engine.StreamBatch{Stream: t.batches[i].Schema.Name, Rows: wire.Micros(t.batches[i]), Received: t.at[i].UnixNano()})
			clock = max(clock+1, t.at[i].UnixMicro())
		}
		in.Time = clock
		out, err := eng.Apply(&in)
		if err != nil {
			return nil, nil, err
		}
		refused = append(refused, out.Rejected...)
	}
	return eng, refused, nil
}

// unfilled names columns that stay empty although the messages have values for them. A 1 that is lost looks like any other 1 of its message.
func (s *stream) unfilled(e *evidence) []Finding {
	var names []string
	for i, c := range s.columns {
		own := strings.HasPrefix(c.From, "@") && !strings.HasPrefix(c.From, "@^") || strings.HasPrefix(c.From, "$") && s.tables[0].rows == "" // what stands around rows may be of messages without any
		if own && c.v.n > c.v.nulls+c.v.unknown && e.filled(i) == 0 && !e.partial {
			names = append(names, c.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return oneFinding("%s: no value arrives in %s, although the messages have some. Correct rows and from of its mapping in edge.yaml", s.name, clean(strings.Join(names, ", "), maxNamed))
}

// relax makes a column hold whatever comes when a value did not fit.
func relax(tables []*table, faults []decode.Fault) (changed bool) {
	for _, f := range faults {
		if f.Reason != decode.WrongType {
			continue
		}
		for _, t := range tables {
			for i := range t.columns {
				if c := &t.columns[i]; t.stream == f.Stream && c.Name == f.Column && c.Type != "STRING" && c.v.unknown == 0 && !c.piece() && !c.scaled && c.settings == nil {
					c.Type, c.Unit, c.Units, c.Signed, c.relaxed, changed = "STRING", "", nil, 0, true, true
				}
			}
		}
	}
	return changed
}

var errNothing = errors.New("no message can be read")

// follow gives the mappings the keys of their streams, and reports whether they read anything else then.
func (f *Findings) follow() (changed bool) {
	for _, s := range f.streams {
		for _, t := range s.tables {
			changed = t.stream != "" && !s.waits && t.follow(s) || changed
		}
	}
	for _, t := range f.tables {
		changed = t.adopt() || changed
	}
	return changed
}

// settle tries the mappings on the messages until their types and keys fit.
func (f *Findings) settle(a *analysis, messages []recording.Message, now time.Time) (t *trial, err error) {
	skipped := func(topic string) bool { _, d := recognise(topic); return d != nil && d.Skip != "" }
	var unknown error // of the first try: later ones lack the levels of topics that are no keys
	for range 5 {
		var maps []decode.Mapping
		for _, t := range f.tables {
			maps = append(maps, t.mapping())
		}
		if t, err = try(maps, messages, now, skipped, a.schema); err != nil {
			return nil, err
		}
		if relax(f.tables, t.faults) {
			continue
		}
		t.withoutReserved(a)
		t.inOneSpelling(a)
		f.streams = streamsOf(f.tables, t.batches, a.keys, &a.keyGuesses)
		if unknown = cmp.Or(unknown, f.has("--key", a.keys)); !f.follow() {
			break
		}
	}
	if err := f.has("--key", a.keys); err != nil { // rows get the keys around them in a later try
		return nil, cmp.Or(unknown, err)
	}
	return t, nil
}

// check tries the mappings and the pipeline on the messages. What does not fit is mended where that is possible.
func (f *Findings) check(a *analysis, messages []recording.Message, now time.Time) error {
	if len(f.tables) == 0 {
		return errNothing
	}
	silences := slices.DeleteFunc(slices.Clone(a.settings), func(s Setting) bool { return !s.isSilence() })
	a.settings = slices.DeleteFunc(slices.Clone(a.settings), Setting.isSilence) // no mapping has them
	first, last := partSettings(a.settings, a.keys, a.laterKeys, a.pivots)
	if err := f.set(a, first); err != nil {
		return err
	}
	t, err := f.confirm(a, messages, now)
	if err == nil && len(last) > 0 {
		t, err = f.setLast(a, last, messages, now)
	}
	if err = cmp.Or(err, f.setSilences(silences)); err != nil {
		return err
	}
	f.Losses = t.losses
	for _, s := range f.streams {
		s.uneven = s.uneven || s.hasAnyOf(f.options.Earlier)
	}
	f.fitMeans()
	return f.review(a, t)
}

// review runs the pipeline on the readings, and then the checks.
func (f *Findings) review(a *analysis, t *trial) error {
	readings := make([]*evidence, len(f.streams)) // before the run, which changes the batches
	for i, s := range f.streams {
		readings[i] = s.evidence(t.batches)
		s.late = s.lateness(readings[i], t.at)
	}
	f.findings = slices.Concat(slices.DeleteFunc(a.report, f.isAnswered), a.clock.report)
	if err := f.run(t); err != nil {
		return err
	}
	f.integers, f.constants = map[string][]observation{}, map[string][]observation{}
	for i, s := range f.streams {
		e := readings[i]
		_, userKey := a.keys[s.name]
		list, err := runChecks(&checkInput{s, e, f.engine, t.faults, a.clock.unreadable, userKey})
		if err != nil {
			return err
		}
		f.guesses = append(f.guesses, s.guessedPivot()...)
		if !userKey {
			f.guesses = append(f.guesses, s.guessedKeys(e)...)
			f.findings.add(a.keyGuesses.findings(s)...)
		}
		f.findings.add(list...)
		f.integers[s.name], f.constants[s.name] = s.asSent(e), s.standstills(e)
	}
	f.guesses = once(slices.Concat(f.guesses, guessedLevels(f.tables), guessedOnly(f.streams)))
	slices.SortStableFunc(f.findings, bySeverity)
	return nil
}

// isAnswered reports a finding that a stage made before the settings were applied, and that one of them settles.
func (f *Findings) isAnswered(found Finding) bool {
	settings := settingList(f.options.Settings)
	hasZone := slices.ContainsFunc(f.tables, func(t *table) bool { return t.stream == found.Stream && t.time.Zone != "" })
	timeIsSet := settings.says(found.Stream, timeColumn, "from")
	switch {
	case found.Check == TimeField:
		return timeIsSet
	case found.Check == TimeZone && timeIsSet && !hasZone:
		return true
	case found.Fix == nil:
		return found.Check == TimeZone && settings.says(found.Stream, timeColumn, "zone")
	}
	return slices.ContainsFunc(settings, func(s Setting) bool { return s.override().subject() == found.Fix[0].subject() })
}

// run gives the readings to the pipeline, and names what it refuses.
func (f *Findings) run(t *trial) error {
	eng, refused, err := t.run(f.options.Engine, ddl.Change{SQL: []ddl.File{{Name: "pipeline.sql", Text: f.pipelineSQL()}}, Rules: []ddl.File{{Name: "rules.yaml", Text: f.rulesYAML()}}})
	if err != nil {
		return err
	}
	f.engine = eng
	reasons := map[string]int{}
	for _, r := range refused {
		reasons[r.Reason]++
		if reasons[r.Reason] == 1 {
			f.findings.note(ValueLost, r.Stream, "%s: the pipeline refuses some readings (%s): %s", r.Stream, r.Reason, r.Detail)
		}
	}
	return nil
}
