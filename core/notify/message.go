package notify

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"signalbox/engine/alert"
	"signalbox/internal/wording"
	"signalbox/sinks/row"
)

// change is an entry in a worker's queue: what has happened to one alert since the receiver was last notified of it. It
// normally merges all transitions since then. For example, an alert that fires and resolves while the receiver is
// unreachable becomes one change with the outcome "came and went".
type change struct {
	// Transition is the latest transition.
	alert.Transition
	// lastEnd is the latest transition that left the alert neither firing nor without data, if there was one.
	lastEnd *alert.Transition

	key   string // the key in worker.changes
	order int    // the position in the order in which the worker created its changes

	was   alert.State // the state before the first transition
	since int64       // the event time of the first transition, µs
	fired bool        // some transition led to firing or to no data

	// mayBeSent is set if a message about the alert may have arrived: an attempt failed, or an earlier leader may have
	// sent one. The current state is then sent even if it equals the state before the first transition.
	mayBeSent bool
	// reminderAt is when a reminder was queued, which repeats a state without a transition. It is zero for other changes.
	reminderAt time.Time
	// lastReading is the event time of the alert's last reading in µs, or 0 if that is not known.
	lastReading int64
	// extremes covers all episodes that the change merges.
	extremes alert.Extremes

	// queued and updated are when the worker read the first and the latest transition. add clears updated, and
	// worker.take sets it again.
	queued, updated time.Time

	// opened is the latest transition to firing or no data that matched the receiver.
	opened *alert.Transition
	// opens is set in a temporary change that opens an incident, and points to the queued change that will close
	// the incident. See worker.mustOpen.
	opens *change

	// noPicture is set once a message with only this change was too large. It is then sent without a picture.
	noPicture bool
	// restates marks a retained MQTT state that is published again, because the broker may not have it.
	restates bool
	// settledTopics lists the topics on which the broker has already accepted or refused the change, during an attempt
	// that failed.
	settledTopics []string
}

func (n *change) reminds() bool { return !n.reminderAt.IsZero() }

// The outcomes of a change. foundLate is a further one.
const (
	isFiring = "firing"
	isNoData = "no data"
	isOver   = "resolved"
	cameWent = "came and went"
)

// outcome classifies a change as one of the constants above. It returns "" if there is nothing to report.
func (n *change) outcome() string {
	// A transition repeats a state after flapping, at the end of a silence, and in a reminder.
	again := n.From == n.To
	switch {
	case n.Historical:
		return foundLate
	case n.To == alert.NoData && (n.was != alert.NoData || again || n.mayBeSent):
		return isNoData
	case n.To == alert.Firing && (n.was != alert.Firing || again || n.mayBeSent):
		return isFiring
	case !n.To.On() && (n.was.On() || again):
		return isOver
	case !n.To.On() && n.fired:
		return cameWent
	}
	return ""
}

// add merges the alert's next transition into the change.
func (n *change) add(t alert.Transition) {
	n.noteExtremes(&t)
	if !t.To.On() && !n.To.On() && n.Seq > 0 && t.From != t.To {
		return // the alert has already resolved, and a move to or from pending is no news
	}

	n.Transition = t
	n.reminderAt = time.Time{}
	n.updated = time.Time{}
	n.fired = n.fired || t.To.On()
	if !t.To.On() {
		n.lastEnd = &t
	}
}

// message is one notification, which covers one or more changes.
type message struct {
	ID      string // the same for the same changes, so that a receiver can detect duplicates
	Title   string
	Text    string
	Link    string // the URL of the related dashboard page, if any
	Picture []byte // a PNG chart, if any
	Changes []*change
}

// writer renders changes as a message for one receiver.
type writer struct {
	r     *receiver
	rules map[string]alert.Rule // by "group/name"
	pages []page                // in the order of their names
	trace func(group, rule string, labels []alert.Label) (alert.Trace, bool)
	key   func(table string) []string // see Options.DeviceKey
	link  string                      // the base URL of the dashboard; empty if messages have no link
	now   time.Time

	// failed reports that a template has failed. The rule is nil if the template is the receiver's own.
	failed func(text string, of *alert.Rule)
}

// rule returns the rule of a change, or a zero rule if it no longer exists.
func (w *writer) rule(n *change) *alert.Rule {
	r := w.rules[n.Group+"/"+n.Rule]
	return &r
}

func (w *writer) look(n *change) look { return lookOf(w.pages, w.rule(n)) }

// measured returns the title and value of what the rule measures, such as "Temperature -9.5 °C".
func (w *writer) measured(n *change) string {
	return cmp.Or(w.look(n).Title, w.rule(n).Measures(), "value") + " " + w.quantity(n, n.Value)
}

// quantity formats a value with the unit of the column that the rule measures.
func (w *writer) quantity(n *change, value string) string {
	return strings.TrimSpace(shortNumber(value) + " " + w.look(n).Unit)
}

// shortNumber drops the trailing zeros of a decimal number, and rounds one of more than six characters to two places.
// Other values are returned unchanged.
func shortNumber(value string) string {
	v, err := strconv.ParseFloat(value, 64)
	switch {
	case err != nil || !strings.Contains(value, "."):
		return value
	case len(value) > 6:
		v = math.Round(v*100) / 100
	}
	return strconv.FormatFloat(v, 'f', -1, 64)
}

// containsWord reports whether a text contains a value as a whole word, and not merely as digits within a name.
func containsWord(text, value string) bool {
	return slices.Contains(strings.FieldsFunc(text, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune(".-", r)
	}), value)
}

// These limits keep a message short enough for people to read.
const (
	maxGroups = 12  // rules in a message
	maxLines  = 10  // alerts of one rule
	maxTitle  = 200 // bytes
)

// message sorts the changes in place, and renders them. If late is set, the text starts by saying that no message could
// be sent for a while.
func (w *writer) message(list []*change, late bool) message {
	slices.SortFunc(list, func(a, b *change) int {
		if a.urgent() == b.urgent() && a.priority() != b.priority() && !w.r.getsEveryTransition() {
			return cmp.Compare(a.priority(), b.priority())
		}
		return cmp.Or(
			cmp.Compare(rank(a.outcome()), rank(b.outcome())),
			strings.Compare(a.Group+"\x00"+a.Rule, b.Group+"\x00"+b.Rule),
			strings.Compare(noDataReason(a), noDataReason(b)),
			strings.Compare(w.subject(a), w.subject(b)),
			strings.Compare(a.ID, b.ID),
		)
	})

	// The ID identifies the changes and not their text, so that a retry keeps it.
	h := sha256.New()
	fmt.Fprintf(h, "%s\n", w.r.Name)
	for _, n := range list {
		fmt.Fprintf(h, "%s %d %s\n", n.ID, n.Seq, n.outcome())
		if n.reminds() {
			fmt.Fprintf(h, "%d\n", n.reminderAt.Unix())
		}
	}

	m := message{ID: hex.EncodeToString(h.Sum(nil)[:16]), Changes: list}
	m.Title = w.title(list)
	m.Text = w.text(list)
	if w.link != "" {
		m.Link = w.pageURL(list)
	}
	usualWebhook := w.r.webhook() && w.r.payload == nil
	if w.r.isForPeople() || (usualWebhook && !list[0].noPicture) {
		m.Picture = w.picture(list)
	}

	if late {
		first := slices.MinFunc(list, func(a, b *change) int { return cmp.Compare(a.since, b.since) })
		m.Text = "No message could be sent for a while. What happened since " + w.formatTime(first.since) + ":\n" + m.Text
	}

	if d := w.data(list); w.r.title != nil || w.r.text != nil {
		m.Title = w.expand("title", w.r.title, d, m.Title)
		m.Text = w.expand("text", w.r.text, d, m.Text)
	}
	w.reportRuleTemplates(list)

	m.Title = strings.Join(strings.Fields(clip(printable(m.Title), maxTitle)), " ")
	m.Text = printable(m.Text)
	return m
}

// clip shortens a text to at most the given number of bytes, and marks the cut with an ellipsis.
func clip(text string, most int) string {
	if len(text) <= most {
		return text
	}
	return wording.Shorten(text, most-len("…"))
}

// printable removes invalid UTF-8 and all control characters except newlines. A device can put anything into a label,
// and a service may refuse it.
func printable(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' {
			return -1
		}
		return r
	}, strings.ToValidUTF8(s, ""))
}

// rank returns the position of an outcome in a message.
func rank(what string) int {
	return slices.Index([]string{isFiring, isNoData, foundLate, isOver, cameWent}, what)
}

// noDataReason returns the reason of a no-data change, such as an unreachable agent, and "" for any other change.
func noDataReason(n *change) string {
	if n.outcome() == isNoData {
		return n.Reason
	}
	return ""
}

// groups splits sorted changes into runs with the same outcome, rule and reason for missing data.
func groups(list []*change) (out [][]*change) {
	sameGroup := func(a, b *change) bool {
		sameRule := a.Group == b.Group && a.Rule == b.Rule
		return a.outcome() == b.outcome() && sameRule && noDataReason(a) == noDataReason(b)
	}

	for from := 0; from < len(list); {
		to := from + 1
		for to < len(list) && sameGroup(list[to], list[from]) {
			to++
		}
		out = append(out, list[from:to])
		from = to
	}
	return out
}

// title returns the default title for sorted changes. It names a single alert, and counts several.
func (w *writer) title(list []*change) string {
	// Urgent changes are sorted first. If there are any, the title leaves out the resolved alerts.
	if n := slices.IndexFunc(list, func(n *change) bool { return !n.urgent() }); n > 0 {
		return w.title(list[:n])
	}

	all := groups(list)
	first := list[0]
	text := first.Rule
	switch {
	case len(list) == 1:
		if s := w.subject(first); s != "" {
			text += ": " + s
		}
	case len(all) == 1:
		text += fmt.Sprintf(" (%d)", len(list))
		if why := noDataReason(first); why != "" {
			text += ", " + why
		}
	default:
		names := []string{}
		for _, g := range all {
			if !slices.Contains(names, g[0].Rule) {
				names = append(names, g[0].Rule)
			}
		}
		if len(names) > 3 {
			names = append(names[:3], "…")
		}
		text = fmt.Sprintf("%d alerts: %s", len(list), strings.Join(names, ", "))
	}

	switch first.outcome() {
	case isNoData:
		return "No data: " + text
	case foundLate:
		return "Late: " + text
	case isOver:
		return "Over: " + text
	case cameWent:
		return "Came and went: " + text
	}
	if !slices.ContainsFunc(list, func(n *change) bool { return n.unconfirmedSince() == 0 }) {
		return "Unconfirmed: " + text
	}
	return text
}

// unconfirmedSince returns the time in µs since which there has been no data, for an alert that has fired without a
// reading to confirm it. It returns 0 for other alerts.
func (n *change) unconfirmedSince() int64 {
	since, err := time.Parse(time.RFC3339, annotation(n, alert.UnconfirmedAnnotation))
	if err != nil {
		return 0
	}
	return since.UnixMicro()
}

// text returns the default text for sorted changes: a heading for each group, a line for each alert, and the link.
func (w *writer) text(list []*change) string {
	var b strings.Builder
	all := groups(list)
	for i, g := range all {
		if i == maxGroups {
			fmt.Fprintf(&b, "and %d more\n", len(list)-countChanges(all[:i]))
			break
		}

		if len(list) > 1 { // the title serves as the heading of a single alert
			b.WriteString(w.heading(g) + "\n")
		}
		for j, n := range g {
			if j == maxLines {
				fmt.Fprintf(&b, "- and %d more\n", len(g)-j)
				break
			}
			if len(list) > 1 {
				b.WriteString("- ")
			}
			b.WriteString(w.line(n, len(list) == 1) + "\n")
		}
	}

	if w.link != "" {
		b.WriteString(w.pageURL(list) + "\n")
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// countChanges returns the number of changes in the groups.
func countChanges(groups [][]*change) (n int) {
	for _, g := range groups {
		n += len(g)
	}
	return n
}

// heading says what the lines of a rule have in common.
func (w *writer) heading(g []*change) string {
	text := g[0].Rule
	switch g[0].outcome() {
	case isFiring:
		if limit := g[0].Limit; limit != "" && !slices.ContainsFunc(g, func(n *change) bool { return n.Limit != limit }) {
			text += ", limit " + w.quantity(g[0], limit)
		}
	case isNoData:
		text = "No data: " + text
		if g[0].Reason != "" {
			text += ", because " + g[0].Reason
		}
	case isOver:
		text = "Over: " + text
	case foundLate:
		text = "Late: " + text
	case cameWent:
		text = "Came and went meanwhile: " + text
	}

	if len(g) > 1 {
		return fmt.Sprintf("%s, %d:", text, len(g))
	}
	return text + ":"
}

// subject returns what an alert is about, such as a device: the values of the labels that identify the alert.
func (w *writer) subject(n *change) string {
	var parts []string
	for _, l := range w.keys(n) {
		parts = append(parts, l.Value)
	}
	return strings.Join(parts, ", ")
}

// keys returns the non-empty labels that identify an alert. If its rule no longer exists, all labels count.
func (w *writer) keys(n *change) (out []alert.Label) {
	r, known := w.rules[n.Group+"/"+n.Rule]
	for _, l := range n.Labels {
		identifies := slices.ContainsFunc(r.By, func(c string) bool { return alert.LabelName(c) == l.Name })
		if (identifies || !known) && l.Value != "" {
			out = append(out, l)
		}
	}
	return out
}

// annotation returns the value of an annotation, or "" if it is missing or its template has failed.
func annotation(n *change, name string) string {
	for _, a := range n.Annotations {
		if a.Name == name && !strings.HasPrefix(a.Value, alert.TemplateFailed) {
			return strings.TrimSpace(a.Value)
		}
	}
	return ""
}

// staleReadingAge is how old an alert's last reading may be, in µs, before a reminder mentions it.
const staleReadingAge = 10 * 60 * 1_000_000

// severity formats the alert's severity label for a message. It returns "" if there is none.
func severity(n *change) string {
	for _, l := range n.Labels {
		if l.Name == alert.SeverityLabel && l.Value != "" {
			return "severity " + l.Value
		}
	}
	return ""
}

// line describes one alert: its summary, followed by facts such as the value, the limit and the time. It leaves out a
// value that the summary already has. If the alert is alone in its message, the line has more details.
func (w *writer) line(n *change, alone bool) string {
	text := annotation(n, "summary")
	subject := w.subject(n)
	if !n.urgent() { // the summary would read as if the alert still fired
		text = ""
	}

	// Put the subject in front, unless the summary already names it.
	unnamed := func(key alert.Label) bool {
		return !strings.Contains(" "+strings.Map(separatorToSpace, text)+" ", " "+strings.Map(separatorToSpace, key.Value)+" ")
	}
	named := strings.Contains(text, subject) || !slices.ContainsFunc(w.keys(n), unnamed)
	if !alone { // no title names the device, and "Above 8 °C" does not name fridge 8
		named = named && w.summaryPrintsKeys(n)
	}
	if !named || text == "" {
		text = strings.TrimSuffix(cmp.Or(subject, n.Rule)+": "+text, ": ")
	}

	if d := annotation(n, "description"); alone && d != "" && n.urgent() {
		text += "\n" + d
	}

	var facts []string
	if n.Value != "" {
		text = strings.ReplaceAll(text, n.Value, shortNumber(n.Value))
	}
	if n.Value != "" && !containsWord(text, shortNumber(n.Value)) && n.outcome() != isNoData {
		facts = append(facts, w.measured(n))
	}
	if !n.To.On() {
		facts = append(facts, w.extremeFacts(n)...)
	}
	if alone && n.Limit != "" && (n.outcome() == isFiring || n.outcome() == cameWent) {
		facts = append(facts, "limit "+w.quantity(n, n.Limit))
	}

	switch n.outcome() {
	case isFiring:
		facts = append(facts, "since "+w.formatTime(n.Episode))
	case foundLate:
		facts = append(facts, w.lateTimes(n))
	case isNoData:
		last := n.lastReading
		if last <= 0 {
			last = n.At - w.rules[n.Group+"/"+n.Rule].AbsentFor
		}
		facts = append(facts, "no data since "+w.formatTime(last))
		if n.From == alert.Firing && n.Value != "" && !containsWord(text, shortNumber(n.Value)) {
			facts = append(facts, "last "+w.quantity(n, n.Value))
		}
	default:
		facts = append(facts, "from "+w.formatTime(n.Episode)+" to "+w.formatTime(n.At))
	}

	firingReminder := n.reminds() && n.outcome() == isFiring
	if firingReminder && n.lastReading > 0 && w.now.UnixMicro()-n.lastReading > staleReadingAge {
		facts = append(facts, "no reading since "+w.formatTime(n.lastReading))
	}
	if s := severity(n); alone && s != "" && n.urgent() {
		facts = append(facts, s)
	}
	if since := n.unconfirmedSince(); since != 0 {
		facts = append(facts, "unconfirmed: no data since "+w.formatTime(since))
	}
	if age := annotation(n, alert.AgeAnnotation); age != "" {
		facts = append(facts, "its reading was "+age+" old")
	}
	repeatsUnconfirmed := strings.HasPrefix(n.Reason, alert.UnconfirmedReason)
	inHeading := !alone && n.outcome() == isNoData
	if n.Reason != "" && !repeatsUnconfirmed && !inHeading {
		facts = append(facts, n.Reason)
	}

	join := ", "
	if alone {
		join = "\n"
	}
	return text + join + strings.Join(facts, ", ")
}

// printedLabel matches a template action that prints a label. controlFlow matches an action that may skip the ones
// after it.
var (
	printedLabel = regexp.MustCompile(`\{\{-?\s*(?:\$labels|\.Labels)\.(\w+)\s*-?\}\}`)
	controlFlow  = regexp.MustCompile(`\{\{-?\s*(?:if|with|range)\b`)
)

// summaryPrintsKeys reports whether the summary of an alert's rule always has the labels that identify the alert.
func (w *writer) summaryPrintsKeys(n *change) bool {
	always := controlFlow.Split(row.LabelMap(w.rule(n).Annotations)["summary"], 2)[0]
	printed := map[string]bool{}
	for _, match := range printedLabel.FindAllStringSubmatch(always, -1) {
		printed[match[1]] = true
	}
	return !slices.ContainsFunc(w.keys(n), func(key alert.Label) bool { return !printed[key.Name] })
}

// separatorToSpace maps colons and commas to spaces, so that they end a word.
func separatorToSpace(r rune) rune {
	if r == ':' || r == ',' {
		return ' '
	}
	return r
}

// formatTime formats a Unix time in µs in the receiver's time zone. It includes the date unless that is today.
func (w *writer) formatTime(us int64) string {
	t := time.UnixMicro(us).In(w.r.zone)
	now := w.now.In(w.r.zone)
	if t.YearDay() == now.YearDay() && t.Year() == now.Year() {
		return t.Format("15:04 MST")
	}
	return t.Format("Mon 2 Jan 15:04 MST")
}

// templateData is the input of a receiver's title and text templates. Its fields are named as in Alertmanager.
type templateData struct {
	Receiver, Status, ExternalURL string
	Alerts                        []templateAlert
}

type templateAlert struct {
	Status, Value, Group, Rule string
	MinValue, MaxValue         string // the extremes of the episode; empty if they are not known
	Labels, Annotations        map[string]string
	StartsAt, EndsAt           time.Time // EndsAt is zero while it fires
}

// sampleData is the input on which templates are tried when a receiver is checked.
var sampleData = templateData{
	Receiver: "boss",
	Status:   "firing",
	Alerts: []templateAlert{{
		Status: "firing", Value: "1", Group: "g", Rule: "r",
		Labels: map[string]string{}, Annotations: map[string]string{},
	}},
}

// data converts changes to the input of templates.
func (w *writer) data(list []*change) templateData {
	d := templateData{Receiver: w.r.Name, Status: status(list), ExternalURL: w.link}
	for _, n := range list {
		a := templateAlert{
			Status:      status([]*change{n}),
			Value:       n.Value,
			Group:       n.Group,
			Rule:        n.Rule,
			Labels:      labelMap(n, n.Labels),
			Annotations: row.LabelMap(n.Annotations),
			StartsAt:    time.UnixMicro(n.Episode).In(w.r.zone),
		}
		if !n.To.On() {
			a.EndsAt = time.UnixMicro(n.At).In(w.r.zone)
		}
		if n.Incident != nil && n.Incident.Known {
			a.MinValue = strconv.FormatFloat(n.Incident.Min, 'f', -1, 64)
			a.MaxValue = strconv.FormatFloat(n.Incident.Max, 'f', -1, 64)
		}

		d.Alerts = append(d.Alerts, a)
	}
	return d
}

// status returns "firing" if any of the alerts fires or has no data, and "resolved" otherwise.
func status(list []*change) string {
	if slices.ContainsFunc(list, func(n *change) bool { return n.To.On() }) {
		return "firing"
	}
	return "resolved"
}

// labelMap returns the labels as a map. It adds labels for the rule (alertname, as in Prometheus) and its group, and
// late="true" for a historical episode.
func labelMap(n *change, list []alert.Label) map[string]string {
	m := row.LabelMap(list)
	m[alert.RuleLabel] = n.Rule
	if n.Historical {
		m["late"] = "true"
	}
	if _, taken := m[alert.GroupLabel]; !taken {
		m[alert.GroupLabel] = n.Group
	}
	return m
}
