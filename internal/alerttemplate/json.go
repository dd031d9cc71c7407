package alerttemplate

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
)

const (
	punctuation = `",:{}[]`
	whitespace  = " \t\r\n"
)

// objectStart matches the beginning of a JSON object, which may lie in arrays. It therefore also recognizes JSON Lines,
// and the lenient JSON that some devices accept.
var objectStart = regexp.MustCompile(`^[\s\[]*\{\s*"`)

// Payload returns the output as the body of a message. If the template is JSON, the values in it are escaped, so that
// they cannot end their string or add keys. malformed reports that the result is invalid JSON despite that.
func (o Output) Payload() (body string, malformed bool) {
	// Rewrite the output as if it were JSON, alternating between the template's literal text and the values from the
	// data.
	var w jsonWriter
	at := 0
	hasString := false
	literal := func(text string) {
		hasString = hasString || strings.Contains(text, `"`)
		w.write(text)
	}

	for _, v := range o.values {
		literal(o.Text[at:v.from])
		text := o.Text[v.from:v.to]

		switch {
		case w.inString:
			w.write(insideString(text, v.origin))
		case w.inArray() && json.Valid([]byte("["+text+"]")): // a list of array elements cannot add a key
			w.write(text)
		default:
			isMember := w.last == ':' && endsMember(o.Text[v.to:])
			w.write(outsideString(text, v.origin, isMember))
		}
		at = v.to
	}
	literal(o.Text[at:])

	// Use the rewritten text only if it turns out to be JSON, or to be meant as JSON.
	switch body = w.text.String(); {
	case hasString && json.Valid([]byte(body)):
		return body, false
	case objectStart.MatchString(body):
		return body, !isJSONLines(body)
	}
	return o.Text, false
}

// jsonWriter collects text, and tracks whether the text so far ends inside a JSON string or array.
type jsonWriter struct {
	text                     strings.Builder
	inString, afterBackslash bool
	last                     byte   // the last byte that is not whitespace
	open                     []byte // the brackets that are not closed yet
}

func (w *jsonWriter) inArray() bool { return len(w.open) > 0 && w.open[len(w.open)-1] == '[' }

func (w *jsonWriter) write(text string) {
	w.text.WriteString(text)
	for _, c := range []byte(text) {
		switch {
		case c == '"' && !w.afterBackslash:
			w.inString = !w.inString
		case w.inString:
			// Brackets inside a string are ordinary characters.
		case c == '[' || c == '{':
			w.open = append(w.open, c)
		case c == ']' || c == '}':
			w.open = w.open[:max(0, len(w.open)-1)]
		}

		w.afterBackslash = w.inString && c == '\\' && !w.afterBackslash
		if strings.IndexByte(whitespace, c) < 0 {
			w.last = c
		}
	}
}

// endsMember reports whether rest, the output after a value, begins with the end of an object member.
func endsMember(rest string) bool {
	rest = strings.TrimLeft(rest, whitespace)
	return strings.HasPrefix(rest, ",") || strings.HasPrefix(rest, "}")
}

// fromJS removes the escape \', which the function js writes and JSON lacks.
var fromJS = strings.NewReplacer(`\\`, `\\`, `\'`, `'`)

// insideString escapes a value for use inside a JSON string. It keeps a value that the template or the rule's author
// may have escaped already, provided that it is valid there.
func insideString(text string, o origin) string {
	if o&escapedForJS != 0 {
		text = fromJS.Replace(text)
	}
	if o&(escaped|fromAnnotation) != 0 && json.Valid([]byte(`"`+text+`"`)) {
		return text
	}
	return escape(text)
}

// outsideString formats a value that lies outside any JSON string, and quotes it if it would otherwise change the
// structure. isMember says that it is the entire value of an object member.
func outsideString(text string, o origin, isMember bool) string {
	switch {
	case text == "" && isMember:
		return "null"
	case !strings.ContainsAny(text, punctuation), json.Valid([]byte(text)):
		return text
	case o&punctuated != 0:
		if plain, err := strconv.Unquote(text); err == nil { // %q has escapes that JSON lacks
			return `"` + escape(plain) + `"`
		}
		return text
	case o&fromAnnotation != 0 && !isMember:
		return text
	}
	return `"` + escape(text) + `"`
}

var shortEscapes = map[rune]string{'"': `\"`, '\\': `\\`, '\n': `\n`, '\r': `\r`, '\t': `\t`}

// escape returns text as the contents of a JSON string. Bytes that are not valid UTF-8 become U+FFFD.
func escape(text string) string {
	var b strings.Builder
	for _, r := range text {
		switch short, has := shortEscapes[r]; {
		case has:
			b.WriteString(short)
		case r < ' ':
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

// isJSONLines reports whether text is a sequence of valid JSON values.
func isJSONLines(text string) bool {
	for in := json.NewDecoder(strings.NewReader(text)); ; {
		if err := in.Decode(new(json.RawMessage)); err != nil {
			return errors.Is(err, io.EOF)
		}
	}
}
