package quantity

import (
	"testing"
	"time"
)

// TestReleased holds what any place took before there was one language: with the same meaning.
func TestReleased(t *testing.T) {
	for _, text := range []string{"0", "10s", "500ms", "1h30m", "1.5h", "-1s", "+5m", "2us", "3µs", "4μs", "7ns", "1m1h", "1m1m", ".5s", "1.s", "0s", "1.5ns", "-0", "2540400h10m10.000000000s"} { // settings and flags
		want, err := time.ParseDuration(text)
		if got, err2 := Duration(text); err != nil || err2 != nil || got != want {
			t.Errorf("%s: %v, %v; was %v, %v", text, got, err2, want, err)
		}
	}
	const second = 1_000_000
	for text, want := range map[string]int64{"0": 0, "30s": 30 * second, "1h30m": 5400 * second, "500ms": second / 2, "1d": 86400 * second, "2w": 14 * 86400 * second,
		"1y": 365 * 86400 * second, "0s": 0, "1y2w3d4h5m6s7ms": ((((365+14+3)*24+4)*60+5)*60+6)*second + 7000, "292000y": 292000 * 365 * 86400 * second} { // rules, receivers, tests
		if got, err := Micros(text); err != nil || got != want {
			t.Errorf("%s: %d, %v; was %d", text, got, err, want)
		}
	}
}

func TestAsPeopleWrite(t *testing.T) {
	for text, want := range map[string]time.Duration{"30d": 720 * time.Hour, "10 minutes": 10 * time.Minute, "10\u00a0min": 10 * time.Minute, "1 hour 30 minutes": 90 * time.Minute,
		"1.5 days": 36 * time.Hour, "1 Day": 24 * time.Hour, " 90s ": 90 * time.Second, "90S": 90 * time.Second, "1h 5m": 65 * time.Minute} {
		if got, err := Duration(text); err != nil || got != want {
			t.Errorf("%s: %v, %v; want %v", text, got, err, want)
		}
	}
	for text, want := range map[string]int64{"1GB": 1e9, "512 MiB": 512 << 20, "1.5 KiB": 1536, "64kB": 64000, "0": 0, "12 bytes": 12} {
		if got, err := Bytes(text); err != nil || got != want {
			t.Errorf("%s: %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "5", "m", "10M", "1 month", "s5", "1..5s", "1,5h", "1e3s", "later", "300000000y", "-", "5 5s", "1/2s"} {
		if got, err := Micros(text); err == nil {
			t.Errorf("%q is taken as %d", text, got)
		}
	}
	for _, text := range []string{"", "1.5 B", "10 M", "9999999TB", "GB"} {
		if got, err := Bytes(text); err == nil {
			t.Errorf("%q is taken as %d", text, got)
		}
	}
	if _, err := Micros("-1s"); err == nil {
		t.Error("a negative length is taken")
	}
}
