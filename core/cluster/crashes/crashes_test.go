package crashes

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func nobody() string { return "" }

// A process that ends while it applies an entry leaves a note. An entry that is applied after all was not the cause.
func TestCrashesAreCountedWhateverEndsTheProcess(t *testing.T) {
	dir := t.TempDir()
	open := func() *Notes {
		c, err := Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	for want := range 3 {
		c := open()
		if got := len(c.Begin(6, nobody)); got != 0 {
			t.Errorf("entry 6 counts %d crashes", got)
		}
		c.End(true)
		if got := len(c.Begin(7, nobody)); got != want {
			t.Errorf("start %d: entry 7 counts %d crashes", want, got)
		} // and the process ends here
	}
	c := open()
	c.Begin(7, nobody)
	c.End(false) // it was set aside: that is remembered
	if got := len(open().Begin(7, nobody)); got != 3 {
		t.Errorf("entry 7 counts %d crashes after it was set aside", got)
	}
	c = open()
	c.Begin(7, nobody)
	c.End(true)
	if got := len(open().Begin(7, nobody)); got != 0 {
		t.Errorf("entry 7 counts %d crashes after it was applied", got)
	}
}

// What the first release wrote counts on.
func TestCrashesOfTheFirstRelease(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "crashes.json"), []byte(`{"7":2}`), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if got := c.Begin(7, nobody); len(got) != 2 || got[0] != "" {
		t.Errorf("entry 7: %q", got)
	}
	c.End(false)
}

// The watchdog ends the process when one query works on one entry without end, and only then. After that it is known which.
func TestWatchdog(t *testing.T) {
	const limit = 1000 << 20
	for _, c := range []struct {
		what   string
		worked time.Duration // of a processor, for each second that passes
		takes  int64         // bytes a second
		change bool          // the query changes now and then
		ends   string
	}{
		{what: "an endless loop", worked: time.Second, ends: "log entry 7 has kept a processor busy for 2m0s in the query per_day"},
		{what: "a loop that takes memory", worked: time.Second, takes: 100 << 20, ends: "log entry 7 has taken 800 MiB"},
		{what: "a slow disk, or a laptop that sleeps"},
		{what: "a busy machine", worked: 10 * time.Millisecond},
		{what: "a large entry for many queries", worked: time.Second, change: true},
		{what: "memory that others take", worked: time.Millisecond, takes: 400 << 10},
	} {
		dir := t.TempDir()
		notes, err := Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		query, worked, used, said := "per_day", time.Duration(0), int64(200<<20), ""
		w := &watchdog{crashes: notes, memory: func() (int64, int64) { return used, limit }, work: func(int) time.Duration { return worked }, end: func(why string) { said = why }}
		notes.Begin(7, func() string { return query })
		for second := range 1800 {
			if w.check(); said != "" {
				break
			}
			if worked, used = worked+c.worked, used+c.takes; c.change && second%30 == 0 {
				query += "."
			}
		}
		if !strings.Contains(said, c.ends) || (said == "") != (c.ends == "") {
			t.Errorf("%s: %q, want %q", c.what, said, c.ends)
		}
		next, err := Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		if before := next.Begin(7, nobody); c.ends != "" && (len(before) != 2 || before[0] != "per_day" || before[1] != "per_day") {
			t.Errorf("%s: after the next start the entry has %q", c.what, before)
		}
	}
}

// A thread that works is seen.
func TestThreadTime(t *testing.T) {
	c, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.Begin(1, nobody)
	defer c.End(true)
	for begun := threadTime(c.thread); threadTime(c.thread) < begun+20*time.Millisecond; {
	}
}
