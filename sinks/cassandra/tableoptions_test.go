package cassandra

import (
	"strings"
	"testing"
	"time"

	"github.com/gocql/gocql"

	"signalbox/engine/column"
	"signalbox/internal/condition"
	"signalbox/sinks"
)

// changedSettings revises one row after each restart with other settings.
func changedSettings(t *testing.T, o Options, reader *gocql.Session) {
	const day = 24 * time.Hour
	var index uint64
	var retention time.Duration
	write := func(ttl time.Duration, window, notice string) string {
		t.Helper()
		index++
		s, b := openTest(t, o), busBatch(busTable("route_load"), index, uint32(index), 1, column.I64(1))
		b.Table.Retention = retention
		if err := s.Write(t.Context(), []sinks.Batch{b}, index); err != nil {
			t.Fatal(err)
		}
		var rows, seconds int
		err := reader.Query(`SELECT count(*), TTL("_index") FROM `+o.Keyspace+".route_load").Scan(&rows, &seconds)
		if got := (time.Duration(seconds) * time.Second).Round(day); err != nil || rows != 1 || got != ttl {
			t.Errorf("%d rows with a TTL of %s, want 1 with %s: %v", rows, got, ttl, err)
		}
		versions, err := s.versions(t.Context(), layoutOf(&b.Table))
		if err != nil || versions[0].compaction["compaction_window_size"] != window {
			t.Errorf("want a compaction window of %s days: %+v, %v", window, versions, err)
		}
		notices := strings.Join(condition.Messages(s.Conditions()), " ")
		if !strings.Contains(notices, notice) || notice == "" && notices != "" {
			t.Errorf("notices %q, want %q", notices, notice)
		}
		return notices
	}
	run := func(statement string) {
		if err := reader.Query(statement).Exec(); err != nil {
			t.Fatal(statement, err)
		}
	}
	write(90*day, "3", "")
	o.TTL = 300 * day
	write(300*day, "10", "")
	o.TTL, o.AutoSchema = 60*day, false
	_, statement, _ := strings.Cut(write(300*day, "10", "ALTER TABLE"), "run: ")
	run(statement)
	write(60*day, "2", "")
	o.Bucket, o.AutoSchema = time.Second, true
	write(60*day, "2", "keeps its bucket of 24h")
	o.Bucket = day
	alter := "ALTER TABLE " + o.Keyspace + ".route_load WITH "
	run(alter + "default_time_to_live = 8640000")
	write(100*day, "2", "longer than cassandra.ttl")
	run(alter + "default_time_to_live = 604800")
	o.TTL = 90 * day
	write(7*day, "2", "(168h0m0s), which is shorter than cassandra.ttl")
	_, statement, _ = strings.Cut(write(7*day, "2", "window of 2 DAYS instead of 3 DAYS"), "run: ")
	run(statement)
	write(90*day, "3", "")

	const tuned = "compaction = {'class': 'TimeWindowCompactionStrategy', 'compaction_window_unit': 'HOURS', " +
		"'compaction_window_size': 6}"
	run(alter + tuned)
	o.TTL = 60 * day
	write(60*day, "6", "window of 6 HOURS instead of 2 DAYS")
	run(alter + "comment = 'signalbox: route_load' AND default_time_to_live = 604800") // 0.3.0 recorded nothing
	write(7*day, "6", "shorter than cassandra.ttl")
	_, statement, _ = strings.Cut(write(7*day, "6", "window of 6 HOURS"), "run: ")
	run(statement)
	write(60*day, "2", "")

	retention = 150 * day
	write(150*day, "5", "")
	retention = 120 * day
	write(120*day, "4", "")
	// 0.5.0 fitted the window of a short retention to the default TTL.
	run(alter + "comment = 'signalbox: route_load; window=37 DAYS; bucket=24h0m0s ttl=157680000' AND " +
		"default_time_to_live = 157680000 AND " + strings.NewReplacer("HOURS", "DAYS", "6", "37").Replace(tuned))
	retention, o.TTL = 2*day, 1825*day
	write(2*day, "2", "")
	retention, o.AutoSchema = 0, false
	write(1825*day, "2", "ALTER TABLE") // the default TTL has stayed
	o.AutoSchema = true

	retention, o.TTL = 0, 6900*day
	write(0, "230", "without a TTL")
}

// revisionInAnotherVersion revises a row after a type change, and deletes it after the undo.
func revisionInAnotherVersion(t *testing.T, o Options, reader *gocql.Session) {
	s := openTest(t, o)
	for i, kind := range []column.Kind{column.BigInt, column.String, column.BigInt} {
		b := busBatch(wider(kind), uint64(i+1), uint32(i+1), 1, column.NullDatum)
		b.Deleted = []bool{i == 2}
		if err := s.Write(t.Context(), []sinks.Batch{b}, b.Index); err != nil {
			t.Fatal(err)
		}
		if n, err := countRows(t, reader, o, b.Table); err != nil || n != []int{1, 1, 0}[i] {
			t.Errorf("after write %d all versions have %d rows: %v", b.Index, n, err)
		}
	}
}

func countRows(t *testing.T, reader *gocql.Session, o Options, table sinks.Table) (total int, err error) {
	versions, err := (&Sink{opt: o, session: reader}).versions(t.Context(), layoutOf(&table))
	for i := 0; i < len(versions) && err == nil; i++ {
		var n int
		err = reader.Query("SELECT count(*) FROM " + o.Keyspace + "." + versions[i].name).Scan(&n)
		total += n
	}
	return total, err
}

func TestAPurgeTellsANullKeyFromZero(t *testing.T) {
	for _, d := range []column.Datum{column.NullDatum, column.I64(0)} {
		var k key
		k.value("meter", column.Of(column.BigInt), d, true)
		note, _ := k.alteredText().(string)
		c := cells{quote(keysColumn): {data: []byte(note)}}
		if c.hasNullIn(map[string]string{"meter": "0"}) != d.Null || c.hasNullIn(map[string]string{"site": "0"}) {
			t.Errorf("NULL = %v, stored as %q", d.Null, note)
		}
	}
}

func TestAPurgeComparesNumericKeysByValue(t *testing.T) {
	for c, want := range map[[3]string]bool{
		{"12345678.0", "double", "1.2345678E7"}:            true,
		{"7.0", "bigint", "7"}:                             true,
		{"7.0", "text", "7"}:                               false,
		{"007", "bigint", "7"}:                             false,
		{"9007199254740993", "bigint", "9007199254740992"}: false,
	} {
		if (keyValue{c[0], c[1]}).equals(c[2]) != want {
			t.Errorf("%q: want %v", c, want)
		}
	}
}

type refusedOptions struct{ gocql.RequestError }

func (refusedOptions) Code() int { return gocql.ErrCodeConfig }

func TestWindowsFitTheRetentionUnlessTheServerAllowsOnly50(t *testing.T) {
	for ttl := time.Hour; ttl < mostTTL; ttl += ttl / 7 {
		l := layout{retention: time.Hour}
		if got := l.window(SchemaOptions{TTL: ttl}); got != "1 HOURS" {
			t.Errorf("a TTL of %s has windows of %s", ttl, got)
		}
		if l.widenAfter(errSchema) || !l.widenAfter(refusedOptions{}) || l.widenAfter(refusedOptions{}) {
			t.Fatal("only the first refusal is worth another attempt")
		}
		size, unit := compactionWindow(l.compactionSpan(SchemaOptions{TTL: ttl}))
		window := time.Duration(size) * map[string]time.Duration{"HOURS": time.Hour, "DAYS": 24 * time.Hour}[unit]
		if ttl/window > 50 {
			t.Errorf("a TTL of %s has windows of %s", ttl, window)
		}
	}
}

// 0.4.0 fitted the window to the retention alone, and did not record it.
func TestAWindowThatFitsTheRetentionStaysWithoutANotice(t *testing.T) {
	const day = 24 * time.Hour
	table := busTable("route_load")
	table.Retention = 30 * day
	s := &Sink{opt: Options{SchemaOptions: SchemaOptions{Keyspace: "k", Bucket: day, TTL: 90 * day}}}
	v := existingTable{name: table.Name, ttl: 7776000, comment: "signalbox: route_load; bucket=24h0m0s ttl=7776000",
		compaction: map[string]string{"class": "TimeWindowCompactionStrategy", "compaction_window_size": "1"}}
	notices := func() string { // without create_schema, they have what the sink would alter
		s.reconcile(t.Context(), layoutOf(&table), v)
		return strings.Join(condition.Messages(s.Conditions()), " ")
	}
	const recorded = "signalbox: route_load; window=1 DAYS; bucket=24h0m0s ttl=7776000"
	if got := notices(); strings.Contains(got, "compaction") || !strings.Contains(got, recorded) {
		t.Errorf("at the upgrade: %s", got)
	}
	v.comment = recorded
	if got := notices(); got != "" {
		t.Errorf("once it is recorded: %s", got)
	}
	table.Retention = 120 * day
	if got := notices(); strings.Contains(got, "keeps") || !strings.Contains(got, "'compaction_window_size': '4'") {
		t.Errorf("with a longer retention: %s", got)
	}
}

func TestLastingRowsOverrideOnlyTheSinksOwnTTL(t *testing.T) {
	const day = 24 * time.Hour
	table := busTable("route_load")
	table.Retention = sinks.Lasting
	s := &Sink{opt: Options{SchemaOptions: SchemaOptions{Keyspace: "k", Bucket: day, TTL: 90 * day}}}

	for ttl, want := range map[int64]string{7776000: " AND TTL 0", 31536000: ""} {
		l := layoutOf(&table)
		s.reconcile(t.Context(), l, existingTable{name: table.Name, ttl: ttl,
			comment: "signalbox: route_load; bucket=24h0m0s ttl=7776000"})
		if got := l.usingTTL(); got != want {
			t.Errorf("with a default TTL of %d s, rows are written with %q, want %q", ttl, got, want)
		}
	}
}
