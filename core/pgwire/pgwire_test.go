package pgwire_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"net/http/httptest"
	"runtime"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"signalbox/core/api"
	"signalbox/core/auth"
	"signalbox/core/fsm"
	"signalbox/core/pgwire"
	"signalbox/engine"
)

func must(t testing.TB, n *node, more string) *pgx.Conn {
	t.Helper()
	c, err := n.connect(t, "", more)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// one is the only value of an answer as text.
func one(t testing.TB, c *pgx.Conn, query string, args ...any) string {
	t.Helper()
	rows, err := c.PgConn().Exec(t.Context(), query).ReadAll()
	if err != nil {
		return stateOf(err)
	}
	last := rows[len(rows)-1].Rows
	if len(last) == 0 {
		return "no rows"
	}
	return string(last[0][0])
}

// answer is what a query gives, each row as one text.
func answer(t testing.TB, c *pgx.Conn, query string) []string {
	t.Helper()
	all, err := c.PgConn().Exec(t.Context(), query).ReadAll()
	if err != nil {
		t.Fatalf("%s\n%v", query, err)
	}
	out := make([]string, len(all[0].Rows))
	for i, row := range all[0].Rows {
		for _, v := range row {
			out[i] += "|" + string(v)
		}
	}
	return out
}

func stateOf(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return err.Error()
}

func TestTypesInBothFormats(t *testing.T) {
	c := must(t, start(t, true, nil), "")
	row := c.QueryRow(t.Context(), `SELECT time, bus_id, passengers, capacity, speed, late, fare, day, ARRAY[1,2], passengers IS NULL, interval '1 day 02:00:00'
		FROM trips WHERE passengers > $1 AND bus_id = $2 AND time >= $3 ORDER BY time LIMIT $4`, 10, "b01", time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC), 1)
	var at, day time.Time
	var id string
	var passengers int64
	var capacity int32
	var speed, fare *float64
	var late, null bool
	var list []int32
	var span time.Duration
	if err := row.Scan(&at, &id, &passengers, &capacity, &speed, &late, &fare, &day, &list, &null, &span); err != nil {
		t.Fatal(err)
	}
	if id != "b01" || passengers <= 10 || at.Year() != 2026 || day.Day() != at.UTC().Day() || len(list) != 2 || list[1] != 2 || null || span != 26*time.Hour {
		t.Error(at, id, passengers, capacity, day, list, null, span)
	}
}

func TestSession(t *testing.T) {
	n := start(t, true, nil)
	c := must(t, n, "TimeZone=Europe/Helsinki&application_name=shop")
	for _, q := range []struct{ ask, want string }{
		{"SHOW application_name", "shop"},
		{"SHOW TimeZone", "Europe/Helsinki"},
		{"SELECT date_trunc('day', timestamptz '2026-07-01T22:00:00Z')", "2026-07-02 00:00:00+03"},
		{"SELECT count(*) FROM trips WHERE time >= '2026-01-02' AND time < '2026-01-02 02:00'", one(t, must(t, n, ""), "SELECT count(*) FROM trips WHERE time >= '2026-01-01 22:00' AND time < '2026-01-02'")},
		{"SET TIME ZONE 'UTC'; SELECT timestamptz '2026-07-01 12:00'", "2026-07-01 12:00:00+00"},
		{"SET TIME ZONE 'Mars'", "22023"},
		{"SET client_encoding TO latin1", "22023"},
		{"BEGIN READ ONLY; SELECT 7/2; COMMIT; SHOW transaction_read_only", "on"},
		{"BEGIN; SELECT 1/0", "22012"},
		{"SELECT 1", "25P02"}, // as in PostgreSQL, until the end of the transaction
		{"ROLLBACK; SELECT 1", "1"},
		{"DELETE FROM trips", "25006"},
		{"SELECT nothing FROM trips", "42703"},
		{"SELECT 1 FROM nothing", "42P01"},
		{"SELECT to_char()", "42883"},
		{"SELECT timezone(time) FROM trips", "42883"},
		{"SELEC 1", "42601"},
		{"DECLARE c CURSOR FOR SELECT bus_id FROM trips ORDER BY time; FETCH 2 FROM c; FETCH ALL FROM c; CLOSE c; SELECT 2", "2"},
		{"SELECT current_setting('server_version_num')::int/100", "1500"},
	} {
		if got := one(t, c, q.ask); got != q.want {
			t.Errorf("%s\ngives %s, want %s", q.ask, got, q.want)
		}
	}
}

// TestPortal fetches an answer piece by piece over a Sync, as pgjdbc does with a fetch size.
func TestPortal(t *testing.T) {
	c := must(t, start(t, true, nil), "")
	tx, err := c.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	f := c.PgConn().Frontend()
	f.Send(&pgproto3.Parse{Name: "s", Query: "SELECT bus_id FROM trips"})
	f.Send(&pgproto3.Bind{DestinationPortal: "p", PreparedStatement: "s"})
	got := 0
	for range 6 {
		f.Send(&pgproto3.Execute{Portal: "p", MaxRows: 100})
		f.Send(&pgproto3.Sync{})
		if err := f.Flush(); err != nil {
			t.Fatal(err)
		}
		for ready := false; !ready; {
			m, err := f.Receive()
			if err != nil {
				t.Fatal(err)
			}
			switch m := m.(type) {
			case *pgproto3.DataRow:
				got++
			case *pgproto3.ErrorResponse:
				t.Fatal(m.Message)
			case *pgproto3.ReadyForQuery:
				ready = true
			}
		}
	}
	if got != 500 {
		t.Errorf("%d rows", got)
	}
	if err := tx.Rollback(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestNotices(t *testing.T) {
	f := must(t, start(t, true, nil, func(n *node, o *pgwire.Options) {
		o.Ask = func(ctx context.Context, d engine.Dialect, text string) (*api.Answer, error) {
			a, err := n.queries.Ask(ctx, d, text)
			if err == nil {
				a.Notices = []string{"history is incomplete"}
			}
			return a, err
		}
	}), "").PgConn().Frontend()
	f.Send(&pgproto3.Query{String: "SELECT 1"})
	if err := f.Flush(); err != nil {
		t.Fatal(err)
	}
	m, err := f.Receive()
	if notice, ok := m.(*pgproto3.NoticeResponse); !ok || notice.Message != "history is incomplete" {
		t.Error(m, err)
	}
}

const long = "SELECT count(*) FROM trips a, trips b WHERE md5(repeat(a.speed::text || b.fare::text, 10000)) = 'x'"

func TestCancelAndGone(t *testing.T) {
	n := start(t, true, nil)
	c := must(t, n, "")
	ended := make(chan error)
	running := func(k int64) {
		for n.queries.Counts().Running != k {
			runtime.Gosched()
		}
	}
	go func() { _, err := c.PgConn().Exec(context.Background(), long).ReadAll(); ended <- err }()
	running(1)
	if err := c.PgConn().CancelRequest(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; stateOf(err) != "57014" {
		t.Error(err)
	}
	if got := one(t, c, "SELECT 1"); got != "1" {
		t.Error("after a cancel:", got)
	}
	if got := one(t, c, "SET statement_timeout = 50; "+long); got != "57014" {
		t.Error("with a timeout:", got)
	}
	go func() {
		_, err := c.PgConn().Exec(context.Background(), "SET statement_timeout = 0; "+long).ReadAll()
		ended <- err
	}()
	running(1)
	_ = c.PgConn().Conn().Close() // without a word
	<-ended
	running(0)
	for n.server.Counts().Sessions != 0 {
		runtime.Gosched()
	}
}

func TestWhoMayAsk(t *testing.T) {
	n := start(t, false, nil)
	const token = "sbx_right"
	if _, err := n.Submit(t.Context(), fsm.PassItem(fsm.Pass{Kind: fsm.PassToken, Name: "ann", Role: auth.Read, Hash: sha256.Sum256([]byte(token))})); err != nil {
		t.Fatal(err)
	}
	for _, password := range []string{"", "wrong"} {
		if _, err := n.connect(t, password, ""); err == nil || stateOf(err) != "28P01" {
			t.Errorf("password %q: %v", password, err)
		}
	}
	c, err := n.connect(t, token, "")
	if err != nil {
		t.Fatal(err)
	}
	if got := one(t, c, "SELECT current_user"); got != "ann" {
		t.Error(got)
	}
	if _, err := n.Submit(t.Context(), fsm.RevokeItem(fsm.Pass{Kind: fsm.PassToken, Name: "ann"})); err != nil {
		t.Fatal(err)
	}
	if got := one(t, c, "SELECT 1"); got != "28000" {
		t.Error("with a revoked token:", got)
	}
}

func TestTLS(t *testing.T) {
	web := httptest.NewTLSServer(nil)
	defer web.Close()
	n := start(t, true, web.TLS)
	if got := one(t, must(t, n, "sslmode=require"), "SELECT 1"); got != "1" {
		t.Error(got)
	}
	if _, err := n.connect(t, "", "sslmode=disable"); err == nil || stateOf(err) != "28000" {
		t.Error("without TLS:", err)
	}
	if got := n.server.Counts().Refused; got != 1 {
		t.Error(got, "refused")
	}
}

// BenchmarkPanel is what a panel of Grafana asks.
func BenchmarkPanel(b *testing.B) {
	c := must(b, start(b, true, nil), "")
	for b.Loop() {
		answer(b, c, `SELECT floor(extract(epoch from time)/3600)*3600 AS "time", avg(speed) AS mean FROM trips WHERE time BETWEEN '2026-01-02T00:00:00Z' AND '2026-01-28T00:00:00Z' GROUP BY 1 ORDER BY 1`)
	}
}
