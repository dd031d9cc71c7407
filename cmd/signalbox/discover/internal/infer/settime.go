package infer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/clock"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/pivot"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/edge/decode"
)

// The user sets the time field. Its format is inferred as usual, unless that is set too.

// setTime applies all time settings of a stream to its drafts.
func (pass *Pass) setTime(drafts []*model.Draft) error {
	var wanted decode.Time
	for _, s := range pass.Settings {
		if s.Stream == drafts[0].Stream && s.Column == model.TimeColumn {
			*timeFields(&wanted)[s.Key] = s.Value
		}
	}
	if wanted.From == model.NoColumns {
		wanted.From = "received"
	}

	if drafts[0].Base != nil {
		return errors.New("this stream shares its timestamp with the existing mapping. Change both in edge.yaml")
	}

	list, err := pass.resolveTimePath(drafts, wanted)
	if err != nil {
		return err
	}
	for _, p := range list {
		// A device uses one time zone for all its timestamps.
		zone := p.Time.Zone
		if p.from != p.Time.From {
			p.Time = decode.Time{Will: p.Time.Will}
		}

		for key, value := range timeFields(&p.Time) {
			*value = cmp.Or(*timeFields(&wanted)[key], *value)
			if *value == model.NoColumns {
				*value = ""
			}
		}
		p.Time.From = p.from
		p.Time.Plus = expandColumnNames(p.Draft, p.Time.Plus)
		p.Time.Every = expandColumnNames(p.Draft, p.Time.Every)
		if p.stats != nil && p.Time.Plus == "" {
			p.Time = pass.Clock.CompleteTime(p.Stream, p.Time, p.stats, zone)
		}

		if err := cmp.Or(validateMapping(p.Draft), pass.validateTime(p.Draft)); err != nil {
			return err
		}

		p.TimeReason = "set with --set"
		p.UserTime = p.UserTime || wanted.From != ""
	}
	return nil
}

// appliesTimeAt reports whether a stream's time settings are applied at list[at]. They are applied together at the last
// time.from, so that it sees the column names as they are at that point. Without a time.from, they are applied at the
// last time setting.
func appliesTimeAt(list []model.Setting, at int) bool {
	best := -1
	for i, s := range list {
		if s.Stream != list[at].Stream || s.Column != model.TimeColumn {
			continue
		}
		if best < 0 || s.Key == "from" || list[best].Key != "from" {
			best = i
		}
	}
	return best == at
}

// resolveTimePath returns the drafts that the time settings apply to.
func (pass *Pass) resolveTimePath(drafts []*model.Draft, wanted decode.Time) (list []resolvedPath, err error) {
	if wanted.From != "" && wanted.From != "received" {
		list, err = pass.resolvePath(drafts, wanted.From, nil)
		isColumn := len(list) > 0 && list[0].column != nil
		if isColumn && (list[0].column.When != nil || list[0].column.InTopic) {
			return nil, fmt.Errorf("column `%s` is not in the same payload as the values. Make the device send "+
				"values and timestamp together", list[0].column.Name)
		}
		return list, err
	}

	for _, t := range drafts {
		if wanted.From != "" || wanted.Every != "" || t.Time.From != "received" {
			list = append(list, resolvedPath{Draft: t, from: cmp.Or(wanted.From, t.Time.From)})
		}
	}
	if list == nil {
		return nil, errors.New("this stream uses the time of receipt, so this setting does not apply. First select a " +
			"timestamp field with --set STREAM.time.from=FIELD")
	}
	return list, nil
}

// expandColumnNames replaces column names with their paths.
func expandColumnNames(t *model.Draft, text string) string {
	list := strings.Split(text, " ")
	for i, word := range list {
		if name := strings.TrimPrefix(word, "-"); name != "" && columnNamed(t, name) != nil {
			list[i] = strings.TrimSuffix(word, name) + columnNamed(t, name).From
		}
	}
	return strings.Join(list, " ")
}

// validateTime rejects time settings with which no reading gets a timestamp.
func (pass *Pass) validateTime(t *model.Draft) error {
	// Without functions, brackets or quotes, every space separates two paths.
	if !strings.ContainsAny(t.Time.Plus, "(['") {
		for path := range strings.FieldsSeq(strings.TrimPrefix(t.Time.Plus, "-")) {
			if _, err := pass.rawValues(t, decode.Column{From: path}); err != nil {
				return fmt.Errorf("plus: %w", err)
			}
		}
	}

	m := t.Mapping()
	m.Time.Else = "reject"
	m.Time.Will = ""
	tried, err := pass.Decode(m, pivot.Messages(t))
	if err != nil {
		return err
	}

	if at := slices.IndexFunc(tried.Losses, func(l model.Loss) bool {
		return l.Key == model.WholeMessage
	}); len(tried.Batches) == 0 && at >= 0 {
		return fmt.Errorf("the field cannot be read as a timestamp. Choose another field, or also set time.format or "+
			"time.zone (detail: %s)", prose.Clean(tried.Losses[at].Value,
			prose.MaxListLength))
	}
	if at := slices.IndexFunc(tried.Faults, func(f decode.Fault) bool { return f.Reason == decode.OtherUnit }); at >= 0 {
		return errors.New(tried.Faults[at].Detail + ". Omit time.unit")
	}

	return pass.checkAge(t, tried)
}

// checkAge handles timestamps that the agent would correct although the user chose them: it rejects future ones and
// keeps old ones.
func (pass *Pass) checkAge(t *model.Draft, tried *model.Trial) error {
	var ages []time.Duration
	for i, b := range tried.Batches {
		_, newest, _ := decode.Times(b)
		ages = append(ages, tried.At[i].Sub(time.Unix(0, newest)))
	}

	switch {
	case ages == nil:
	case slices.Max(ages) < -payload.MaxAhead:
		return fmt.Errorf("that timestamp is %s in the future. Choose another field, or set time.zone",
			prose.Duration(-slices.Max(ages).Round(time.Minute)))
	case slices.Min(ages) > clock.SlowClock && !pass.Settings.Says(t.Stream, model.TimeColumn, "clock") &&
		!t.Samples[0].At.IsZero():
		t.Time.Clock = "keep"
		pass.Note(model.TimeStalled, t.Stream, "stream `%s`: the readings are %s old on arrival, and keep their "+
			"timestamps. If the clock of the device is slow, let the agent correct the timestamps with %s", t.Stream,
			slices.Min(ages).Round(time.Second),
			model.Setting{Stream: t.Stream, Column: model.TimeColumn, Key: "clock", Value: "right"})
	}
	return nil
}
