package static

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"io"
	"strings"
	"unicode/utf8"
)

// member is a member of a JSON object. Its value is valid JSON text.
type member struct{ name, value string }

// objectSplitter lists the members of one JSON object after another. It reuses its memory.
type objectSplitter struct {
	in      bytes.Buffer
	decoder jsontext.Decoder
	members []member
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
	s.members = s.members[:0]
	s.in.Reset()
	s.in.Write(object)
	s.decoder.Reset(&s.in, asUnmarshal...)
	if open, err := s.decoder.ReadToken(); err != nil || open.Kind() != '{' {
		return false
	}

	// All names and values are parts of one string.
	text := string(object)
	next := func() (string, bool) {
		value, err := s.decoder.ReadValue()
		end := int(s.decoder.InputOffset())
		return text[end-len(value) : end], err == nil
	}
	for s.decoder.PeekKind() == '"' {
		name, isName := next()
		value, isValue := next()
		if !isName || !isValue {
			return false
		}
		s.members = append(s.members, member{unquote(name), value})
	}

	if _, err := s.decoder.ReadToken(); err != nil {
		return false
	}
	_, err := s.decoder.ReadToken()
	return err == io.EOF
}

// unquote decodes a well-formed JSON string.
func unquote(quoted string) string {
	if !strings.Contains(quoted, `\`) && utf8.ValidString(quoted) {
		return quoted[1 : len(quoted)-1]
	}
	text, _ := jsontext.AppendUnquote(nil, []byte(quoted)) // It only fails for invalid UTF-8, which it replaces.
	return string(text)
}
