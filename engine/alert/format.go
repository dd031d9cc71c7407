package alert

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"signalbox/engine/alert/alertstate"
	"signalbox/internal/lists"
)

// Format writes rules as a rule file that ParseRules reads back, one group after the other.
func Format(rules []Rule) []byte {
	var b bytes.Buffer
	if len(rules) == 0 {
		return nil
	}

	b.WriteString("groups:\n")
	for i, r := range rules {
		if i == 0 || rules[i-1].Group != r.Group {
			b.WriteString("  - name: " + scalar(r.Group) + "\n    rules:\n")
		}
		formatRule(&b, &r)
	}
	return b.Bytes()
}

func formatRule(b *bytes.Buffer, r *Rule) {
	b.WriteString("      - alert: " + scalar(r.Name) + "\n")
	for _, s := range r.settings() {
		b.WriteString("        " + s.key + ":" + s.value + "\n")
	}
}

// setting is a YAML key of a rule, and the formatted text that follows its colon.
type setting struct{ key, value string }

// settings returns the non-empty settings of a rule other than its name, in the order in which Format writes them.
func (r *Rule) settings() (list []setting) {
	put := func(key, value string) {
		if value != "" {
			list = append(list, setting{key, " " + value})
		}
	}
	text := func(key, value string) {
		if value != "" {
			put(key, scalar(value))
		}
	}

	text("from", r.From)
	text("expr", r.Expr)
	if (len(r.By) > 0 && !r.ByDevice) || r.OneAlert {
		put("by", "["+strings.Join(lists.Map(r.By, scalar), ", ")+"]")
	}
	text("time", r.Time)
	text("value", r.Value)
	text("resolve", r.Resolve)

	put("for", formatDuration(r.For))
	put("keep_firing_for", formatDuration(r.KeepFiringFor))
	put("absent_for", formatDuration(r.AbsentFor))
	if r.IncludeOverdue || r.IgnoreOverdue {
		put("include_overdue", strconv.FormatBool(r.IncludeOverdue))
	}
	put("max_age", formatDuration(r.MaxAge))
	if r.Limit > 0 {
		put("limit", strconv.Itoa(r.Limit))
	}

	put("offline", r.Offline)
	if r.NotifyLate || r.IgnoreLate {
		put("notify_late", strconv.FormatBool(r.NotifyLate))
	}
	if r.OnBoard {
		put("on_board", "true")
	}

	for _, l := range [...]setting{{"labels", formatLabels(r.Labels)}, {"annotations", formatLabels(r.Annotations)}} {
		if l.value != "" {
			list = append(list, l)
		}
	}
	return list
}

func formatLabels(list []Label) string {
	var b strings.Builder
	for _, l := range list {
		b.WriteString("\n          " + scalar(l.Name) + ": " + scalar(l.Value))
	}
	return b.String()
}

// plainScalar matches strings whose characters need no quotes in YAML.
var plainScalar = regexp.MustCompile(`^[A-Za-z_$][A-Za-z0-9_$.()<>=*+/% -]*$`)

// scalar formats a string as a YAML scalar. It adds quotes unless the plain form can only be read as that string.
func scalar(s string) string {
	const keywords = " true false null yes no on off y n "
	if plainScalar.MatchString(s) && strings.TrimSpace(s) == s && !strings.Contains(keywords, " "+strings.ToLower(s)+" ") {
		return s
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\t", `\t`, "\r", `\r`).Replace(s) + `"`
}

func formatDuration(us int64) string { return alertstate.FormatDuration(us) }

// Changes lists the YAML keys in which two rules differ. It ignores their names, groups and positions in a file.
func Changes(was, is Rule) (keys []string) {
	before := was.settings()
	after := is.settings()
	for _, s := range slices.Concat(after, before) {
		if slices.Contains(before, s) != slices.Contains(after, s) && !slices.Contains(keys, s.key) {
			keys = append(keys, s.key)
		}
	}
	return keys
}
