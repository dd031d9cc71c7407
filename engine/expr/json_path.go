package expr

import (
	"strconv"
	"strings"

	"signalbox/engine/column"
)

// jsonStep is one step of a path: a member, an index, or all elements.
type jsonStep struct {
	key   string // the name of the member, if index is stepMember
	index int    // an array index from 0, stepMember or stepAll
}

const (
	stepMember = -1
	stepAll    = -2 // the wildcard *
)

// parseJSONPath parses a path such as $.a.b[0]['c'][*].
func parseJSONPath(s string) ([]jsonStep, bool) {
	if !strings.HasPrefix(s, "$") {
		return nil, false
	}

	var out []jsonStep
	for s = s[1:]; s != ""; {
		switch {
		case strings.HasPrefix(s, "['"):
			end := strings.Index(s, "']")
			if end < 2 {
				return nil, false
			}
			out = append(out, jsonStep{key: s[2:end], index: stepMember})
			s = s[end+2:]
		case s[0] == '[':
			end := strings.IndexByte(s, ']')
			if end < 0 {
				return nil, false
			}
			if s[1:end] == "*" {
				out = append(out, jsonStep{index: stepAll})
			} else if n, err := strconv.Atoi(s[1:end]); err == nil && n >= 0 {
				out = append(out, jsonStep{index: n})
			} else {
				return nil, false
			}
			s = s[end+1:]
		case s[0] == '.' && len(s) > 1:
			end := strings.IndexAny(s[1:], ".[")
			if end < 0 {
				end = len(s) - 1
			}
			if end == 0 {
				return nil, false
			}
			step := jsonStep{key: s[1 : 1+end], index: stepMember}
			if step.key == "*" {
				step = jsonStep{index: stepAll}
			}
			out = append(out, step)
			s = s[1+end:]
		default:
			return nil, false
		}
	}
	return out, true
}

// find returns the nodes at a path. several reports that the path has branched over the elements of an array, even if
// it has found only one node.
func (n *jsonNode) find(path []jsonStep) (found []*jsonNode, several bool) {
	if len(path) == 0 {
		return []*jsonNode{n}, false
	}

	step := path[0]
	var next []*jsonNode
	switch {
	case step.index == stepMember && n.kind == jsonArray:
		// Look up the member in each element.
		for _, v := range n.vals {
			f, _ := v.find(path)
			found = append(found, f...)
		}
		return found, true
	case step.index == stepMember:
		if m := n.member(step.key); m != nil {
			next = append(next, m)
		}
	case n.kind != jsonArray: // only arrays have elements
	case step.index == stepAll:
		next = n.vals
		several = true
	case step.index < len(n.vals):
		next = append(next, n.vals[step.index])
	}

	for _, v := range next {
		f, s := v.find(path[1:])
		found = append(found, f...)
		several = several || s
	}
	return found, several
}

func bindGetJSON(name string, args []Expr) (Expr, error) {
	type parsedPath struct {
		steps []jsonStep
		valid bool
	}
	paths := prepare(args[1], func(text string) (parsedPath, *Error) {
		steps, valid := parseJSONPath(text)
		return parsedPath{steps, valid}, nil
	})

	eval := func(a []column.Datum) (column.Datum, *Error) {
		path, err := paths.of(a[1].S)
		if !path.valid {
			return column.NullDatum, err
		}
		n, ok := parseJSONAlong(a[0].S, path.steps)
		if !ok {
			return column.NullDatum, nil
		}
		return n.textAt(path.steps), nil
	}
	return &scalar{name: name, args: args, t: column.Of(column.String), eval: eval, safe: true}, nil
}

// textAt returns the result of get_json_object for a path.
func (n *jsonNode) textAt(path []jsonStep) column.Datum {
	// Most paths only lead through objects, and need no lists of matches.
	for ; len(path) > 0 && path[0].index == stepMember && n.kind == jsonObject; path = path[1:] {
		n = n.member(path[0].key)
		if n == nil {
			return column.NullDatum
		}
	}
	if len(path) == 0 {
		return n.plain()
	}

	found, several := n.find(path)
	switch {
	case len(found) == 0:
		return column.NullDatum
	case several && len(found) > 1:
		return (&jsonNode{kind: jsonArray, vals: found}).plain()
	case several:
		// A single match of a wildcard stays JSON, so a string keeps its quotes.
		var b strings.Builder
		found[0].write(&b)
		return column.Str(b.String())
	}
	return found[0].plain()
}
