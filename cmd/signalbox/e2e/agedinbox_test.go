package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
)

// inbox keeps what a site has sent to people, devices and programs.
type inbox struct {
	mu         sync.Mutex
	deliveries []delivery
	first      map[[3]string]time.Time // by destination, text and ID
}

// delivery is an alert of a notification, an MQTT message, or a row for the endpoint.
type delivery struct {
	to    string // a topic, the path of a URL, or "timing" for one of the timingAlerts
	text  string // without anything that depends on timing
	at    time.Time
	first time.Time // when the same was first delivered
}

func (d delivery) isRepeat() bool { return d.first.Before(d.at) }

// add keeps a delivery. Its ID tells a repeat from a new delivery with the same text.
func (in *inbox) add(to, text, id string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.first == nil {
		in.first = map[[3]string]time.Time{}
	}

	now := time.Now()
	key := [3]string{to, text, id}
	if in.first[key].IsZero() {
		in.first[key] = now
	}
	in.deliveries = append(in.deliveries, delivery{to: to, text: text, at: now, first: in.first[key]})
}

// to returns the deliveries to the destinations with a prefix, in the order of arrival.
func (in *inbox) to(prefix string) []delivery {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(in.deliveries), func(d delivery) bool { return !strings.HasPrefix(d.to, prefix) })
}

// repeats counts the repeated deliveries by the first level of their destination.
func (in *inbox) repeats() map[string]int {
	counts := map[string]int{}
	for _, d := range in.to("") {
		if kind, _, _ := strings.Cut(d.to, "/"); d.isRepeat() {
			counts[kind]++
		}
	}
	return counts
}

// decodeBody reports whether a request has a whole JSON body. It has none if its node was killed.
func decodeBody(reply http.ResponseWriter, r *http.Request, into any) bool {
	err := json.NewDecoder(r.Body).Decode(into)
	if err != nil {
		http.Error(reply, err.Error(), http.StatusBadRequest)
	}
	return err == nil
}

func (in *inbox) receiveAlerts(reply http.ResponseWriter, r *http.Request) {
	var body struct {
		Alerts []struct {
			notified
			Fingerprint string
			Seq         int
		}
	}
	if !decodeBody(reply, r, &body) {
		return
	}
	for _, a := range body.Alerts {
		rule := a.Labels["alertname"]
		to := "hook/" + r.PathValue("receiver")
		if slices.Contains(timingAlerts, rule) {
			to = "timing"
		}
		text := fmt.Sprintf("%s %s %v value=%s %s", rule, a.Status, a.Labels, a.Value, a.Annotations["summary"])
		in.add(to, text, fmt.Sprint(a.Fingerprint, a.Seq))
	}
}

func (in *inbox) receiveAsAlertmanager(reply http.ResponseWriter, r *http.Request) {
	var alerts []struct{ Labels map[string]string }
	if !decodeBody(reply, r, &alerts) {
		return
	}
	for _, a := range alerts {
		in.add("alertmanager", fmt.Sprint(a.Labels), "")
	}
}

func (in *inbox) receiveRow(reply http.ResponseWriter, r *http.Request) {
	var row json.RawMessage
	if !decodeBody(reply, r, &row) {
		return
	}
	lines, err := stableLines(string(row))
	if err != nil {
		lines = []string{string(row)}
	}
	in.add("endpoint", strings.Join(lines, ""), r.Header.Get("Idempotency-Key"))
}

func (in *inbox) receiveMessage(_ paho.Client, m paho.Message) {
	var row publishedRow
	if decodeNumbers(m.Payload(), &row) == nil && row.Table != "" {
		in.add(m.Topic(), fmt.Sprint(row.Row), fmt.Sprint(row.ID, row.Revision))
		return
	}
	in.add(m.Topic(), string(m.Payload()), "")
}
