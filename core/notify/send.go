package notify

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/core/notify/service"
	"signalbox/engine/alert"
	"signalbox/sinks/row"
)

// send sends a message to one address of a receiver, and returns the response. Secrets are removed from both the
// response and the error.
func (n *Notifier) send(ctx context.Context, w *worker, m message) (answer string, err error) {
	r := w.r
	to := w.target
	hidden := &w.hidden

	err = r.checkKind()
	switch {
	case to.secretError != "":
		return "", errors.New(to.secretError)
	case err != nil:
	case r.publishes():
		answer = "the broker acknowledged it"
		err = w.publish(ctx, m.Changes)
	case r.alertmanager():
		endpoint := strings.TrimSuffix(strings.TrimPrefix(to.address, alertmanagerPrefix), "/") + "/api/v2/alerts"
		answer, err = n.post(ctx, endpoint, n.alertmanagerAlerts(m, w.toldLabels), nil)
	case r.webhook():
		answer, err = n.webhook(ctx, w, m)
	default:
		answer, err = n.client.Send(ctx, to.address, m.forService())
	}
	return hidden.hide(answer), hidden.hideIn(err)
}

// forService converts the message to the form that package service sends.
func (m *message) forService() service.Message {
	first := m.Changes[0]
	out := service.Message{ID: m.ID, Title: m.Title, Text: m.Text, Link: m.Link, Picture: m.Picture, Incident: first.ID}
	out.Over = !slices.ContainsFunc(m.Changes, (*change).urgent)
	for _, l := range first.Labels {
		if l.Name == alert.SeverityLabel {
			out.Severity = l.Value
		}
	}
	return out
}

// Webhook is the default body of a webhook request. It has the format of Alertmanager's webhooks, with further fields
// such as a title and a text.
type Webhook struct {
	Version           string            `json:"version"`
	ID                string            `json:"id"` // equal for a message that is sent again
	Receiver          string            `json:"receiver"`
	Status            string            `json:"status"` // firing, or resolved when no alert fires
	Title             string            `json:"title"`
	Text              string            `json:"text"`
	Picture           []byte            `json:"picture,omitempty"` // the last hour as PNG, in base64
	ExternalURL       string            `json:"externalURL"`
	GroupKey          string            `json:"groupKey"`
	GroupLabels       map[string]string `json:"groupLabels"`
	CommonLabels      map[string]string `json:"commonLabels"`
	CommonAnnotations map[string]string `json:"commonAnnotations"`
	TruncatedAlerts   int               `json:"truncatedAlerts"`
	Alerts            []WebhookAlert    `json:"alerts"`
}

// WebhookAlert is one alert of a Webhook.
type WebhookAlert struct {
	Status       string            `json:"status"`
	State        string            `json:"state"` // firing, no-data, resolved
	Labels       map[string]string `json:"labels"`
	Annotations  map[string]string `json:"annotations"`
	Value        string            `json:"value"`
	StartsAt     time.Time         `json:"startsAt"`
	EndsAt       time.Time         `json:"endsAt"` // year 1 while it fires
	GeneratorURL string            `json:"generatorURL"`
	Fingerprint  string            `json:"fingerprint"` // identifies the alert across all its episodes
	Seq          uint64            `json:"seq"`         // increases with every transition of the alert
	MinValue     *float64          `json:"minValue,omitempty"`
	MaxValue     *float64          `json:"maxValue,omitempty"`
}

// maxWebhookAlerts bounds the alerts in one call; more are counted in truncatedAlerts.
const maxWebhookAlerts = 1000

// payload returns the default webhook body for a message.
func (n *Notifier) payload(r *receiver, m message) Webhook {
	p := Webhook{
		Version:         "4",
		ID:              m.ID,
		Receiver:        r.Name,
		Status:          status(m.Changes),
		Title:           m.Title,
		Text:            m.Text,
		Picture:         m.Picture,
		ExternalURL:     n.opts.ExternalURL,
		GroupKey:        r.Name,
		GroupLabels:     map[string]string{},
		TruncatedAlerts: max(0, len(m.Changes)-maxWebhookAlerts),
		Alerts:          []WebhookAlert{},
	}

	for i, x := range m.Changes[:min(len(m.Changes), maxWebhookAlerts)] {
		a := WebhookAlert{
			Status:       status([]*change{x}),
			State:        string(x.To),
			Labels:       labelMap(x, x.Labels),
			Annotations:  row.LabelMap(x.Annotations),
			Value:        x.Value,
			StartsAt:     time.UnixMicro(x.Episode).UTC(),
			GeneratorURL: n.opts.ExternalURL,
			Fingerprint:  x.ID,
			Seq:          x.Seq,
		}
		if !x.To.On() {
			a.EndsAt = time.UnixMicro(x.At).UTC()
		}
		if x.Incident != nil {
			a.MinValue, a.MaxValue = x.Incident.Bounds()
		}
		p.Alerts = append(p.Alerts, a)

		if i == 0 {
			p.CommonLabels = labelMap(x, x.Labels)
			p.CommonAnnotations = row.LabelMap(x.Annotations)
		}
		keepCommon(p.CommonLabels, a.Labels)
		keepCommon(p.CommonAnnotations, a.Annotations)
	}
	return p
}

// keepCommon deletes the entries of keep whose value differs in the other map.
func keepCommon(keep, with map[string]string) {
	for k, v := range keep { // unordered: each is judged alone
		if with[k] != v {
			delete(keep, k)
		}
	}
}

// webhook posts a message to a webhook. If the receiver has a secret, the request is signed according to the Standard
// Webhooks specification, so that existing libraries can verify it.
func (n *Notifier) webhook(ctx context.Context, w *worker, m message) (string, error) {
	r := w.r
	var content any = n.payload(r, m)
	if r.payload != nil {
		content = n.body(r, m.Changes[0])
	}

	return n.post(ctx, w.address, content, func(h http.Header, body []byte) error {
		h.Set("webhook-id", m.ID)
		h.Set("Idempotency-Key", m.ID)
		if r.payload != nil && !json.Valid(body) {
			h.Set("Content-Type", "text/plain; charset=utf-8")
		}

		if err := w.hidden.setHeaders(h, r.Headers); err != nil || r.Secret == "" {
			return err
		}

		secret, err := (&secrets{dir: n.opts.Secrets}).resolve(r.Secret)
		if err != nil {
			return err
		}
		at := strconv.FormatInt(time.Now().Unix(), 10)
		h.Set("webhook-timestamp", at)
		h.Set("webhook-signature", Sign(secret, m.ID, at, body))
		return nil
	})
}

// Sign returns the signature of a webhook: HMAC-SHA256 of "ID.TIMESTAMP.BODY". A secret that begins with whsec_ is
// base64.
func Sign(secret, id, at string, body []byte) string {
	key := []byte(secret)
	if text, ok := strings.CutPrefix(secret, "whsec_"); ok {
		if k, err := base64.StdEncoding.DecodeString(text); err == nil {
			key = k
		}
	}
	mac := hmac.New(sha256.New, key)
	fmt.Fprintf(mac, "%s.%s.%s", id, at, body)
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

// post sends a payload: a []byte as it is, and anything else as JSON. If sign is not nil, it can set headers for the
// encoded body.
func (n *Notifier) post(ctx context.Context, address string, payload any, sign func(http.Header, []byte) error) (string, error) {
	body, encoded := payload.([]byte)
	if !encoded {
		var err error
		if body, err = json.Marshal(payload); err != nil {
			return "", err
		}
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil {
		return "", err
	}
	req.Header.Set("Content-Type", "application/json")
	if sign != nil {
		if err := sign(req.Header, body); err != nil {
			return "", err
		}
	}

	return n.client.Do(req)
}

// heartbeat tells an outside address that this cluster is alive.
func (n *Notifier) heartbeat(ctx context.Context, w *worker) (answer string, err error) {
	if w.secretError != "" {
		return "", errors.New(w.secretError)
	}

	ctx, cancel := context.WithTimeout(ctx, minTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, w.address, nil)
	if err == nil {
		err = w.hidden.setHeaders(req.Header, w.r.Headers)
	}
	if err == nil {
		answer, err = n.client.Do(req)
	}
	return w.hidden.hide(answer), w.hidden.hideIn(err)
}

// alertmanagerAlert is an alert in the format of Alertmanager's API.
type alertmanagerAlert struct {
	Labels       map[string]string `json:"labels"`
	Annotations  map[string]string `json:"annotations"`
	StartsAt     time.Time         `json:"startsAt"`
	EndsAt       time.Time         `json:"endsAt"`
	GeneratorURL string            `json:"generatorURL,omitempty"`
}

// Alertmanager must be told repeatedly that an alert still fires. Resolutions are repeated for a while too, because
// Alertmanager forgets them when it restarts.
const (
	// alertmanagerResend is the interval at which alerts are sent again.
	alertmanagerResend = time.Minute
	// alertmanagerValidFor is how long Alertmanager considers an alert firing without being told again. It allows for an
	// outage of this cluster or of the receiver.
	alertmanagerValidFor = 15 * time.Minute
	// alertmanagerResolvedFor is how long a resolution is repeated.
	alertmanagerResolvedFor = 5 * time.Minute
	// alertmanagerMaxResolved is the most resolutions that are repeated.
	alertmanagerMaxResolved = 1000
)

// noLabelName matches the characters that are not allowed in a Prometheus label name.
var noLabelName = regexp.MustCompile(`[^A-Za-z0-9_]`)

// alertmanagerLabels returns the labels by which Alertmanager identifies an alert.
func alertmanagerLabels(x *change) map[string]string {
	labels := map[string]string{}
	for name, v := range labelMap(x, x.Labels) { // unordered: into another map
		if v != "" {
			labels[noLabelName.ReplaceAllString(name, "_")] = v
		}
	}
	return labels
}

// alertmanagerAlerts converts a message. told has the labels with which Alertmanager knows each alert, by ID. With other
// labels, such as a new severity, it is another alert there, so the former one is resolved.
func (n *Notifier) alertmanagerAlerts(m message, told map[string]map[string]string) []alertmanagerAlert {
	out := make([]alertmanagerAlert, 0, len(m.Changes))
	for _, x := range m.Changes {
		a := alertmanagerAlert{
			Labels:       alertmanagerLabels(x),
			Annotations:  map[string]string{},
			StartsAt:     time.UnixMicro(x.Episode).UTC(),
			EndsAt:       time.Now().Add(alertmanagerValidFor).UTC(),
			GeneratorURL: n.opts.ExternalURL,
		}
		for name, v := range row.LabelMap(x.Annotations) { // unordered: into another map
			a.Annotations[noLabelName.ReplaceAllString(name, "_")] = v
		}

		if x.Value != "" {
			a.Annotations["value"] = x.Value
		}
		// The state is an annotation, because a further label would make it a different alert.
		if x.To == alert.NoData {
			a.Annotations["state"] = string(alert.NoData)
		}

		if !x.urgent() {
			a.EndsAt = time.UnixMicro(x.At).UTC()
		} else if !x.To.On() {
			// A late episode is sent as firing, because Alertmanager notifies nobody of an alert that has already ended.
			a.Annotations["ended"] = time.UnixMicro(x.At).UTC().Format(time.RFC3339)
		}
		out = append(out, a)

		if former := told[x.ID]; former != nil && !x.Historical && !maps.Equal(former, a.Labels) {
			a.Labels = former
			a.EndsAt = time.UnixMicro(x.At).UTC()
			out = append(out, a)
		}
	}
	return out
}
