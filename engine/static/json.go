package static

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"signalbox/engine/column"
)

// eachJSON loads each object of JSON Lines or of a JSON array into t.cells, and calls row for it. An absent key is
// NULL.
func (t *reader) eachJSON(text io.Reader, row func(line int) error) error {
	if t.array {
		return t.eachLenientJSON(text, 1, row)
	}

	// Lenient reading is slow, so it begins at the first object that needs it.
	lines := &lineCounter{in: text}
	in := jsontext.NewDecoder(lines, asUnmarshal...)
	for {
		object, err := in.ReadValue()
		if _, malformed := errors.AsType[*jsontext.SyntacticError](err); malformed {
			rest := io.MultiReader(bytes.NewReader(in.UnreadBuffer()), text)
			return t.eachLenientJSON(rest, lines.at(in.InputOffset()), row)
		} else if err == io.EOF {
			return nil
		} else if err != nil {
			return cmp.Or(errors.Unwrap(err), err) // the reader's own error
		}

		line := lines.at(in.InputOffset() - int64(len(object)))
		if err := t.storeObject(object, line); err != nil {
			return jsonError(line, err)
		}
		if err := row(line); err != nil {
			return err
		}
	}
}

// eachLenientJSON is eachJSON for text that begins on firstLine, and may have what lenientJSON converts.
func (t *reader) eachLenientJSON(text io.Reader, firstLine int, row func(line int) error) error {
	lines := &lineCounter{in: newLenientJSON(text), passed: firstLine - 1}
	in := json.NewDecoder(lines)
	if t.array {
		if _, err := in.Token(); err != nil {
			return jsonError(1, err)
		}
	}

	var object json.RawMessage
	for in.More() {
		line := lines.at(in.InputOffset()) // where the object begins
		err := in.Decode(&object)
		if err == nil {
			err = t.storeObject(object, line)
		}
		if err != nil {
			return jsonError(line, err)
		}
		if err := row(line); err != nil {
			return err
		}
	}

	// Only the closing bracket of an array may follow.
	if _, err := in.Token(); err != nil && !errors.Is(err, io.EOF) {
		return jsonError(lines.at(in.InputOffset()), err)
	}
	if _, err := in.Token(); !errors.Is(err, io.EOF) {
		return fmt.Errorf("line %d: something follows the last row", lines.at(in.InputOffset()))
	}
	return nil
}

// jsonHeaders returns two lists: the keys of the first object in head, and the keys of all its objects, because any
// object may lack some.
func jsonHeaders(head string) ([][]string, error) {
	in := json.NewDecoder(newLenientJSON(strings.NewReader(head)))
	for range strings.Count(head[:strings.IndexByte(head, '{')], "[") {
		_, _ = in.Token() // Skip the bracket.
	}

	var first, all []string
	seen := map[string]bool{}
	for rows := 0; ; rows++ {
		var object map[string]json.RawMessage
		if err := in.Decode(&object); err != nil && rows == 0 {
			return nil, jsonError(1, err)
		} else if err != nil { // head may be cut off anywhere.
			return [][]string{first, all}, nil
		}

		for _, key := range slices.Sorted(maps.Keys(object)) { // unordered: they are sorted here
			if !seen[key] {
				seen[key] = true
				all = append(all, key)
			}
		}
		if rows == 0 {
			first = slices.Clip(all)
		}
	}
}

// jsonError rewords an error of encoding/json for the user, and adds the line number. Other errors are returned
// unchanged.
func jsonError(line int, err error) error {
	var kind *json.UnmarshalTypeError
	var syntax *json.SyntaxError
	switch {
	case errors.As(err, &kind):
		return fmt.Errorf("line %d: not a JSON object but a %s: each row is written like {\"id\": \"a\"}", line, kind.Value)
	case errors.As(err, &syntax), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("line %d: not a JSON object: %w", line, err)
	}
	return err
}

// storeObject stores the values of a JSON object in t.cells. A value that is not a string keeps its JSON text. After an
// error, nothing has changed.
func (t *reader) storeObject(object []byte, line int) error {
	members, err := t.objects.split(object)
	if err != nil {
		return err
	}

	clear(t.cells)
	for _, m := range members {
		t.storeMember(m, line)
	}
	return nil
}

func (t *reader) storeMember(m member, line int) {
	o := t.ordinal(m.name)
	if o < 0 {
		t.noteUndeclared(line, m.name)
		return
	}

	t.named[o] = true
	if m.value == "null" {
		t.cells[o] = cell{}
		return
	}

	text, kind := m.value, t.schema.Fields[o].Type.Kind
	if text[0] == '"' {
		text = unquote(text)
	} else if t.writesComma && kind.IsNumeric() {
		text = strings.Replace(text, ".", ",", 1)
	}
	if kind.Storage() == column.StoreDict {
		text = strings.Clone(text) // A stored string must not hold on to its whole object.
	}
	t.cells[o] = cell{text, true}
}

// lineCounter is a reader that records where lines end. It maps a decoder's offset to a line, although the decoder
// reads ahead.
type lineCounter struct {
	in     io.Reader
	offset int64   // the number of bytes read
	ends   []int64 // the offsets of the line feeds that the decoder has not passed yet
	passed int     // the number of line feeds that it has passed
}

func (c *lineCounter) Read(p []byte) (int, error) {
	n, err := c.in.Read(p)
	for i := 0; ; i++ {
		next := bytes.IndexByte(p[i:n], '\n')
		if next < 0 {
			break
		}
		i += next
		c.ends = append(c.ends, c.offset+int64(i))
	}
	c.offset += int64(n)
	return n, err
}

// at returns the 1-based line of an offset. The offsets of successive calls must not decrease.
func (c *lineCounter) at(offset int64) int {
	n := 0
	for n < len(c.ends) && c.ends[n] < offset {
		n++
	}
	c.ends = c.ends[n:]
	c.passed += n
	return c.passed + 1
}
