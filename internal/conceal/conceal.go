// Package conceal keeps the secrets of receivers, endpoints and sources out of logs, errors and what non-admins see.
//
// It goes by structure, and never guesses from a value: of a URL only the scheme and the host are public, and of a
// header only the name.
package conceal

import (
	"encoding/base64"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"signalbox/internal/lists"
)

// Placeholder stands for whatever is concealed.
const Placeholder = "(hidden)"

// parts is an address that is split without validation, because errors also quote invalid ones.
type parts struct {
	scheme string // with "://", or empty
	user   string // with "@", or empty
	host   string
	rest   string // the path, the query and the fragment
}

func split(address string) (p parts) {
	if scheme := schemePrefix.FindString(address); scheme != "" {
		p.scheme = scheme
		address = address[len(scheme):]
	}
	if end := strings.IndexAny(address, "/?#"); end >= 0 {
		p.rest = address[end:]
		address = address[:end]
	}

	afterUser := strings.LastIndex(address, "@") + 1
	p.user = address[:afterUser]
	p.host = address[afterUser:]
	return p
}

var schemePrefix = regexp.MustCompile(`^[\w+.-]*://`)

// isAmbiguous reports whether the host may be the start of a password that has an unescaped /, ? or #.
func (p parts) isAmbiguous() bool { return strings.Contains(p.rest, "@") }

// Origin returns the scheme and the host of an address.
func Origin(address string) string {
	p := split(address)
	if p.isAmbiguous() {
		return p.scheme + Placeholder
	}
	return p.scheme + p.host
}

// URL is like Origin, but shows with Placeholder where the address has more.
func URL(address string) string {
	p := split(address)
	if p.isAmbiguous() {
		return p.scheme + Placeholder
	}

	if p.user != "" {
		p.user = Placeholder + "@"
	}
	if p.rest != "" && p.rest != "/" {
		p.rest = "/" + Placeholder
	}
	return p.scheme + p.user + p.host + p.rest
}

// afterScheme matches a URL from "://" on, in text, YAML or JSON. It ends at white space, a quote or a backslash, but
// continues over \u, because JSON writes an ampersand as \u0026.
var afterScheme = regexp.MustCompile(`://(?:\\u|[^\s"\\])+`)

// URLs applies URL to every URL in a text.
func URLs(text string) string { return afterScheme.ReplaceAllStringFunc(text, URL) }

// minLength is the length in bytes of the shortest value that Secrets holds. Shorter ones, such as the 2 of v=2, would
// garble every message.
const minLength = 4

// Secrets holds the secret parts of a request, longest first, to conceal them in what the other side or a library says
// about it. The zero value holds none.
type Secrets struct{ values []string }

// Add adds values, both plain and as a URL escapes them.
func (s *Secrets) Add(values ...string) {
	for _, value := range values {
		for _, form := range []string{value, url.QueryEscape(value), url.PathEscape(value)} {
			if len(value) >= minLength && !slices.Contains(s.values, form) {
				s.values = append(s.values, form)
			}
		}
	}

	// One value may contain another.
	lists.SortStable(s.values, func(a, b string) int { return len(b) - len(a) })
}

// AddHeader adds the value of a header, and each word of it after the first, which is a scheme such as Bearer.
func (s *Secrets) AddHeader(name, value string) {
	if words := strings.Fields(value); len(words) > 0 && !strings.EqualFold(name, "Content-Type") {
		s.Add(value)
		s.Add(words[1:]...)
	}
}

// AddLogin adds a user and a password, also as HTTP basic authentication sends them.
func (s *Secrets) AddLogin(user, password string) {
	if user+password != "" {
		s.Add(user, password, base64.StdEncoding.EncodeToString([]byte(user+":"+password)))
	}
}

// AddURL adds the login, each path segment and each query value of an address.
func (s *Secrets) AddURL(address string) {
	p := split(address)
	user, password, _ := strings.Cut(strings.TrimSuffix(p.user, "@"), ":")
	s.AddLogin(unescape(user), unescape(password))

	path, query, _ := strings.Cut(p.rest, "?")
	for segment := range strings.SplitSeq(path, "/") {
		s.Add(segment, unescape(segment))
	}
	for parameter := range strings.SplitSeq(query, "&") {
		if _, value, named := strings.Cut(parameter, "="); named {
			parameter = value
		}
		s.Add(parameter, unescape(parameter), unescape(strings.ReplaceAll(parameter, "+", " ")))
	}
}

// unescape decodes %XX. It returns text that has an invalid escape unchanged.
func unescape(text string) string {
	if plain, err := url.PathUnescape(text); err == nil {
		return plain
	}
	return text
}

// Hide conceals the secrets in a text, and all URLs in it as URLs does. A text that was shortened may end in the
// beginning of a secret, which is concealed too.
func (s *Secrets) Hide(text string) string {
	var pairs []string
	for _, value := range s.values {
		pairs = append(pairs, value, Placeholder)
	}
	text = URLs(strings.NewReplacer(pairs...).Replace(text))

	for _, value := range s.values {
		for n := min(len(value)-1, len(text)); n >= minLength; n-- {
			if before, found := strings.CutSuffix(text, value[:n]); found {
				return before + Placeholder
			}
		}
	}
	return text
}

// Error returns an error that wraps err, and whose text has passed through Hide. It returns nil if err is nil.
func (s *Secrets) Error(err error) error {
	if err == nil {
		return nil
	}
	return &concealed{text: s.Hide(err.Error()), cause: err}
}

// quotation matches a string as %q writes it.
var quotation = regexp.MustCompile(`"(?:\\.|[^"\\])*"`)

// InQuotes is like Error, but changes only what is in double quotes. It is for a parser's error, whose own words and
// column names may also be in the URL.
func (s *Secrets) InQuotes(err error) error {
	if err == nil {
		return nil
	}

	text := quotation.ReplaceAllStringFunc(err.Error(), func(quoted string) string {
		inside, invalid := strconv.Unquote(quoted)
		if invalid != nil {
			return s.Hide(quoted)
		}
		inside = strings.TrimSuffix(inside, "…")
		if hidden := s.Hide(inside); hidden != inside {
			return strconv.Quote(hidden)
		}
		return quoted
	})
	return &concealed{text: text, cause: err}
}

type concealed struct {
	text  string
	cause error
}

func (e *concealed) Error() string { return e.text }
func (e *concealed) Unwrap() error { return e.cause }
