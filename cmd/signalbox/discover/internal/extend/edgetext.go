package extend

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/edge/decode"
	"signalbox/internal/atomicfile"
	"signalbox/internal/errcode"
	"signalbox/internal/textfile"
	"signalbox/internal/yamlfile"
)

// EdgeText is the text of edge.yaml as the user wrote it. An edit leaves all other bytes unchanged.
type EdgeText struct {
	path  string
	Was   []byte
	Lines []string // including line endings
	diff  string   // the diff, with - and + prefixes
}

// readEdge reads edge.yaml and checks that it still has these mappings. It may have been edited while --add listened.
func readEdge(path string, mappings []decode.Mapping) (*EdgeText, error) {
	e := &EdgeText{path: path}
	var err error
	if e.Was, err = os.ReadFile(e.path); err != nil {
		return nil, err
	}
	if !utf8.Valid(e.Was) || bytes.IndexByte(e.Was, 0) >= 0 {
		return nil, errcode.Errorf(errcode.Invalid, "%s: save it as UTF-8, and run --add again", e.path)
	}

	e.Lines = slices.Collect(strings.Lines(string(e.Was)))
	root := e.root()
	root.StraightQuotes()
	if !slices.EqualFunc(valueAt(root, "mappings").List, mappings, func(n *yamlfile.Node, m decode.Mapping) bool {
		return valueAt(n, "topic").Text == m.Topic
	}) {
		return nil, e.conflict()
	}

	return e, nil
}

func (e *EdgeText) conflict() error {
	return errcode.Errorf(errcode.Conflict, "%s was changed in the meantime, so nothing was written. Run --add again",
		e.path)
}

// root parses the current text. It returns an empty node for invalid YAML.
func (e *EdgeText) root() *yamlfile.Node {
	text, _ := textfile.Read([]byte(strings.Join(e.Lines, "")), nil)
	if docs, _ := yamlfile.Parse(e.path, text); len(docs) == 1 {
		return docs[0]
	}
	return &yamlfile.Node{}
}

// valueAt returns the value of a key, or an empty node.
func valueAt(n *yamlfile.Node, key string) *yamlfile.Node {
	if entry := n.Get(key); entry != nil {
		return entry.Value
	}
	return &yamlfile.Node{}
}

// Insert adds a mapping, given with a two-space indent, at a list index. It reports whether that succeeded.
func (e *EdgeText) Insert(place int, mapping string) bool {
	list := e.root().Get("mappings")
	// The file may so far only say where the broker is.
	if list == nil {
		e.insertLines(len(e.Lines), "\nmappings:\n"+mapping)
		return len(valueAt(e.root(), "mappings").List) == 1
	}

	ends, indent := e.listItemEnds(list.Key.Line)
	if len(ends) != len(list.Value.List)+1 || place >= len(ends) {
		return false
	}

	text := ""
	for line := range strings.Lines(mapping) {
		text += strings.Repeat(" ", indent) + strings.TrimPrefix(line, "  ")
	}
	e.insertLines(ends[place], text)
	return len(valueAt(e.root(), "mappings").List) == len(ends)
}

// listItemEnds returns the line numbers at which a list's key and each of its items end, and the list's indent. first
// is the line of the key. A commented-out column stays with its mapping.
func (e *EdgeText) listItemEnds(first int) (ends []int, indent int) {
	ends = []int{first}
	indent = 2
	for i := first; i < len(e.Lines); i++ {
		line := e.Lines[i]
		last := len(ends) - 1
		content := strings.TrimLeft(line, " ")
		isItem := len(content) > 0 && content[0] == '-' && !strings.HasPrefix(line, "---")
		switch blanks := len(line) - len(content); {
		case strings.TrimSpace(line) == "":
		case content[0] == '#':
			if last > 0 && ends[last] == i && len(line)-len(strings.TrimLeft(line, " #")) > indent+2 {
				ends[last]++
			}
		case isItem && (last == 0 || blanks == indent):
			ends = append(ends, i+1)
			indent = blanks
		case last == 0 || blanks <= indent: // the next key
			return ends, indent
		default:
			ends[last] = i + 1
		}
	}

	return ends, indent
}

// insertLines inserts lines at an index, with the line endings that the file uses.
func (e *EdgeText) insertLines(at int, text string) {
	end := "\n"
	if bytes.Contains(e.Was, []byte("\r\n")) {
		end = "\r\n"
	}
	if at > 0 && !strings.HasSuffix(e.Lines[at-1], "\n") {
		e.Lines[at-1] += end
	}

	for i, line := range strings.Split(strings.TrimSuffix(text, "\n"), "\n") {
		e.Lines = slices.Insert(e.Lines, at+i, line+end)
		e.diff += "+ " + line + "\n"
	}
}

// applyRename applies a rename, by giving its column the new path.
func (e *EdgeText) applyRename(r rename) error {
	// Go backwards, because an edit shifts the rest of its line.
	for _, m := range slices.Backward(valueAt(e.root(), "mappings").List) {
		m.StraightQuotes()
		if valueAt(m, "topic").Text != r.topic || valueAt(m, "stream").Text != r.stream {
			continue
		}

		for _, c := range valueAt(m, "columns").List {
			if from := valueAt(c, "from"); valueAt(c, "name").Text == r.column && from.Text == r.was &&
				!e.replace(from, r.now) {
				return errcode.Errorf(errcode.Invalid, "%s: the column `%s` of topic `%s` cannot be edited "+
					"automatically. Set from: %s on that column by hand", model.EdgeFile, r.column, r.topic,
					prose.Quote(r.now))
			}
		}
	}
	return nil
}

// replace rewrites a scalar in any quoting style, and reports whether it succeeded.
func (e *EdgeText) replace(value *yamlfile.Node, now string) bool {
	line := e.Lines[value.Line-1]
	start := len(string([]rune(line)[:min(max(0, value.Col-2), utf8.RuneCountInString(line))]))
	for _, was := range []string{prose.Quote(value.Text),
		"'" + strings.ReplaceAll(value.Text, "'", "''") + "'", value.Text} {
		if before, after, ok := strings.Cut(line[start:], was); ok && strings.Trim(before, " :") == "" {
			e.Lines[value.Line-1] = line[:start] + before + prose.Quote(now) + after
			e.diff += "- " + strings.TrimRight(line, "\r\n") + "\n+ " +
				strings.TrimRight(e.Lines[value.Line-1], "\r\n") + "\n"
			return true
		}
	}
	// The scalar may already be replaced, if two mappings share it through a YAML anchor.
	return strings.HasPrefix(strings.TrimLeft(line[start:], " :"), prose.Quote(now))
}

// write replaces the file. It preserves symlinks, and permissions because the file may contain a password.
func (e *EdgeText) write() error {
	path, err := filepath.EvalSymlinks(e.path)
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return atomicfile.Write(path, []byte(strings.Join(e.Lines, "")), info.Mode().Perm())
}

// checkUnchanged returns an error if the file was modified since it was read.
func (e *EdgeText) checkUnchanged() error {
	now, err := os.ReadFile(e.path)
	if err == nil && !bytes.Equal(now, e.Was) {
		return e.conflict()
	}
	return err
}
