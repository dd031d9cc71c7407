package endpoint

import (
	"errors"
	"fmt"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"signalbox/engine/ddl"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// maxValueBytes bounds the total length of the escaped values in one URL. Common servers accept a request line of 8
// KiB.
const maxValueBytes = 4096

var placeholder = regexp.MustCompile(`\{([^{}]*)\}`)

// address is a URL with placeholders.
//
// The *target* of a row is the escaped values of its placeholders, joined by slashes. The target determines the URL,
// but contains none of the URL's secrets. For https://example.org/{van}/events?line={line}, a target may be "7/A%201".
type address struct {
	columns  []string // the column of each placeholder
	literals []string // the text before each placeholder, and after the last one
	inPath   int      // how many of the placeholders precede the query
}

// parseAddress validates a URL and splits it at its placeholders. Its errors never quote the URL, which may be a
// secret.
func parseAddress(text string) (*address, error) {
	if strings.Contains(text, "${") {
		return nil, errors.New("a placeholder has no $: write it as {column}. A URL with a secret is given whole, " +
			"as file:PATH or env:NAME")
	}

	a := &address{literals: placeholder.Split(text, -1)}
	for i, match := range placeholder.FindAllStringSubmatch(text, -1) {
		a.columns = append(a.columns, strings.TrimSpace(match[1]))
		if !strings.Contains(strings.Join(a.literals[:i+1], ""), "?") {
			a.inPath++
		}
	}

	literal := strings.Join(a.literals, "")
	_, afterScheme, _ := strings.Cut(a.literals[0], "://")
	switch {
	case !strings.HasPrefix(text, "http://") && !strings.HasPrefix(text, "https://"):
		return nil, errors.New("it must begin with https:// or http://")
	case strings.ContainsAny(literal, "{}") || slices.Contains(a.columns, ""):
		return nil, errors.New("a placeholder is the name of a column in single braces, such as {device}")
	case len(a.columns) > 0 && !strings.ContainsAny(afterScheme, "/?"):
		return nil, errors.New("a placeholder can only be in the path or the query, so that no row chooses the host")
	}

	// If the path itself needs escaping, net/url re-encodes it, which would undo the escaping of the values. An escaped
	// slash in each placeholder reveals that case.
	u, err := url.Parse(strings.Join(a.literals, "%2F"))
	if err != nil || u.Hostname() == "" {
		return nil, errors.New("it is no valid URL: write for example https://api.example.org/vehicles/{van}/events")
	}
	if strings.ContainsAny(literal, " #") || (u.RawPath != "" && u.EscapedPath() != u.RawPath) {
		return nil, errors.New("write spaces, # and characters outside ASCII as %XX")
	}
	return a, nil
}

// targetOf returns the target of row i, or an error that explains why the row has none.
func (a *address) targetOf(b *sinks.Batch, i int) (string, error) {
	if len(a.columns) == 0 {
		return "", nil
	}

	values := make([]string, len(a.columns))
	for k, name := range a.columns {
		value, _ := row.Text(b.Rows, ddl.Ordinal(b.Rows.Schema, name), i)
		if value == "" {
			return "", fmt.Errorf("the URL has {%s}, which is NULL or empty", name)
		}
		if k < a.inPath && escapesPath(value) {
			return "", fmt.Errorf("the URL has {%s}, whose value would lead out of its place in the path", name)
		}
		values[k] = strings.ReplaceAll(url.QueryEscape(value), "+", "%20")
	}

	target := strings.Join(values, "/")
	if len(target) > maxValueBytes {
		return "", fmt.Errorf("the values for the URL have %d bytes, and the limit is %d", len(target), maxValueBytes)
	}
	return target, nil
}

// escapesPath reports whether a value, such as .. or ../admin, would lead out of its place in the path. Escaping does not
// make such a value safe: servers such as nginx decode a path before they resolve its dots, and others treat a
// backslash as a slash.
func escapesPath(value string) bool {
	if !strings.Contains(value, ".") {
		return false
	}
	resolved := path.Clean("./" + strings.ReplaceAll(value, `\`, "/"))
	return resolved == "." || resolved == ".." || strings.HasPrefix(resolved, "../")
}

// url returns the URL of a target.
func (a *address) url(target string) string {
	var out strings.Builder
	for _, literal := range a.literals {
		var value string
		value, target, _ = strings.Cut(target, "/")
		out.WriteString(literal)
		out.WriteString(value)
	}
	return out.String()
}

// withoutPrecision removes the parameter precision from a URL for points. Their timestamps are in nanoseconds, which is
// the default of line protocol. Rounding them instead would let points overwrite each other.
func withoutPrecision(url string) string {
	path, query, _ := strings.Cut(url, "?")
	isPrecision := func(parameter string) bool { return strings.HasPrefix(parameter, "precision=") }
	query = strings.Join(slices.DeleteFunc(strings.Split(query, "&"), isPrecision), "&")
	return strings.TrimSuffix(path+"?"+query, "?")
}

// checkTable returns an error if the table lacks the column of a placeholder, which can happen after an edit of
// core.yaml.
func (a *address) checkTable(t *sinks.Table) error {
	for _, name := range a.columns {
		if ddl.Ordinal(t.Schema, name) < 0 {
			return sinks.InTable(t.Name, fmt.Errorf("%w: the URL has {%s}, and the table has no such column: "+
				"select it, or correct the URL in core.yaml", sinks.ErrMismatch, name))
		}
	}
	return nil
}
