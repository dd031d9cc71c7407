package extend

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/columns"
	"signalbox/cmd/signalbox/discover/internal/infer"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/render"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/trial"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/internal/atomicfile"
	"signalbox/internal/errcode"
)

// Devices of one kind may use several topics and be updated one by one. A field that they gain goes into one stream,
// however many runs of --add that takes.

// Addition is a pending change to a folder. It preserves what users wrote: new mappings are appended to edge.yaml,
// unless a broader one would shadow them, and everything else goes into new files.
type Addition struct {
	Mappings []decode.Mapping // the old ones and the new ones

	folder string
	edge   *EdgeText
	files  []string // new files, as alternating names and contents
}

// Add prepares the changes for moved devices and new plans. Each plan gets its own files.
func (h Folder) Add(moves Moves, found ...*infer.Plan) (*Addition, error) {
	edge, err := readEdge(h.EdgeFile, h.Mappings)
	if err != nil {
		return nil, err
	}

	pages := h.Pages
	streams := model.DeclaredStreams(h.Files)
	existing := slices.Collect(maps.Keys(streams))
	a := &Addition{folder: h.Dir, edge: edge, Mappings: slices.Clone(h.Mappings)}
	drafts := slices.Clone(moves.drafts)

	for _, r := range moves.renames {
		if err := edge.applyRename(r); err != nil {
			return nil, err
		}
		r.apply(a.Mappings)
	}

	for _, plan := range found {
		drafts = append(drafts, plan.Drafts...)
		plan.Streams = slices.DeleteFunc(plan.Streams, func(s *model.Stream) bool {
			return slices.Contains(existing, strings.ToLower(s.Name))
		})
		if len(plan.Streams) == 0 {
			continue // the plan's mappings only fill existing streams
		}

		for _, s := range plan.Streams {
			existing = append(existing, strings.ToLower(s.Name))
		}

		name := h.freeName(plan.Streams[0].Name)
		plan.Group = name
		a.files = append(a.files, name+".sql", plan.PipelineSQL(), name+"-rules.yaml", plan.RulesYAML())
		for i, page := range splitPages(plan) {
			if i > 0 {
				name = h.freeName(page.Streams[0].Name)
			}
			// The first page in alphabetical order is the overview, so new pages must sort after the existing ones.
			if len(pages) > 0 {
				page.Page = slices.Max(pages) + "-" + name
			} else {
				pages = []string{h.DefaultPage}
			}
			a.files = append(a.files, name+"-page.yaml", page.PageYAML())
		}
	}

	slices.SortStableFunc(drafts, func(x, y *model.Draft) int { return columns.CompareTopics(x.Levels, y.Levels) })
	var lines []string
	var places []int
	for _, t := range drafts {
		var b strings.Builder
		render.WriteMapping(t, &b)
		at := insertIndex(t.Mapping(), a.Mappings)
		lines = append(lines, b.String())
		places = append(places, at)
		a.Mappings = slices.Insert(a.Mappings, at, t.Mapping())
	}

	if _, err := decode.New(a.Mappings); err != nil {
		return nil, fmt.Errorf("%s was not changed, because the new mappings below conflict with the existing ones: "+
			"%w\n\n%s",
			model.EdgeFile, err, strings.Join(lines, ""))
	}

	for i := range lines {
		if !edge.Insert(places[i], lines[i]) {
			return nil, errcode.Errorf(errcode.Invalid, "--add cannot edit %s, because it has no `mappings` list "+
				"with one \"- topic:\" entry per mapping. Add the new mappings by hand:\n\nmappings:\n%s",
				model.EdgeFile, strings.Join(lines, ""))
		}
	}

	return a, nil
}

// freeName returns an unused base name for a stream's files.
func (h Folder) freeName(stream string) string {
	name := stream
	for n := 2; exists(h.Dir, name+".sql") || exists(h.Dir, name+"-rules.yaml") || exists(h.Dir, name+"-page.yaml"); n++ {
		name = fmt.Sprintf("%s-%d", stream, n)
	}
	return name
}

// splitPages distributes streams over pages. A page has one threshold per column name, which an oven and a fridge
// cannot share.
func splitPages(plan *infer.Plan) []*render.Input {
	out := []*render.Input{{}}
	taken := map[string]bool{}
	for _, s := range plan.Streams {
		main := s.MainValue()
		if main != nil && taken[main.Name] {
			out = append(out, &render.Input{Streams: []*model.Stream{s}})
			continue
		}

		out[0].Streams = append(out[0].Streams, s)
		if main != nil {
			taken[main.Name] = true
		}
	}
	return out
}

// insertIndex returns the position for a new mapping: before the first one that would shadow it, or else the end.
func insertIndex(m decode.Mapping, among []decode.Mapping) int {
	// Only the topics matter here, so the rest of the mapping is a placeholder.
	text := func(topic string) decode.Mapping {
		return decode.Mapping{Topic: topic, Format: "text", Stream: "s", Columns: []decode.Column{{Name: "v", From: "$"}}}
	}
	for i, o := range among {
		if _, err := decode.New([]decode.Mapping{text(o.Topic), text(m.Topic)}); err != nil {
			return i
		}
	}
	return len(among)
}

func exists(folder, name string) bool {
	_, err := os.Stat(filepath.Join(folder, name))
	return err == nil
}

// Show prints what would change.
func (a *Addition) Show(w io.Writer) {
	if a.edge.diff != "" {
		fmt.Fprintf(w, "\nChanges to %s:\n%s", filepath.Base(a.edge.path), a.edge.diff)
	}

	var names []string
	for i := 0; i < len(a.files); i += 2 {
		names = append(names, a.files[i])
	}
	fmt.Fprintln(w)
	if last := len(names) - 1; last > 0 {
		fmt.Fprintf(w, "New files: %s and %s. ", strings.Join(names[:last], ", "), names[last])
	}
	fmt.Fprintln(w, "No other files are changed.")

	if rules := slices.DeleteFunc(names, func(name string) bool {
		return !strings.HasSuffix(name, "-rules.yaml")
	}); len(rules) > 0 {
		fmt.Fprintf(w, "Your existing thresholds do not apply to new streams. Set thresholds for the new streams "+
			"in %s.\n",
			strings.Join(rules, " and "))
	}
}

// Write applies the change. edge.yaml is written last, because a running instance needs the streams first.
func (a *Addition) Write() error {
	if err := a.edge.checkUnchanged(); err != nil {
		return err
	}
	for i := 0; i < len(a.files); i += 2 {
		if err := atomicfile.Write(filepath.Join(a.folder, a.files[i]), []byte(a.files[i+1]), 0o644); err != nil {
			return err
		}
	}
	return a.edge.write()
}

var createStatement = regexp.MustCompile("(?i)\\bCREATE\\s+(?:OR\\s+\\w+\\s+)?(?:STREAMING\\s+TABLE|STREAM|TABLE)\\s+(?:IF\\s+NOT\\s+EXISTS\\s+)?[`\"]?([^\\s`\"(]+)")

// Declared lists the names that the folder's SQL files declare.
func (h Folder) Declared() (out []string) {
	for _, f := range h.Files {
		if model.IsSQL(f) {
			for _, m := range createStatement.FindAllStringSubmatch(f.Text, -1) {
				out = append(out, m[1])
			}
		}
	}
	return out
}

// AddOptions configure the search for changes to existing streams, which need the user's consent.
type AddOptions struct {
	infer.Options
	Ask func(question, defaultAnswer string) string // nil without a terminal
}

// sameMessageKind reports mappings that share their stream, their rows and a non-key payload column.
func sameMessageKind(x, y *decode.Mapping, key []decode.Column) bool {
	return x.Stream == y.Stream && x.Rows == y.Rows && slices.ContainsFunc(x.Columns, func(c decode.Column) bool {
		same := func(o decode.Column) bool { return strings.EqualFold(o.Name, c.Name) }
		return isFromPayload(c) && !slices.ContainsFunc(key, same) && slices.ContainsFunc(y.Columns, same)
	})
}

// assignStream chooses a new field's stream: the one that already reads it from another topic, or else a new one,
// ending in _more for known devices and _other for the rest. streams holds the new streams so far.
func (h Folder) assignStream(pass *infer.Pass, old *decode.Mapping, m *traits.NewField, samples []payload.Sample,
	keys map[string][]string, streams map[string]string) {
	key := keyOfMapping(old, keys)
	finds := func(c decode.Column) bool { finds, _ := tryColumn(m, c, old, samples, pass.Now); return finds }
	// A topic that all devices share does not identify one, so the messages must also have the key.
	if m.Known {
		m.Known = len(key) == 0 || slices.ContainsFunc(key, isFromTopic) || slices.ContainsFunc(key, finds)
	}

	suffix := "_more"
	other := "_other"
	if !m.Known {
		suffix, other = other, suffix
	}

	isSameKind := func(o decode.Mapping) bool { return sameMessageKind(old, &o, key) }
	for i := range h.Mappings {
		o := &h.Mappings[i]
		at := slices.IndexFunc(o.Columns, func(c decode.Column) bool {
			return len(c.When) == 0 && (c.From == m.From || slices.Contains(traits.PathsOf(c), m.From))
		})
		if at < 0 || o.Rows != old.Rows ||
			!slices.ContainsFunc(h.Mappings, func(k decode.Mapping) bool { return k.Topic == o.Topic && isSameKind(k) }) {
			continue
		}

		c := o.Columns[at]
		c.Required, c.Type = false, cmp.Or(strings.ToUpper(c.Type), "STRING")
		// A second mapping into the same stream would make two readings of each message.
		if o.Stream == old.Stream {
			pass.Note(model.AlertCoverage, "", "stream `%s`: the field `%[3]s` is stored in column `%[2]s` for topic "+
				"`%[4]s`, but not for topic `%[5]s`, which now sends it too. If it is the same measurement, copy "+
				"that column to the mapping of `%[5]s` in edge.yaml, so that your alerts see it",
				old.Stream, c.Name, prose.Clean(m.From, 60), prose.Clean(o.Topic, 80), prose.Clean(old.Topic, 80))
		} else if _, fits := tryColumn(m, c, old, samples, pass.Now); fits &&
			!strings.Contains(strings.TrimPrefix(o.Stream, vocab.Snake(old.Stream)), other) &&
			slices.Equal(namesOf(key), namesOf(keyOfMapping(o, keys))) {
			m.Stream = o.Stream
			m.Like = &c
			return
		}
	}

	first := old.Columns
	if i := slices.IndexFunc(h.Mappings, isSameKind); i >= 0 {
		first = h.Mappings[i].Columns
	}
	kind := fmt.Sprint(old.Stream, suffix, old.Rows, first)
	if streams[kind] == "" {
		streams[kind] = pass.Unique(strings.TrimSuffix(vocab.Snake(old.Stream), suffix) + suffix)
	}
	m.Stream = streams[kind]
}

func namesOf(columns []decode.Column) (out []string) {
	for _, c := range columns {
		out = append(out, strings.ToLower(c.Name))
	}
	return slices.Sorted(slices.Values(out))
}

// tryColumn decodes the messages that have field m with column c. It reports whether c finds values, and whether all
// fit its type.
func tryColumn(m *traits.NewField, c decode.Column, old *decode.Mapping, samples []payload.Sample,
	now time.Time) (finds, fits bool) {
	with := *old
	with.Columns = []decode.Column{c}
	with.Time = decode.Time{From: "received"}
	with.Where = ""

	var messages []recording.Message
	for _, i := range slices.Compact(slices.Clone(m.In)) {
		messages = append(messages, *samples[i].Message)
	}

	tried, err := trial.Decode([]decode.Mapping{with}, messages, now, func(string) bool { return false }, nil)
	if err != nil {
		return false, false
	}
	return len(tried.Batches) > 0,
		!slices.ContainsFunc(tried.Faults, func(f decode.Fault) bool { return f.Reason == decode.WrongType })
}
