package matrix

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"signalbox/cmd/config"
	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/deploy/dev/suite"
	"signalbox/engine"
	"signalbox/engine/column/text"
	"signalbox/sinks"
	"signalbox/sinks/endpoint"
)

// endpointTables has readings, windows, totals of all devices, latest values, a reader of those, and commands.
const endpointTables = `
CREATE STREAM meter (time TIMESTAMP, id STRING, power DOUBLE) OPTIONS (key 'id');
CREATE STREAMING TABLE events OPTIONS (ROWS) AS SELECT 'events' AS source, time, id, power FROM STREAM meter;
CREATE STREAMING TABLE windows OPTIONS (ROWS) AS SELECT 'windows' AS source, window.start AS start, id, max(power) AS power
FROM STREAM meter WATERMARK time DELAY OF INTERVAL 10 SECONDS GROUP BY id, window(time, '5 minutes');
CREATE STREAMING TABLE totals OPTIONS (ROWS, mode 'update') AS SELECT 'totals' AS source, window.start AS start, count(*) AS n
FROM STREAM meter WATERMARK time DELAY OF INTERVAL 10 SECONDS GROUP BY window(time, '1 day');
CREATE STREAMING TABLE latest OPTIONS (ROWS, mode 'update') AS SELECT 'latest' AS source, id, max_by(power, time) AS power
FROM STREAM meter GROUP BY id;
CREATE STREAMING TABLE fleet OPTIONS (ROWS, mode 'update') AS SELECT 'fleet' AS source, count(*) AS n, max(power) AS power
FROM STREAM latest;
CREATE STREAMING TABLE switches OPTIONS (endpoint 'devices', payload 'command') AS
SELECT time, id, concat(if(power > 50, 'ON ', 'OFF '), unix_seconds(time)) AS command FROM STREAM meter;`

// webService is the other side of two endpoints: one for rows, and one for commands.
type webService struct {
	url       string
	takesJobs bool // a planted bug: the sink takes the rows of jobs for live ones

	mu         sync.Mutex
	liveEntry  map[uint64]bool              // the log entries that came from agents
	isSyncing  bool                         // any row may come
	addsRows   bool                         // jobs may send rows that the service does not have
	rows       map[string]map[string]string // by table and ID: the columns as JSON
	commands   map[string]string            // the last, by device
	violations []string
}

func (w *webService) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // a part is a violation
	w.mu.Lock()
	defer w.mu.Unlock()

	if device, isCommand := strings.CutPrefix(r.URL.Path, "/devices/"); isCommand {
		key := r.Header.Get("Idempotency-Key")
		var index uint64
		_, _ = fmt.Sscan(key[strings.LastIndex(key, ".")+1:], &index) // 0 is a violation
		w.checkOrigin(index, body)
		w.commands[device] = string(body)
		return
	}

	for line := range bytes.Lines(body) {
		var row struct {
			ID      string `json:"_id"`
			Index   uint64 `json:"_index"`
			Deleted bool   `json:"_deleted"`
			Source  string
		}
		_ = json.Unmarshal(line, &row) // the index 0 is a violation
		if row.Deleted {
			delete(w.rows[row.Source], row.ID)
			continue
		}

		_, columns, _ := strings.Cut(strings.TrimSpace(string(line)), `"_deleted":false,`)
		had, isKnown := w.rows[row.Source][row.ID]
		if isCorrection := (isKnown && had != "{"+columns) || w.addsRows; !isCorrection {
			w.checkOrigin(row.Index, line)
		}

		if w.rows[row.Source] == nil {
			w.rows[row.Source] = map[string]string{}
		}
		w.rows[row.Source][row.ID] = "{" + columns
	}
}

func (w *webService) checkOrigin(index uint64, row []byte) {
	if !w.liveEntry[index] && !w.isSyncing {
		w.violations = append(w.violations, fmt.Sprintf("entry %d had no readings, and has sent %s", index, row))
	}
}

// noteEntry precedes each entry of the log.
func (w *webService) noteEntry(index uint64, isLive bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.liveEntry[index] = isLive
}

type carelessEndpoint struct{ *endpoint.Sink }

func (s carelessEndpoint) Write(ctx context.Context, batches []sinks.Batch, upTo uint64) error {
	batches = slices.Clone(batches)
	for i := range batches {
		batches[i].OfJob = false
	}
	return s.Sink.Write(ctx, batches, upTo)
}

// attach gives a starting node its sinks.
func (w *webService) attach(n *node) (all []sinks.Sink) {
	for name, path := range map[string]string{"rows": "/rows", "devices": "/devices/{id}"} {
		s := must(endpoint.Open(config.Fill(endpoint.Options{Name: name, URL: w.url + path, BatchWait: time.Nanosecond})))
		s.SetRows(n.machine.Results)
		s.SetHistory(n.results)
		s.SetNode(fsm.CommandNode{Machine: n.machine, Submit: n.Submit,
			Time: func() time.Time { return time.UnixMicro(n.clock.Load()) }})
		if w.takesJobs {
			all = append(all, carelessEndpoint{s})
		} else {
			all = append(all, s)
		}
	}
	return all
}

func servedSite(t *testing.T, op *operation, takesJobs bool) *site {
	w := &webService{takesJobs: takesJobs, addsRows: op.repairs, liveEntry: map[uint64]bool{},
		rows: map[string]map[string]string{}, commands: map[string]string{}}
	server := httptest.NewServer(w)
	t.Cleanup(server.Close)
	w.url = server.URL

	p := &project{name: "endpoints", rows: map[string]string{}, begins: lastWeek, service: w}
	p.addScript(t, strings.ReplaceAll(endpointTables, "ROWS", "endpoint 'rows', endpoint_format 'json_lines'"), "")
	p.plan = must(p.planOf(p.tables))
	return newSite(t, p, op.repairs)
}

// compareWithService returns the rows that the service lacks, and those that only it has.
func (s *site) compareWithService() (missing, extra []string) {
	for _, x := range s.project.tables {
		if x.name == "switches" {
			continue
		}
		rows, _, err := s.machine.Query(s.t.Context(), "SELECT * FROM "+x.name, engine.QueryLimits{})
		s.check(err)

		want, got := bag{}, bag{}
		for i := range rows.Len {
			want[text.RowJSON(rows.Schema, rows.Row(i))]++
		}
		s.service.mu.Lock()
		for _, row := range s.service.rows[x.name] {
			got[row]++
		}
		s.service.mu.Unlock()

		missing = append(missing, want.without(got)...)
		extra = append(extra, got.without(want)...)
	}
	return missing, extra
}

// wrongCommands lists the devices that have had a command, and neither have the newest nor are reported.
func (s *site) wrongCommands() (wrong []string) {
	rows, _, err := s.machine.Query(s.t.Context(), "SELECT id, max_by(command, time) FROM switches GROUP BY id", engine.QueryLimits{})
	s.check(err)

	s.service.mu.Lock()
	last := maps.Clone(s.service.commands)
	s.service.mu.Unlock()
	for i := range rows.Len {
		id, want := rows.Cols[0].Str(i), rows.Cols[1].Str(i)
		if _, isReported := s.machine.Unsent()["devices#"+id]; last[id] != "" && last[id] != want && !isReported {
			wrong = append(wrong, fmt.Sprintf("%s has %q, not %q", id, last[id], want))
		}
	}
	return wrong
}

func (s *site) syncEndpoints() {
	s.service.mu.Lock()
	s.service.isSyncing = true
	s.service.mu.Unlock()

	tables := slices.DeleteFunc(s.project.names(), func(name string) bool { return name == "switches" })
	s.check(s.catalog.SyncSink(s.t.Context(), catalog.SyncRequest{Sink: "rows", Tables: tables}))
	s.check(s.catalog.SyncSink(s.t.Context(), catalog.SyncRequest{Sink: "devices", Tables: []string{"switches"}}))
	s.settle()
}

func TestEndpointsGetLiveRowsAndCorrectionsAndTheRestOnRequest(t *testing.T) {
	suite.Part(t, "matrix")
	t.Parallel()
	endsEqual := []string{"tunnel", "night", "report", "kill", "sync", "repair", "repair-aged", "forget"}
	addsOnly := []string{"refresh", "import", "import-device"} // the service lacks the new rows, and has no stale ones
	for _, op := range operations {
		t.Run(op.name, func(t *testing.T) {
			t.Parallel()
			s := servedSite(t, &op, false)
			op.disturb(s)
			s.settle()

			missing, extra := s.compareWithService()
			if slices.Contains(endsEqual, op.name) && len(missing)+len(extra) > 0 {
				t.Errorf("the service lacks %s; has too many %s", few(missing), few(extra))
			}
			if slices.Contains(addsOnly, op.name) && len(extra) > 0 {
				t.Errorf("the service has stale rows: %s", few(extra))
			}
			if gaps := s.machine.Outbox().Gaps(); len(gaps) > 0 {
				t.Errorf("there are gaps: %+v", gaps)
			}
			isForgotten := func(row string) bool { return strings.Contains(row, `"`+newcomer.String()+`"`) }
			if op.want == withoutNewcomer && slices.ContainsFunc(extra, isForgotten) {
				t.Errorf("the service keeps rows of the forgotten device, among %s", few(extra))
			}
			if wrong := s.wrongCommands(); wrong != nil {
				t.Error(few(wrong))
			}

			s.syncEndpoints()
			missing, _ = s.compareWithService()
			if wrong := slices.Concat(missing, s.wrongCommands()); len(wrong)+len(s.machine.Unsent()) > 0 {
				t.Errorf("after a sync: %s; unsent: %v", few(wrong), s.machine.Unsent())
			}
			if s.stop(); s.service.violations != nil {
				t.Error(few(s.service.violations))
			}
		})
	}

	t.Run("planted", func(t *testing.T) {
		t.Parallel()
		op := &operations[slices.IndexFunc(operations, func(op operation) bool { return op.name == "import" })]
		s := servedSite(t, op, true)
		op.disturb(s)
		s.settle()
		if s.stop(); s.service.violations == nil {
			t.Error("the rows of the import went unnoticed")
		}
	})
}
