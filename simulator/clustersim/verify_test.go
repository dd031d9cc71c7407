package clustersim

import (
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"signalbox/core/api"
	"signalbox/engine"
	"signalbox/sinks/sqlite"
)

// verify waits for a quiet point and compares every node with the model. Tables may lag, because windows close and
// sinks write asynchronously. The stream may not: a node that has applied the readings has all of them, or refuses.
func (s *sim) verify() {
	s.awaitHealthy()
	index := s.awaitDelivered()
	for _, n := range s.nodes {
		s.verifyAnswer(n, index, s.model.expectStream())
		for _, x := range s.model.expectTables() {
			s.awaitAnswer(n, x)
		}
		s.verifyAlerts(n)
	}
	for _, n := range s.nodes {
		s.verifyStored(n)
	}
	s.verifyExternal()
}

type logPosition struct {
	cluster string
	index   uint64
}

// status asks a node, and checks that its output hash is the one that any node reported for the same entry.
func (s *sim) status(n *node) (*api.Status, error) {
	st, err := n.client.Status(s.t.Context())
	if err != nil || !st.Ready {
		return st, err
	}
	at := logPosition{st.Cluster, st.Index}
	if other, seen := s.chains[at]; seen && other != st.Chain {
		s.t.Fatalf("%s has output hash %s after entry %d; %s was reported before", n.name, st.Chain, st.Index, other)
	}
	s.chains[at] = st.Chain
	return st, nil
}

// awaitHealthy waits until all nodes are ready, vote and agree on the time, so that the cluster can lose any of them.
func (s *sim) awaitHealthy() {
	for _, n := range s.nodes {
		s.await(n.name+" to be healthy", func() error {
			st, err := s.status(n)
			if err != nil {
				return err
			}
			unfit := slices.ContainsFunc(st.Nodes, func(x api.NodeStatus) bool {
				return x.Role != "leader" && x.Role != "follower" || x.Clock != ""
			})
			if complete := !unfit && len(st.Nodes) == len(s.nodes); !complete || !st.Ready || st.Level != engine.Level {
				return fmt.Errorf("ready %v, level %d, fault %q, nodes %+v", st.Ready, st.Level, st.Fault, st.Nodes)
			}
			return nil
		})
	}
}

// awaitDelivered waits until the running nodes have applied every reading, and returns their highest log index.
func (s *sim) awaitDelivered() (index uint64) {
	for _, a := range s.agents {
		s.awaitAgent(a)
	}
	for _, b := range s.buses {
		s.awaitAgent(b.agent)
	}
	for _, n := range s.nodes {
		if n.cancel == nil {
			continue
		}
		s.await("all readings on "+n.name, func() error {
			st, err := s.status(n)
			if err != nil {
				return err
			}
			if index = max(index, st.Index); st.Readings.Applied != uint64(s.model.sent) {
				return fmt.Errorf("%d were sent, and it counts %+v", s.model.sent, st.Readings)
			}
			return nil
		})
	}
	return index
}

// awaitWatermark waits until a node's watermark of a stream has reached a time.
func (s *sim) awaitWatermark(n *node, stream string, at time.Time) {
	reached := func(x api.StreamStatus) bool {
		low, err := time.Parse(time.RFC3339, x.LowWater)
		return x.Stream == stream && err == nil && !low.Before(at)
	}
	s.await("the watermark of "+stream, func() error {
		st, err := s.status(n)
		if err == nil && !slices.ContainsFunc(st.Streams, reached) {
			err = fmt.Errorf("the streams are %+v", st.Streams)
		}
		return err
	})
}

func (s *sim) query(n *node, query string) (rows []string, index uint64, err error) {
	answer, err := n.client.Query(s.t.Context(), query)
	if err != nil {
		return nil, 0, err
	}
	for _, row := range answer.Rows {
		var cells []string
		for _, cell := range row {
			cells = append(cells, strings.Trim(string(cell), `"`))
		}
		rows = append(rows, strings.Join(cells, " "))
	}
	return rows, answer.Index, nil
}

// verifyAnswer requires that the first answer as of index, or later, is right.
func (s *sim) verifyAnswer(n *node, index uint64, x expectation) {
	s.await("an answer of "+n.name, func() error {
		rows, at, err := s.query(n, x.query)
		if err != nil || at < index {
			return errors.Join(err, fmt.Errorf("%s: no answer as of entry %d", x.query, index))
		}
		if err := x.compare(rows); err != nil {
			s.t.Fatalf("%s gave a wrong answer at entry %d: %v", n.name, at, err)
		}
		return nil
	})
}

// awaitAnswer waits until a node's answer is right.
func (s *sim) awaitAnswer(n *node, x expectation) {
	s.await("the right answer of "+n.name, func() error {
		rows, _, err := s.query(n, x.query)
		if err != nil {
			return err
		}
		return x.compare(rows)
	})
}

func (x expectation) compare(rows []string) error {
	var missing []string
	for _, want := range slices.Sorted(slices.Values(x.rows)) {
		if i := slices.Index(rows, want); i >= 0 {
			rows = slices.Delete(rows, i, i+1)
		} else {
			missing = append(missing, want)
		}
	}
	if len(missing)+len(rows) == 0 {
		return nil
	}
	return fmt.Errorf("%s should have %d rows\nmissing:    %q\nunexpected: %q", x.query, len(x.rows), missing, rows)
}

// compareResults compares the columns of a results.db, while its node writes. It reads them from a copy of the file, in
// which it has plain tables filled.
func (s *sim) compareResults(path string, all []expectation) error {
	copied := filepath.Join(s.t.TempDir(), "results.db")
	defer os.Remove(copied)
	db, err := sql.Open("sqlite", "file:"+path+"?mode=ro&_pragma=busy_timeout(5000)")
	if err != nil {
		return err
	}
	_, err = db.Exec("VACUUM INTO ?", copied)
	if err := errors.Join(err, db.Close()); err != nil {
		return err
	}

	results, err := sqlite.Open(sqlite.Options{Path: copied, Retention: -1, PlainCopy: true})
	if err != nil {
		return err
	}
	err = results.Prepare(s.t.Context(), nil)
	for err == nil && results.Maintain(s.t.Context()) {
	}
	return errors.Join(err, results.Close(), comparePlain(copied, all))
}

// comparePlain reads the plain tables of a results.db, as other programs do.
func comparePlain(path string, all []expectation) error {
	db, err := sql.Open("sqlite", "file:"+path+"?mode=ro&_pragma=busy_timeout(5000)")
	if err != nil {
		return err
	}
	defer db.Close()
	for _, x := range all {
		columns, table, _ := strings.Cut(strings.TrimPrefix(x.query, "SELECT "), " FROM ")
		var joined sql.NullString
		err := db.QueryRow("SELECT group_concat(concat_ws(' ', " + columns + "), ';') FROM " + table).Scan(&joined)
		if err != nil && !strings.Contains(err.Error(), "no such table") { // a table is created with its first row
			return err
		}
		if err := x.compare(strings.FieldsFunc(joined.String, func(r rune) bool { return r == ';' })); err != nil {
			return err
		}
	}
	return nil
}

var alarming = regexp.MustCompile(`.*(panic|state differs).*`)

// verifyLogs finds the bugs from which a node has recovered by itself.
func (s *sim) verifyLogs() {
	for _, n := range s.nodes {
		log, err := os.ReadFile(n.log.Name())
		s.must(err)
		if line := alarming.Find(log); line != nil {
			s.t.Errorf("%s logged: %s", n.name, line)
		}
	}
}
