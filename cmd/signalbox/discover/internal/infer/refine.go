package infer

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/alerts"
	"signalbox/cmd/signalbox/discover/internal/check"
	"signalbox/cmd/signalbox/discover/internal/columns"
	"signalbox/cmd/signalbox/discover/internal/keys"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/pivot"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/topics"
	"signalbox/cmd/signalbox/discover/internal/trial"
	"signalbox/cmd/signalbox/discover/internal/units"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/sql"
	"signalbox/internal/errcode"
)

// refine settles the types and keys of the mappings. It settles them again after pivots or scales have changed them.
func (plan *Plan) refine(pass *Pass, messages []recording.Message, now time.Time) (*model.Trial, error) {
	var initial [][]model.Column
	for _, t := range plan.Drafts {
		initial = append(initial, slices.Clone(t.Columns))
	}

	t, err := plan.Settle(pass, messages, now)
	if err != nil {
		return nil, err
	}
	if t, err = plan.applyPivots(pass, t, initial, messages, now); err != nil {
		return nil, err
	}

	changed := false
	for _, s := range plan.Streams {
		scaled := units.ChooseScaling(s, s.Readings(t.Batches), pass.Settings)
		pass.Add(scaled.Report...)
		for i, draft := range plan.Drafts {
			if draft.Stream == s.Name {
				list, differs := scaled.ApplyTo(initial[i])
				initial[i] = list
				changed = changed || differs
			}
		}
	}
	if !changed {
		return t, nil
	}

	for i, t := range plan.Drafts {
		t.Columns = initial[i]
	}
	return plan.Settle(pass, messages, now)
}

// applyPivots gives each measurement name a column, and settles the mappings again. initial holds each draft's columns,
// from which a later round starts. It is updated for the drafts that are pivoted.
func (plan *Plan) applyPivots(pass *Pass, t *model.Trial, initial [][]model.Column, messages []recording.Message,
	now time.Time) (*model.Trial, error) {
	if err := plan.validateColumns("--pivot", pass.pivots); err != nil {
		return nil, err
	}

	pivoted := false
	in := pivot.Input{Pivots: pass.pivots, Keys: pass.Keys, Decode: pass.Decode,
		SqlRoom: sql.MaxQueryBytes - columns.StreamBytes*(len(plan.Streams)+1)}
	for _, t := range plan.Drafts {
		in.SqlRoom -= columns.SqlBytes(t)
	}

	for _, s := range plan.Streams {
		result, err := pivot.Apply(s, t, in)
		if err != nil {
			return nil, err
		}
		pass.Add(result.Report...)
		for i, draft := range result.Drafts {
			*s.Drafts[i] = *draft
			pivoted = true
		}
		in.SqlRoom -= result.SqlBytes
	}

	maps.Copy(pass.Keys, pass.laterKeys)
	if !pivoted && len(pass.laterKeys) == 0 {
		return t, nil
	}

	for i, t := range plan.Drafts {
		if t.Pivot != nil {
			initial[i] = slices.Clone(t.Columns)
		}
	}
	return plan.Settle(pass, messages, now)
}

// splitKeys separates the user's keys into those that apply before and after the pivot. A key that omits the
// measurement name must wait, or all values would end up in one column.
func splitKeys(messages []recording.Message, opt Options) (now, later map[string][]string) {
	now = map[string][]string{}
	later = map[string][]string{}
	maps.Copy(now, opt.Keys)
	if len(now) == 0 {
		return now, later
	}

	opt.Settings, _ = splitSettings(opt.Settings, opt.Keys, opt.Pivots)
	opt.Keys = nil
	plan, err := inferPrepared(messages, opt)
	if err != nil { // the run with the user's keys reports the error
		return now, later
	}

	for _, s := range plan.Streams {
		if key, ok := now[s.Name]; ok && s.Pivoted() != nil && !slices.ContainsFunc(key, func(name string) bool {
			return !slices.ContainsFunc(s.Columns, func(c model.Column) bool { return c.Name == name })
		}) {
			later[s.Name] = key
			delete(now, s.Name)
		}
	}
	return now, later
}

// validateColumns rejects a flag that names an unknown stream or column.
func (plan *Plan) validateColumns(flag string, keyColumns map[string][]string) error {
	var names []string
	for _, s := range plan.Streams {
		if err := keys.HasColumns(s, keyColumns[s.Name]); err != nil {
			return errcode.Errorf(errcode.Invalid, "%s: %w", flag, err)
		}
		names = append(names, s.Name)
	}

	for _, name := range slices.Sorted(maps.Keys(keyColumns)) {
		if !slices.Contains(names, name) {
			return errcode.Errorf(errcode.Invalid, "%s: there is no stream `%s`. The streams are: %s",
				flag, prose.Clean(name, maxNameLength), prose.Clean(strings.Join(names, ", "), 400))
		}
	}
	return nil
}

// dropReserved drops line protocol measurements with reserved names, so that the others still get streams.
func dropReserved(t *model.Trial, pass *Pass) {
	for i, b := range slices.Backward(t.Batches) {
		if why := ddl.Reserved(strings.ToLower(b.Schema.Name)); why != "" && b.Schema.Name != decode.RejectedStream {
			pass.Note(model.ValueLost, "", "the line protocol measurement `%s` will be rejected, because Signalbox "+
				"reserves that name (%s). Rename the measurement at the sender",
				prose.Clean(b.Schema.Name, maxNameLength), why)
			t.Batches, t.At = slices.Delete(t.Batches, i, i+1), slices.Delete(t.At, i, i+1)
		}
	}
}

var errUnreadable = errors.New("none of the messages could be decoded")

// propagateKeys copies the keys of streams to their mappings, and reports whether a mapping changed.
func (plan *Plan) propagateKeys() (changed bool) {
	for _, s := range plan.Streams {
		for _, t := range s.Drafts {
			if t.Stream != "" && !s.Waits {
				changed = pivot.ApplyKey(t, s) || changed
			}
		}
	}
	for _, t := range plan.Drafts {
		changed = inheritKeys(t) || changed
	}
	return changed
}

// Settle runs the mappings on the messages and corrects their types and keys, until nothing changes or maxRounds is
// reached.
func (plan *Plan) Settle(pass *Pass, messages []recording.Message, now time.Time) (t *model.Trial, err error) {
	skipped := func(topic string) bool { _, d := topics.MatchTopic(topic); return d != nil && d.Skip != "" }
	// Keep the earliest error about --key, because later rounds lack the topic levels that are not keys.
	var keyErr error

	for range maxRounds {
		var mappings []decode.Mapping
		for _, t := range plan.Drafts {
			mappings = append(mappings, t.Mapping())
		}
		if t, err = trial.Decode(mappings, messages, now, skipped, pass.Schema); err != nil {
			return nil, err
		}

		if trial.WidenTypes(plan.Drafts, t.Faults) {
			continue
		}

		dropReserved(t, pass)
		unifyCase(t, pass)
		plan.Streams = streamsOf(plan.Drafts, t.Batches, pass.Keys, &pass.keyGuesses)
		keyErr = cmp.Or(keyErr, plan.validateColumns("--key", pass.Keys))
		if !plan.propagateKeys() {
			break
		}
	}

	// Only the last round decides whether --key is valid, because rows inherit their parents' keys in a later round.
	if err := plan.validateColumns("--key", pass.Keys); err != nil {
		return nil, cmp.Or(keyErr, err)
	}
	return t, nil
}

// Complete runs the mappings and the pipeline on the messages. It corrects the mappings where it can, and reports the
// remaining problems as findings.
func (plan *Plan) Complete(pass *Pass, messages []recording.Message, now time.Time) error {
	if len(plan.Drafts) == 0 {
		return errUnreadable
	}

	silences := slices.DeleteFunc(slices.Clone(pass.Settings), func(s model.Setting) bool { return !s.IsSilence() })
	// Silence timeouts belong to the alert rules, so they are not applied to the mappings.
	pass.Settings = slices.DeleteFunc(slices.Clone(pass.Settings), model.Setting.IsSilence)
	first, last := splitSettings(pass.Settings, pass.Keys, pass.laterKeys, pass.pivots)
	if err := plan.applySettings(pass, first); err != nil {
		return err
	}

	t, err := plan.refine(pass, messages, now)
	if err == nil && len(last) > 0 {
		t, err = plan.applyLateSettings(pass, last, messages, now)
	}
	if err = cmp.Or(err, plan.setSilences(silences)); err != nil {
		return err
	}

	plan.Losses = t.Losses
	for _, s := range plan.Streams {
		s.Uneven = s.Uneven || hasAnyTopic(s, plan.Options.Earlier)
	}
	plan.limitAverages()
	return plan.runChecks(pass, t)
}

// runChecks runs the pipeline on the readings, and then the checks.
func (plan *Plan) runChecks(pass *Pass, t *model.Trial) error {
	// Collect the readings first, because running the pipeline changes the batches.
	readings := make([]*model.Readings, len(plan.Streams))
	for i, s := range plan.Streams {
		readings[i] = s.Readings(t.Batches)
		s.Late = alerts.Lateness(s, readings[i], t.At)
	}

	plan.Findings = slices.Concat(slices.DeleteFunc(pass.Report, plan.isResolvedBySetting), pass.Clock.Report)
	if err := plan.RunPipeline(t); err != nil {
		return err
	}

	plan.Integers = map[string][]check.Observation{}
	plan.Constants = map[string][]check.Observation{}
	for i, s := range plan.Streams {
		e := readings[i]
		_, userKey := pass.Keys[s.Name]
		list, err := check.Run(&check.Input{Stream: s, Readings: e, Engine: plan.Engine, Faults: t.Faults,
			Unreadable: pass.Clock.Unreadable, UserKey: userKey})
		if err != nil {
			return err
		}

		plan.Guesses = append(plan.Guesses, check.GuessedPivot(s)...)
		if !userKey {
			plan.Guesses = append(plan.Guesses, check.GuessedKeys(s, e)...)
			plan.Findings.Add(pass.keyGuesses.Findings(s)...)
		}
		plan.Findings.Add(list...)
		plan.Integers[s.Name], plan.Constants[s.Name] = check.Integers(s, e), check.Constants(s, e)
	}

	plan.Guesses = check.MergeGuesses(slices.Concat(plan.Guesses, check.GuessedLevels(plan.Drafts),
		check.GuessedOnly(plan.Streams)))
	slices.SortStableFunc(plan.Findings, check.BySeverity)
	return nil
}

// isResolvedBySetting reports whether one of the user's settings resolves a finding. Stages make some findings before
// the settings are applied.
func (plan *Plan) isResolvedBySetting(found model.Finding) bool {
	settings := model.SettingList(plan.Options.Settings)
	hasZone := slices.ContainsFunc(plan.Drafts, func(t *model.Draft) bool {
		return t.Stream == found.Stream && t.Time.Zone != ""
	})
	timeIsSet := settings.Says(found.Stream, model.TimeColumn, "from")
	switch {
	case found.Check == model.TimeField:
		return timeIsSet
	case found.Check == model.TimeZone && timeIsSet && !hasZone:
		return true
	case found.Fix == nil:
		return found.Check == model.TimeZone && settings.Says(found.Stream, model.TimeColumn, "zone")
	}
	return slices.ContainsFunc(settings, func(s model.Setting) bool {
		return overrideSubject(s.Override()) == overrideSubject(found.Fix[0])
	})
}

// RunPipeline feeds the readings to the pipeline and reports rejections as findings.
func (plan *Plan) RunPipeline(t *model.Trial) error {
	eng, refused, err := trial.Run(t, plan.Options.Engine,
		ddl.Change{SQL: []ddl.File{{Name: "pipeline.sql", Text: plan.PipelineSQL()}},
			Rules: []ddl.File{{Name: "rules.yaml", Text: plan.RulesYAML()}}})
	if err != nil {
		return err
	}
	plan.Engine = eng

	reasons := map[string]int{}
	for _, r := range refused {
		reasons[r.Reason]++
		if reasons[r.Reason] == 1 {
			plan.Findings.Note(model.ValueLost, r.Stream, "stream `%s`: the generated pipeline rejects some readings, "+
				"with reason %s (%s). To store them, correct the device, or the stream in pipeline.sql",
				r.Stream, r.Reason, r.Detail)
		}
	}
	return nil
}

// maxRounds limits how often Settle runs and corrects the mappings.
const maxRounds = 5

// overrideSubject returns what an override decides: its flag, and its value up to the equals sign.
func overrideSubject(o model.Override) string {
	about, _, _ := strings.Cut(o.Value, "=")
	return o.Flag + " " + about
}

// inheritKeys adds the keys of enclosing objects to nested rows, and reports whether it added any.
func inheritKeys(t *model.Draft) (changed bool) {
	for p := t.Parent; p != nil; p = p.Parent {
		for _, s := range p.Sources {
			at := slices.IndexFunc(p.Columns, func(c model.Column) bool {
				return c.Key && c.From == s.From && len(c.Stats.Distinct) > 1
			})
			from := t.PathToParent(s)
			if at < 0 || from == "" ||
				slices.ContainsFunc(t.MappedColumns(), func(c model.Column) bool { return c.From == from }) {
				continue
			}

			c := p.Columns[at]
			for c.From = from; slices.ContainsFunc(t.MappedColumns(), func(o model.Column) bool {
				return o.Name == c.Name
			}); {
				c.Name = "outer_" + c.Name
			}
			t.Columns = append(t.Columns, c)
			changed = true
		}
	}
	return changed
}

func hasAnyTopic(s *model.Stream, topics map[string]bool) bool {
	return len(topics) > 0 && slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
		return slices.ContainsFunc(t.Samples, func(m payload.Sample) bool { return topics[m.Topic] })
	})
}

// setSilences applies the user's silence timeouts.
func (plan *Plan) setSilences(list []model.Setting) error {
	for _, setting := range list {
		at := slices.IndexFunc(plan.Streams, func(s *model.Stream) bool { return s.Name == setting.Stream })
		if at < 0 {
			return plan.validateColumns(setting.String(), map[string][]string{setting.Stream: nil})
		}
		plan.Streams[at].UserSilence, _ = parseSilence(setting.Value) // validated by ParseSetting
	}
	return nil
}

// unifyCase renames line protocol tags and fields that differ only in case to the first spelling seen, because SQL has
// one column for them. If a line has both, the second is dropped, as in the core.
func unifyCase(t *model.Trial, pass *Pass) {
	first := map[string]string{}
	for i, b := range t.Batches {
		out := &column.Batch{Schema: &column.Schema{Name: b.Schema.Name}, Len: b.Len}
		has := map[string]bool{}
		for j, f := range b.Schema.Fields {
			key := strings.ToLower(b.Schema.Name + " " + f.Name)
			first[key] = cmp.Or(first[key], f.Name)

			if first[key] != f.Name {
				pass.Note(model.ValueLost, b.Schema.Name, "stream `%s`: the fields `%s` and `%s` differ only in case, "+
					"and a stream has one column for both. Values of `%[3]s` may be lost. Rename that field at "+
					"the sender",
					prose.Clean(b.Schema.Name, maxNameLength), prose.Clean(first[key], maxNameLength),
					prose.Clean(f.Name, maxNameLength))
				t.Batches[i] = out
			}

			if j == b.Schema.Time {
				out.Schema.Time = len(out.Cols)
			}
			f.Name = first[key]
			if !has[key] {
				has[key] = true
				out.Schema.Fields = append(out.Schema.Fields, f)
				out.Cols = append(out.Cols, b.Cols[j])
			}
		}
	}
}

// limitAverages generates fewer averages if pipeline.sql would exceed the query size limit.
func (plan *Plan) limitAverages() {
	long := len(plan.PipelineSQL()) > sql.MaxQueryBytes
	for _, s := range plan.Streams {
		s.FewMeans = long
	}
}
