package catalog

import (
	"strings"
	"time"

	"signalbox/engine"
	"signalbox/internal/errcode"
	"signalbox/internal/quantity"
)

// When parses a time: "now", a duration before now ("30 days ago" or "30 days"), a date (2026-12-24) or a timestamp. A
// time without an offset is in UTC. The empty string means the Unix epoch.
func When(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.UnixMicro(0), nil
	}
	if strings.EqualFold(text, "now") {
		return now, nil
	}

	if d, err := quantity.Micros(strings.TrimSpace(strings.TrimSuffix(text, "ago"))); err == nil && d > 0 {
		return now.Add(-time.Duration(d) * time.Microsecond), nil
	}

	for _, layout := range []string{time.DateOnly, time.DateTime, "2006-01-02 15:04", time.RFC3339} {
		if at, err := time.Parse(layout, text); err == nil {
			return at, nil
		}
	}
	return time.Time{}, errcode.Errorf(errcode.Invalid,
		"%q is not a time: write a duration, such as '30 days ago', a date, such as 2026-12-24, or now", text)
}

// periodOf parses a range of event time. An empty bound is open.
func periodOf(from, to string, now time.Time) (p engine.Period, err error) {
	start, err := When(from, now)
	if err != nil {
		return p, err
	}
	end, err := When(to, now)
	if err == nil && to != "" && !end.After(start) {
		err = errcode.Errorf(errcode.Invalid, "the range is empty: %q is not before %q", from, to)
	}
	return engine.Period{From: start.UnixMicro(), To: end.UnixMicro()}, err
}
