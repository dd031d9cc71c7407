package notify

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"signalbox/core/document"
	"signalbox/core/notify/service"
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
	"signalbox/internal/quantity"
	"signalbox/internal/topic"
	"signalbox/internal/yamlfile"
	"signalbox/internal/zone"
)

// Receiver is the YAML declaration of a destination for alerts.
type Receiver struct {
	Name string `yaml:"name"`
	// URL is the address, whose scheme selects the service. It refers to secrets as ${file:NAME} or
	// ${env:SIGNALBOX_SECRET_NAME}.
	URL string `yaml:"url"`
	// Secret refers to the key with which the requests to a webhook are signed.
	Secret string `yaml:"secret"`

	// Match has conditions on labels. Without any, the receiver gets every alert.
	Match []string `yaml:"match"`
	// Wait is the grouping window: changes within it share a message.
	Wait string `yaml:"wait"`
	// Repeat is the interval of reminders about unacknowledged alerts. By default there are none.
	Repeat string `yaml:"repeat"`
	// After restricts the receiver to alerts that have fired this long without an acknowledgement.
	After string `yaml:"after"`
	// Resolved says whether resolutions are sent too. The default is true.
	Resolved *bool `yaml:"resolved"`
	// Quiet lists the hours in which messages wait, such as 22:00-06:00 or sat,sun.
	Quiet []string `yaml:"quiet"`
	// TimeZone applies to Quiet and to the times in messages. The default is the node's time zone.
	TimeZone string `yaml:"time_zone"`

	// Title and Text are templates that replace the default title and text.
	Title string `yaml:"title"`
	Text  string `yaml:"text"`

	// Heartbeat makes the worker call the address at this interval instead of sending alerts.
	Heartbeat string `yaml:"heartbeat"`

	// Topic and Retain are for MQTT. Topic may have {label} placeholders.
	Topic  string `yaml:"topic"`
	Retain bool   `yaml:"retain"`
	// Payload is the body for MQTT or a webhook: a template, or a structure of templates.
	Payload *yamlfile.Node `yaml:"payload"`
	// Headers are sent to a webhook. Their values may refer to secrets.
	Headers map[string]string `yaml:"headers"`

	// These keys of Alertmanager are declared only so that they are refused with advice.
	Webhooks *yamlfile.Node `yaml:"webhook_configs" refuse:"a receiver has one address: write url: https://example.com/hook"`
	Mails    *yamlfile.Node `yaml:"email_configs" refuse:"a receiver has one address: write url: smtp://USER:${file:mail.key}@mail.example.com:587/?from=box@example.com&to=boss@example.com"`
	Slacks   *yamlfile.Node `yaml:"slack_configs" refuse:"a receiver has one address: write url: slack://hook:${file:slack.key}@webhook"`
	Pagers   *yamlfile.Node `yaml:"pagerduty_configs" refuse:"a receiver has one address: write url: pagerduty://events.pagerduty.com/${file:pagerduty.key}"`
}

// The default and the minimums of a Receiver's durations.
const (
	defaultWait    = 10 * time.Second
	leastRepeat    = time.Minute
	leastHeartbeat = 10 * time.Second
)

// receiver is a Receiver whose keys have been parsed and checked.
type receiver struct {
	Receiver

	// kind is the URL scheme. If the whole URL is a secret, kind is empty except in a copy for a resolved address.
	kind  string
	match alert.Matchers

	wait, repeat, heartbeat time.Duration
	after                   time.Duration
	quiet                   []hours
	zone                    *time.Location

	title, text *receiverTemplate // nil for the default text
	topic       *topic.Template   // nil unless this is an MQTT receiver
	payload     *payload          // nil for the default JSON
	failure     *templateFailure  // shared by the copies for all addresses
}

// Check says what is wrong with the declaration of a receiver.
func Check(read func(into any) error) error {
	var r Receiver
	if err := read(&r); err != nil {
		return err
	}
	if err := r.checkNotConcealed(); err != nil {
		return err
	}
	c, err := r.compile()
	if err != nil {
		return err
	}

	// A stored receiver is not checked for this, because the library becomes stricter between releases. Its recipients
	// then fail one by one, and the status reports them.
	isOfService := c.kind != "" && !slices.Contains(ownSchemes, c.kind)
	if isOfService && !strings.Contains(r.URL, "${") && service.Check(r.URL) != nil {
		return document.At("url", "a part of this address is missing or wrong: %s; docs/alerts.md has the other services", urlHelp)
	}
	return nil
}

func parse(d ddl.Document) (*receiver, error) {
	var r Receiver
	if err := document.Decode(d, &r); err != nil {
		return nil, err
	}
	return r.compile()
}

func (r Receiver) compile() (*receiver, error) {
	c := &receiver{Receiver: r, zone: time.Local, failure: &templateFailure{}}
	var err error
	if c.kind, err = checkURL(r.URL); err != nil {
		return nil, document.At("url", "%w", err)
	}
	if r.Secret != "" && !isReference(r.Secret) {
		return nil, document.At("secret", "a literal secret would be in every backup and export; "+
			"write file:webhook.key, and put that file in DATA_DIR/secrets on each node")
	}
	for key, text := range map[string]string{"url": r.URL, "secret": r.Secret} { // unordered: one mistake at a time
		if err := checkReferences(text); err != nil {
			return nil, document.At(key, "%w", err)
		}
	}

	conditions, err := alert.Conditions(r.Match...)
	if err == nil {
		c.match, err = alert.ParseMatchers(conditions...)
	}
	if err != nil {
		return nil, document.At("match", "%w", err)
	}

	durations := []struct {
		key, text string
		to        *time.Duration
		fallback  time.Duration
		least     time.Duration
	}{
		{key: "wait", text: r.Wait, to: &c.wait, fallback: defaultWait},
		{key: "repeat", text: r.Repeat, to: &c.repeat, least: leastRepeat},
		{key: "heartbeat", text: r.Heartbeat, to: &c.heartbeat, least: leastHeartbeat},
		{key: "after", text: r.After, to: &c.after},
	}
	for _, d := range durations {
		*d.to = d.fallback
		if d.text == "" {
			continue
		}
		us, err := quantity.Micros(d.text)
		*d.to = time.Duration(us) * time.Microsecond
		if err == nil && *d.to < d.least {
			err = fmt.Errorf("%s is too short: the minimum is %s", d.text, d.least)
		}
		if err != nil {
			return nil, document.At(d.key, "%w", err)
		}
	}

	if r.TimeZone != "" {
		ok := false
		if c.zone, ok = zone.Find(r.TimeZone); !ok {
			return nil, document.At("time_zone", "unknown time zone %q: use a name such as Europe/Helsinki", r.TimeZone)
		}
	}
	if c.quiet, err = parseHours(r.Quiet); err != nil {
		return nil, document.At("quiet", "%w", err)
	}

	if c.title, err = parseTemplate(r.Title, sampleData); err != nil {
		return nil, document.At("title", "%w", err)
	}
	if c.text, err = parseTemplate(r.Text, sampleData); err != nil {
		return nil, document.At("text", "%w", err)
	}

	if c.heartbeat > 0 && !c.webhook() && c.kind != "" {
		return nil, document.At("heartbeat", "this requires a webhook: url must begin with https:// or http://")
	}
	if err := c.compileOutput(); err != nil {
		return nil, err
	}
	return c, nil
}

func (r *receiver) webhook() bool      { return r.kind == "http" || r.kind == "https" }
func (r *receiver) alertmanager() bool { return strings.HasPrefix(r.kind, alertmanagerPrefix) }

// isForPeople reports whether the messages go to people, and not to a program or an incident service.
func (r *receiver) isForPeople() bool {
	forProgram := r.webhook() || r.alertmanager() || r.publishes()
	return !forProgram && !service.Incidents(r.kind)
}

// getsEveryTransition reports whether the receiver gets every transition separately, instead of one merged change for
// each alert.
func (r *receiver) getsEveryTransition() bool { return (r.webhook() && r.wait == 0) || r.publishes() }

// maxAlerts returns the most alerts that a message may have, or 0 if there is no limit.
func (r *receiver) maxAlerts() int {
	switch {
	case r.publishes():
		return maxPublished
	case service.Incidents(r.kind), r.payload != nil:
		return 1
	case r.isForPeople():
		return 0
	}
	return maxWebhookAlerts
}

// retryPauseLimit returns the longest pause between two attempts. It is short for Alertmanager, which resolves alerts
// that are not sent again in time.
func (r *receiver) retryPauseLimit() time.Duration {
	if r.alertmanager() {
		return alertmanagerResend
	}
	if r.publishes() {
		return publishRetry
	}
	return maxRetryPause
}

func (r *receiver) sendsResolved() bool {
	return r.Resolved == nil || *r.Resolved
}

// withAddress returns a copy of the receiver whose kind is the scheme of a resolved address. The declaration may not
// show the scheme, because the whole URL can be a secret.
func (r *receiver) withAddress(address string) *receiver {
	known := *r
	if kind, _, ok := strings.Cut(address, "://"); ok {
		known.kind = kind
	}
	return &known
}

// ownSchemes lists the URL schemes that this package handles itself. Package service handles the others.
var ownSchemes = []string{"https", "http", alertmanagerPrefix + "https", alertmanagerPrefix + "http", "mqtt", "mqtts", "ws", "wss"}

const alertmanagerPrefix = "alertmanager+"

// splitAddress splits an address with several recipients into one address for each, keyed by the recipient's name. An
// address with a single recipient has the key "".
func splitAddress(address string) map[string]string {
	if all := splitAlertmanagers(address); all != nil {
		return all
	}
	return service.Each(service.FromWeb(address))
}

// splitAlertmanagers splits the address of an Alertmanager cluster, whose hosts are separated by commas, into one
// address for each host. Every member must get every alert. It returns nil for any other address.
func splitAlertmanagers(address string) map[string]string {
	scheme, rest, _ := strings.Cut(address, "://")
	hosts, path, _ := strings.Cut(rest, "/")
	if !strings.HasPrefix(scheme, alertmanagerPrefix) || !strings.Contains(hosts, ",") {
		return nil
	}

	out := map[string]string{}
	for host := range strings.SplitSeq(hosts, ",") {
		host = strings.TrimSpace(host)
		out[host] = scheme + "://" + host + "/" + path
	}
	return out
}

const urlHelp = "write where the messages go, for example ntfy://ntfy.sh/TOPIC, " +
	"smtp://mail.example.com:587/?from=box@example.com&to=boss@example.com or https://example.com/hook"

// serviceURLs maps the hosts of services whose web addresses people tend to paste to the form of URL that sends readable
// text and pictures there.
var serviceURLs = map[string]string{
	"ntfy.sh":          "ntfy://ntfy.sh/TOPIC",
	"hooks.slack.com":  "slack://hook:${file:slack.key}@webhook",
	"discord.com":      "discord://${file:discord.key}@ID",
	"api.telegram.org": "telegram://${file:telegram.key}@telegram?chats=ID",
}

// checkURL checks an address and returns its scheme, or "" if the whole address is a secret. Secrets are checked only
// when they are used.
func checkURL(text string) (kind string, err error) {
	if text == "" {
		return "", fmt.Errorf("it is missing: %s", urlHelp)
	}
	if isReference(text) {
		return "", nil
	}

	plain := reference.ReplaceAllString(text, "reference")
	for _, one := range splitAlertmanagers(plain) { // unordered: they have one form
		plain = one
	}
	u, err := url.Parse(plain)
	if err != nil || u.Scheme == "" {
		return "", fmt.Errorf("not a valid URL: %s", urlHelp)
	}

	switch known := slices.Concat(ownSchemes, service.Schemes()); {
	case !slices.Contains(known, u.Scheme):
		return "", fmt.Errorf("unsupported scheme %s://; the supported ones are %s; %s", u.Scheme,
			strings.Join(known, ", "), urlHelp)
	case serviceURLs[u.Host] != "" && slices.Contains(ownSchemes, u.Scheme):
		return "", fmt.Errorf("%s would display raw JSON with this URL: write %s", u.Host, serviceURLs[u.Host])
	case service.OfTeams(u.Hostname()) && !strings.Contains(text, "${"):
		return "", fmt.Errorf("anyone with this Teams URL can post to the channel: put it into the file teams.url in " +
			"the folder secrets of each node's data_dir, and write url: file:teams.url")
	case secretIn(text, u):
		return "", fmt.Errorf("the secret in this URL would be in every backup and export; write ${file:%s.key} "+
			"in its place, and put it into that file in the folder secrets of each node's data_dir", u.Scheme)
	case slices.Contains(ownSchemes, u.Scheme) && u.Host == "":
		return "", fmt.Errorf("the host name is missing")
	case isMQTT(u.Scheme):
		return u.Scheme, checkBrokerURL(u)
	}
	return u.Scheme, nil
}

// secretIn reports whether an address has a password or a token in plain text. A user name without a password counts as
// a token, except for the schemes that have real user names.
func secretIn(text string, u *url.URL) bool {
	if u.User == nil {
		return false
	}

	_, rest, _ := strings.Cut(text, "://")
	user, _, _ := strings.Cut(rest, "@")
	name, password, both := strings.Cut(reference.ReplaceAllString(user, ""), ":")
	if password != "" {
		return true
	}

	hasUsers := []string{"smtp", "ntfy", "http", "https", "matrix", "mqtt", "mqtts", "ws", "wss"}
	return name != "" && !both && !slices.Contains(hasUsers, u.Scheme)
}

// hours is a range of quiet hours on some days of the week.
type hours struct {
	// days is indexed by time.Weekday.
	days [7]bool
	// from and to are minutes since midnight. Unless to is greater than from, the range ends on the next day.
	from, to int
}

// dashes matches what people type between two hours or days: any dash or "to", with or without spaces.
var dashes = regexp.MustCompile(`\s*(?:[-–—−]|\bto\b)\s*`)

var weekdays = []string{"sun", "mon", "tue", "wed", "thu", "fri", "sat"}

// parseHours reads items such as 22:00-06:00, sat,sun or mon-fri 18:00-24:00.
func parseHours(list []string) (out []hours, err error) {
	for _, text := range list {
		h := hours{to: 24 * 60}
		ok := true
		normalized := strings.ReplaceAll(strings.ToLower(strings.TrimSpace(text)), ", ", ",")
		days, times, both := strings.Cut(dashes.ReplaceAllString(normalized, "-"), " ")
		if !both && days != "" && days[0] <= '9' { // the item has only times
			days, times = "", days
		}

		if times != "" {
			from, to, _ := strings.Cut(strings.ReplaceAll(times, " ", ""), "-")
			var ok1, ok2 bool
			h.from, ok1 = minutes(from)
			h.to, ok2 = minutes(to)
			ok = ok1 && ok2
		}

		for part := range strings.SplitSeq(days, ",") {
			first, last, span := strings.Cut(part, "-")
			if !span {
				last = first
			}
			a := slices.Index(weekdays, first)
			b := slices.Index(weekdays, last)
			ok = ok && (days == "" || (a >= 0 && b >= 0))
			if !ok {
				return nil, fmt.Errorf("%q is not a time range: write for example 22:00-06:00, sat,sun or mon-fri "+
					"18:00-24:00", text)
			}
			if days == "" {
				a, b = 0, 6
			}
			for d := a; ; d = (d + 1) % 7 {
				h.days[d] = true
				if d == b {
					break
				}
			}
		}
		out = append(out, h)
	}
	return out, nil
}

// minutes parses a time of day, such as 22 or 06:30, as minutes since midnight.
func minutes(clock string) (int, bool) {
	if !strings.Contains(clock, ":") {
		clock += ":00"
	}
	if clock == "24:00" {
		return 24 * 60, true
	}
	t, err := time.Parse("15:04", clock)
	return t.Hour()*60 + t.Minute(), err == nil
}

// isQuiet reports whether a time falls within the receiver's quiet hours.
func (r *receiver) isQuiet(now time.Time) bool {
	now = now.In(r.zone)
	at := now.Hour()*60 + now.Minute()
	today := int(now.Weekday())
	yesterday := int(now.Weekday()+6) % 7

	return slices.ContainsFunc(r.quiet, func(h hours) bool {
		if h.from < h.to {
			return h.days[today] && at >= h.from && at < h.to
		}
		return (h.days[today] && at >= h.from) || (h.days[yesterday] && at < h.to)
	})
}

// quietSince returns when the current quiet hours began, to the minute. Outside quiet hours it returns now.
func (r *receiver) quietSince(now time.Time) time.Time {
	from := now
	for range 7 * 24 * 60 {
		if !r.isQuiet(from) {
			break
		}
		from = from.Add(-time.Minute)
	}
	return from
}
