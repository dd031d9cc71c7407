package static

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"signalbox/internal/textfile"
)

// eachJSON loads each object of JSON Lines or of a JSON array into t.cells, and calls row for it. An absent key is
// NULL.
//
// Lenient reading is slow, so it begins only if the text is not strict JSON. It then starts over, and skips the objects
// that have been read.
func (t *reader) eachJSON(text io.Reader, row func(line int) error) error {
	if t.lenient {
		return t.eachLenientJSON(text, row)
	}

	read, err := t.eachStrictJSON(text, row)
	if !t.lenient {
		return err
	}

	again, err := t.open()
	if err != nil {
		return err
	}
	defer again.Close()
	return t.eachLenientJSON(textfile.Reader(again), func(line int) error {
		if read > 0 {
			read--
			return nil
		}
		return row(line)
	})
}

// eachStrictJSON is eachJSON as far as the text consists of well-formed objects. It returns their number, and sets
// t.lenient if there is anything else. That includes an error of the reader, which the lenient reading meets again.
func (t *reader) eachStrictJSON(text io.Reader, row func(line int) error) (read int, err error) {
	lines := &lineCounter{in: text}
	in := jsontext.NewDecoder(lines, asUnmarshal...)
	isNext := func(kind jsontext.Kind) bool {
		token, err := in.ReadToken()
		return err == nil && token.Kind() == kind
	}

	strict := !t.array || isNext('[')
	for strict && in.PeekKind() == '{' {
		strict = isNext('{')
		line := lines.at(in.InputOffset())
		strict = strict && t.objects.readMembers(in)
		if !strict {
			break
		}

		t.storeMembers(t.objects.members, line)
		read++
		if err := row(line); err != nil {
			return read, err
		}
	}

	strict = strict && (!t.array || isNext(']'))
	if strict {
		_, err := in.ReadToken()
		strict = err == io.EOF
	}
	t.lenient = !strict
	return read, nil
}

// eachLenientJSON is eachJSON for text that may have what lenientJSON converts.
func (t *reader) eachLenientJSON(text io.Reader, row func(line int) error) error {
	lines := &lineCounter{in: newLenientJSON(text)}
	in := json.NewDecoder(lines)
	if t.array {
		if _, err := in.Token(); err != nil {
			return jsonError(1, err)
		}
	}

	var object json.RawMessage
	for in.More() {
		line := lines.at(in.InputOffset()) // In an array, that is the line of the comma.
		err := in.Decode(&object)
		if err == nil {
			line = lines.at(in.InputOffset() - int64(len(object)))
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

	t.storeMembers(members, line)
	return nil
}

// knownKey is the key of a member as it is written, and its column or -1.
type knownKey struct {
	quoted  string
	ordinal int
}

func (t *reader) storeMembers(members []member, line int) {
	clear(t.cells)
	for i, m := range members {
		// Most objects have the same keys as the previous one, in the same order.
		if i == len(t.keys) {
			t.keys = append(t.keys, knownKey{})
		}
		key := &t.keys[i]
		if key.quoted != m.name {
			*key = knownKey{m.name, t.ordinalOfKey(unquote(m.name), line)}
		}

		if key.ordinal >= 0 {
			t.cells[key.ordinal] = t.cellOf(m.value, key.ordinal)
		}
	}
}

// ordinalOfKey is ordinal, and also records that the file has the key.
func (t *reader) ordinalOfKey(name string, line int) int {
	o := t.ordinal(name)
	if o < 0 {
		t.noteUndeclared(line, name)
	} else {
		t.named[o] = true
	}
	return o
}

// cellOf returns the cell for a JSON value in a column.
func (t *reader) cellOf(value string, ordinal int) cell {
	switch {
	case value == "null":
		return cell{}
	case value[0] == '"':
		value = unquote(value)
	case t.writesComma && t.schema.Fields[ordinal].Type.Kind.IsNumeric():
		value = strings.Replace(value, ".", ",", 1)
	}
	return cell{value, true}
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
