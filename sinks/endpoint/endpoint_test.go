package endpoint

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/cmd/config"
	devservices "signalbox/deploy/dev"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/sinks"
	"signalbox/sinks/row"
	"signalbox/sinks/sinktest"
)

// call is a request as the receiver has got it.
type call struct {
	uri, body string
	header    http.Header
	at        time.Time
	status    int
}

// receiver is a mock whose answers a test decides.
type receiver struct {
	*httptest.Server

	mu     sync.Mutex
	calls  []call
	answer func(c *call, h http.Header) (status int, body string) // nil = 204
}

func newReceiver(t testing.TB) *receiver {
	r := &receiver{}
	r.Server = httptest.NewServer(r)
	t.Cleanup(r.Close)
	return r
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body := io.Reader(req.Body)
	if req.Header.Get("Content-Encoding") == "gzip" {
		body, _ = gzip.NewReader(body) // nil fails the request
	}
	text, _ := io.ReadAll(body) // a part fails the test
	c := call{uri: req.RequestURI, body: string(text), header: req.Header, at: time.Now(), status: http.StatusNoContent}

	r.mu.Lock()
	defer r.mu.Unlock()
	answer := ""
	if r.answer != nil {
		c.status, answer = r.answer(&c, w.Header())
	}
	r.calls = append(r.calls, c)
	w.WriteHeader(c.status)
	fmt.Fprint(w, answer)
}

func (r *receiver) answers(f func(c *call, h http.Header) (int, string)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.answer = f
}

// take returns the calls since the last time.
func (r *receiver) take() []call {
	r.mu.Lock()
	defer r.mu.Unlock()
	calls := r.calls
	r.calls = nil
	return calls
}

// taken returns the events that were accepted since the last time, with | between requests.
func (r *receiver) taken() string {
	var requests []string
	for _, c := range r.take() {
		var names []string
		for _, after := range strings.Split(c.body, `"event":"`)[1:] {
			name, _, _ := strings.Cut(after, `"`)
			names = append(names, name)
		}
		if names == nil {
			names = []string{c.body}
		}
		if c.status/100 == 2 {
			requests = append(requests, strings.Join(names, " "))
		}
	}
	return strings.Join(requests, "|")
}

func open(t testing.TB, o Options) *Sink {
	t.Helper()
	o.Name = "erp"
	s, err := Open(config.Fill(o))
	if err != nil {
		t.Fatal(err)
	}
	s.SetCluster("c1", "")
	t.Cleanup(func() { _ = s.Close() })
	return s
}

var eventSchema = &column.Schema{Name: "events", Fields: []column.Field{
	{Name: "time", Type: column.Of(column.Timestamp)}, {Name: "van", Type: column.Of(column.String)},
	{Name: "event", Type: column.Of(column.String)}}}

// events makes a batch of rows that are written as VAN:EVENT. The index is also their time in seconds.
func events(format ddl.EndpointFormat, index uint64, rows ...string) sinks.Batch {
	b := sinks.Batch{Index: index, Rows: column.NewBatch(eventSchema, len(rows)),
		Table: sinks.Table{Name: "events", Schema: eventSchema, Time: "time", AppendOnly: true}}
	b.Table.Destinations.Endpoint = ddl.Endpoint{Name: "erp", Format: format}
	for i, text := range rows {
		van, event, _ := strings.Cut(text, ":")
		b.Rows.AppendRow(column.I64(int64(index)*1e6), column.Str(van), column.Datum{S: event, Null: event == ""})
		b.IDs = append(b.IDs, [16]byte{byte(index), byte(i), byte(i >> 8)})
		b.Revisions = append(b.Revisions, 1)
		b.Deleted = append(b.Deleted, false)
	}
	return b
}

func write(t *testing.T, s *Sink, batches ...sinks.Batch) error {
	return s.Write(t.Context(), batches, batches[len(batches)-1].Index)
}

func expect(t *testing.T, s *Sink, r *receiver, want string, batches ...sinks.Batch) {
	t.Helper()
	if err := write(t, s, batches...); err != nil {
		t.Fatal(err)
	}
	if got := r.taken(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// storedRows keeps the newest revision of each row of a table, as a receiver can from what the requests say.
func storedRows(calls []call, table sinks.Table) (map[[16]byte]sinktest.Row, error) {
	newest := map[string]map[string]string{}
	number := func(cells map[string]string, name string) int32 {
		if n, err := strconv.Atoi(cells[name]); err == nil {
			return int32(n)
		}
		return -1
	}
	version := func(cells map[string]string) []int32 {
		return []int32{number(cells, row.Index), number(cells, row.Revision)}
	}

	for _, c := range calls {
		if c.status != http.StatusNoContent || !isOf(&c, table) {
			continue
		}
		cells, err := cellsOf(c.body)
		if err != nil {
			return nil, err
		}
		if id := cells[row.ID]; slices.Compare(version(cells), version(newest[id])) >= 0 {
			newest[id] = cells
		}
	}

	all := map[[16]byte]sinktest.Row{}
	for text, cells := range newest {
		stored := sinktest.Row{Revision: uint32(number(cells, row.Revision)), Complete: number(cells, row.Complete),
			Expected: number(cells, row.Expected), Values: map[string]string{}}
		for i, name := range row.Names(table.Schema) {
			if value, ok := cells[name]; ok {
				stored.Values[table.Schema.Fields[i].Name] = value
			}
		}
		id, err := hex.DecodeString(text)
		if err != nil {
			return nil, err
		}
		if cells["_deleted"] == "false" {
			all[[16]byte(id)] = stored
		}
	}
	return all, nil
}

func isOf(c *call, table sinks.Table) bool {
	return strings.Split(c.header.Get("Idempotency-Key"), ".")[1] == row.Plain(table.Name, maxKeyName)
}

// cellsOf returns the values of a JSON object that are not null, with strings unquoted.
func cellsOf(object string) (map[string]string, error) {
	var raw map[string]json.RawMessage
	err := json.Unmarshal([]byte(object), &raw)
	cells := map[string]string{}
	for name, value := range raw {
		text := string(value)
		if value[0] == '"' {
			err = errors.Join(err, json.Unmarshal(value, &text))
		}
		if string(value) != "null" {
			cells[name] = text
		}
	}
	return cells, err
}

func TestContract(t *testing.T) {
	sinktest.Run(t, func(t *testing.T) sinktest.Target {
		r := newReceiver(t)
		var calls []call
		return sinktest.Target{
			Open: func() (sinks.Sink, error) { return Open(config.Fill(Options{Name: "erp", URL: r.URL})) },
			Rows: func(table sinks.Table) (map[[16]byte]sinktest.Row, error) {
				calls = append(calls, r.take()...)
				return storedRows(calls, table)
			},
			Break: func(table sinks.Table) (func() error, error) {
				r.answers(func(c *call, _ http.Header) (int, string) {
					if isOf(c, table) {
						return http.StatusForbidden, ""
					}
					return http.StatusNoContent, ""
				})
				return func() error { r.answers(nil); return nil }, nil
			},
			Unreachable: func() (sinks.Sink, error) {
				url := strings.ReplaceAll("http://u:$@"+devservices.FreeAddress(t)+"/$?token=$", "$", sinktest.Secret)
				return Open(config.Fill(Options{Name: "erp", URL: url}))
			},
		}
	})
}

func TestFormats(t *testing.T) {
	const (
		first  = `{"_id":"07000000000000000000000000000000","_revision":1,"_index":7,"_deleted":false,"time":"1970-01-01T00:00:07.000000Z","van":"v 1","event":"open"}`
		second = `{"_id":"07010000000000000000000000000000","_revision":1,"_index":7,"_deleted":true,"time":"1970-01-01T00:00:07.000000Z","van":"v2","event":null}`
	)
	for format, want := range map[ddl.EndpointFormat][]string{
		ddl.JSONObject:   {"application/json " + first, "application/json " + second},
		ddl.JSONArray:    {"application/json [" + first + "," + second + "]"},
		ddl.JSONLines:    {"application/x-ndjson " + first + "\n" + second + "\n"},
		ddl.LineProtocol: {plainText + ` events,van=v\ 1 event="open" 7000000000` + "\n"},
	} {
		for _, zipped := range []bool{false, true} {
			r, b := newReceiver(t), events(format, 7, "v 1:open", "v2:")
			b.Deleted[1] = true
			b.Table.Point = ddl.Point{Time: "time", Tags: []string{"van"}}
			if err := write(t, open(t, Options{URL: r.URL, Gzip: zipped}), b); err != nil {
				t.Fatal(err)
			}

			var got []string
			for _, c := range r.take() {
				got = append(got, c.header.Get("Content-Type")+" "+c.body)
				if (c.header.Get("Content-Encoding") == "gzip") != zipped {
					t.Errorf("%s: gzip is %t, and the headers are %v", format, zipped, c.header)
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s: got %q, want %q", format, got, want)
			}
		}
	}
}

func TestPointsKeepTypesAndRefuseWhatTheyCannotHold(t *testing.T) {
	schema := &column.Schema{Name: "daily"}
	for _, f := range []struct {
		name string
		kind column.Kind
	}{{"day", column.Date}, {"id", column.Int}, {"n", column.BigInt}, {"f", column.Float}, {"d", column.Double}, {"on", column.Boolean}} {
		schema.Fields = append(schema.Fields, column.Field{Name: f.name, Type: column.Of(f.kind)})
	}

	b, null, day := events(ddl.LineProtocol, 1, "a:", "b:", "c:", "d:", "e:"), column.NullDatum, column.I64(1)
	b.Table = sinks.Table{Name: "daily", Schema: schema, Destinations: b.Table.Destinations, Point: ddl.Point{Time: "day", Tags: []string{"id"}}}
	b.Rows = column.NewBatch(schema, 5)
	b.Rows.AppendRow(day, column.I64(7), column.I64(math.MaxInt64), column.F64(float64(float32(0.1))), column.F64(2), column.Bool(true))
	b.Rows.AppendRow(day, null, column.I64(1), null, null, null)
	b.Rows.AppendRow(day, column.I64(8), null, null, null, null)
	b.Rows.AppendRow(day, column.I64(9), null, null, column.F64(math.NaN()), null)
	b.Rows.AppendRow(null, column.I64(9), column.I64(1), null, null, null)

	r := newReceiver(t)
	refused, _ := errors.AsType[sinks.Refusals](write(t, open(t, Options{URL: r.URL}), b))
	if len(refused) != 2 || refused[0].Row != 3 || refused[1].Row != 4 {
		t.Errorf("refused: %+v", refused)
	}
	want := "daily,id=7 n=9223372036854775807i,f=0.1,d=2,on=true 86400000000000\ndaily n=1i 86400000000000\n"
	if got := r.taken(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBatchesHaveLimitsAndKeepTheOrderOfEachURL(t *testing.T) {
	r, b := newReceiver(t), events(ddl.JSONArray, 1, "a:1", "b:2", "a:3", "a:4", "b:5")
	expect(t, open(t, Options{URL: r.URL, BatchRows: 2}), r, "1 2|3 4|5", b)
	expect(t, open(t, Options{URL: r.URL, BatchBytes: 480}), r, "1 2 3|4 5", b)
	expect(t, open(t, Options{URL: r.URL, BatchBytes: 1}), r, "1|2|3|4|5", b)
	expect(t, open(t, Options{URL: r.URL + "/{van}", BatchRows: 2}), r, "1 3|2 5|4", b)

	other := events(ddl.JSONArray, 2, "a:6")
	other.Table.Name = "other"
	expect(t, open(t, Options{URL: r.URL}), r, "1 2 3 4 5|6|7", b, other, events(ddl.JSONArray, 3, "a:7"))

	s := open(t, Options{URL: r.URL, BatchRows: 6})
	for want, batches := range map[time.Duration][]sinks.Batch{time.Second: {b}, 0: {b, b}} {
		if got := s.Linger(batches); got != want {
			t.Errorf("%d batches wait for %s, want %s", len(batches), got, want)
		}
	}
	if got := s.Linger([]sinks.Batch{events(ddl.JSONObject, 1, "a:1")}); got != 0 {
		t.Errorf("a row with a request of its own waits for %s", got)
	}
}

func TestOnlyARepeatHasTheSameIdempotencyKey(t *testing.T) {
	r, b := newReceiver(t), events(ddl.JSONObject, 1, "a:1")
	revised, reborn, other := b, b, b
	revised.Revisions = []uint32{2}
	reborn.Index = 9
	other.Table.Name = "other"

	key := func(cluster string, b sinks.Batch) string {
		s := open(t, Options{URL: r.URL})
		s.SetCluster(cluster, "")
		if err := write(t, s, b); err != nil {
			t.Fatal(err)
		}
		return r.take()[0].header.Get("Idempotency-Key")
	}
	keys := []string{key("c1", b), key("c2", b), key("c1", revised), key("c1", reborn), key("c1", other)}
	if keys[0] != "c1.events.01000000000000000000000000000000.1.1" || key("c1", b) != keys[0] {
		t.Errorf("the key of a row and its repeat is %q", keys[0])
	}
	if slices.Sort(keys); len(slices.Compact(keys)) != 5 {
		t.Errorf("keys: %q", keys)
	}
	if got := key("c1", events(ddl.JSONArray, 1, "a:1", "a:2")); got != "" {
		t.Errorf("a batch has the key %q", got)
	}
}

func TestAValueCannotLeaveItsPlaceInTheURL(t *testing.T) {
	r := newReceiver(t)
	s := open(t, Options{URL: r.URL + "/vans/{van}/events?van={ VAN }&x=a+b"})
	for van, want := range map[string]string{
		"a/../b?c=1#d": "a%2F..%2Fb%3Fc%3D1%23d", "@evil.example/ ü": "%40evil.example%2F%20%C3%BC", "%2e%2e": "%252e%252e",
		"a..b": "a..b", "a&b;c": "a%26b%3Bc",
		"..": "", ".": "", "../admin": "", "a/../../admin?x": "", `..\admin`: "", "/..": "", "": "",
		strings.Repeat("x", maxValueBytes): "",
	} {
		err, calls := write(t, s, events(ddl.JSONObject, 1, van+":1")), r.take()
		if _, isRefused := errors.AsType[sinks.Refusals](err); want == "" && isRefused && len(calls) == 0 {
			continue
		}
		if err != nil || len(calls) != 1 || calls[0].uri != "/vans/"+want+"/events?van="+want+"&x=a+b" {
			t.Errorf("%.20q: %v, %+v", van, err, calls)
		}
	}

	expect(t, open(t, Options{URL: r.URL + "?van={van}"}), r, "1", events(ddl.JSONObject, 1, "..:1"))
	err := write(t, open(t, Options{URL: r.URL + "/{truck}"}), events(ddl.JSONObject, 1, "a:1"))
	if _, isHeld := sinks.FailedTable(err); !isHeld || !errors.Is(err, sinks.ErrMismatch) {
		t.Errorf("a missing column gives %v", err)
	}
}

func TestSettingsAreChecked(t *testing.T) {
	const url = "https://api.example.org/s3cr3t"
	for want, o := range map[string]Options{
		"no row chooses the host": {URL: "https://{van}.example.org/s3cr3t"},
		"only be in the path":     {URL: "https://example.org{van}/s3cr3t"},
		"must begin with":         {URL: "{van}://example.org/s3cr3t"},
		"single braces":           {URL: url + "/{{van}}"},
		"has no $":                {URL: url + "/${env:KEY}"},
		"as %XX":                  {URL: url + "/ü/{van}"},
		"no valid URL":            {URL: "https:///s3cr3t"},
		"method is":               {URL: url, Method: "GET"},
		"timeout must":            {URL: url, Timeout: time.Hour},
		"not 200":                 {URL: url, SkipStatuses: []int{200}},
		"one line":                {URL: url, Headers: map[string]string{"X-Key": "s3cr3t\nX: y"}},
		"proxy is":                {URL: url, Proxy: "s3cr3t"},
		"another sink":            {URL: url, Name: "kafka"},
	} {
		if o.Name == "" {
			o.Name = "erp"
		}
		if _, err := Open(config.Fill(o)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cr3t") {
			t.Errorf("got %v, want %q and no secret", err, want)
		}
	}
}

func TestTheAnswerDecides(t *testing.T) {
	const retried, refused, held = "retried", "refused", "held"
	for status, want := range map[int]string{
		408: retried, 429: retried, 502: retried, 503: retried,
		400: refused, 413: refused, 422: refused, 410: refused, 507: refused, // the last two by skip_statuses
		301: held, 307: held, 401: held, 403: held, 404: held, 409: held,
		500: held,
	} {
		r := newReceiver(t)
		r.answers(func(c *call, h http.Header) (int, string) {
			if !strings.Contains(c.body, `"bad"`) {
				return http.StatusAccepted, ""
			}
			h.Set("Location", "/elsewhere?key=s3cr3t")
			return status, "no such\nvan, " + c.header.Get("Authorization") + strings.Repeat("x", 1000)
		})
		s := open(t, Options{URL: r.URL, BatchRows: 3, SkipStatuses: []int{410, 507},
			Headers: map[string]string{"Authorization": "Bearer s3cr3t"}})
		b := events(ddl.JSONLines, 1, "a:1", "a:2", "a:3", "a:4", "a:bad", "a:6")

		err := write(t, s, b)
		rows, isRefused := errors.AsType[sinks.Refusals](err)
		_, isHeld := sinks.FailedTable(err)
		if err == nil || isRefused != (want == refused) || isHeld != (want == held) {
			t.Fatalf("%d is not %s: %v", status, want, err)
		}
		text := err.Error()
		if !strings.Contains(text, "no such van") || strings.Contains(text, "s3cr3t") || len(text) > 600 {
			t.Errorf("%d: %s", status, text)
		}
		if namesSetting := strings.Contains(text, "skip_statuses"); namesSetting != isHeld {
			t.Errorf("%d: %s", status, text)
		}

		if isRefused {
			if got := r.taken(); len(rows) != 1 || rows[0].Row != 4 || got != "1 2 3|4|6" {
				t.Errorf("%d: refused %+v, taken %q", status, rows, got)
			}
			continue
		}
		r.answers(nil)
		want := "1 2 3|4 bad 6" // of both attempts
		if status == http.StatusRequestTimeout {
			want = "1 2 3|4|bad 6"
		}
		expect(t, s, r, want, b)
	}
}

func TestATooLargeBatchIsSplit(t *testing.T) {
	r := newReceiver(t)
	r.answers(func(c *call, _ http.Header) (int, string) {
		if strings.Count(c.body, "\n") > 2 {
			return http.StatusRequestEntityTooLarge, ""
		}
		return http.StatusOK, ""
	})
	expect(t, open(t, Options{URL: r.URL}), r, "1 2|3|4 5", events(ddl.JSONLines, 1, "a:1", "a:2", "a:3", "a:4", "a:5"))
}

func TestARefusalIsReportedOnceAfterAnOutage(t *testing.T) {
	r := newReceiver(t)
	statuses := []int{400, 503, 503, 400, 200, 400}
	r.answers(func(*call, http.Header) (status int, _ string) {
		status, statuses = statuses[0], statuses[1:]
		return status, ""
	})

	s, b := open(t, Options{URL: r.URL}), events(ddl.JSONObject, 1, "a:bad", "a:2")
	if err := write(t, s, b); err == nil || errors.Is(err, sinks.ErrPermanent) {
		t.Fatalf("got %v", err)
	}
	rows, _ := errors.AsType[sinks.Refusals](write(t, s, b))
	if got := r.taken(); len(rows) != 1 || rows[0].Row != 0 || got != "2" || len(s.outcomes.lanes) > 0 {
		t.Errorf("refused %+v, taken %q, remembered %v", rows, got, s.outcomes.lanes)
	}
}

func TestRetryAfterIsHonoured(t *testing.T) {
	r, after := newReceiver(t), "1"
	r.answers(func(_ *call, h http.Header) (int, string) {
		if len(r.calls)%2 == 0 {
			return http.StatusOK, ""
		}
		h.Set("Retry-After", after)
		return http.StatusTooManyRequests, ""
	})

	s, b := open(t, Options{URL: r.URL}), events(ddl.JSONObject, 1, "a:1", "a:2")
	err, calls := write(t, s, b), r.take()
	if err != nil || len(calls) != 3 || calls[2].at.Sub(calls[1].at) < time.Second {
		t.Fatalf("%v, %+v", err, calls)
	}

	after = time.Now().Add(time.Hour).UTC().Format(http.TimeFormat)
	for range 2 {
		if err := write(t, s, b); err == nil || !strings.Contains(err.Error(), "as it asks") {
			t.Errorf("got %v", err)
		}
	}
	if calls := r.take(); len(calls) != 2 {
		t.Errorf("%d requests, want none after the first 429", len(calls))
	}
}

// Without ErrPartial, the core's pauses would grow until a limit of three rows a second lets one pass in ten seconds.
func TestProgressIsReportedWithALimitThatNamesNoPause(t *testing.T) {
	r := newReceiver(t)
	r.answers(func(*call, http.Header) (int, string) {
		if len(r.calls) == 0 {
			return http.StatusOK, ""
		}
		return http.StatusTooManyRequests, ""
	})

	s, b := open(t, Options{URL: r.URL}), events(ddl.JSONObject, 1, "a:1", "a:2")
	for _, hasProgress := range []bool{true, false} {
		if err := write(t, s, b); err == nil || errors.Is(err, sinks.ErrPartial) != hasProgress {
			t.Errorf("with progress %t: %v", hasProgress, err)
		}
	}
}

func TestATimeoutIsRetried(t *testing.T) {
	done := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-done }))
	defer server.Close()
	defer close(done)

	err := write(t, open(t, Options{URL: server.URL, Timeout: 50 * time.Millisecond}), events(ddl.JSONObject, 1, "a:1"))
	_, isHeld := sinks.FailedTable(err)
	if err == nil || isHeld || errors.Is(err, sinks.ErrPermanent) || !strings.Contains(err.Error(), "in time") {
		t.Errorf("got %v", err)
	}
}

func TestJobsSendOnlyTheRetractionsOfAForget(t *testing.T) {
	r, b := newReceiver(t), events(ddl.JSONObject, 1, "a:changed", "a:deleted")
	s := open(t, Options{URL: r.URL})
	b.Deleted[1] = true
	ofJob, recomputed := b, b
	ofJob.OfJob = true
	recomputed.Recomputed = true

	for _, b := range []sinks.Batch{ofJob, recomputed} {
		expect(t, s, r, "", b)
		b.Forget = true
		expect(t, s, r, "deleted", b)
	}
}

func TestProxyAndClientCertificate(t *testing.T) {
	proxy := newReceiver(t)
	s := open(t, Options{URL: "http://erp.invalid/{van}", Proxy: strings.Replace(proxy.URL, "//", "//u:pw@", 1)})
	err, calls := write(t, s, events(ddl.JSONObject, 1, "a:1")), proxy.take()
	if err != nil || calls[0].uri != "http://erp.invalid/a" || calls[0].header.Get("Proxy-Authorization") == "" {
		t.Errorf("%v, %+v", err, calls)
	}

	r := &receiver{}
	r.Server = httptest.NewUnstartedServer(r)
	r.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	r.StartTLS()
	defer r.Close()

	trusting := r.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
	for _, lacking := range []*tls.Config{nil, trusting.Clone()} {
		if err := write(t, open(t, Options{URL: r.URL, TLS: lacking}), events(ddl.JSONObject, 1, "a:1")); err == nil {
			t.Error("a connection without the CA or the client certificate has worked")
		}
	}
	trusting.Certificates = r.TLS.Certificates
	expect(t, open(t, Options{URL: r.URL, TLS: trusting}), r, "1", events(ddl.JSONObject, 1, "a:1"))
}

func BenchmarkWrite(b *testing.B) {
	var lines atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body) // a part fails the benchmark
		lines.Add(int64(bytes.Count(body, []byte("\n"))))
	}))
	defer server.Close()

	const rows = 5000
	for _, format := range []ddl.EndpointFormat{ddl.JSONLines, ddl.LineProtocol} {
		b.Run(string(format), func(b *testing.B) {
			s, batch := open(b, Options{URL: server.URL}), events(format, 1, slices.Repeat([]string{"van-1234:door open"}, rows)...)
			batch.Table.Point = ddl.Point{Time: "time", Tags: []string{"van"}}
			lines.Store(0)
			for b.Loop() {
				if err := s.Write(context.Background(), []sinks.Batch{batch}, 1); err != nil {
					b.Fatal(err)
				}
			}
			if lines.Load() != int64(b.N*rows) {
				b.Fatalf("%d of %d rows have arrived", lines.Load(), b.N*rows)
			}
			b.ReportMetric(float64(b.N*rows)/b.Elapsed().Seconds(), "rows/s")
		})
	}
}

func TestSkipStatusesAreAdvisedOnlyForAStatus(t *testing.T) {
	for status, isAdvised := range map[int]bool{http.StatusBadRequest: true, http.StatusOK: false} {
		r := newReceiver(t)
		r.answers(func(*call, http.Header) (int, string) { return status, "no such van" })
		s := open(t, Options{URL: r.URL, SuccessBody: "stored"})

		text := fmt.Sprint(write(t, s, events(ddl.JSONLines, 1, "a:1")))
		if !strings.Contains(text, "the setup may be wrong") || strings.Contains(text, "skip_statuses") != isAdvised {
			t.Errorf("%d: %s", status, text)
		}
	}
}
