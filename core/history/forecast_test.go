package history

import (
	"testing"
	"time"
)

func TestDefaultQuota(t *testing.T) {
	for free, want := range map[int64]int64{150e9: 120e9, 10 << 30: 6 << 30, 2e9: 5e8, -5: 1} {
		s := &Store{opt: Options{Room: func() int64 { return free - 1000 }}}
		if got := s.quota(1000); got != want {
			t.Errorf("of %d bytes history may take %d, want %d", free, got, want)
		}
	}
}

func TestForecast(t *testing.T) {
	span := func(stream string, bytes int, age time.Duration) Span {
		return Span{Stream: stream, Bytes: bytes, Oldest: 1e15 - age.Microseconds(), Newest: 1e15}
	}
	retention := map[string]time.Duration{"bus": 30 * day, "debug": day}
	for name, c := range map[string]struct {
		spans []Span
		want  Forecast
	}{
		"ample":     {[]Span{span("bus", 2e6, 2*day)}, Forecast{60e6, 1e6, 30e6, 30 * day, 60 * day}},
		"cut short": {[]Span{span("bus", 1e5, 2*time.Hour)}, Forecast{12e6, 12e5, 36e6, 30 * day, 10 * day}},
		"too early": {[]Span{span("bus", 1e5, time.Minute)}, Forecast{Quota: 12e6}},
		"full early": {[]Span{span("bus", 1000, 10*time.Minute)},
			Forecast{1000, 144e3, 432e4, 30 * day, 10 * time.Minute}},
		"own retention": {[]Span{span("bus", 2e6, 2*day), span("debug", 9e6, day)},
			Forecast{29e6, 10e6, 39e6, 30 * day, 20 * day}},
	} {
		if got := forecast(c.spans, c.want.Quota, func(s string) time.Duration { return retention[s] }); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func TestStreamsAccountForAllBytes(t *testing.T) {
	s, l := open(t, t.TempDir()), newLog(1)
	defer s.Close()
	for range 200 {
		s.Add(l.next(t, func() int { return 1 }))
	}
	s.Sync()()
	rest := s.Health().Bytes
	for _, x := range s.View().Spans() {
		rest -= int64(x.Bytes)
	}
	if rest < 0 || rest > 2*int64(len(magic)) {
		t.Errorf("%d of %d bytes belong to no stream", rest, s.Health().Bytes)
	}
}
