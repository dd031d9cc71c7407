package alert

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"text/template"
	"time"
	"unicode"
	"unicode/utf8"

	"signalbox/internal/alerttemplate"
	"signalbox/internal/feature"
	"signalbox/internal/quantity"
)

// Limits of templates.
const (
	maxTemplateBytes = 4 << 10 // the source of one label or annotation
	MaxTextBytes     = 4 << 10 // its expanded text; the rest is cut off
)

// boundFunctions lists the Prometheus template functions that depend on a clock or a database. They are refused,
// because an alert must read the same on every node and in every replay.
const boundFunctions = " now query first label value strvalue sortByLabel graphLink tableLink externalURL pathPrefix "

// compiled is a rule with its templates parsed.
type compiled struct {
	Rule
	by    []string // label names of the by columns
	extra []string // the other columns that templates read

	// labels and annotations are parallel to Rule.Labels and Rule.Annotations. An element is nil for plain text.
	labels, annotations []*alerttemplate.Template

	severity int    // index in labels of the severity if it is a template, or -1
	url      string // $externalURL
	heir     heir
}

func compile(r Rule) (*compiled, error) {
	c := &compiled{Rule: r, extra: r.extraColumns(), severity: -1}
	for _, col := range r.By {
		c.by = append(c.by, LabelName(col))
	}

	var err error
	if c.labels, err = compileAll(r, "labels", r.Labels); err != nil {
		return nil, err
	}
	for i, l := range r.Labels {
		if l.Name == SeverityLabel && c.labels[i] != nil {
			c.severity = i
		}
	}

	c.annotations, err = compileAll(r, "annotations", r.Annotations)
	return c, err
}

func compileAll(r Rule, what string, list []Label) ([]*alerttemplate.Template, error) {
	out := make([]*alerttemplate.Template, len(list))
	for i, l := range list {
		t, err := compileTemplate(l.Value)
		if err != nil {
			return nil, r.errorAt(what, fmt.Errorf("%s: %w", l.Name, err))
		}
		out[i] = t
	}
	return out, nil
}

// preamble defines the variables that Prometheus templates can use.
const preamble = "{{$labels := .Labels}}{{$externalLabels := .ExternalLabels}}{{$externalURL := .ExternalURL}}{{$value := .Value}}"

var undefined = regexp.MustCompile(`function "([^"]*)" not defined`)

// compileTemplate parses the text of a label or annotation. It returns nil if the text contains no template action.
func compileTemplate(text string) (*alerttemplate.Template, error) {
	if len(text) > maxTemplateBytes {
		return nil, fmt.Errorf("the template has %d bytes, more than the limit MaxTemplateBytes = %d", len(text), maxTemplateBytes)
	}
	if !strings.Contains(text, "{{") {
		return nil, nil // plain text: nothing to run
	}

	t, err := alerttemplate.Parse(preamble+text, Functions(), "$labels", ".Labels")
	if err != nil {
		if m := undefined.FindStringSubmatch(err.Error()); m != nil {
			if strings.Contains(boundFunctions, " "+m[1]+" ") {
				return nil, fmt.Errorf("the function %s needs a clock or a query, and a template here may use neither: "+
					"use $labels and $value, or compute it in expr or value", m[1])
			}
			return nil, fmt.Errorf("there is no function %s", m[1])
		}
		return nil, errors.New(strings.TrimPrefix(err.Error(), "template: text:"))
	}
	return t, nil
}

// number is the type of a numeric $value. It compares and formats as a float, and prints without an exponent.
type number float64

// Format prints %v and %s without an exponent, and %d as an integer. It leaves every other verb to float64.
func (n number) Format(f fmt.State, verb rune) {
	if verb == 'v' || verb == 's' {
		fmt.Fprint(f, strconv.FormatFloat(float64(n), 'f', -1, 64))
		return
	}
	if verb == 'd' {
		fmt.Fprintf(f, fmt.FormatString(f, verb), int64(n))
		return
	}
	fmt.Fprintf(f, fmt.FormatString(f, verb), float64(n))
}

// data is what a template sees, named as in Prometheus.
type data struct {
	Labels         map[string]string
	ExternalLabels map[string]string
	ExternalURL    string
	Value          any
}

// newData returns the input of a template. A value that is a decimal number below 2^53 becomes a number. Any other
// value stays a string.
func newData(labels map[string]string, value, url string) data {
	d := data{Labels: labels, ExternalLabels: map[string]string{}, ExternalURL: url, Value: value}
	// ParseFloat also accepts hexadecimal numbers such as 0x1p4, which must stay strings.
	if v, err := strconv.ParseFloat(value, 64); err == nil && math.Abs(v) < 1<<53 && !strings.ContainsAny(value, "xXpP_") {
		d.Value = number(v)
	}
	return d
}

// TemplateFailed begins the text of a template that failed.
const TemplateFailed = "<error expanding template: "

func (s *Set) templateLimits() alerttemplate.Limits {
	if s.features.Has(feature.BoundedTemplates) {
		return alerttemplate.ForAlert()
	}
	return alerttemplate.DuringUpgrade()
}

// expandTemplate runs one template, or returns text if t is nil. As in Prometheus, an error becomes the output. whole
// reports that nothing was cut off.
func expandTemplate(t *alerttemplate.Template, text string, d data, limits alerttemplate.Limits) (out string, whole bool) {
	if t == nil {
		return text, true
	}
	result, err := t.Run(d, limits, MaxTextBytes)
	if err != nil {
		return strings.Clone(clip(TemplateFailed + err.Error() + ">")), true
	}
	return strings.Clone(clip(result.Text)), len(result.Text) <= MaxTextBytes // The clone lets the truncated part be freed.
}

// ellipsis ends a truncated text.
const ellipsis = "…"

// withEllipsis appends an ellipsis to s, and shortens s if necessary to stay within MaxTextBytes.
func withEllipsis(s string) string {
	for len(s)+len(ellipsis) > MaxTextBytes {
		_, size := utf8.DecodeLastRuneInString(s)
		s = s[:len(s)-size]
	}
	return s + ellipsis
}

// clip truncates a string to at most MaxTextBytes, at a character boundary.
func clip(s string) string {
	if len(s) <= MaxTextBytes {
		return s
	}
	s = s[:MaxTextBytes]
	// The cut may have split the last character, so drop that character: first its continuation bytes, and then its
	// first byte.
	for len(s) > 0 && !utf8.RuneStart(s[len(s)-1]) {
		s = s[:len(s)-1]
	}
	return s[:max(len(s)-1, 0)]
}

// Functions returns the functions that a template may use, which follow those of Prometheus.
func Functions() template.FuncMap {
	return template.FuncMap{
		"toUpper": strings.ToUpper, "toLower": strings.ToLower, "title": title,
		"match": func(pattern, s string) (bool, error) { return regexp.MatchString(pattern, clip(s)) },
		"reReplaceAll": func(pattern, repl, s string) (string, error) {
			re, err := regexp.Compile(pattern)
			if err != nil {
				return "", err
			}
			return clip(re.ReplaceAllString(clip(s), repl)), nil
		},
		"stripPort": stripPort, "stripDomain": stripDomain,
		"humanize": humanize, "humanize1024": humanize1024, "humanizeDuration": humanizeDuration,
		"humanizePercentage": func(v any) (string, error) {
			f, err := toFloat(v)
			return strconv.FormatFloat(f*100, 'g', 4, 64) + "%", err
		},
		"humanizeTimestamp": humanizeTimestamp,
		"parseDuration": func(s string) (float64, error) {
			us, err := quantity.Micros(s)
			return float64(us) / 1e6, err
		},
		"toTime":         toTime,
		"toDuration":     toDuration,
		"urlQueryEscape": url.QueryEscape,
		"safeHtml":       func(s string) string { return s },
		"printf":         printf,
		"toJson":         toJSON,
		"args": func(list ...any) map[string]any {
			out := map[string]any{}
			for i, a := range list {
				out["arg"+strconv.Itoa(i)] = a
			}
			return out
		},
	}
}

// moment is a time for templates. It has no access to the local time zone, so it prints the same on every node.
type moment struct{ at time.Time }

// Format is time.Time.Format.
func (m moment) Format(layout string) string { return clip(m.at.Format(clip(layout))) }

// Unix is time.Time.Unix.
func (m moment) Unix() int64 { return m.at.Unix() }

func (m moment) String() string { return m.at.String() }

func toTime(v any) (moment, error) {
	f, err := toFloat(v)
	if err == nil && !(math.Abs(f) < 1<<40) {
		err = fmt.Errorf("%v is no time in seconds", v)
	}
	return moment{time.UnixMicro(int64(math.Round(f * 1e6))).UTC()}, err
}

func toDuration(v any) (time.Duration, error) {
	f, err := toFloat(v)
	if err == nil && !(math.Abs(f) < 1<<33) {
		err = fmt.Errorf("%v is no length of time in seconds", v)
	}
	return time.Duration(math.Round(f*1e6)) * time.Microsecond, err
}

// laterFunctions matches a use of the template functions that need feature level 2.
var laterFunctions = regexp.MustCompile(`\{\{[^}]*\b(toTime|toDuration|urlQueryEscape)\b`)

// wideVerb matches a format verb with a width or precision of four or more digits, or of *.
var wideVerb = regexp.MustCompile(`%[^a-zA-Z%]*([0-9]{4}|\*)`)

// printf is fmt.Sprintf without widths that would fill the memory.
func printf(format string, args ...any) (string, error) {
	if wideVerb.MatchString(format) {
		return "", errors.New("printf: a width has at most three digits")
	}
	return fmt.Sprintf(format, args...), nil
}

// toJSON writes a value as JSON, a string with its quotes.
func toJSON(v any) (string, error) {
	if m, isTime := v.(moment); isTime {
		v = m.at
	}
	var b strings.Builder
	out := json.NewEncoder(&b)
	out.SetEscapeHTML(false)
	err := out.Encode(v)
	return strings.TrimSuffix(b.String(), "\n"), err
}

// title capitalizes the first letter of each word.
func title(s string) string {
	up := true
	return strings.Map(func(r rune) rune {
		was := up
		up = unicode.IsSpace(r)
		if was {
			return unicode.ToTitle(r)
		}
		return r
	}, s)
}

func stripPort(s string) string {
	if i := strings.LastIndexByte(s, ':'); i >= 0 && !strings.Contains(s[:i], ":") {
		return s[:i]
	}
	return s
}

func stripDomain(s string) string {
	host, port, found := strings.Cut(s, ":")
	if strings.Trim(host, "0123456789.") != "" {
		host, _, _ = strings.Cut(host, ".")
	}
	if found {
		return host + ":" + port
	}
	return host
}

func toFloat(v any) (float64, error) {
	switch v := v.(type) {
	case number:
		return float64(v), nil
	case float64:
		return v, nil
	case int:
		return float64(v), nil
	case int64:
		return float64(v), nil
	case string:
		return strconv.ParseFloat(v, 64)
	}
	return 0, fmt.Errorf("%T is not a number", v)
}

func humanize(v any) (string, error) {
	return scaled(v, 1000, []string{"k", "M", "G", "T", "P", "E", "Z", "Y"}, []string{"m", "u", "n", "p", "f", "a", "z", "y"})
}

func humanize1024(v any) (string, error) {
	return scaled(v, 1024, []string{"ki", "Mi", "Gi", "Ti", "Pi", "Ei", "Zi", "Yi"}, nil)
}

// scaled formats a number with four significant digits and a unit prefix. big and small list the prefixes for
// successive multiples and fractions of step.
func scaled(v any, step float64, big, small []string) (string, error) {
	f, err := toFloat(v)
	if err != nil {
		return "", err
	}
	if f == 0 || math.IsNaN(f) || math.IsInf(f, 0) {
		return strconv.FormatFloat(f, 'g', 4, 64), nil
	}

	prefix := ""
	for i := 0; math.Abs(f) >= step && i < len(big); i++ {
		prefix = big[i]
		f = f / step
	}
	for i := 0; prefix == "" && math.Abs(f) < 1 && i < len(small); i++ {
		f *= step
		if math.Abs(f) >= 1 || i == len(small)-1 {
			prefix = small[i]
			break
		}
	}
	return strconv.FormatFloat(f, 'g', 4, 64) + prefix, nil
}

func humanizeDuration(v any) (string, error) {
	f, err := toFloat(v)
	if err != nil {
		return "", err
	}
	if math.IsNaN(f) || math.IsInf(f, 0) || math.Abs(f) >= 1<<53 {
		return strconv.FormatFloat(f, 'g', 4, 64), nil
	}
	if math.Abs(f) < 1 {
		s, err := scaled(f, 1000, nil, []string{"m", "u", "n", "p", "f", "a", "z", "y"})
		return s + "s", err
	}

	sign := ""
	if f < 0 {
		sign = "-"
		f = -f
	}

	n := int64(f)
	d := n / 86400
	h := n / 3600 % 24
	m := n / 60 % 60
	s := n % 60
	switch {
	case d > 0:
		return fmt.Sprintf("%s%dd %dh %dm %ds", sign, d, h, m, s), nil
	case h > 0:
		return fmt.Sprintf("%s%dh %dm %ds", sign, h, m, s), nil
	case m > 0:
		return fmt.Sprintf("%s%dm %ds", sign, m, s), nil
	}
	return sign + strconv.FormatFloat(f, 'g', 4, 64) + "s", nil
}

func humanizeTimestamp(v any) (string, error) {
	f, err := toFloat(v)
	if err != nil || math.IsNaN(f) || math.Abs(f) >= 1<<40 {
		return strconv.FormatFloat(f, 'g', 4, 64), err
	}
	return time.UnixMicro(int64(math.Round(f * 1e6))).UTC().Format("2006-01-02 15:04:05.999999 +0000 UTC"), nil
}
