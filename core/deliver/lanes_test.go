package deliver_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"signalbox/cmd/config"
	"signalbox/core/deliver"
	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/deploy/dev/bubble"
	"signalbox/deploy/dev/sample"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/sinks"
	"signalbox/sinks/endpoint"
)

var vanSchema = column.Schema{Name: "t", Time: -1, Fields: []column.Field{
	{Name: "n", Type: column.Of(column.BigInt)}, {Name: "van", Type: column.Of(column.String)}}}

// vanRow is a row as a receiver gets it. Rows are numbered in the order of the log.
type vanRow struct {
	N   int
	Van string
}

// fleet runs the real endpoint sink against a server on virtual time, and applies the acknowledgements to its outbox.
type fleet struct {
	*world
	d *deliver.Delivery

	// state guards the following fields, and is held while answer runs.
	state    sync.Mutex
	answer   func(rows []vanRow, w http.ResponseWriter) (stored []vanRow, after time.Duration)
	written  []vanRow
	stored   []vanRow
	reported []int // the rows in $rejected
	requests int
}

func startFleet(t *testing.T, path string, format ddl.EndpointFormat) *fleet {
	return startFleetWith(t, path, format, outbox.Options{})
}

func startFleetWith(t *testing.T, path string, format ddl.EndpointFormat, size outbox.Options) *fleet {
	ob, err := outbox.New(size)
	if err != nil {
		t.Fatal(err)
	}
	f := &fleet{world: &world{ob: ob, changed: make(chan struct{}), ready: true}}
	ob.Register([]string{"erp"})

	to := ddl.Destinations{Endpoint: ddl.Endpoint{Name: "erp", Format: format}}
	ob.Define([]sinks.Table{{Name: "t", Schema: &vanSchema, Destinations: to}, {Name: "other", Schema: &vanSchema, Destinations: to}})

	server := httptest.NewTestServer(t, f)
	dial := server.Client().Transport.(*http.Transport).DialContext
	sink, err := endpoint.Open(config.Fill(endpoint.Options{Name: "erp", URL: "http://127.0.0.1" + path, Dial: dial, SkipStatuses: []int{410}}))
	if err != nil {
		t.Fatal(err)
	}

	f.d = deliver.New(deliver.Options{Node: "n0", Sinks: []sinks.Sink{sink}, Source: f, Leadership: f, Submit: f,
		Rand: rand.New(rand.NewPCG(1, 2))})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); f.d.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-done; _ = sink.Close() })
	return f
}

func (f *fleet) Level() int { return engine.Level }

func (f *fleet) Tables() []engine.TableInfo { return []engine.TableInfo{{Name: "t"}, {Name: "other"}} }

func (f *fleet) Submit(_ context.Context, it fsm.Item) (fsm.Result, error) {
	var ack fsm.SinkAck
	if it.Kind != fsm.ItemSinkAck {
		return fsm.Result{}, nil
	}
	err := wire.ReadRecord(it.Data, "ack", &ack)
	for _, c := range ack.Cursors {
		f.ob.Ack(c.Name, c.UpTo)
	}

	f.with(func() {
		for _, refusal := range ack.Refused {
			var r vanRow
			err = cmp.Or(err, json.Unmarshal([]byte(refusal.Row), &r))
			f.reported = append(f.reported, r.N)
		}
	})
	return fsm.Result{Verdict: fsm.Applied}, err
}

func (f *fleet) with(do func()) {
	f.state.Lock()
	defer f.state.Unlock()
	do()
}

func (f *fleet) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet { // the target of a 303
		return
	}

	body, _ := io.ReadAll(r.Body) // a part fails the test
	var rows []vanRow
	if err := json.Unmarshal([]byte("["+strings.Trim(string(body), "[]")+"]"), &rows); err != nil {
		panic(err)
	}

	var after time.Duration
	f.with(func() {
		var stored []vanRow
		stored, after = f.answer(rows, w)
		f.stored = append(f.stored, stored...)
		f.requests++
	})
	select {
	case <-time.After(after):
	case <-r.Context().Done():
	}
}

// add appends a log entry with a row for each van.
func (f *fleet) add(table string, vans ...string) {
	c := engine.Changes{Table: table, Rows: column.NewBatch(&vanSchema, len(vans))}
	f.with(func() {
		for _, van := range vans {
			n := len(f.written)
			f.written = append(f.written, vanRow{n, van})
			c.Rows.AppendRow(column.I64(int64(n)), column.Str(van))
			c.IDs = append(c.IDs, engine.RowID{byte(n), byte(n >> 8)})
			c.Revisions = append(c.Revisions, 1)
		}
	})
	f.index++
	f.ob.Append(f.index, int64(f.index), []engine.Changes{c}, nil)
}

// expect lets time pass, and compares the numbers of all rows that are stored and reported.
func (f *fleet) expect(t *testing.T, after time.Duration, want string) {
	t.Helper()
	time.Sleep(after)
	f.with(func() {
		var stored []int
		for _, r := range f.stored {
			stored = append(stored, r.N)
		}
		if got := fmt.Sprint(stored, f.reported); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

// refusing answers with a status if a request has a row of a van, or any row if van is "".
func (f *fleet) refusing(van string, status int) {
	f.with(func() {
		f.answer = func(rows []vanRow, w http.ResponseWriter) ([]vanRow, time.Duration) {
			if slices.ContainsFunc(rows, func(r vanRow) bool { return van == "" || r.Van == van }) {
				w.WriteHeader(status)
				rows = nil
			}
			return rows, 30 * time.Millisecond
		}
	})
}

func TestAFailingURLHoldsBackOnlyItsOwnRowsAlsoAfterAFailover(t *testing.T) {
	for _, status := range []int{404, 429, 500} {
		bubble.Test(t, func(t *testing.T) {
			f := startFleet(t, "/{van}", ddl.JSONObject)
			f.refusing("a", status)
			f.add("t", "a", "b")
			f.add("t", "c", "a")
			f.expect(t, time.Second, "[1 2] []")
			if s := f.d.Status()[0]; !strings.Contains(s.LastError, "held back for 1 of its URLs") {
				t.Errorf("%+v", s)
			}

			time.Sleep(time.Minute)
			f.lead(false)
			time.Sleep(time.Second)
			f.add("t", "a", "b")
			f.lead(true)
			f.expect(t, time.Second, "[1 2 5] []")

			f.refusing("none", status)
			f.expect(t, time.Minute, "[1 2 5 0 3 4] []")
			if s := f.d.Status()[0]; s.Lag != 0 || s.LastError != "" || len(f.ob.Cursors()) != 1 {
				t.Errorf("%+v, with the cursors %v", s, f.ob.Cursors())
			}
		})
	}
}

func TestAURLThatHangsDelaysOthersOnlyOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startFleet(t, "/{van}", ddl.JSONObject)
		hangs := true
		f.answer = func(rows []vanRow, w http.ResponseWriter) ([]vanRow, time.Duration) {
			switch {
			case rows[0].Van == "a" && hangs:
				return nil, time.Hour
			case f.requests == 1:
				w.WriteHeader(http.StatusInternalServerError)
				return nil, 0
			}
			return rows, 0
		}
		f.add("t", "a", "b")
		f.expect(t, 20*time.Second, "[1] []")

		want := "[1"
		for n := 2; n < 30; n++ {
			f.add("t", "c")
			want += fmt.Sprint(" ", n)
			f.expect(t, 2500*time.Millisecond, want+"] []")
		}

		f.with(func() { hangs = false })
		f.expect(t, time.Minute, want+" 0] []")
	})
}

func TestFailingURLsTakeTurns(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startFleet(t, "/{van}", ddl.JSONObject)
		const vans = 60
		recovered := ""
		f.answer = func(rows []vanRow, w http.ResponseWriter) ([]vanRow, time.Duration) {
			if rows[0].Van != recovered {
				w.WriteHeader(http.StatusNotFound)
				rows = nil
			}
			return rows, 900 * time.Millisecond
		}

		var names []string
		for i := range vans {
			names = append(names, fmt.Sprint(i))
		}
		f.add("t", names...)
		time.Sleep(3 * time.Minute)
		f.with(func() { recovered = names[vans-1] })
		f.expect(t, 5*time.Minute, "[59] []")
	})
}

func TestAFailingURLOutlastsTheOutboxWithoutDelayingOthers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const entries = 150
		f := startFleetWith(t, "/{van}", ddl.JSONObject, outbox.Options{MaxBytes: 2048, SegmentBytes: 256})
		f.refusing("a", 404)
		for range entries {
			f.add("t", "a", "b")
			time.Sleep(time.Second)
		}
		if s := f.d.Status()[0]; s.Rows != entries || s.Skipped == 0 {
			t.Errorf("%+v", s)
		}

		f.refusing("none", 404)
		time.Sleep(10 * time.Minute)
		if s := f.d.Status()[0]; s.Lag != 0 || f.stored[len(f.stored)-1].N != 2*entries-2 {
			t.Errorf("%+v", s)
		}
	})
}

func TestJobsPassAURLOnlyIfItHasLongFailedWhileOthersWork(t *testing.T) {
	for failing, want := range map[string]uint64{"a": 2, "": 0} {
		bubble.Test(t, func(t *testing.T) {
			f := startFleet(t, "/{van}", ddl.JSONObject)
			f.refusing(failing, 404)
			f.add("t", "a", "b")
			f.add("t", "a")
			time.Sleep(time.Minute)
			early := f.ob.Passed("erp")

			time.Sleep(10 * time.Minute)
			if got := f.ob.Passed("erp"); early != 0 || got != want {
				t.Errorf("got %d and then %d, want 0 and %d", early, got, want)
			}
		})
	}
}

func TestTheRowsOfAFailingURLAreGivenUpWhenTheirTableLeavesTheEndpoint(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startFleet(t, "/{van}", ddl.JSONObject)
		f.refusing("a", 404)
		f.add("t", "a", "b", "a")
		time.Sleep(time.Second)
		f.ob.Define([]sinks.Table{{Name: "t", Schema: &vanSchema}})

		f.expect(t, 2*time.Minute, "[1] [0]") // $rejected lists the first
		if s := f.d.Status()[0]; s.Lag != 0 || s.Refused != 2 {
			t.Errorf("%+v", s)
		}
	})
}

func TestRowsAreRefusedOnlyOnceAnotherIsAccepted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startFleet(t, "/", ddl.JSONArray)
		f.refusing("", 400)
		for range 3 {
			f.add("t", "a")
			f.expect(t, time.Minute, "[] []")
		}
		if s := f.d.Status()[0]; s.Behind < 2*time.Minute {
			t.Errorf("nobody is notified: %+v", s)
		}

		f.refusing("bad", 400)
		f.add("t", "a")
		f.expect(t, 2*time.Second, "[0 1 2 3] []")
		f.add("t", "bad")
		f.expect(t, time.Minute, "[0 1 2 3] []")
		f.add("t", "a")
		f.expect(t, 3*time.Second, "[0 1 2 3 5] [4]")
	})
}

func TestIsolatingRefusedRowsStarvesNoOtherTable(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const bad = 400
		f := startFleet(t, "/", ddl.JSONArray)
		f.refusing("bad", 400)
		f.add("t", slices.Repeat([]string{"bad"}, bad)...)
		time.Sleep(2 * time.Second)
		f.add("other", "a")
		f.expect(t, 3*time.Second, "[400] []")

		time.Sleep(time.Minute)
		f.add("other", "a")
		time.Sleep(time.Minute)
		if s := f.d.Status()[0]; s.Refused != bad || s.Lag != 0 || f.requests > 2*bad+50 {
			t.Errorf("%d requests: %+v", f.requests, s)
		}
	})
}

func TestABatchThatTimesOutShrinks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startFleet(t, "/", ddl.JSONArray)
		f.answer = func(rows []vanRow, _ http.ResponseWriter) ([]vanRow, time.Duration) {
			took := time.Duration(len(rows)) * 50 * time.Millisecond
			if took > 10*time.Second {
				rows = nil
			}
			return rows, took
		}
		f.add("t", slices.Repeat([]string{"a"}, 700)...)
		time.Sleep(2 * time.Minute)
		if s := f.d.Status()[0]; s.Rows != 700 || len(f.stored) != 700 {
			t.Errorf("%d rows are stored: %+v", len(f.stored), s)
		}
	})
}

func TestBatchesGrowAgainAtASlowServer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startFleet(t, "/", ddl.JSONArray)
		f.refusing("", http.StatusGatewayTimeout)
		f.add("t", slices.Repeat([]string{"a"}, 700)...)
		time.Sleep(5 * time.Minute)

		f.with(func() {
			f.answer = func(rows []vanRow, _ http.ResponseWriter) ([]vanRow, time.Duration) { return rows, 4 * time.Second }
		})
		time.Sleep(2 * time.Minute)
		if s := f.d.Status()[0]; s.Rows != 700 {
			t.Errorf("%+v", s)
		}
	})
}

// chaos is a server that answers at random. Some rows are invalid, and at times its setup is wrong.
type chaos struct {
	rng          *rand.Rand
	isWell       bool
	isMisset     bool
	unknownVan   string
	failedSingly map[int]bool // rows that were refused alone, or have failed as one item of a batch
}

func isInvalid(r vanRow) bool { return r.N%11 == 3 }

func (c *chaos) answer(rows []vanRow, w http.ResponseWriter) (stored []vanRow, after time.Duration) {
	after = time.Duration(c.rng.IntN(50)) * time.Millisecond
	class := c.rng.IntN(24)
	if c.isWell {
		class = max(class, 16)
	}

	switch {
	case c.isMisset:
		c.failedSingly[rows[0].N] = c.failedSingly[rows[0].N] || len(rows) == 1
		w.WriteHeader(http.StatusBadRequest)
	case rows[0].Van == c.unknownVan:
		w.WriteHeader(http.StatusNotFound)
	case class < 6:
		w.Header().Set("Retry-After", fmt.Sprint(c.rng.IntN(3)*c.rng.IntN(9)))
		w.WriteHeader([]int{401, 302, 429, 500, 503, 504}[class])
	case class == 6:
		fmt.Fprint(w, "<!DOCTYPE html><html>Sign in</html>")
	case class == 7:
		after = time.Minute
	case class%4 == 0:
		return c.answerItems(rows, w), after
	case slices.ContainsFunc(rows, isInvalid):
		w.WriteHeader([]int{400, 410, 422}[c.rng.IntN(3)])
	default:
		w.Header().Set("Location", "/result")
		w.WriteHeader([]int{200, 204, 303}[c.rng.IntN(3)])
		return rows, after
	}
	return nil, after
}

// answerItems answers as a bulk API does.
func (c *chaos) answerItems(rows []vanRow, w http.ResponseWriter) (stored []vanRow) {
	var items []string
	for _, r := range rows {
		status := http.StatusCreated
		switch {
		case isInvalid(r):
			status = http.StatusBadRequest
		case !c.isWell && c.rng.IntN(4) == 0:
			status = http.StatusTooManyRequests
			c.failedSingly[r.N] = true
		default:
			stored = append(stored, r)
		}
		items = append(items, fmt.Sprintf(`{"index":{"status":%d}}`, status))
	}
	fmt.Fprintf(w, `{"errors":%t,"items":[%s]}`, len(stored) < len(rows), strings.Join(items, ","))
	return stored
}

func TestEveryRowIsDeliveredRefusedOrWaiting(t *testing.T) {
	for seed := range sample.Count(t, 40) {
		bubble.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(uint64(seed), 1))
			hasFailovers := seed%3 == 0
			f := startFleet(t, []string{"/", "/{van}"}[seed%2], []ddl.EndpointFormat{ddl.JSONObject, ddl.JSONArray}[seed/2%2])
			c := &chaos{rng: rand.New(rand.NewPCG(uint64(seed), 2)), failedSingly: map[int]bool{}}
			f.answer = c.answer

			// The setup is wrong for one period. One that flaps could confirm a refusal by chance.
			missetFrom := rng.IntN(30)
			for step := range 40 {
				f.with(func() {
					c.isMisset = step >= missetFrom && step < missetFrom+8
					if step%10 == 0 {
						c.unknownVan = []string{"", "t0", "t1"}[rng.IntN(3)]
					}
				})

				table := []string{"t", "other"}[rng.IntN(2)]
				vans := make([]string, 1+rng.IntN(5))
				for i := range vans {
					vans[i] = fmt.Sprint(table, rng.IntN(3))
				}
				f.add(table, vans...)
				time.Sleep(time.Duration(rng.IntN(8000)) * time.Millisecond)

				if hasFailovers && rng.IntN(8) == 0 {
					f.lead(false)
					time.Sleep(2 * time.Second)
					f.lead(true)
				}
			}

			// Only a valid row can show that the last invalid ones are to blame.
			f.with(func() { *c = chaos{rng: c.rng, isWell: true, failedSingly: c.failedSingly} })
			time.Sleep(10 * time.Minute)
			f.add("t", "t9")
			if isInvalid(f.written[len(f.written)-1]) {
				f.add("t", "t9")
			}
			time.Sleep(time.Minute)

			if s := f.d.Status()[0]; s.Lag != 0 || s.LastError != "" {
				t.Errorf("seed %d: the backlog has not drained: %+v", seed, s)
			}
			f.with(func() {
				if err := f.check(c.failedSingly, hasFailovers); err != nil {
					t.Errorf("seed %d: %v", seed, err)
				}
			})
		})
	}
}

// check verifies that the valid rows are stored in order for each van, and that exactly the others are reported. Later
// rows may overtake a row only if it has failed by itself.
func (f *fleet) check(failedSingly map[int]bool, mayRepeat bool) error {
	isStored := map[int]bool{}
	last := map[string]int{}
	for _, r := range f.stored {
		switch {
		case isStored[r.N] && !mayRepeat:
			return fmt.Errorf("row %d is repeated", r.N)
		case !isStored[r.N] && r.N < last[r.Van] && !failedSingly[r.N]:
			return fmt.Errorf("row %d follows row %d", r.N, last[r.Van])
		}
		isStored[r.N] = true
		last[r.Van] = max(last[r.Van], r.N)
	}

	for _, r := range f.written {
		if isReported := slices.Contains(f.reported, r.N); isStored[r.N] == isInvalid(r) || isReported != isInvalid(r) {
			return fmt.Errorf("row %d: invalid %t, stored %t, reported %t", r.N, isInvalid(r), isStored[r.N], isReported)
		}
	}
	return nil
}
