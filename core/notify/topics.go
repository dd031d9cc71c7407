package notify

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/core/document"
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
	"signalbox/internal/lists"
	"signalbox/internal/topic"
	"signalbox/internal/yamlfile"
)

// maxLevelBytes bounds a label in a topic, so that no label can make the topic too long to publish.
const maxLevelBytes = 1024

// publishes reports whether this is an MQTT receiver. It checks for a topic, because the URL may be a secret.
func (r *receiver) publishes() bool { return r.topic != nil }

// compileOutput parses and checks the keys topic, retain, payload and headers.
func (r *receiver) compileOutput() (err error) {
	if r.Topic != "" {
		if r.topic, err = topic.Parse(r.Topic); err != nil {
			return document.At("topic", "%w", err)
		}
		if r.Wait == "" {
			r.wait = 0
		}
	}
	if r.payload, err = parsePayload(r.Payload); err != nil {
		return err
	}

	switch {
	case r.Retain && !r.publishes():
		return document.At("retain", "it needs an mqtt:// url and a topic")
	case r.Retain && !r.sendsResolved():
		return document.At("retain", "with resolved: false, the topic would show an alert as firing for ever; remove one")
	case r.Title+r.Text != "" && (r.publishes() || r.payload != nil):
		return document.At("payload", "title and text are not used with a topic or a payload; put them in payload")
	}
	return cmp.Or(checkHeaders(r.Headers), r.checkKind())
}

// checkKind refuses the keys that do not fit the URL scheme. It accepts everything while the scheme is still a secret.
func (r *receiver) checkKind() error {
	switch {
	case r.kind == "":
	case isMQTT(r.kind) && !r.publishes():
		return document.At("url", `an MQTT receiver needs a topic, such as topic: "alerts/{alertname}/{bus_id}"`)
	case r.publishes() && !isMQTT(r.kind):
		return document.At("topic", "it needs a url that begins with mqtt://, mqtts://, ws:// or wss://")
	case r.payload != nil && !r.webhook() && !r.publishes():
		return document.At("payload", "it is for webhooks and MQTT; for other services, use title and text")
	case len(r.Headers) > 0 && !r.webhook():
		return document.At("headers", "they need a url that begins with https:// or http://")
	}
	return nil
}

// topicOf returns the topic of an alert with these labels. A missing or empty label becomes "_".
func (r *receiver) topicOf(labels map[string]string) string {
	return r.topic.Expand(lists.Map(r.topic.Names, func(name string) string {
		return clip(cmp.Or(labels[name], "_"), maxLevelBytes)
	}))
}

// ShapesOutput reports whether a receiver has keys that need feature.ReceiverPayloads.
func ShapesOutput(d ddl.Document) bool {
	var keys map[string]*yamlfile.Node
	_ = document.Decode(d, &keys) // it was checked when it was read
	return slices.ContainsFunc([]string{"topic", "retain", "payload", "headers"}, func(key string) bool {
		_, has := keys[key]
		return has
	})
}

// Topic returns the template of an MQTT receiver's topic, and "" for any other receiver.
func Topic(d ddl.Document) string {
	if r, err := parse(d); err == nil {
		return r.Topic
	}
	return ""
}

// RetainedTopic is Topic for a receiver with retain, and "" for any other.
func RetainedTopic(d ddl.Document) string {
	if r, err := parse(d); err == nil && r.Retain {
		return r.Topic
	}
	return ""
}

// knownLabels returns the labels that a rule's alerts have. A label whose value varies between alerts maps to "".
func knownLabels(rule *alert.Rule) map[string]string {
	labels := map[string]string{alert.RuleLabel: rule.Name, alert.GroupLabel: rule.Group}
	for _, name := range rule.By {
		labels[alert.LabelName(name)] = ""
	}
	for _, l := range rule.Labels {
		labels[l.Name] = l.Value
		if strings.Contains(l.Value, "{{") {
			labels[l.Name] = ""
		}
	}
	return labels
}

// mayGet reports whether some alerts of a rule may match the receiver.
func (r *receiver) mayGet(rule *alert.Rule) bool {
	labels := knownLabels(rule)
	return !slices.ContainsFunc(r.match, func(m alert.Matcher) bool {
		value, has := labels[m.Name]
		varies := has && value == ""
		return !varies && !alert.Matchers{m}.Match(rule.Group, rule.Name, []alert.Label{{Name: m.Name, Value: value}})
	})
}

// CheckTopic compares the topic and payload of a receiver with all rules. It returns an error if a placeholder in the
// topic is not a label of any alert that the receiver gets. It returns a warning if the payload prints such a label, or
// if alerts would share a retained topic.
func CheckTopic(d ddl.Document, rules []alert.Rule) (warning string, err error) {
	r, err := parse(d)
	if err != nil {
		return "", err
	}

	rules = slices.DeleteFunc(slices.Clone(rules), func(rule alert.Rule) bool { return !r.mayGet(&rule) })
	labels := map[string]string{"late": ""}
	for i := range rules {
		maps.Copy(labels, knownLabels(&rules[i]))
	}

	var warnings []string
	if r.payload != nil && len(rules) > 0 {
		warnings = r.payload.labelWarnings(labels)
	}
	if !r.publishes() {
		return strings.Join(warnings, "; "), nil
	}

	for _, name := range r.topic.Names {
		if _, known := labels[name]; !known && len(rules) > 0 {
			return "", fmt.Errorf("topic: no alert of this receiver has the label %s; use one of %s, or add it to the "+
				"rule's by", name, strings.Join(slices.Sorted(maps.Keys(labels)), ", "))
		}
	}

	if who, missing := r.sharedTopic(rules); r.Retain && who != "" {
		warnings = append(warnings, fmt.Sprintf("%s can share a retained topic, so the resolution of one would hide "+
			"the other; add {%s} to the topic, or narrow match", who, missing))
	}
	return strings.Join(warnings, "; "), nil
}

// sharedTopic describes two alerts that can have the same topic, and returns a label that would tell them apart. Both
// results are empty if there are no such alerts.
func (r *receiver) sharedTopic(rules []alert.Rule) (who, missing string) {
	for i := range rules {
		a := &rules[i]
		for _, name := range lists.Map(a.By, alert.LabelName) {
			if !slices.Contains(r.topic.Names, name) {
				return "two alerts of " + a.Name, name
			}
		}

		for _, b := range rules[:i] {
			x, y := knownLabels(a), knownLabels(&b)
			differs := func(name string) bool { return x[name] != "" && y[name] != "" && x[name] != y[name] }
			if slices.ContainsFunc(r.topic.Names, differs) {
				continue
			}
			if a.Name == b.Name {
				return "two rules named " + a.Name, alert.GroupLabel
			}
			return "alerts of " + b.Name + " and " + a.Name, alert.RuleLabel
		}
	}
	return "", ""
}
