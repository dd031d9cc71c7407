package infer

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/alerts"
	"signalbox/edge/discover/internal/check"
	"signalbox/edge/discover/internal/columns"
	"signalbox/edge/discover/internal/keys"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/pivot"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/topics"
	"signalbox/edge/discover/internal/trial"
	"signalbox/edge/discover/internal/units"
	"signalbox/edge/recording"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/errcode"
	"signalbox/engine/sql"
)

// refine settles the mappings, and again after pivots and scales have changed them.
func (f *Plan) refine(a *Pass, messages []recording.Message, now time.Time) (*model.Trial, error) {
	var first [][]model.Column
	for _, t := range f.Drafts {
		first = append(first, slices.Clone(t.Columns))
	}
	t, err := f.Settle(a, messages, now)
	if err != nil {
		return nil, err
	}
	if t, err = f.applyPivots(a, t, first, messages, now); err != nil {
		return nil, err
	}
	changed := false
	for _, s := range f.Streams {
		scaled := units.ChooseScaling(s, s.Readings(t.Batches), a.Settings)
		a.Add(scaled.Report...)
		for i, draft := range f.Drafts {
			if draft.Stream == s.Name {
				list, differs := scaled.ApplyTo(first[i])
				first[i], changed = list, changed || differs
			}
		}
	}
	if !changed {
		return t, nil
	}
	for i, t := range f.Drafts {
		t.Columns = first[i]
	}
	return f.Settle(a, messages, now)
}

// applyPivots gives columns to names that say what is measured, and settles the mappings again. first are the columns
// from which a later try begins.
func (f *Plan) applyPivots(a *Pass, t *model.Trial, first [][]model.Column, messages []recording.Message,
	now time.Time) (*model.Trial, error) {
	if err := f.validateColumns("--pivot", a.pivots); err != nil {
		return nil, err
	}
	some := false
	in := pivot.Input{Pivots: a.pivots, Keys: a.Keys, Decode: a.Decode,
		SqlRoom: sql.MaxQueryBytes - columns.StreamBytes*(len(f.Streams)+1)}
	for _, t := range f.Drafts {
		in.SqlRoom -= columns.SqlBytes(t)
	}
	for _, s := range f.Streams {
		result, err := pivot.Apply(s, t, in)
		if err != nil {
			return nil, err
		}
		a.Add(result.Report...)
		for i, draft := range result.Drafts {
			*s.Drafts[i], some = *draft, true
		}
		in.SqlRoom -= result.SqlBytes
	}
	if maps.Copy(a.Keys, a.laterKeys); !some && len(a.laterKeys) == 0 {
		return t, nil
	}
	for i, t := range f.Drafts {
		if t.Pivot != nil {
			first[i] = slices.Clone(t.Columns)
		}
	}
	return f.Settle(a, messages, now)
}

// splitKeys parts the keys that the user has said. One without the names of measurements counts after these have got
// their columns: before that it would put all values into one.
func splitKeys(messages []recording.Message, opt Options) (now, later map[string][]string) {
	now, later = map[string][]string{}, map[string][]string{}
	if maps.Copy(now, opt.Keys); len(now) == 0 {
		return now, later
	}
	opt.Settings, _ = splitSettings(opt.Settings, opt.Keys, opt.Pivots)
	opt.Keys = nil
	f, err := inferPrepared(messages, opt)
	if err != nil { // the search with the keys says it
		return now, later
	}
	for _, s := range f.Streams {
		if key, said := now[s.Name]; said && s.Pivoted() != nil && !slices.ContainsFunc(key, func(name string) bool {
			return !slices.ContainsFunc(s.Columns, func(c model.Column) bool { return c.Name == name })
		}) {
			later[s.Name] = key
			delete(now, s.Name)
		}
	}
	return now, later
}

// validateColumns says which stream or column of a flag is not there.
func (f *Plan) validateColumns(flag string, keyColumns map[string][]string) error {
	var names []string
	for _, s := range f.Streams {
		if err := keys.HasColumns(s, keyColumns[s.Name]); err != nil {
			return errcode.Errorf(errcode.Invalid, "%s: %w", flag, err)
		}
		names = append(names, s.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(keyColumns)) {
		if !slices.Contains(names, name) {
			return errcode.Errorf(errcode.Invalid, "%s: there is no stream %s. There are %s",
				flag, prose.Clean(name, 60), prose.Clean(strings.Join(names, ", "), 400))
		}
	}
	return nil
}

// withoutReserved leaves out lines that name a stream as none may be called, so that the others get their files.
func withoutReserved(t *model.Trial, a *Pass) {
	for i, b := range slices.Backward(t.Batches) {
		if why := ddl.Reserved(strings.ToLower(b.Schema.Name)); why != "" && b.Schema.Name != decode.RejectedStream {
			a.Note(model.ValueLost, "", "lines of the measurement %s get no stream, and will be refused: %s. Let the "+
				"sender call it otherwise", prose.Clean(b.Schema.Name, 60), why)
			t.Batches, t.At = slices.Delete(t.Batches, i, i+1), slices.Delete(t.At, i, i+1)
		}
	}
}

var errNothing = errors.New("no message can be read")

// propagateKeys gives the mappings the keys of their streams, and reports whether they read anything else then.
func (f *Plan) propagateKeys() (changed bool) {
	for _, s := range f.Streams {
		for _, t := range s.Drafts {
			changed = t.Stream != "" && !s.Waits && pivot.ApplyKey(t, s) || changed
		}
	}
	for _, t := range f.Drafts {
		changed = inheritKeys(t) || changed
	}
	return changed
}

// Settle tries the mappings on the messages until their types and keys fit.
func (f *Plan) Settle(a *Pass, messages []recording.Message, now time.Time) (t *model.Trial, err error) {
	skipped := func(topic string) bool { _, d := topics.MatchTopic(topic); return d != nil && d.Skip != "" }
	var unknown error // of the first try: later ones lack the levels of topics that are no keys
	for range maxRounds {
		var maps []decode.Mapping
		for _, t := range f.Drafts {
			maps = append(maps, t.Mapping())
		}
		if t, err = trial.Decode(maps, messages, now, skipped, a.Schema); err != nil {
			return nil, err
		}
		if trial.WidenTypes(f.Drafts, t.Faults) {
			continue
		}
		withoutReserved(t, a)
		inOneSpelling(t, a)
		f.Streams = streamsOf(f.Drafts, t.Batches, a.Keys, &a.keyGuesses)
		if unknown = cmp.Or(unknown, f.validateColumns("--key", a.Keys)); !f.propagateKeys() {
			break
		}
	}
	if err := f.validateColumns("--key", a.Keys); err != nil { // rows get the keys around them in a later try
		return nil, cmp.Or(unknown, err)
	}
	return t, nil
}

// Complete tries the mappings and the pipeline on the messages. What does not fit is fixed where that is possible.
func (f *Plan) Complete(a *Pass, messages []recording.Message, now time.Time) error {
	if len(f.Drafts) == 0 {
		return errNothing
	}
	silences := slices.DeleteFunc(slices.Clone(a.Settings), func(s model.Setting) bool { return !s.IsSilence() })
	a.Settings = slices.DeleteFunc(slices.Clone(a.Settings), model.Setting.IsSilence) // no mapping has them
	first, last := splitSettings(a.Settings, a.Keys, a.laterKeys, a.pivots)
	if err := f.applySettings(a, first); err != nil {
		return err
	}
	t, err := f.refine(a, messages, now)
	if err == nil && len(last) > 0 {
		t, err = f.setLast(a, last, messages, now)
	}
	if err = cmp.Or(err, f.setSilences(silences)); err != nil {
		return err
	}
	f.Losses = t.Losses
	for _, s := range f.Streams {
		s.Uneven = s.Uneven || hasAnyOf(s, f.Options.Earlier)
	}
	f.fitMeans()
	return f.review(a, t)
}

// review runs the pipeline on the readings, and then the checks.
func (f *Plan) review(a *Pass, t *model.Trial) error {
	readings := make([]*model.Readings, len(f.Streams)) // before the run, which changes the batches
	for i, s := range f.Streams {
		readings[i] = s.Readings(t.Batches)
		s.Late = alerts.Lateness(s, readings[i], t.At)
	}
	f.Findings = slices.Concat(slices.DeleteFunc(a.Report, f.isAnswered), a.Clock.Report)
	if err := f.RunPipeline(t); err != nil {
		return err
	}
	f.Integers, f.Constants = map[string][]check.Observation{}, map[string][]check.Observation{}
	for i, s := range f.Streams {
		e := readings[i]
		_, userKey := a.Keys[s.Name]
		list, err := check.Run(&check.Input{Stream: s, Readings: e, Engine: f.Engine, Faults: t.Faults,
			Unreadable: a.Clock.Unreadable, UserKey: userKey})
		if err != nil {
			return err
		}
		f.Guesses = append(f.Guesses, check.GuessedPivot(s)...)
		if !userKey {
			f.Guesses = append(f.Guesses, check.GuessedKeys(s, e)...)
			f.Findings.Add(a.keyGuesses.Findings(s)...)
		}
		f.Findings.Add(list...)
		f.Integers[s.Name], f.Constants[s.Name] = check.Integers(s, e), check.Constants(s, e)
	}
	f.Guesses = check.MergeGuesses(slices.Concat(f.Guesses, check.GuessedLevels(f.Drafts), check.GuessedOnly(f.Streams)))
	slices.SortStableFunc(f.Findings, check.BySeverity)
	return nil
}

// isAnswered reports a finding that a stage made before the settings were applied, and that one of them settles.
func (f *Plan) isAnswered(found model.Finding) bool {
	settings := model.SettingList(f.Options.Settings)
	hasZone := slices.ContainsFunc(f.Drafts, func(t *model.Draft) bool {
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
		return subject(s.Override()) == subject(found.Fix[0])
	})
}

// RunPipeline gives the readings to the pipeline, and names what it refuses.
func (f *Plan) RunPipeline(t *model.Trial) error {
	eng, refused, err := trial.Run(t, f.Options.Engine,
		ddl.Change{SQL: []ddl.File{{Name: "pipeline.sql", Text: f.PipelineSQL()}},
			Rules: []ddl.File{{Name: "rules.yaml", Text: f.RulesYAML()}}})
	if err != nil {
		return err
	}
	f.Engine = eng
	reasons := map[string]int{}
	for _, r := range refused {
		reasons[r.Reason]++
		if reasons[r.Reason] == 1 {
			f.Findings.Note(model.ValueLost, r.Stream, "%s: the pipeline refuses some readings (%s): %s",
				r.Stream, r.Reason, r.Detail)
		}
	}
	return nil
}

const maxRounds = 5 // of trying the mappings and correcting them

// subject is what an override decides: the flag and its value up to the equals sign.
func subject(o model.Override) string {
	about, _, _ := strings.Cut(o.Value, "=")
	return o.Flag + " " + about
}

// inheritKeys gives rows the keys that were found in what stands around them, and reports whether one was missing.
func inheritKeys(t *model.Draft) (changed bool) {
	for p := t.Parent; p != nil; p = p.Parent {
		for _, s := range p.Sources {
			at, from := slices.IndexFunc(p.Columns, func(c model.Column) bool {
				return c.Key && c.From == s.From && len(c.Stats.Distinct) > 1
			}), t.PathToParent(s)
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
			t.Columns, changed = append(t.Columns, c), true
		}
	}
	return changed
}

func hasAnyOf(s *model.Stream, topics map[string]bool) bool {
	return len(topics) > 0 && slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
		return slices.ContainsFunc(t.Samples, func(m payload.Sample) bool { return topics[m.Topic] })
	})
}

// setSilences gives the streams what was said.
func (f *Plan) setSilences(list []model.Setting) error {
	for _, said := range list {
		at := slices.IndexFunc(f.Streams, func(s *model.Stream) bool { return s.Name == said.Stream })
		if at < 0 {
			return f.validateColumns(said.String(), map[string][]string{said.Stream: nil})
		}
		f.Streams[at].UserSilence, _ = silenceOf(said.Value) // ParseSetting has tried it
	}
	return nil
}

// inOneSpelling gives the tags and fields of line protocol that differ only in their capitals the first name: SQL has
// one column for them. Of two in one line, the second is left out, as the core will do.
func inOneSpelling(t *model.Trial, a *Pass) {
	first := map[string]string{}
	for i, b := range t.Batches {
		out, has := &column.Batch{Schema: &column.Schema{Name: b.Schema.Name}, Len: b.Len}, map[string]bool{}
		for j, f := range b.Schema.Fields {
			key := strings.ToLower(b.Schema.Name + " " + f.Name)
			if first[key] = cmp.Or(first[key], f.Name); first[key] != f.Name {
				a.Note(model.ValueLost, b.Schema.Name, "%s: %s and %s differ only in their capitals, and a stream "+
					"has one column for both. Values of %[3]s may be lost: let the sender call it otherwise",
					prose.Clean(b.Schema.Name, 60), prose.Clean(first[key], 60), prose.Clean(f.Name, 60))
				t.Batches[i] = out
			}
			if j == b.Schema.Time {
				out.Schema.Time = len(out.Cols)
			}
			if f.Name = first[key]; !has[key] {
				has[key], out.Schema.Fields, out.Cols = true, append(out.Schema.Fields, f), append(out.Cols, b.Cols[j])
			}
		}
	}
}

// fitMeans chooses between the two.
func (f *Plan) fitMeans() {
	long := len(f.PipelineSQL()) > sql.MaxQueryBytes
	for _, s := range f.Streams {
		s.FewMeans = long
	}
}
