// Package yamlfile reads the YAML files that people write, such as settings, alert rules, receivers, dashboard pages
// and tests.
//
// All of them are read in the same way. Anchors, merge keys and quoted keys work, and an error gives the file, the
// line, the column and what to write instead. The caller defines the keys with a tagged struct.
package yamlfile

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"

	"signalbox/internal/errcode"
)

// These limits bound the work of parsing a file.
const (
	maxBrackets = 50     // the most [ and { that may be open at once
	maxMarks    = 500    // the most of each of the indicators - ? : & ! * on one line without a comma between them
	maxAliased  = 100000 // the most values that aliases may repeat in total
)

// Error is a mistake in a file.
type Error struct {
	File      string
	Line, Col int
	Msg       string
}

func (e *Error) Error() string { return fmt.Sprintf("%s:%d:%d: %s", e.File, e.Line, e.Col, e.Msg) }

// ErrorCode implements errcode.Coder.
func (e *Error) ErrorCode() errcode.Code { return errcode.Invalid }

// Position is the location of a value in a file. Decode sets a struct field of this type to the position of the
// struct's mapping.
type Position struct {
	File      string
	Line, Col int
}

// Errorf returns an error at this position.
func (p Position) Errorf(format string, args ...any) *Error {
	return &Error{File: p.File, Line: p.Line, Col: p.Col, Msg: fmt.Sprintf(format, args...)}
}

// Node is a value in a file: a mapping, a list or a scalar. A node that is none of these is empty.
type Node struct {
	Position
	Map          []Entry
	List         []*Node
	Text         string // the text of a scalar, without quotes
	Value        any    // the scalar with the type that YAML gives it
	isMap, isSeq bool
}

// Entry is a key with its value.
type Entry struct{ Key, Value *Node }

// Empty reports whether n is null, as it is for a key without a value.
func (n *Node) Empty() bool { return !n.isMap && !n.isSeq && n.Value == nil }

// IsMap reports whether n is a mapping.
func (n *Node) IsMap() bool { return n.isMap }

// IsList reports whether n is a list.
func (n *Node) IsList() bool { return n.isSeq }

// Get returns the entry of a key, or nil.
func (n *Node) Get(key string) *Entry {
	if i := slices.IndexFunc(n.Map, func(e Entry) bool { return e.Key.Text == key }); i >= 0 {
		return &n.Map[i]
	}
	return nil
}

// Parse reads the documents of a file. An error is an *Error.
func Parse(name string, text []byte) ([]*Node, error) {
	if line, limit := tooDeep(text); line > 0 {
		return nil, Position{name, line, 1}.Errorf("this nests deeper than the limit %s", limit)
	}
	tree, err := parse(text)
	if err != nil {
		return nil, explain(name, text, err)
	}

	r := reader{name: name, anchors: map[string]ast.Node{}}
	var docs []*Node
	for _, d := range tree.Docs {
		if d.Body == nil || d.Body.Type() == ast.CommentType {
			continue
		}
		n, err := r.node(d.Body)
		if err != nil {
			return nil, err
		}
		docs = append(docs, n)
	}
	return docs, nil
}

// parse calls the YAML library. It converts a panic of the library to an error, because the file is untrusted input.
func parse(text []byte) (tree *ast.File, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("invalid YAML: %v", r)
		}
	}()
	return parser.ParseBytes(text, 0)
}

// tooDeep returns the first line that is nested too deeply and the limit that it exceeds, or 0 and "". The check is
// needed because the library's time and stack use grow with the square of the nesting. It also counts characters inside
// quotes, so the limits are far higher than any real file needs.
func tooDeep(text []byte) (line int, limit string) {
	open := 0
	line = 1
	var marks [256]uint16
	for i, c := range text {
		switch c {
		case '[', '{':
			open++
		case ']', '}':
			open = max(open-1, 0)
		case '-', '?', ':', '&', '!', '*':
			// A - or : is an indicator only before white space, so 2026-01-01 10:00 has none.
			if i+1 == len(text) || text[i+1] <= ' ' || (c != '-' && c != ':') {
				marks[c]++
			}
		case '\n':
			line++
			marks = [256]uint16{}
			continue
		case ',': // What follows is a sibling, and so is not nested more deeply.
			marks = [256]uint16{}
		}

		if open > maxBrackets {
			return line, fmt.Sprintf("MaxBrackets = %d", maxBrackets)
		}
		if marks[c] > maxMarks {
			return line, fmt.Sprintf("MaxMarks = %d", maxMarks)
		}
	}
	return 0, ""
}

// reader converts the library's syntax tree to Nodes, and expands aliases.
type reader struct {
	name    string
	anchors map[string]ast.Node
	within  []string // the aliases that are being expanded, to detect cycles
	aliased int      // the number of values that aliases have repeated
}

func (r *reader) at(n ast.Node) Position {
	// The token of a mapping is its first colon, but users look for the key before it.
	switch m := n.(type) {
	case *ast.MappingNode:
		if len(m.Values) > 0 {
			n = m.Values[0].Key
		}
	case *ast.MappingValueNode:
		n = m.Key
	}
	if t := n.GetToken(); t != nil && t.Position != nil {
		return Position{r.name, t.Position.Line, t.Position.Column}
	}
	return Position{r.name, 1, 1}
}

func (r *reader) node(n ast.Node) (*Node, error) {
	out := &Node{Position: r.at(n)}
	if len(r.within) > 0 {
		r.aliased++
		if r.aliased > maxAliased {
			return nil, out.Errorf("the aliases of this file repeat more than MaxAliased = %d values", maxAliased)
		}
	}

	switch n := n.(type) {
	case *ast.AnchorNode:
		r.anchors[n.Name.GetToken().Value] = n.Value
		return r.node(n.Value)
	case *ast.AliasNode:
		return r.alias(n)
	case *ast.MappingKeyNode:
		return r.node(n.Value)
	case *ast.TagNode:
		if _, scalar := n.Value.(ast.ScalarNode); !scalar {
			return r.node(n.Value)
		}
		if err := yaml.NodeToValue(n, &out.Value); err != nil {
			return nil, out.Errorf("the value does not fit %s", n.Start.Value)
		}
		out.Text = fmt.Sprint(out.Value)
	case *ast.MappingNode:
		out.isMap = true
		return out, r.entries(out, n.Values)
	case *ast.MappingValueNode:
		out.isMap = true
		return out, r.entries(out, []*ast.MappingValueNode{n})
	case *ast.SequenceNode:
		out.isSeq = true
		for _, v := range n.Values {
			item, err := r.node(v)
			if err != nil {
				return nil, err
			}
			out.List = append(out.List, item)
		}
	case *ast.StringNode:
		out.Text = n.Value
		out.Value = n.Value
	case *ast.LiteralNode:
		out.Text, out.Value = n.Value.Value, n.Value.GetValue()
	case ast.ScalarNode:
		out.Value = n.GetValue()
		if out.Value != nil {
			out.Text = n.GetToken().Value
		}
	}
	return out, nil
}

func (r *reader) alias(n *ast.AliasNode) (*Node, error) {
	at := r.at(n)
	name := n.Value.GetToken().Value
	target, ok := r.anchors[name]
	if !ok {
		return nil, at.Errorf("there is no &%s before this *%s; a string that begins with * needs quotes", name, name)
	}
	if slices.Contains(r.within, name) {
		return nil, at.Errorf("the alias *%s is inside its own anchor &%s: write the value instead", name, name)
	}

	r.within = append(r.within, name)
	out, err := r.node(target)
	r.within = r.within[:len(r.within)-1]
	return out, err
}

// entries appends the entries of a mapping to out. Entries from a merge key (<<) come last, and never replace others.
func (r *reader) entries(out *Node, values []*ast.MappingValueNode) error {
	var merged []*Node
	seen := map[string]bool{}
	for _, v := range values {
		value, err := r.node(v.Value)
		if err != nil {
			return err
		}

		if v.Key.IsMergeKey() {
			if !value.isSeq {
				merged = append(merged, value)
			}
			merged = append(merged, value.List...)
			continue
		}

		key, err := r.node(v.Key)
		if err != nil {
			return err
		}
		switch {
		case key.isMap || key.isSeq:
			return key.Errorf("a key must be a string; a string that begins with { or [ needs quotes")
		case key.Empty():
			key.Text = v.Key.GetToken().Value
		}

		if seen[key.Text] {
			return key.Errorf("the key %q is given twice", key.Text)
		}
		seen[key.Text] = true
		out.Map = append(out.Map, Entry{key, value})
	}

	for _, m := range merged {
		if !m.isMap {
			return m.Errorf("<< takes an alias of keys and values, such as <<: *common")
		}
		for _, e := range m.Map {
			if !seen[e.Key.Text] {
				seen[e.Key.Text] = true
				out.Map = append(out.Map, e)
			}
		}
	}
	return nil
}

// Plain converts the node to plain Go values: map[string]any, []any and scalars.
func (n *Node) Plain() any {
	switch {
	case n.isMap:
		out := map[string]any{}
		for _, e := range n.Map {
			out[e.Key.Text] = e.Value.Plain()
		}
		return out
	case n.isSeq:
		out := []any{}
		for _, v := range n.List {
			out = append(out, v.Plain())
		}
		return out
	}
	return n.Value
}

// StraightQuotes removes typographic quotes, as word processors insert them, from around every scalar value. In a
// setting, they are never meant as part of the value.
func (n *Node) StraightQuotes() {
	for _, e := range n.Map {
		e.Value.StraightQuotes()
	}
	for _, v := range n.List {
		v.StraightQuotes()
	}
	if m := curly.FindStringSubmatch(n.Text); m != nil {
		n.Text = m[1] + m[2]
		n.Value = n.Text
	}
}

// curly matches a string that is enclosed in typographic quotes. The text between them is in group 1 for double quotes,
// and in group 2 for single ones. The other group is empty.
var curly = regexp.MustCompile(`^(?:[“”„]([^“”„]*)[“”]|[‘’‚]([^‘’‚]*)[‘’])$`)

// ordered is like Plain, but returns mappings as yaml.MapSlice, so that the library writes the keys in their order.
func (n *Node) ordered() any {
	switch {
	case n.isMap:
		out := yaml.MapSlice{}
		for _, e := range n.Map {
			out = append(out, yaml.MapItem{Key: e.Key.Text, Value: e.Value.ordered()})
		}
		return out
	case n.isSeq:
		out := []any{}
		for _, v := range n.List {
			out = append(out, v.ordered())
		}
		return out
	}
	return n.Value
}
