package discover

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/folder"
	"signalbox/core/document"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/ddl"
	"signalbox/engine/errcode"
	"signalbox/raftstore/atomicfile"
)

// Addition is what a folder needs to read more messages. What people wrote in it stays as it is: mappings come behind theirs in
// edge.yaml, unless a wider one would take their messages, and everything else into files of its own.
type Addition struct {
	Mappings []decode.Mapping // the old ones and the new ones

	folder string
	edge   *edgeText
	files  []string // that are new: name, text, name, text
}

const edgeFile = "edge.yaml"

// Add prepares the addition of moved devices, and of findings. Each of these gets its own files.
func (h Have) Add(moves Moves, found ...*Findings) (*Addition, error) {
	edge, err := readEdge(h.Folder, h.Mappings)
	if err != nil {
		return nil, err
	}
	pages, err := pagesOf(h.Folder)
	if err != nil {
		return nil, err
	}
	streams, err := declaredStreams(h.Folder)
	if err != nil {
		return nil, err
	}
	there := slices.Collect(maps.Keys(streams))
	a, tables := &Addition{folder: h.Folder, edge: edge, Mappings: slices.Clone(h.Mappings)}, slices.Clone(moves.tables)
	for _, r := range moves.renames {
		if err := edge.change(r); err != nil {
			return nil, err
		}
		r.in(a.Mappings)
	}
	for _, f := range found {
		tables = append(tables, f.tables...)
		if f.streams = slices.DeleteFunc(f.streams, func(s *stream) bool { return slices.Contains(there, strings.ToLower(s.name)) }); len(f.streams) == 0 {
			continue // its mappings fill streams that are there
		}
		for _, s := range f.streams {
			there = append(there, strings.ToLower(s.name))
		}
		name := h.freeName(f.streams[0].name)
		f.group = name
		a.files = append(a.files, name+".sql", f.pipelineSQL(), name+"-rules.yaml", f.rulesYAML())
		for i, page := range f.byLimits() {
			if i > 0 {
				name = h.freeName(page.streams[0].name)
			}
			if len(pages) > 0 { // the first by name is the overview, and stays it
				page.page = slices.Max(pages) + "-" + name
			} else {
				pages = []string{document.DefaultName}
			}
			a.files = append(a.files, name+"-page.yaml", page.pageYAML())
		}
	}
	slices.SortStableFunc(tables, func(x, y *table) int { return order(x.levels, y.levels) })
	var lines []string
	var places []int
	for _, t := range tables {
		var b strings.Builder
		t.yaml(&b)
		at := placeOf(t.mapping(), a.Mappings)
		lines, places, a.Mappings = append(lines, b.String()), append(places, at), slices.Insert(a.Mappings, at, t.mapping())
	}
	if _, err := decode.New(a.Mappings); err != nil {
		return nil, fmt.Errorf("%s would not work with these mappings beside yours: %w\n\n%s", edgeFile, err, strings.Join(lines, ""))
	}
	for i := range lines {
		if !edge.insert(places[i], lines[i]) {
			return nil, errcode.Errorf(errcode.Invalid, "%s has no list of mappings with a line for each. Write it like this, and add these:\n\nmappings:\n%s", edgeFile, strings.Join(lines, ""))
		}
	}
	return a, nil
}

// freeName is how the new files of a stream begin.
func (h Have) freeName(stream string) string {
	name := stream
	for n := 2; exists(h.Folder, name+".sql") || exists(h.Folder, name+"-rules.yaml") || exists(h.Folder, name+"-page.yaml"); n++ {
		name = fmt.Sprintf("%s-%d", stream, n)
	}
	return name
}

// byLimits parts the streams into pages. A page has one limit for each name of a column, and an oven needs another than a fridge.
func (f *Findings) byLimits() []*layout {
	out, taken := []*layout{{}}, map[string]bool{}
	for _, s := range f.streams {
		main := s.main()
		if main != nil && taken[main.Name] {
			out = append(out, &layout{streams: []*stream{s}})
			continue
		}
		if out[0].streams = append(out[0].streams, s); main != nil {
			taken[main.Name] = true
		}
	}
	return out
}

// placeOf is the place of a new mapping: before the first one that would take all its messages, or else the end.
func placeOf(m decode.Mapping, among []decode.Mapping) int {
	text := func(topic string) decode.Mapping { // only the topics count here
		return decode.Mapping{Topic: topic, Format: "text", Stream: "s", Columns: []decode.Column{{Name: "v", From: "$"}}}
	}
	for i, o := range among {
		if _, err := decode.New([]decode.Mapping{text(o.Topic), text(m.Topic)}); err != nil {
			return i
		}
	}
	return len(among)
}

// Streams are the names of the streams that were found.
func (f *Findings) Streams() (out []string) {
	for _, s := range f.streams {
		out = append(out, s.name)
	}
	return out
}

func exists(folder, name string) bool {
	_, err := os.Stat(filepath.Join(folder, name))
	return err == nil
}

// Show prints what would change.
func (a *Addition) Show(w io.Writer) {
	if a.edge.shown != "" {
		fmt.Fprintf(w, "\n%s gets:\n%s", filepath.Base(a.edge.path), a.edge.shown)
	}
	var names []string
	for i := 0; i < len(a.files); i += 2 {
		names = append(names, a.files[i])
	}
	fmt.Fprintln(w)
	if last := len(names) - 1; last > 0 {
		fmt.Fprintf(w, "New files: %s and %s. ", strings.Join(names[:last], ", "), names[last])
	}
	fmt.Fprintln(w, "Nothing else changes.")
	if rules := slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, "-rules.yaml") }); len(rules) > 0 {
		fmt.Fprintf(w, "Your limits do not count for a new stream: set its own in %s.\n", strings.Join(rules, " and "))
	}
}

// Write makes the change. edge.yaml is the last file: what runs the folder needs the streams first.
func (a *Addition) Write() error {
	if err := a.edge.unchanged(); err != nil {
		return err
	}
	for i := 0; i < len(a.files); i += 2 {
		if err := atomicfile.Write(filepath.Join(a.folder, a.files[i]), []byte(a.files[i+1]), 0o644); err != nil {
			return err
		}
	}
	return a.edge.write()
}

var declared = regexp.MustCompile("(?i)\\bCREATE\\s+(?:OR\\s+\\w+\\s+)?(?:STREAMING\\s+TABLE|STREAM|TABLE)\\s+(?:IF\\s+NOT\\s+EXISTS\\s+)?[`\"]?([^\\s`\"(]+)")

// Declared lists the names that the SQL files of a folder declare.
func Declared(folder string) (out []string, err error) {
	return out, eachFile(folder, func(path, text string) {
		if strings.EqualFold(filepath.Ext(path), ".sql") {
			for _, m := range declared.FindAllStringSubmatch(text, -1) {
				out = append(out, m[1])
			}
		}
	})
}

// pagesOf lists the names of the pages that a folder has.
func pagesOf(folder string) (out []string, err error) {
	kinds := []document.Kind{{Key: "page", Kind: ddl.KindPage, Check: func(func(any) error) error { return nil }}}
	return out, eachFile(folder, func(path, text string) {
		if ext := strings.ToLower(filepath.Ext(path)); ext != ".yaml" && ext != ".yml" {
			return
		}
		docs, _, _ := document.Read(ddl.File{Name: path, Text: text}, kinds) // what is wrong in it is not for this command
		for _, d := range docs {
			out = append(out, d.Name)
		}
	})
}

// eachFile reads the SQL and YAML files that signalbox up applies. Hidden files and exports are none of them.
func eachFile(dir string, read func(path, text string)) error {
	found, err := folder.Look(dir)
	for _, f := range found.Files {
		if slices.Contains([]string{".sql", ".yaml", ".yml"}, strings.ToLower(filepath.Ext(f.Path))) {
			text, unreadable := f.Text()
			read(f.Path, text)
			err = cmp.Or(err, unreadable)
		}
	}
	return err
}

// Wanted reports a topic that may have readings: neither alerts of Signalbox itself, nor commands or descriptions.
func Wanted(topic string) bool {
	_, d := recognise(topic)
	return d == nil || d.Skip == ""
}

// MayBeReading reports a message that somebody should know of, if nothing reads it. Commands and last wills come on each broker.
func MayBeReading(topic string, payload []byte) bool {
	last := topic[strings.LastIndexByte(topic, '/')+1:]
	return Wanted(topic) && !toDevice.MatchString(last) && !(presenceLevel.MatchString(last) && IsPresence(string(payload)))
}

// Lost lists the values that mappings do not read in the messages of their topics.
func Lost(mappings []decode.Mapping, messages []recording.Message) ([]Loss, error) {
	if messages = named(messages); len(messages) == 0 || len(mappings) == 0 {
		return nil, nil
	}
	var list []string
	for _, m := range mappings {
		list = append(list, m.Topic)
	}
	topics, _ := decode.ParseTopics(list) // the decoder says what is wrong with them
	t, err := try(mappings, messages, cmp.Or(messages[len(messages)-1].At, time.Now()), func(topic string) bool { return !Wanted(topic) || !topics.Has(topic) }, schemaIn(mappings, messages))
	if err != nil {
		return nil, errors.Join(errors.New(edgeFile), err)
	}
	return t.losses, nil
}

// Unreadable reports the error of a search in which no message can be read.
func Unreadable(err error) bool { return errors.Is(err, errNothing) }

// AddOptions configure the search for changes to existing streams, which need the user's consent.
type AddOptions struct {
	Options
	Ask func(question, defaultAnswer string) string // nil without a terminal
}
