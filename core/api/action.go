package api

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/engine/alert"
	"signalbox/internal/errcode"
	"signalbox/internal/quantity"
	"signalbox/internal/usertime"
)

// Action is the body of POST /v1/alerts. It silences, acknowledges or closes alerts.
type Action struct {
	Do      string   `json:"do"`                // silence, unsilence, ack, unack or close
	Match   []string `json:"match,omitempty"`   // which alerts: alertname=BusFull, bus_id=~"b1.*", id=…; all conditions hold
	From    string   `json:"from,omitempty"`    // when a silence starts: a date or a time; "" = now
	For     string   `json:"for,omitempty"`     // how long a silence lasts: 30m, 2h, 3d
	Until   string   `json:"until,omitempty"`   // when a silence ends, as an alternative to For: a date or a time
	Silence uint64   `json:"silence,omitempty"` // the ID of the silence that unsilence ends
	Why     string   `json:"why,omitempty"`
}

// ActionDone is the response to an Action, and to other requests that commit one log entry.
type ActionDone struct {
	Index uint64 `json:"index"` // the index of the log entry
	Done  string `json:"done"`

	// Warning reports matchers on labels that the alerts never have.
	Warning string `json:"warning,omitempty"`
}

// Silence is one silence of GET /v1/alerts.
type Silence struct {
	ID    uint64 `json:"id"`
	Match string `json:"match"`
	Since string `json:"since"`
	Until string `json:"until"`
	By    string `json:"by"`
	Why   string `json:"why,omitempty"`

	Scheduled bool `json:"scheduled,omitempty"` // it has not started yet
}

// Ack says who has acknowledged an alert.
type Ack struct {
	By  string `json:"by"`
	At  string `json:"at"`
	Why string `json:"why,omitempty"`
}

// silenceTime parses the start or end of a silence, and returns it in µs. It refuses a bare duration, which means
// "ago" elsewhere, whereas here the user means a time to come.
func silenceTime(text string) (int64, error) {
	if _, err := quantity.Micros(text); err == nil {
		return 0, fmt.Errorf(`%q is a duration: give it as "for", or write a time such as 2026-12-24T18:00:00Z`, text)
	}
	t, err := usertime.Parse(text, time.Now().UTC())
	if err != nil {
		return 0, fmt.Errorf("%q is not a time: write it like 2026-12-24T18:00:00Z", text)
	}
	return t.At.UnixMicro(), nil
}

// act serves POST /v1/alerts.
func (s *Server) act(w http.ResponseWriter, r *http.Request) (any, error) {
	const must = `the body must be like {"do": "silence", "match": ["alertname=BusFull"], "for": "2h", "why": "…"}`
	var req Action
	if err := decode(w, r, &req, must); err != nil {
		return nil, err
	}

	c := alert.Action{Do: req.Do, Silence: req.Silence, Why: strings.TrimSpace(req.Why), By: Caller(r).Name}
	var err error
	if c.Match, err = alert.Conditions(req.Match...); err == nil {
		_, err = c.Check()
	}
	if err == nil && req.For != "" {
		c.For, err = quantity.Micros(req.For)
	}
	if err == nil && req.From != "" {
		c.From, err = silenceTime(req.From)
	}
	if err == nil && req.Until != "" {
		c.Until, err = silenceTime(req.Until)
	}
	if err != nil {
		return nil, errcode.Errorf(errcode.Invalid, "%s: %w", req.Do, err)
	}

	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
	defer cancel()
	what := strings.Join(req.Match, ", ")
	if req.Do == alert.DoUnsilence {
		what = strconv.FormatUint(req.Silence, 10)
	}
	done, err := s.Catalog.Do(ctx, req.Do, what, c.Why, fsm.AlertActionItem(c))

	out := ActionDone{Index: done.Index, Done: done.Reason, Warning: c.Warning(s.State.Rules())}
	if err != nil && out.Warning != "" {
		err = fmt.Errorf("%w; %s", err, out.Warning)
	}
	return out, err
}

func (s *Server) retireDevice(w http.ResponseWriter, r *http.Request) (any, error) {
	var req catalog.Device
	if err := decode(w, r, &req, `retire: the body must be {"stream": "NAME", "key": {"COLUMN": "VALUE"}, "why": "…"}`); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
	defer cancel()
	done, err := s.Catalog.RetireDevice(ctx, req)
	return ActionDone{Index: done.Index, Done: done.Reason}, err
}

func silences(list alert.Silences) []Silence {
	out := []Silence{}
	for i := range list {
		out = append(out, *silence(&list[i]))
	}
	return out
}

func silence(s *alert.Silence) *Silence {
	if s == nil {
		return nil
	}
	return &Silence{ID: s.ID, Match: s.Match.String(), Since: Timestamp(s.Since), Until: Timestamp(s.Until), By: s.By, Why: s.Why,
		Scheduled: s.Scheduled}
}

func ack(a *alert.Ack) *Ack {
	if a == nil {
		return nil
	}
	return &Ack{By: a.By, At: Timestamp(a.At), Why: a.Why}
}
