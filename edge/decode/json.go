package decode

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/decode/transcode"
)

// These bound a JSON document, in addition to the message size.
const (
	maxDepth = transcode.MaxDepth
	maxNodes = transcode.MaxValues
)

type jsonKind uint8

const (
	jsonNull jsonKind = iota
	jsonFalse
	jsonTrue
	jsonWord // an unquoted value: a number, or something that is not JSON, such as nan, OPEN or 20,5
	jsonString
	jsonArray
	jsonObject
)

// node is one value of a document. All nodes lie in one slice in depth-first order, so the descendants of node i are
// the nodes from i+1 up to, but not including, its next.
type node struct {
	kind       jsonKind
	parent     int32  // index of the enclosing array or object, or -1
	start, end int    // offsets in document.text; those of a string include its quotes
	key        []byte // nil unless it is a field of an object
	next       int    // index of the first node after this value and its descendants
}

// document is a parsed message. It is reused for each message.
//
// The parser reads valid JSON as the standard says. It is lenient beyond that, because small devices often build their
// JSON by hand, and one invalid value or key must not spoil the others. An unquoted value ends at the next comma or
// bracket, and its column decides whether it is a number. A truncated document is an error, because it is unknown what
// is missing.
type document struct {
	// text is the message. JSON that is found inside strings is appended to it, after the first size bytes.
	text []byte

	// copy is the message as a string. It is made on demand, so that values can be substrings of one allocation.
	copy string

	nodes []node
	at    int // the parser's offset in text
	size  int // the length of the message

	// embedded caches the results of embeddedJSON. Each pair is the index of a string node, and the index of the root
	// of the JSON inside that string, or -1 if it holds none.
	embedded [][2]int

	container   int32 // the array or object whose members are being parsed, or -1
	xml         bool  // the message was XML, in which a list of one element looks like a single value
	rowPosition int   // the position of the current row in its array
}

// syntaxError says where a text stops being readable.
type syntaxError struct {
	offset int
	what   string
}

func (e *syntaxError) Error() string { return fmt.Sprintf("byte %d: %s", e.offset, e.what) }

// load sets the message to be parsed. A message may hold several documents in a row.
func (d *document) load(text []byte) {
	d.text = text
	d.copy = ""
	d.at = 0
	d.size = len(text)
}

// more skips whitespace, and reports whether any of the message is left.
func (d *document) more() bool {
	d.skipSpace()
	return d.at < d.size
}

// parse reads the next document.
func (d *document) parse() error {
	d.text = d.text[:d.size]
	d.nodes = d.nodes[:0]
	d.embedded = d.embedded[:0]
	d.container = -1

	d.skipSpace()
	return d.value(nil, 0)
}

func (d *document) errorAt(what string) error { return &syntaxError{d.at, what} }

func (d *document) skipSpace() {
	for d.at < len(d.text) && d.text[d.at] <= ' ' {
		d.at++
	}
}

// value parses the value at the current offset, and appends its nodes. key is its key in the enclosing object.
func (d *document) value(key []byte, depth int) error {
	switch {
	case depth > maxDepth:
		return d.errorAt(fmt.Sprintf("nested deeper than %d", maxDepth))
	case len(d.nodes) >= maxNodes:
		return d.errorAt(fmt.Sprintf("more than %d values", maxNodes))
	case d.at >= len(d.text):
		return d.errorAt("ends too early")
	}

	i := len(d.nodes)
	d.nodes = append(d.nodes, node{key: key, parent: d.container, start: d.at})

	var err error
	kind := jsonWord
	switch d.text[d.at] {
	case '{':
		kind = jsonObject
		err = d.members('}', depth)
	case '[':
		kind = jsonArray
		err = d.members(']', depth)
	case '"', '\'':
		kind = jsonString
		err = d.skipString()
	default:
		d.skipWord(depth)
		if d.at == d.nodes[i].start && depth == 0 {
			err = d.errorAt("not a JSON value")
		}
		kind = wordKind(d.text[d.nodes[i].start:d.at])
	}

	n := &d.nodes[i]
	n.kind = kind
	n.end = d.at
	n.next = len(d.nodes)
	return err
}

func wordKind(w []byte) jsonKind {
	switch string(w) {
	case "null", "", "None": // None is null in a dictionary that Python printed
		return jsonNull
	case "true":
		return jsonTrue
	case "false":
		return jsonFalse
	}
	return jsonWord
}

// skipWord advances over an unquoted value, without its trailing whitespace. The value ends at a newline or, inside an
// array or object, at a comma or closing bracket.
func (d *document) skipWord(depth int) {
	text := d.text
	at := d.at
	for ; at < len(text); at++ {
		if c := text[at]; c == '\n' || (depth > 0 && (c == ',' || c == ']' || c == '}')) {
			break
		}
	}

	for at > d.at && text[at-1] <= ' ' {
		at--
	}
	d.at = at
}

func (d *document) peek(c byte) bool { return d.at < len(d.text) && d.text[d.at] == c }

// skipString advances over a string in double or single quotes, including the quotes.
func (d *document) skipString() error {
	for i := d.at + 1; i < len(d.text); i++ {
		switch d.text[i] {
		case d.text[d.at]:
			d.at = i + 1
			return nil
		case '\\':
			i++
		}
	}
	return d.errorAt("string without an end")
}

// members parses the members of an array or object, up to and including the closing bracket end.
func (d *document) members(end byte, depth int) error {
	around := d.container
	d.container = int32(len(d.nodes) - 1)
	defer func() { d.container = around }()

	d.at++
	last := -1 // the node of the previous member
	for {
		d.skipSpace()
		switch {
		case d.at >= len(d.text):
			return d.errorAt("ends too early")
		case d.peek(end):
			d.at++
			return nil
		case d.peek('}') || d.peek(']'):
			return d.errorAt("the wrong bracket")
		}

		key := []byte(nil)
		ok := true
		if end == '}' {
			var err error
			if key, ok, err = d.memberKey(); err != nil {
				return err
			}
		}

		if ok {
			last = len(d.nodes)
			if err := d.value(key, depth+1); err != nil {
				return err
			}
		} else if last >= 0 {
			// Text without a key continues the previous value, which contains a comma: {"t": 20,5}.
			n := &d.nodes[last]
			n.kind = jsonWord
			n.end = d.at
		}

		d.skipSpace()
		if d.peek(',') {
			d.at++
		} else if d.at < len(d.text) && !d.peek(end) {
			return d.errorAt("comma or " + string(end) + " expected")
		}
	}
}

// memberKey parses a key, with or without quotes, and its colon. ok is false if a comma or closing brace comes instead
// of the colon.
func (d *document) memberKey() (key []byte, ok bool, err error) {
	start := d.at
	if d.peek('"') || d.peek('\'') {
		if err := d.skipString(); err != nil {
			return nil, false, err
		}
		key = unquote(d.text[start:d.at])
	} else {
		for d.at < len(d.text) && bytes.IndexByte([]byte(":,{}[]\""), d.text[d.at]) < 0 {
			d.at++
		}
		key = bytes.TrimSpace(d.text[start:d.at])
	}

	d.skipSpace()
	if d.peek(':') {
		d.at++
		d.skipSpace()
		return key, true, nil
	}
	if d.at == start || (!d.peek(',') && !d.peek('}')) {
		return nil, false, d.errorAt("key expected")
	}
	return nil, false, nil
}

// unquote removes the quotes of a string and resolves its escapes. If an escape is not valid JSON, all escapes are left
// as they are.
func unquote(s []byte) []byte {
	if s[0] == '\'' { // as Python prints strings
		s = bytes.ReplaceAll(bytes.ReplaceAll(s, []byte(`\'`), []byte(`'`)), []byte(`"`), []byte(`\"`))
		s = slices.Concat([]byte(`"`), s[1:len(s)-1], []byte(`"`))
	}
	if bytes.IndexByte(s, '\\') >= 0 {
		var out string
		if json.Unmarshal(s, &out) == nil {
			return []byte(out)
		}
	}
	return s[1 : len(s)-1]
}

// textOf returns a value as text.
func (d *document) textOf(n *node) string {
	from, to := n.start, n.end
	if n.kind == jsonString {
		if quoted := d.text[from:to]; quoted[0] != '"' || bytes.IndexByte(quoted, '\\') >= 0 {
			return string(unquote(quoted))
		}
		from, to = from+1, to-1
	}

	if to > d.size { // the value is in JSON that was embedded in a string
		return string(d.text[from:to])
	}
	if d.copy == "" {
		d.copy = string(d.text[:d.size])
	}
	return d.copy[from:to]
}

// withCommas rewrites a list of numbers such as 21,5;40 or 21.5|40 with commas as separators and decimal points:
// 21.5,40.
func withCommas(text []byte) []byte {
	for _, separator := range ";|" {
		if bytes.ContainsRune(text, separator) {
			text = bytes.ReplaceAll(bytes.ReplaceAll(text, []byte(","), []byte(".")), []byte(string(separator)), []byte(","))
		}
	}
	return text
}

// embeddedJSON parses the JSON array or object inside the string node at, which may be encoded in base64. It returns
// the index of the root node, or -1 if the string holds no such JSON. If list is set, a string of separated numbers,
// such as "21.5;40", counts as an array. The new nodes are appended to d.nodes, and the string is the parent of their
// root.
func (d *document) embeddedJSON(at int, list bool) int {
	// The first bytes after the quote rule out most strings.
	first := d.text[d.nodes[at].start+1]
	list = list && strings.IndexByte("-0123456789", first) >= 0
	coded := inBase64(d.text[d.nodes[at].start+1:])
	if !list && !coded && strings.IndexByte("{[\\ ", first) < 0 {
		return -1 // nearly always
	}

	for _, h := range d.embedded {
		if h[0] == at {
			return h[1]
		}
	}

	n := len(d.nodes)
	back := d.at
	text := bytes.TrimSpace(unquote(d.text[d.nodes[at].start:d.nodes[at].end]))
	if list {
		text = slices.Concat([]byte("["), withCommas(text), []byte("]"))
	} else if coded {
		plain, err := base64.RawStdEncoding.AppendDecode(nil, bytes.TrimRight(text, "="))
		text = nil
		if err == nil && json.Valid(plain) {
			text = plain
		}
	}

	// Parse the text as an extension of the document. Limiting the capacity keeps append from writing into the
	// payload's buffer.
	d.at = len(d.text)
	d.container = int32(at)
	d.text = append(d.text[:len(d.text):len(d.text)], text...)
	isContainer := len(text) > 0 && (text[0] == '{' || text[0] == '[')
	if !isContainer || d.value(d.nodes[at].key, 1) != nil {
		d.nodes = d.nodes[:n]
		n = -1
	}

	d.at = back
	d.embedded = append(d.embedded, [2]int{at, n})
	return n
}

// inBase64 reports whether text begins like the base64 encoding of a JSON object or of an array of objects.
func inBase64(text []byte) bool {
	if len(text) < 4 {
		return false
	}
	// These are the encodings of {" (if a letter follows), of { before a space or a newline, and of [{.
	start := string(text[:3])
	return start == "eyJ" || start == "eyA" || start == "ewo" || start == "W3s"
}

// loadFields makes the document an array of the given values, or an object if keys is not nil. Values beyond the last
// key get an empty key.
func (d *document) loadFields(keys, values []string, separator string) {
	d.load([]byte(strings.Join(values, separator)))
	d.nodes = append(d.nodes[:0], node{kind: jsonArray, parent: -1, end: d.size, next: len(values) + 1})
	d.embedded = d.embedded[:0]

	for i, v := range values {
		n := node{kind: wordKind([]byte(strings.TrimSpace(v))), start: d.at, end: d.at + len(v), next: i + 2}
		if keys != nil {
			d.nodes[0].kind = jsonObject
			n.key = []byte("")
			if i < len(keys) {
				n.key = []byte(keys[i])
			}
		}
		d.nodes = append(d.nodes, n)
		d.at += len(v) + len(separator)
	}
}

// loadSingle makes the whole loaded text one value. That value is a string if the text is in double quotes.
func (d *document) loadSingle() {
	kind := jsonWord
	if d.peek('"') && d.skipString() == nil && d.at == len(d.text) {
		kind = jsonString
	}
	d.nodes = append(d.nodes[:0], node{kind: kind, parent: -1, end: len(d.text), next: 1})
	d.embedded = d.embedded[:0]
}

// each calls f for each member of the array or object at, until f returns false. It reports whether f always returned
// true.
func (d *document) each(at int, f func(at int) bool) bool {
	for c := at + 1; c < d.nodes[at].next; c = d.nodes[c].next {
		if !f(c) {
			return false
		}
	}
	return true
}

// summary describes a value for an error message: the first keys of an object, or the beginning of any other value.
func (d *document) summary(at int) string {
	if d.nodes[at].kind != jsonObject || d.nodes[at].next == at+1 {
		return fmt.Sprintf("%.40q", d.text[d.nodes[at].start:d.nodes[at].end])
	}

	const maxKeys = 12
	var names []string
	d.each(at, func(c int) bool {
		names = append(names, string(d.nodes[c].key))
		return len(names) < maxKeys
	})
	return "the members " + strings.Join(names, ", ")
}
