package notify

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"signalbox/core/document"
	"signalbox/engine/column/text"
	"signalbox/internal/alerttemplate"
	"signalbox/internal/httpcall"
	"signalbox/internal/yamlfile"
	"signalbox/sinks/row"
)

// payload is the body that a receiver declares for one alert. It is either a single template, or a YAML structure that
// is sent as JSON and whose strings are templates.
type payload struct {
	parts  []payloadPart
	isJSON bool     // the payload was declared as a structure
	labels []string // the labels that its templates print without a fallback

	// constantWarnings has a warning for each constant that loses its leading zero as a JSON number.
	constantWarnings []string
}

// maxPayloadBytes bounds a payload that is a structure. Each of its templates is bounded by MaxTextBytes.
const maxPayloadBytes = 16 << 20

// payloadPart is literal JSON, or else a template.
type payloadPart struct {
	literal  string
	template *receiverTemplate
	// isValue marks a template that is only {{ .Value }}, {{ .MinValue }} or {{ .MaxValue }}. In a structure, its
	// output is sent as a JSON number if it is one.
	isValue bool
}

// payloadData is what the templates of a payload see.
type payloadData struct {
	templateAlert
	Receiver, ExternalURL string
}

var (
	onlyValue  = regexp.MustCompile(`^\{\{-?\s*\.(Min|Max)?Value\s*-?\}\}$`)
	plainLabel = regexp.MustCompile(`\{\{-?\s*\.Labels\.(\w+)\s*-?\}\}`)
	jsonNumber = regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d+)?([eE][-+]?\d+)?$`)
	zeroPadded = regexp.MustCompile(`^[-+]?0\d`)
)

func parsePayload(n *yamlfile.Node) (*payload, error) {
	if n == nil || n.Empty() {
		return nil, nil
	}
	p := &payload{isJSON: n.IsMap() || n.IsList()}
	return p, p.add(n)
}

func (p *payload) addLiteral(s string) { p.parts = append(p.parts, payloadPart{literal: s}) }

// add appends the parts of a YAML node to the payload.
func (p *payload) add(n *yamlfile.Node) error {
	switch _, isString := n.Value.(string); {
	case n.IsMap():
		return p.addMembers("{", n.Map, "}")
	case n.IsList():
		items := make([]yamlfile.Entry, len(n.List))
		for i, item := range n.List {
			items[i].Value = item
		}
		return p.addMembers("[", items, "]")
	case isString && p.isJSON && !strings.Contains(n.Text, "{{"):
		p.addLiteral(string(text.AppendString(nil, n.Text)))
	case isString || !p.isJSON:
		t, err := parseTemplate(n.Text, payloadData{templateAlert: sampleData.Alerts[0]})
		if err != nil {
			return n.Errorf("payload: %v; the fields are .Status, .Rule, .Group, .Value, .Labels.NAME, "+
				".Annotations.NAME, .MinValue, .MaxValue, .StartsAt, .EndsAt, .Receiver and .ExternalURL", err)
		}
		for _, match := range plainLabel.FindAllStringSubmatch(n.Text, -1) {
			p.labels = append(p.labels, match[1])
		}
		p.parts = append(p.parts, payloadPart{template: t, isValue: onlyValue.MatchString(n.Text)})
	default:
		literal, err := json.Marshal(n.Value)
		if err != nil {
			return n.Errorf("payload: JSON has no value %s; put it in quotes", n.Text)
		}
		if zeroPadded.MatchString(n.Text) && !isString {
			p.constantWarnings = append(p.constantWarnings, fmt.Sprintf(
				`%s is sent as the number %s; to keep the leading zero, write "%[1]s"`, n.Text, literal))
		}
		p.addLiteral(string(literal))
	}
	return nil
}

// addMembers appends a JSON object or array. The members of an array have no key.
func (p *payload) addMembers(opening string, members []yamlfile.Entry, closing string) error {
	p.addLiteral(opening)
	for i, m := range members {
		if i > 0 {
			p.addLiteral(",")
		}
		if m.Key != nil {
			if m.Key.IsMap() || strings.Contains(m.Key.Text, "{{") {
				return m.Key.Errorf(`payload: only values can be templates, and they need quotes: "{{ .Status }}"`)
			}
			p.addLiteral(string(text.AppendString(nil, m.Key.Text)) + ":")
		}
		if err := p.add(m.Value); err != nil {
			return err
		}
	}

	p.addLiteral(closing)
	return nil
}

// labelWarnings reports the labels that the payload prints and that no alert has.
func (p *payload) labelWarnings(known map[string]string) (warnings []string) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(p.labels))) {
		if _, ok := known[name]; !ok {
			warnings = append(warnings, fmt.Sprintf("payload: .Labels.%s is empty, because no alert of this receiver "+
				"has that label; to send a column, put it in an annotation of the rule and use .Annotations.%[1]s", name))
		}
	}
	return warnings
}

// templates returns the templates of a payload. p may be nil.
func (p *payload) templates() (list []*receiverTemplate) {
	for i := 0; p != nil && i < len(p.parts); i++ {
		if t := p.parts[i].template; t != nil {
			list = append(list, t)
		}
	}
	return list
}

// runPayload runs a template of a payload. Output that is too long is an error and is not truncated, because a program
// has to parse it.
func (t *receiverTemplate) runPayload(data payloadData) (alerttemplate.Output, error) {
	out, err := t.Run(data, alerttemplate.ForAlert(), MaxTextBytes)
	if len(out.Text) > MaxTextBytes {
		err = fmt.Errorf("%w: it writes more than %d KiB (MaxTextBytes)", alerttemplate.ErrLimit, MaxTextBytes>>10)
	}
	return out, err
}

// render returns the body for one alert. malformed is set if the payload is a single template that writes invalid JSON.
func (p *payload) render(data payloadData) (body []byte, malformed bool, err error) {
	for _, part := range p.parts {
		if part.template == nil {
			body = append(body, part.literal...)
			continue
		}

		out, err := part.template.runPayload(data)
		switch {
		case err != nil:
			return nil, false, err
		case !p.isJSON:
			whole, malformed := out.Payload()
			return append(body, whole...), malformed, nil
		case len(body) > maxPayloadBytes:
			return nil, false, fmt.Errorf("it has more than %d MiB", maxPayloadBytes>>20)
		case part.isValue && jsonNumber.MatchString(out.Text):
			body = append(body, out.Text...)
		default:
			body = text.AppendString(body, out.Text)
		}
	}
	return body, false, nil
}

// body returns the body for one alert. Without a payload, that is the JSON which the MQTT sink sends. It is also the
// fallback if a template fails, so that the alert is not lost.
func (n *Notifier) body(r *receiver, c *change) []byte {
	if r.payload == nil {
		return row.Alert(&c.Transition)
	}

	one := (&writer{r: r}).data([]*change{c}).Alerts[0]
	body, malformed, err := r.payload.render(payloadData{one, r.Name, n.opts.ExternalURL})
	if err != nil {
		n.templateFailed(r, fmt.Sprintf("%s is sent as default JSON, because payload failed: %v", c.Rule, err), nil)
		return row.Alert(&c.Transition)
	}

	if malformed {
		n.templateFailed(r, fmt.Sprintf("the payload for %s is not valid JSON; check its commas, and put strings "+
			"in quotes or use toJson", c.Rule), nil)
	}
	return body
}

func checkHeaders(headers map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		if err := httpcall.CheckHeader(name, headers[name]); err != nil {
			return document.At("headers", "%w", err)
		}
		if err := checkReferences(headers[name]); err != nil {
			return document.At("headers", "%w", err)
		}
	}
	return nil
}

// setHeaders sets the declared headers, with their secrets resolved. Unlike secrets in an address, they are not
// escaped.
func (s *secrets) setHeaders(to http.Header, declared map[string]string) (err error) {
	for name, value := range declared { // unordered: into another map
		to.Set(name, reference.ReplaceAllStringFunc(inBrackets(value), func(ref string) string {
			secret, failure := s.resolve(ref)
			if failure != nil {
				err = failure
			}
			return secret
		}))
		s.values.AddHeader(name, to.Get(name))
	}
	return err
}
