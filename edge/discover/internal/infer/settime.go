package infer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/clock"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/pivot"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/trial"
)

// The user says where the time is. How it is written is found as for any other, unless that is said, too.

// setTime gives the tables of a stream all that was said about its time.
func (a *Pass) setTime(tables []*model.Draft) error {
	var said decode.Time
	for _, s := range a.Settings {
		if s.Stream == tables[0].Stream && s.Column == model.TimeColumn {
			*timeKeys(&said)[s.Key] = s.Value
		}
	}
	if said.From == model.NoColumns {
		said.From = "received"
	}
	if tables[0].Base != nil {
		return errors.New("this stream has the time of the old mapping. Change both in edge.yaml")
	}
	list, err := a.timeOrigins(tables, said)
	if err != nil {
		return err
	}
	for _, p := range list {
		zone := p.Time.Zone // a device has one for all its clocks
		if p.from != p.Time.From {
			p.Time = decode.Time{Will: p.Time.Will}
		}
		for key, value := range timeKeys(&p.Time) {
			if *value = cmp.Or(*timeKeys(&said)[key], *value); *value == model.NoColumns {
				*value = ""
			}
		}
		p.Time.From, p.Time.Plus, p.Time.Every = p.from, resolvePaths(p.Draft, p.Time.Plus),
			resolvePaths(p.Draft, p.Time.Every)
		if p.v != nil && p.Time.Plus == "" {
			p.Time = a.Clock.CompleteTime(p.Stream, p.Time, p.v, zone)
		}
		if err := cmp.Or(validateMapping(p.Draft), a.readsTime(p.Draft)); err != nil {
			return err
		}
		p.TimeReason, p.UserTime = "as you said", p.UserTime || said.From != ""
	}
	return nil
}

// settlesTime reports the place in a list at which that is done: where the time gets its from, as the columns are
// called then.
func settlesTime(list []model.Setting, at int) bool {
	best := -1
	for i, s := range list {
		if s.Stream == list[at].Stream && s.Column == model.TimeColumn &&
			(best < 0 || s.Key == "from" || list[best].Key != "from") {
			best = i
		}
	}
	return best == at
}

// timeOrigins are the tables that get it.
func (a *Pass) timeOrigins(tables []*model.Draft, said decode.Time) (list []origin, err error) {
	if said.From != "" && said.From != "received" {
		list, err = a.origins(tables, said.From, nil)
		if len(list) > 0 && list[0].of != nil && (list[0].of.When != nil || list[0].of.InTopic) {
			return nil, fmt.Errorf("%s does not stand beside the values in their messages. Let the sender write "+
				"values and time into one", list[0].of.Name)
		}
		return list, err
	}
	for _, t := range tables {
		if said.From != "" || said.Every != "" || t.Time.From != "received" {
			list = append(list, origin{Draft: t, from: cmp.Or(said.From, t.Time.From)})
		}
	}
	if list == nil {
		return nil, errors.New("the time is that of receipt. Say where it stands in the messages, with time.from")
	}
	return list, nil
}

// resolvePaths puts those of columns in the place of their names.
func resolvePaths(t *model.Draft, text string) string {
	list := strings.Split(text, " ")
	for i, word := range list {
		if name := strings.TrimPrefix(word, "-"); name != "" && columnNamed(t, name) != nil {
			list[i] = strings.TrimSuffix(word, name) + columnNamed(t, name).From
		}
	}
	return strings.Join(list, " ")
}

// readsTime refuses a time that no reading gets.
func (a *Pass) readsTime(t *model.Draft) error {
	if !strings.ContainsAny(t.Time.Plus, "(['") { // whose blanks stand between paths
		for path := range strings.FieldsSeq(strings.TrimPrefix(t.Time.Plus, "-")) {
			if _, err := a.rawValues(t, decode.Column{From: path}); err != nil {
				return fmt.Errorf("plus: %w", err)
			}
		}
	}
	m := t.Mapping()
	m.Time.Else, m.Time.Will = "reject", ""
	tried, err := a.Decode(m, pivot.Messages(t))
	if err != nil {
		return err
	}
	if at := slices.IndexFunc(tried.Losses, func(l model.Loss) bool {
		return l.Key == trial.WholeMessage
	}); len(tried.Batches) == 0 && at >= 0 {
		return fmt.Errorf("%s. Say time.format or time.zone, too", prose.Clean(tried.Losses[at].Value, prose.MaxListLength))
	}
	if at := slices.IndexFunc(tried.Faults, func(f decode.Fault) bool { return f.Reason == decode.OtherUnit }); at >= 0 {
		return errors.New(tried.Faults[at].Detail + ". Leave unit out")
	}
	return a.judgeAge(t, tried)
}

// judgeAge looks at times that the agent would put right, although the user has said them.
func (a *Pass) judgeAge(t *model.Draft, tried *model.Trial) error {
	var ages []time.Duration
	for i, b := range tried.Batches {
		_, newest, _ := decode.Times(b)
		ages = append(ages, tried.At[i].Sub(time.Unix(0, newest)))
	}
	switch {
	case ages == nil:
	case slices.Max(ages) < -payload.MaxAhead:
		return fmt.Errorf("that is %s after the receipt of its message. Name another time, or say time.zone",
			prose.Duration(-slices.Max(ages).Round(time.Minute)))
	case slices.Min(ages) > clock.SlowClock && !a.Settings.Says(t.Stream, model.TimeColumn, "clock") &&
		!t.Samples[0].At.IsZero():
		t.Time.Clock = "keep"
		a.Note(model.TimeStalled, t.Stream, "%s: the readings are %s old when they come, and keep their time. If the "+
			"clock of the device is slow: %s", t.Stream, slices.Min(ages).Round(time.Second),
			model.Setting{Stream: t.Stream, Column: model.TimeColumn, Key: "clock", Value: "right"})
	}
	return nil
}
