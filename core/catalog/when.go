package catalog

import (
	"time"

	"signalbox/engine"
	"signalbox/internal/errcode"
	"signalbox/internal/usertime"
)

// When parses a bound of event time, as usertime.Parse does in UTC. The empty string means the Unix epoch.
func When(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.UnixMicro(0), nil
	}
	t, err := usertime.Parse(text, now.UTC())
	return t.At, err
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
