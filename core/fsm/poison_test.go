package fsm_test

import (
	"slices"
	"testing"

	"signalbox/core/fsm"
	"signalbox/deploy/dev/testlog"
	"signalbox/edge/wire"
	"signalbox/engine"
)

// guilty are queries in which entries ended the process before.
type guilty map[uint64][]string

func (g guilty) Begin(index uint64, _ func() string) []string { return g[index] }
func (g guilty) End(bool)                                     {}

// TestOnlyTheQueryIsSuspended: an entry that never ends in one query counts for all others. At the first level it is set aside.
func TestOnlyTheQueryIsSuspended(t *testing.T) {
	for level := engine.FirstLevel; level <= engine.Level; level++ {
		var said []string
		m, err := fsm.New(fsm.Options{Engine: engine.DefaultOptions(), Log: testlog.Messages(func(text string) { said = append(said, text) }),
			Crashes: guilty{4: {"one", "", "one"}, 5: {"one"}, 6: {"alert g/r", "alert g/r"}}})
		if err != nil {
			t.Fatal(err)
		}
		clock := 1_700_000_000 * second
		entry := func(items ...fsm.Item) []byte { return fsm.EncodeEntry(nil, fsm.Header{Clock: clock}, items) }
		apply(t, m, 1, entry(fsm.RaiseItem(level)))
		apply(t, m, 2, entry(sqlItem(`CREATE STREAM bus (time TIMESTAMP, bus_id STRING, passengers BIGINT);
			CREATE STREAMING TABLE one AS SELECT count(*) AS n FROM STREAM bus; CREATE STREAMING TABLE two AS SELECT count(*) AS n FROM STREAM bus`)))
		apply(t, m, 3, entry(fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: "a", Install: [16]byte{1}})))
		for i := range uint64(3) {
			apply(t, m, 4+i, entry(batch(t, "a", 1, i+1, body(t, "bus", "a", 2, clock, wire.Live))))
		}
		s := m.Status()
		names := []string{}
		for _, x := range s.Suspended {
			names = append(names, x.Name)
		}
		want, applied := []string{"one"}, uint64(4)
		if level == engine.FirstLevel {
			want, applied = []string{}, 2
		}
		if !slices.Equal(names, want) || s.Counters.Applied != applied || len(said) < 2 {
			t.Errorf("level %d: suspended %q, %d readings applied, said %q", level, names, s.Counters.Applied, said)
		}
	}
}

func TestAPollThatIsSetAsideCountsAsFailed(t *testing.T) {
	m, err := fsm.New(fsm.Options{Engine: engine.DefaultOptions(), Crashes: guilty{4: {"", ""}}})
	if err != nil {
		t.Fatal(err)
	}
	entry := func(it fsm.Item) []byte {
		return fsm.EncodeEntry(nil, fsm.Header{Clock: 1_700_000_000 * second}, []fsm.Item{it})
	}
	upload := fsm.Upload{Table: "assets", Parts: 1}
	apply(t, m, 1, entry(fsm.RaiseItem(engine.Level)))
	apply(t, m, 2, entry(sqlItem("CREATE TABLE assets (id STRING) OPTIONS (key 'id', source 'erp')")))
	apply(t, m, 3, entry(fsm.ChunkItem(upload, 0, make([]byte, 5000))))
	apply(t, m, 4, entry(fsm.RowsItem(nil, upload)))

	if assets := m.KeyedTables()[0]; assets.Failure.Polls != 1 || assets.Notes.SetAsideBytes != 5000 {
		t.Errorf("%+v, %+v", assets.Failure, assets.Notes)
	}
}
