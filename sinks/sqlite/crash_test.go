package sqlite

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"signalbox/cmd/config"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/sinks"
)

// crashEnv makes the test binary write until it is killed, instead of testing.
const crashEnv = "SIGNALBOX_SQLITE_CRASH_TEST"

// lookEnv makes it look into a database once, as people do with sqlite3.
const lookEnv = "SIGNALBOX_SQLITE_LOOK_TEST"

func TestMain(m *testing.M) {
	if path := os.Getenv(lookEnv); path != "" {
		upTo, err := look(path)
		if err != nil {
			panic(err)
		}
		fmt.Print(upTo)
		os.Exit(0)
	}
	if path := os.Getenv(crashEnv); path != "" {
		if err := writeForEver(path); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
	os.Exit(m.Run())
}

// writeForEver continues at the cursor, some entries at a time, and
// repeats a few, as a node does that starts again.
func writeForEver(path string) error {
	s, err := Open(config.Fill(Options{Path: path, PlainCopy: true}))
	if err != nil {
		return err
	}
	s.sizes = smallSizes
	upTo, _, err := s.Cursor(context.Background())
	if err != nil {
		return err
	}
	t := counterTable()
	for {
		var batches []sinks.Batch
		for i := max(1, upTo-min(upTo, 3)); i <= upTo+5; i++ {
			batches = append(batches, counterBatch(t, i, int64(i)))
		}
		if err := s.Write(context.Background(), batches, upTo+5); err != nil {
			return err
		}
		upTo += 5
		fmt.Println(upTo) // only after Write returned
		s.Maintain(context.Background())
	}
}

// TestKilledWhileWriting kills a writer again and again: rows and cursor always
// agree, and nothing that was acknowledged is gone.
func TestKilledWhileWriting(t *testing.T) {
	path := filepath.Join(t.TempDir(), "results.db")
	rng := rand.New(rand.NewPCG(1, 1))
	var acked uint64
	for round := range 8 {
		acked = writeUntilKilled(t, path, acked, 5+rng.Uint64N(200), time.Duration(rng.IntN(2000))*time.Microsecond)
		s, err := Open(config.Fill(Options{Path: path}))
		if err != nil {
			t.Fatal(err)
		}
		upTo, _, err := s.Cursor(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		rows, sum := count(t, s, `SELECT count(*) FROM counts`), count(t, s, `SELECT sum(n) FROM counts`)
		if upTo < acked {
			t.Fatalf("round %d: %d was acknowledged, the cursor is %d", round, acked, upTo)
		}
		if rows != int64(upTo) || sum != int64(upTo)*int64(upTo+1)/2 {
			t.Fatalf("round %d: cursor %d, but %d rows with the sum %d", round, upTo, rows, sum)
		}
		if stored := (&store{Sink: s, t: t}).count(askAll(counterTable())); stored != int(rows) {
			t.Fatalf("round %d: %d rows in columns, and %d in the plain copy", round, stored, rows)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// writeUntilKilled runs a writer until it has acknowledged enough entries above acked,
// kills it a moment later, and returns the last that it acknowledged.
func writeUntilKilled(t *testing.T, path string, acked, enough uint64, moment time.Duration) uint64 {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), crashEnv+"="+path)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var killed <-chan time.Time
	lines := readLines(out)
	for first := acked; ; {
		select {
		case line, ok := <-lines:
			if !ok {
				cmd.Wait()
				return acked
			}
			n, err := strconv.ParseUint(line, 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			if acked = n; n >= first+enough && killed == nil {
				killed = time.After(moment)
			}
		case <-killed:
			cmd.Process.Kill()
		}
	}
}

// look reads the position. Then it asks for the lock with which older versions of SQLite find out that nobody else has the database
// open, and remove the write-ahead log.
func look(path string) (upTo uint64, err error) {
	db := connect(path, time.Second)
	if err = errors.Join(db.QueryRow(`SELECT up_to FROM _signalbox_cursor`).Scan(&upTo), db.Close()); err != nil {
		return 0, err
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	if syscall.FcntlFlock(f.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK, Start: 1<<30 + 2, Len: 510}) == nil {
		return 0, errors.New("the locks of the writer are gone")
	}
	return upTo, nil
}

// TestOthersLookAtAnyTime: whatever went wrong here before, another program that reads never takes away what was written. After each
// look the power is cut.
func TestOthersLookAtAnyTime(t *testing.T) {
	path := filepath.Join(t.TempDir(), "results.db")
	s := openTest(t, Options{Path: path})
	table, n := counterTable(), uint64(0)
	write := func(ctx context.Context) error {
		return s.Write(ctx, []sinks.Batch{counterBatch(table, n+1, int64(n+1))}, n+1)
	}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	events := map[string]func() error{
		"nothing":            func() error { return nil },
		"a write that fails": func() error { return refuses(write(gone)) },
		"a full disk": func() error {
			count(t, s, `PRAGMA max_page_count = 1`)
			wide := counterBatch(table, n+1, 1)
			for i := range int64(2000) {
				wide.Rows.AppendRow(column.I64(i), column.I64(i))
				wide.IDs, wide.Revisions = append(wide.IDs, [16]byte{1, byte(i), byte(i >> 8)}), append(wide.Revisions, 1)
			}
			err := refuses(s.Write(t.Context(), []sinks.Batch{wide}, n+1))
			count(t, s, `PRAGMA max_page_count = 1000000`)
			return err
		},
		"a question": func() error {
			return s.History(engine.Past{Table: table.Name, Schema: table.Schema, Time: table.Time, To: math.MaxInt64, Use: func(*column.Batch, []engine.RowID) bool { return true }})
		},
		"a backup": func() error {
			_, err := s.CopyTo(t.Context(), filepath.Join(t.TempDir(), "copy"), nil)
			return err
		},
		"a copy of the files": func() error { return killedNow(path, filepath.Join(t.TempDir(), "other.db")) },
	}
	rng := rand.New(rand.NewPCG(2, 2))
	names := slices.Sorted(maps.Keys(events))
	for range 30 {
		what := names[rng.IntN(len(names))]
		if err := events[what](); err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		for range 1 + rng.IntN(3) {
			if err := write(t.Context()); err != nil {
				t.Fatalf("after %s: %v", what, err)
			}
			n++
		}
		look := exec.CommandContext(t.Context(), os.Args[0])
		look.Env = append(os.Environ(), lookEnv+"="+path)
		if seen, err := look.CombinedOutput(); string(seen) != fmt.Sprint(n) {
			t.Fatalf("after %s another program sees entry %s of %d, %v", what, seen, n, err)
		}
		if err := write(t.Context()); err != nil {
			t.Fatal(err)
		}
		n++
		killed := filepath.Join(t.TempDir(), "results.db")
		if err := killedNow(path, killed); err != nil {
			t.Fatal(err)
		}
		after := openTest(t, Options{Path: killed})
		if upTo, _, err := after.Cursor(t.Context()); upTo != n || err != nil || count(t, after, `SELECT count(*) FROM counts`) != int64(n) {
			t.Fatalf("after %s, a look and a power cut the database is at entry %d of %d, %v", what, upTo, n, err)
		}
	}
}

// refuses wants an error.
func refuses(err error) error {
	if err == nil {
		return errors.New("it was written")
	}
	return nil
}

// killedNow copies what the next start would find.
func killedNow(path, to string) error {
	for _, suffix := range []string{"", "-wal"} {
		b, err := os.ReadFile(path + suffix)
		if err = errors.Join(err, os.WriteFile(to+suffix, b, 0o600)); err != nil {
			return err
		}
	}
	return nil
}

func readLines(r io.Reader) <-chan string {
	out := make(chan string)
	go func() {
		defer close(out)
		for s := bufio.NewScanner(r); s.Scan(); {
			out <- s.Text()
		}
	}()
	return out
}
