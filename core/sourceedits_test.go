package core_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core"
	"signalbox/core/api"
	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	"signalbox/deploy/dev/bubble"
	"signalbox/deploy/dev/suite"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
)

func polledTable(columns, key, every string) string {
	return fmt.Sprintf("CREATE TABLE t (%s) OPTIONS (key '%s', source 'erp', every '%s');", columns, key, every)
}

func TestAValueDoesNotChangeBecauseAnotherRowDid(t *testing.T) {
	type poll struct{ rows, want, failure string }
	for kind, polls := range map[string][]poll{
		"DATE": {
			{rows: "a,12/28/2026\nb,1/4/2027", want: "2027-01-04"},
			{rows: "b,1/4/2027\nc,1/5/2027", want: "2027-01-04"},
			{rows: "b,4/1/2027", want: "2027-04-01"}, // a correction
			{rows: "a,28/12/2026\nb,4/1/2027", want: "2027-04-01", failure: "date_order"},
			{rows: "a,28/12/2026\nb,1/4/2027", want: "2027-04-01"}, // the whole sheet has changed its locale
			{rows: "a,28/12/2026\nb,2/4/2027\nc,12/27/2026", want: "2027-04-02"},
		},
		"DOUBLE": {
			{rows: "b,1.250", want: "1.25"},
			{rows: "a,\"12,5\"\nb,1.250", want: "1.25", failure: "decimal_mark"},
			{rows: "a,\"1,036.5\"\nb,\"1,250\"", want: "1250.0"},
			{rows: "a,\"1036,5\"\nb,\"1,250\"", want: "1250.0", failure: "1250.0 would become 1.25"},
			{rows: "a,\"1036,5\"\nb,1.250", want: "1250.0"},
			{rows: "b,1.200", want: "1200.0"},
		},
	} {
		bubble.Test(t, func(t *testing.T) {
			s := newVirtualSite(t)
			erp := s.addSources()
			s.start()
			s.apply("a.sql", polledTable("id STRING, v "+kind, "id", "10 seconds"))

			for i, p := range polls {
				erp.serve("id,v\n" + p.rows + "\n")
				if i == 1 {
					s.start()
				}
				time.Sleep(20 * time.Second)

				s.answers("SELECT CAST(v AS STRING) FROM t WHERE id = 'b'", fmt.Sprintf("[[%q]]", p.want))
				if got := s.listed(condition.SourceFailing); (got == "") != (p.failure == "") || !strings.Contains(got, p.failure) {
					t.Errorf("%q: %s", p.rows, got)
				}
			}
		})
	}
}

func TestAnEditThatTheRowsCannotFollowPollsFirst(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newVirtualSite(t)
		erp := s.addSources()
		erp.serve("site,id,code,hi,top\nnorth,7,A,5,6\n")
		s.start()
		s.apply("a.sql", polledTable("id INT, hi DOUBLE", "id", "1 day"))
		time.Sleep(5 * time.Second)

		edit := func(columns, key string) (step ddl.Step, polls int64, err error) {
			before := erp.requests.Load()
			file := catalog.Text("a.sql", polledTable(columns, key, "1 day"))
			a, err := s.node.Apply(t.Context(), catalog.Request{Files: []catalog.File{file}})
			if err == nil {
				step = a.Steps[0]
			}
			return step, erp.requests.Load() - before, err
		}
		for _, c := range []struct {
			columns, key, rows string
			polls              int64
		}{
			{"id STRING, hi DOUBLE", "id", `[["7",5]]`, 1},
			{"id STRING, top DOUBLE", "id", `[["7",6]]`, 1},
			{"site STRING, id STRING, top DOUBLE", "site, id", `[["north","7",6]]`, 1},
			{"code STRING, top DOUBLE", "code", `[["A",6]]`, 1},
			{"code STRING, top DOUBLE, id INT", "code", `[["A",6,null]]`, 0},
			{"code STRING, top DOUBLE", "code", `[["A",6]]`, 0},
		} {
			if _, polls, err := edit(c.columns, c.key); err != nil || polls != c.polls {
				t.Errorf("%s: %d polls, %v", c.columns, polls, err)
			}
			s.answers("SELECT * FROM t", strings.NewReplacer(",5", ",5.0", ",6", ",6.0").Replace(c.rows))
			time.Sleep(5 * time.Second)
		}

		s.start()
		s.answers("SELECT code FROM t", `[["A"]]`)

		erp.serve("<html>")
		if _, _, err := edit("id STRING, top DOUBLE", "id"); !strings.Contains(fmt.Sprint(err), "login page") {
			t.Errorf("a new key without a poll: %v", err)
		}
		if step, _, err := edit("code STRING, hi DOUBLE", "code"); err != nil || !strings.Contains(step.Warning, "login page") {
			t.Errorf("a renamed column without a poll: %+v, %v", step, err)
		}
		s.answers("SELECT * FROM t", `[["A",null]]`)
	})
}

func TestARefusingSourceIsAskedLessOften(t *testing.T) {
	suite.Slow(t)
	for _, c := range []struct {
		every, retryAfter string
		status            int
		polls             int64 // in 50 minutes
	}{
		{"1 day", "", http.StatusInternalServerError, 50},
		{"1 day", "", http.StatusUnauthorized, 6},
		{"10 seconds", "", http.StatusForbidden, 52},
		{"10 seconds", "3600", http.StatusTooManyRequests, 1},
	} {
		bubble.Test(t, func(t *testing.T) {
			s := newVirtualSite(t)
			erp := s.addSources()
			erp.refusal.Store(&refusal{c.status, c.retryAfter})
			s.start()
			s.apply("a.sql", polledTable("id STRING", "id", c.every))
			time.Sleep(50*time.Minute - 5*time.Second)

			if polls := erp.requests.Load(); polls != c.polls {
				t.Errorf("%+v: %d polls", c, polls)
			}
			s.isReported(condition.SourceFailing, http.StatusText(c.status))
		})
	}
}

func TestPollNowAtAFollower(t *testing.T) {
	t.Parallel()
	erp := &planning{}
	server := httptest.NewServer(erp)
	defer server.Close()
	c := newCluster(t, 3, func(cfg *core.Config) { cfg.Sources = core.Sources{{Name: "erp", URL: server.URL}} })
	follower := c.members[(slices.Index(c.members, c.leader())+1)%3]
	poll := func(table string) string {
		done, err := admin.New(follower.cfg.Listen).Poll(t.Context(), table)
		return fmt.Sprintf("%+v %v", *done, err)
	}

	erp.serve("id,n\nA,1\nB,1\n")
	c.apply(follower, "a.sql", polledTable("id STRING, n INT", "id", "1 day")+"CREATE TABLE file (id STRING);")
	for _, step := range [][3]string{
		{"id,n\nA,1\nB,1\n", "t", "Rows:2"},
		{"id,n\nA,2\nC,1\nD,1\n", "T", "Added:2 Changed:1 Deleted:1 Rows:3"},
		{"<html>", "t", "login page"},
		{"id,n\nA,2\nC,1\nD,1\n", "t", "Added:0 Changed:0 Deleted:0 Rows:3"},
		{"", "file", "has no source"},
		{"", "missing", "no table missing"},
	} {
		erp.serve(step[0])
		if got := poll(step[1]); !strings.Contains(got, step[2]) {
			t.Errorf("%q: %s", step, got)
		}
	}

	c.poll("the time of the last good poll", func() bool {
		status, _ := c.status(follower)
		return slices.ContainsFunc(status.Tables, func(x api.TableStatus) bool { return x.Name == "t" && x.LastGoodPoll != "" })
	})
}

// The server answers as PostgREST does.
func TestAdviceAboutASourceEndsWithItsRemedy(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Range", "0-0/*")
		if r.Header.Get("Prefer") == "count=exact" {
			w.Header().Set("Content-Range", "0-0/1")
		}
		fmt.Fprint(w, "id\nA\n")
	}))
	defer server.Close()

	c := newCluster(t, 1, func(cfg *core.Config) { cfg.Sources = core.Sources{{Name: "erp", URL: server.URL}} })
	m := c.leader()
	c.apply(m, "a.sql", polledTable("id STRING", "id", "1 second"))
	c.poll("the advice", func() bool { return strings.Contains(c.reported(m, condition.SourceAdvice).Message, "count=exact") })

	c.stop(m)
	m.cfg.Sources = core.Sources{{Name: "erp", URL: server.URL, Headers: map[string]string{"Prefer": "count=exact"}}}
	c.start(m)
	c.poll("its end", func() bool {
		status, err := c.status(m)
		isPolled := slices.ContainsFunc(status.Tables, func(x api.TableStatus) bool { return x.LastGoodPoll != "" })
		return err == nil && isPolled && c.reported(m, condition.SourceAdvice).Message == ""
	})
}
