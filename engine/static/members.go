package static

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"io"
	"strings"
	"unicode/utf8"
)

// member is a member of a JSON object. Its name and value are valid JSON text.
type member struct{ name, value string }

// objectSplitter lists the members of one JSON object after another. It reuses its memory.
type objectSplitter struct {
	in      bytes.Buffer
	decoder jsontext.Decoder
	members []member

	// text has the names and values of the current object, and ends the offset after each.
	text []byte
	ends []int
}

// asUnmarshal makes a decoder accept what json.Unmarshal does.
var asUnmarshal = []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}

// split returns the members of an object in order. They are valid until the next call. null has no members.
func (s *objectSplitter) split(object []byte) ([]member, error) {
	if s.scan(object) {
		return s.members, nil
	}
	// jsonError words the errors of Unmarshal.
	return nil, json.Unmarshal(object, new(map[string]json.RawMessage))
}

// scan fills s.members, and reports whether object is one well-formed object.
func (s *objectSplitter) scan(object []byte) bool {
	s.in.Reset()
	s.in.Write(object)
	s.decoder.Reset(&s.in, asUnmarshal...)
	if open, err := s.decoder.ReadToken(); err != nil || open.Kind() != '{' {
		return false
	}

	if !s.readMembers(&s.decoder) {
		return false
	}
	_, err := s.decoder.ReadToken()
	return err == io.EOF
}

// readMembers fills s.members from a decoder that has read the opening brace of an object. It reports whether the rest
// of the object is well-formed.
func (s *objectSplitter) readMembers(in *jsontext.Decoder) bool {
	s.text = s.text[:0]
	s.ends = s.ends[:0]
	for in.PeekKind() != '}' {
		for range 2 { // the name and the value
			value, err := in.ReadValue()
			if err != nil {
				return false
			}
			s.text = append(s.text, value...)
			s.ends = append(s.ends, len(s.text))
		}
	}
	if _, err := in.ReadToken(); err != nil {
		return false
	}

	// All names and values are parts of one string.
	text := string(s.text)
	s.members = s.members[:0]
	for i, from := 0, 0; i < len(s.ends); i += 2 {
		s.members = append(s.members, member{text[from:s.ends[i]], text[s.ends[i]:s.ends[i+1]]})
		from = s.ends[i+1]
	}
	return true
}

// unquote decodes a well-formed JSON string.
func unquote(quoted string) string {
	if !strings.Contains(quoted, `\`) && utf8.ValidString(quoted) {
		return quoted[1 : len(quoted)-1]
	}
	text, _ := jsontext.AppendUnquote(make([]byte, 0, 256), quoted) // It only fails for invalid UTF-8, which it replaces.
	return string(text)
}
