package alert

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"signalbox/internal/lists"
)

// Matcher is a condition on one label, written as in Prometheus: severity="critical", site=~"north-.*".
type Matcher struct {
	Name, Op, Value string // Op is = != =~ or !~
	re              *regexp.Regexp
}

// Matchers are conditions that must all hold. An empty list matches every alert.
type Matchers []Matcher

// matcherShape splits a condition into its label, operator and value: site=~"north-.*" gives site, =~ and "north-.*".
var matcherShape = regexp.MustCompile(`^\s*([A-Za-z_$][A-Za-z0-9_$]*)\s*(=~|!~|!=|=)\s*(.*?)\s*$`)

// SeverityLabel is the label that holds the severity of an alert.
const SeverityLabel = "severity"

// RuleLabel and GroupLabel are implicit labels that matchers see on every alert. They hold the names of its rule and
// group.
const (
	RuleLabel  = "alertname"
	GroupLabel = "group"
)

// ParseMatchers reads conditions; quotes around the values may be left out. A regular expression has to match the whole value.
func ParseMatchers(texts ...string) (out Matchers, err error) {
	for _, text := range texts {
		m := matcherShape.FindStringSubmatch(text)
		if m == nil {
			return nil, fmt.Errorf(`%q is no condition on a label: write for example severity="critical" or site=~"north-.*"`, text)
		}

		x := Matcher{Name: m[1], Op: m[2], Value: m[3]}
		if strings.HasPrefix(x.Value, `"`) {
			if x.Value, err = strconv.Unquote(m[3]); err != nil {
				return nil, fmt.Errorf("%q: the quotes do not match", text)
			}
		}
		if strings.HasSuffix(x.Op, "~") {
			if x.re, err = regexp.Compile("^(?s:" + x.Value + ")$"); err != nil {
				return nil, fmt.Errorf("%q: %w", text, err)
			}
		}
		out = append(out, x)
	}
	return out, nil
}

var (
	// typedMatcherStart matches the label and operator of a condition as a user may type it.
	typedMatcherStart = regexp.MustCompile(`^\s*([A-Za-z_$][A-Za-z0-9_$]*)\s*(=~|!~|!=|==|=)\s*`)
	// nextMatcher matches a comma that is followed by another condition.
	nextMatcher = regexp.MustCompile(`,\s*[A-Za-z_$][A-Za-z0-9_$]*\s*(?:!=|!~|=)`)
)

// quotes lists the pairs of quotation marks that people and word processors write.
var quotes = []struct{ begin, end string }{
	{"'", "'"}, {"“", "”"}, {"”", "”"}, {"„", "“"}, {"„", "”"}, {"‘", "’"}, {"’", "’"}, {"«", "»"}}

// Conditions normalizes conditions as people type them to the form that ParseMatchers reads, which is the only form
// that the cluster stores. It accepts any quotation marks, the operator ==, and several conditions in one string,
// optionally in braces.
func Conditions(texts ...string) (out []string, err error) {
	for _, text := range texts {
		rest := strings.TrimSpace(text)
		if inner, ok := strings.CutPrefix(rest, "{"); ok {
			rest = strings.TrimSuffix(inner, "}")
		}

		for {
			m := typedMatcherStart.FindStringSubmatch(rest)
			if m == nil {
				return nil, fmt.Errorf(`%q is no condition on a label: write for example severity="critical" or site=~"north-.*"`, text)
			}
			value, after, ok := cutValue(rest[len(m[0]):])
			if !ok {
				return nil, fmt.Errorf("%q: the quotes do not match", text)
			}

			out = append(out, m[1]+strings.Replace(m[2], "==", "=", 1)+strconv.Quote(value))
			rest = strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(after), ","))
			if rest == "" {
				break
			}
		}
	}
	return out, nil
}

// cutValue splits text into the value of a condition and the conditions that follow. ok is false if the quotes do not
// match.
func cutValue(text string) (value, after string, ok bool) {
	ends := func(after string) bool {
		after = strings.TrimSpace(after)
		return after == "" || after[0] == ','
	}

	if quoted, err := strconv.QuotedPrefix(text); err == nil && text[0] == '"' {
		value, err = strconv.Unquote(quoted)
		after = text[len(quoted):]
		return value, after, err == nil && ends(after)
	}

	for _, q := range quotes {
		if inner, quoted := strings.CutPrefix(text, q.begin); quoted {
			if value, after, ok = strings.Cut(inner, q.end); ok {
				return value, after, ends(after)
			}
		}
	}

	// An unquoted value extends to the next condition.
	if end := nextMatcher.FindStringIndex(text); end != nil {
		text, after = text[:end[0]], text[end[0]:]
	}
	return strings.TrimSpace(text), after, !strings.ContainsAny(text, "\"“”„")
}

// Match reports whether an alert satisfies all conditions. A missing label counts as empty.
func (ms Matchers) Match(group, rule string, labels []Label) bool {
	// Look for a matcher that fails.
	return !slices.ContainsFunc(ms, func(m Matcher) bool {
		value := map[string]string{GroupLabel: group, RuleLabel: rule}[m.Name]
		for _, l := range labels {
			if l.Name == m.Name {
				value = l.Value
			}
		}

		ok := value == m.Value
		if m.re != nil {
			ok = m.re.MatchString(value)
		}
		// The matcher fails if the value matches and the operator is negated, or if neither is the case.
		return ok == strings.HasPrefix(m.Op, "!")
	})
}

// String writes the conditions as ParseMatchers reads them, with commas between them.
func (ms Matchers) String() string {
	return strings.Join(lists.Map(ms, func(m Matcher) string { return m.Name + m.Op + strconv.Quote(m.Value) }), ", ")
}
