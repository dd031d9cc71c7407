package discover

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
)

// A person says where the time is. How it is written is found as for any other, unless that is said, too.

// setTime gives the tables of a stream all that was said about its time.
func (a *analysis) setTime(tables []*table) error {
	var said decode.Time
	for _, s := range a.settings {
		if s.stream == tables[0].stream && s.column == timeColumn {
			*timeKeys(&said)[s.key] = s.value
		}
	}
	if said.From == noColumns {
		said.From = "received"
	}
	if tables[0].like != nil {
		return errors.New("this stream has the time of the old mapping. Change both in edge.yaml")
	}
	list, err := a.timeOrigins(tables, said)
	if err != nil {
		return err
	}
	for _, p := range list {
		zone := p.time.Zone // a device has one for all its clocks
		if p.from != p.time.From {
			p.time = decode.Time{Will: p.time.Will}
		}
		for key, value := range timeKeys(&p.time) {
			if *value = cmp.Or(*timeKeys(&said)[key], *value); *value == noColumns {
				*value = ""
			}
		}
		p.time.From, p.time.Plus, p.time.Every = p.from, p.paths(p.time.Plus), p.paths(p.time.Every)
		if p.v != nil && p.time.Plus == "" {
			p.time = a.clock.completeTime(p.stream, p.time, p.v, zone)
		}
		if err := cmp.Or(p.valid(), a.readsTime(p.table)); err != nil {
			return err
		}
		p.note, p.timeSaid = "as you said", p.timeSaid || said.From != ""
	}
	return nil
}

// settlesTime reports the place in a list at which that is done: where the time gets its from, as the columns are called then.
func settlesTime(list []Setting, at int) bool {
	best := -1
	for i, s := range list {
		if s.stream == list[at].stream && s.column == timeColumn && (best < 0 || s.key == "from" || list[best].key != "from") {
			best = i
		}
	}
	return best == at
}

// timeOrigins are the tables that get it.
func (a *analysis) timeOrigins(tables []*table, said decode.Time) (list []origin, err error) {
	if said.From != "" && said.From != "received" {
		list, err = a.origins(tables, said.From, nil)
		if len(list) > 0 && list[0].of != nil && (list[0].of.When != nil || list[0].of.topic) {
			return nil, fmt.Errorf("%s does not stand beside the values in their messages. Let the sender write values and time into one", list[0].of.Name)
		}
		return list, err
	}
	for _, t := range tables {
		if said.From != "" || said.Every != "" || t.time.From != "received" {
			list = append(list, origin{table: t, from: cmp.Or(said.From, t.time.From)})
		}
	}
	if list == nil {
		return nil, errors.New("the time is that of receipt. Say where it stands in the messages, with time.from")
	}
	return list, nil
}

// paths puts those of columns in the place of their names.
func (t *table) paths(text string) string {
	list := strings.Split(text, " ")
	for i, word := range list {
		if name := strings.TrimPrefix(word, "-"); name != "" && t.called(name) != nil {
			list[i] = strings.TrimSuffix(word, name) + t.called(name).From
		}
	}
	return strings.Join(list, " ")
}

// completeTime finds the format and the zone of times, if they need any.
func (a *timeChooser) completeTime(stream string, t decode.Time, v *values, zone string) decode.Time {
	a.stream = stream
	s := (&candidate{path: t.From, key: timeColumn, v: v, format: t.Format}).read()
	if t.Format = cmp.Or(t.Format, s.time.Format); len(s.rivals) > 0 {
		t.Format = a.pattern(&s, v)
	}
	if s.local && t.Zone == "" {
		if t.Zone = zone; zone == "" {
			t.Zone, _ = a.zone(&s, v)
		}
	}
	return t
}

// readsTime refuses a time that no reading gets.
func (a *analysis) readsTime(t *table) error {
	if !strings.ContainsAny(t.time.Plus, "(['") { // whose blanks stand between paths
		for path := range strings.FieldsSeq(strings.TrimPrefix(t.time.Plus, "-")) {
			if _, err := a.sent(t, decode.Column{From: path}); err != nil {
				return fmt.Errorf("plus: %w", err)
			}
		}
	}
	m := t.mapping()
	m.Time.Else, m.Time.Will = "reject", ""
	tried, err := a.decode(m, t.messages())
	if err != nil {
		return err
	}
	if at := slices.IndexFunc(tried.losses, func(l Loss) bool { return l.Key == WholeMessage }); len(tried.batches) == 0 && at >= 0 {
		return fmt.Errorf("%s. Say time.format or time.zone, too", clean(tried.losses[at].Value, maxNamed))
	}
	if at := slices.IndexFunc(tried.faults, func(f decode.Fault) bool { return f.Reason == decode.OtherUnit }); at >= 0 {
		return errors.New(tried.faults[at].Detail + ". Leave unit out")
	}
	return a.judgeAge(t, tried)
}

// slowClock is from which age of all readings the agent takes their clock for slow.
const slowClock = 30 * time.Second

// judgeAge looks at times that the agent would put right, although a person has said them.
func (a *analysis) judgeAge(t *table, tried *trial) error {
	var ages []time.Duration
	for i, b := range tried.batches {
		_, newest, _ := decode.Times(b)
		ages = append(ages, tried.at[i].Sub(time.Unix(0, newest)))
	}
	switch {
	case ages == nil:
	case slices.Max(ages) < -maxAhead:
		return fmt.Errorf("that is %s after the receipt of its message. Name another time, or say time.zone", spell(-slices.Max(ages).Round(time.Minute)))
	case slices.Min(ages) > slowClock && !a.settings.says(t.stream, timeColumn, "clock") && !t.samples[0].At.IsZero():
		t.time.Clock = "keep"
		a.note(TimeStalled, t.stream, "%s: the readings are %s old when they come, and keep their time. If the clock of the device is slow: %s", t.stream, slices.Min(ages).Round(time.Second), Setting{t.stream, timeColumn, "clock", "right"})
	}
	return nil
}
