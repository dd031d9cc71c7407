package sqlite

import (
	"bytes"
	"cmp"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/engine"
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
	"signalbox/sinks"
)

var propertySeeds = flag.Uint64("store-seeds", 28, "how many seeds TestTheStoreEqualsAMap runs")

// tableKind says how the time of a row relates to its ID.
type tableKind int

const (
	timeInKey    tableKind = iota // as in a table of windows; the time may be NULL
	fixedTime                     // as in a table with OVER; a deletion may lack the time
	changingTime                  // as in a table with max(time)
	noTime
	dateInKey
	windowInKey
	lateTime // it has no time until an edit makes it the kind changingTime
	tableKinds
)

var windowType = column.StructOf(field("start", column.Timestamp), field("end", column.Timestamp))

// mapKey is the primary key of a row. Its time is set only for the kind timeInKey.
type mapKey struct {
	id   engine.RowID
	time string
}

type mapRow struct {
	id     engine.RowID
	index  uint64
	values []column.Datum // the time, the device, and others
}

// trial applies random operations to a store and to a map, and compares them.
type trial struct {
	*store
	rng  *rand.Rand
	kind tableKind
	def  sinks.Table
	rows map[mapKey]mapRow

	// If coarsens is set, edits round the time of new rows down to a period, and undo that. period is in µs, or 0.
	coarsens bool
	period   int64

	// merge, if it is not nil, is called after each write.
	merge func(*chunkStore) error
	seen  map[string]bool // the states that the table has been in
}

func newTrial(t *testing.T, seed uint64) *trial {
	x := &trial{store: newStore(t, smallSizes), rng: rand.New(rand.NewPCG(seed, 1)), rows: map[mapKey]mapRow{}}
	x.kind = tableKind(seed % uint64(tableKinds))
	x.seen = map[string]bool{}
	if seed/uint64(tableKinds)%2 == 1 {
		x.level = plainLevel
	}
	x.coarsens = seed/uint64(tableKinds)/2%2 == 1

	x.def = readings(field("a", column.Double), field("b", column.Timestamp), field("c", column.String))
	x.def.Retention = -1
	switch x.kind {
	case dateInKey:
		x.def.Schema.Fields[0].Type = column.Of(column.Date)
	case windowInKey:
		x.def.Schema.Fields[0].Type = windowType
	}
	x.define()
	return x
}

// define derives the rest of the definition from the names of the columns.
func (x *trial) define() {
	d := &x.def
	period := time.Duration(x.period) * time.Microsecond
	time, device := d.Schema.Fields[0].Name, d.Schema.Fields[1].Name
	d.Device = []string{device}
	d.FixedTime = x.kind == timeInKey || x.kind == fixedTime
	d.Key, d.Time, d.EventTime = nil, "", ddl.EventTime{}
	if x.kind == timeInKey || x.kind == windowInKey || (x.kind == dateInKey && period == 0) {
		d.Key = []string{time, device}
	}
	if d.FixedTime && period == 0 {
		d.Time = time
	} else if x.kind != noTime && x.kind != lateTime {
		d.EventTime = ddl.EventTime{Column: time, Period: period}
	}
	x.must(x.Prepare(x.t.Context(), []sinks.Table{*d}))
}

// tick is the unit of the times of rows.
func (x *trial) tick() int64 {
	if x.kind == dateInKey {
		return 6 * 3600 * second
	}
	return 10 * second
}

func (x *trial) randomTime() int64 { return x.now - x.rng.Int64N(1+x.rng.Int64N(60))*x.tick() }

func (x *trial) timeValue(at int64) column.Datum {
	if x.period > 0 {
		at -= at % x.period
	}

	switch x.kind {
	case dateInKey:
		return column.I64(at / (24 * 3600 * second))
	case windowInKey:
		return column.Datum{L: []column.Datum{column.I64(at), column.I64(at + second)}}
	}
	return column.I64(at)
}

// timeOf returns the time by which the store orders a row, if there is one.
func (x *trial) timeOf(r mapRow) (at int64, timed bool) {
	d := r.values[0]
	switch {
	case d.Null || x.kind == noTime || x.kind == lateTime:
		return math.MinInt64, false
	case x.kind == dateInKey:
		return d.I * 24 * 3600 * second, true
	case x.kind == windowInKey:
		return d.L[0].I, true
	}
	return d.I, true
}

// randomChanges returns new rows, revisions and deletions, some of them late, of devices that come and go.
func (x *trial) randomChanges() sinks.Batch {
	b := sinks.Batch{Table: x.def}
	onlyNew := x.rng.IntN(3) == 0
	for range 1 + x.rng.IntN(1+x.rng.IntN(50)) {
		at, n := x.randomTime(), x.rng.IntN(8)
		if onlyNew {
			at = x.now
		}
		id := uint64(at) + uint64(n) + uint64(min(x.period, 1))<<60 // an edit changes the IDs
		if x.kind == changingTime || x.kind == noTime || x.kind == lateTime {
			id = x.rng.Uint64N(150)
		}

		device := fmt.Sprint("d", at/(40*x.tick())%3+int64(n/2))
		values := []column.Datum{x.timeValue(at + int64(n/6)), column.Str(device)}
		deleted := x.rng.IntN(5) == 0
		switch odd := x.rng.IntN(40); {
		case odd == 0:
			values[1] = column.NullDatum
		case odd == 1: // the same row, with another device
			values[1] = column.Str([]string{"other", ""}[n%2])
		case odd < 5 && (deleted || x.kind == timeInKey || x.kind == changingTime):
			values[0] = column.NullDatum
		case odd == 5 && x.kind == timeInKey:
			values[0] = column.I64(lastTime + 1 + int64(n))
		}

		for _, f := range x.def.Schema.Fields[2:] {
			value := randomValue(x.rng, f.Type)
			if f.Type.Kind == column.Timestamp && x.rng.IntN(4) > 0 {
				value = column.I64(at + x.rng.Int64N(10)*x.tick())
			}
			values = append(values, value)
		}
		addRow(&b, id, deleted, values...)
	}
	return b
}

// send writes batches to the store and to the map.
func (x *trial) send(batches ...sinks.Batch) {
	x.prunedAt = 0 // so that every write expires rows
	x.write(batches...)

	for _, b := range batches {
		for i, id := range b.IDs {
			r := mapRow{id: id, index: x.index, values: b.Rows.Row(i)}
			for c, d := range r.values {
				if d.F == 0 {
					r.values[c].F = 0 // SQLite has no negative zero
				}
			}

			key := mapKey{id: id}
			if x.kind == timeInKey {
				key.time = fmt.Sprint(r.values[0])
			}
			if delete(x.rows, key); !b.Deleted[i] {
				x.rows[key] = r
			}
		}
	}

	maps.DeleteFunc(x.rows, func(_ mapKey, r mapRow) bool {
		at, timed := x.timeOf(r)
		return timed && x.def.Retention > 0 && at < x.now-x.def.Retention.Microseconds()-x.period
	})
	if x.merge != nil {
		x.must(x.inTransaction(func(tx *sql.Tx) error { return x.merge(x.chunksOf(tx, x.state.tables["t"])) }))
	}
}

func (x *trial) edit() {
	fields := slices.Clone(x.def.Schema.Fields)
	edit := ddl.Edit{Version: x.def.Edits.Version() + 1}
	name := fmt.Sprint("c", edit.Version)
	switch x.rng.IntN(4) {
	case 0:
		fields[x.rng.IntN(len(fields))].Name = name
	case 1:
		fields[2].Name, fields[3].Name = fields[3].Name, fields[2].Name
	case 2:
		fields[2+x.rng.IntN(len(fields)-2)].Type = valueTypes[x.rng.IntN(len(valueTypes))]
	default:
		fields = append(fields, column.Field{Name: name, Type: valueTypes[x.rng.IntN(len(valueTypes))]})
	}
	for i, was := range x.def.Schema.Fields {
		edit.Columns = append(edit.Columns, ddl.ColumnEdit{From: was, To: fields[i]})
	}

	for key, r := range x.rows {
		for i, c := range edit.Columns {
			if !c.From.Type.Equal(c.To.Type) {
				old := column.New(c.From.Type, 1)
				old.Append(r.values[i])
				r.values[i] = c.Convert(old).Datum(0)
				if r.values[i].F == 0 {
					r.values[i].F = 0
				}
			}
		}
		r.values = append(r.values, column.NullDatum)[:len(fields)]
		x.rows[key] = r
	}

	x.def.Schema = &column.Schema{Name: "t", Fields: fields}
	x.def.Edits = append(slices.Clip(x.def.Edits), edit)
	x.define()
}

// forget deletes a device as the core does: it reads the rows, and sends them back as deletions.
func (x *trial) forget() error {
	device := fmt.Sprint("d", x.rng.IntN(6))
	b := sinks.Batch{Table: x.def, Rows: column.NewBatch(x.def.Schema, 0)}
	p := askAll(x.def)
	p.Equal = map[string][]string{x.def.Device[0]: {device}}
	p.Use = func(part *column.Batch, ids []engine.RowID) bool {
		for i, id := range ids {
			addRow(&b, 0, true, part.Row(i)...)
			b.IDs[len(b.IDs)-1] = id
		}
		return true
	}
	x.must(p.Read(x.History))
	x.send(b)
	x.must(x.Erase([]sinks.Tombstone{{Index: x.index, Tables: []engine.Selector{{Name: "t"}}}}))

	name := fmt.Sprintf("x'02%x'", device) // with its length, as a dictionary has it
	if n := x.one("SELECT count(*) FROM _signalbox_chunks WHERE instr(data, " + name + ")"); n != "0" {
		return fmt.Errorf("%s blobs still name %s", n, device)
	}
	return nil
}

// maintainBriefly runs a few transactions of the background work.
func (x *trial) maintainBriefly() {
	for range 1 + x.rng.IntN(3) {
		_, err := x.maintainTable(x.t.Context(), x.state.tables["t"])
		x.must(err)
	}
}

func (x *trial) step(number int) error {
	if number == 20 {
		x.level = feature.NewestLevel
	}
	if x.coarsens && (number == 4 || number == 40 || number == 50) {
		x.period = 20*x.tick() - x.period
		x.define()

		// Crowd a place, with more rows than the first part that is read of a plain table.
		for range 20 {
			x.now += x.tick()
			x.send(x.randomChanges(), x.randomChanges())
		}
	}
	if number == 45 && x.kind == lateTime {
		x.settle()
		x.kind = changingTime
		x.define()
	}

	// Let the table be written and read in the middle of a migration.
	op := x.rng.IntN(40)
	if x.state.tables["t"].hasUnmovedRows() && x.level > plainLevel && op < 34 {
		op = x.rng.IntN(27)
	}

	switch {
	case op < 18:
		x.now += x.rng.Int64N(4) * x.tick()
		x.send(x.randomChanges(), x.randomChanges())
	case op < 27:
		x.maintainBriefly()
	case op < 29:
		x.settle()
		return x.checkSettledCopy()
	case op < 31:
		x.plain = x.rng.IntN(3) == 0
		x.settleAndKill(x.rng)
		x.define()
	case op < 34:
		x.edit()
	case op < 35:
		return x.forget()
	case op < 37:
		x.def.Retention = []time.Duration{-1, 30, 50}[x.rng.IntN(3)] * time.Duration(x.tick()) * time.Microsecond
		x.define()
	default:
		x.def.CompressAfter = time.Duration(x.rng.IntN(4)-1) * 40 * time.Second
		if !x.def.FixedTime {
			x.def.CompressAfter = min(0, x.def.CompressAfter)
		}
		x.define()
	}
	return nil
}

func (x *trial) randomAsk() engine.Past {
	p := askAll(x.def)
	p.Backwards = x.rng.IntN(2) == 0
	if x.rng.IntN(2) == 0 && p.Time != "" {
		p.To = x.randomTime() + x.rng.Int64N(20)*x.tick()
		if x.rng.IntN(3) > 0 {
			p.From = p.To - x.rng.Int64N(20)*x.tick()
		}
	}
	if x.rng.IntN(3) == 0 {
		p.Equal = map[string][]string{x.def.Device[0]: {"d2", "other"}}
	}
	if x.rng.IntN(3) == 0 {
		p.Before = 1 + x.rng.Uint64N(x.index+1)
	}

	if x.rng.IntN(3) == 0 && p.Time != "" {
		p.Except = map[engine.RowID]bool{}
		p.ExceptFrom = x.randomTime()
		for _, r := range x.rows {
			if at, _ := x.timeOf(r); at >= p.ExceptFrom && at <= lastTime {
				p.Except[r.id] = true
			}
		}
	}
	return p
}

// expected returns the rows of the map that a request selects, in order.
func (x *trial) expected(p engine.Past) []mapRow {
	rows := slices.DeleteFunc(slices.Collect(maps.Values(x.rows)), func(r mapRow) bool {
		at, _ := x.timeOf(r)
		devices := p.Equal[x.def.Device[0]]
		return (p.Time != "" && (at < p.From || at > p.To)) || (p.Before != 0 && r.index >= p.Before) ||
			(devices != nil && !slices.Contains(devices, r.values[1].S)) || p.Except[r.id]
	})

	slices.SortFunc(rows, func(a, b mapRow) int {
		aTime, timed := x.timeOf(a)
		bTime, _ := x.timeOf(b)
		if aTime == bTime && !timed && a.index != b.index {
			return cmp.Compare(a.index, b.index)
		}
		named := func(r mapRow) string { return fmt.Sprint(!r.values[1].Null, r.values[1].S) }
		return cmp.Or(cmp.Compare(aTime, bTime), cmp.Compare(named(a), named(b)), bytes.Compare(a.id[:], b.id[:]))
	})
	if p.Backwards {
		slices.Reverse(rows)
	}
	return rows
}

// lines formats rows as store.read does.
func (x *trial) lines(rows []mapRow) (lines []string) {
	all := column.NewBatch(x.def.Schema, 0)
	for i, r := range rows {
		all.AppendRow(r.values...)
		lines = append(lines, fmt.Sprintf("%s %x", rowText(all, i), r.id))
	}
	return lines
}

// sortCrowded sorts the lines of each place that has more rows than a partition, because their order is not defined.
// It reports whether there is such a place.
func (x *trial) sortCrowded(lines []string, places map[string]int64) (found bool) {
	for len(lines) > 0 {
		n := 1
		for n < len(lines) && places[lines[n]] == places[lines[0]] {
			n++
		}
		if n > x.sizes.maxPartition {
			slices.Sort(lines[:n])
			found = true
		}
		lines = lines[n:]
	}
	return found
}

// checkRows compares the answer to a request with the map.
func (x *trial) checkRows(p engine.Past) error {
	rows := x.expected(p)
	got, want := x.read(p), x.lines(rows)

	places := map[string]int64{}
	for i, r := range rows {
		at, timed := x.timeOf(r)
		if !timed {
			at += int64(r.index)
		}
		places[want[i]] = at
	}

	// Plain rows without a time, or beyond the year 9999, may come in another order.
	if x.state.tables["t"].hasUnmovedRows() {
		isOdd := map[string]bool{}
		for i, r := range rows {
			at, timed := x.timeOf(r)
			isOdd[want[i]] = !timed || at > lastTime
		}
		oddLast := func(a, b string) int {
			return cmp.Compare(map[bool]string{true: a}[isOdd[a]], map[bool]string{true: b}[isOdd[b]])
		}
		slices.SortStableFunc(got, oddLast)
		slices.SortStableFunc(want, oddLast)
	}

	x.sortCrowded(got, places)
	isCrowded := x.sortCrowded(want, places)
	if !slices.Equal(got, want) {
		return fmt.Errorf("%+v: %s", p, firstDifference(got, want))
	}

	if counted := x.count(p); counted != len(want) {
		return fmt.Errorf("%+v: %d rows are counted, want %d", p, counted, len(want))
	}
	if p.Time == "" || p.Backwards || isCrowded {
		return nil
	}

	want = x.endsOf(p)
	p.Ends = &batch.Ends{Keys: []int{1}}
	if got := x.endsOf(p); !slices.Equal(got, want) {
		return fmt.Errorf("%+v: the first and last rows differ: %s", p, firstDifference(got, want))
	}
	return nil
}

// checkOtherTime asks for the rows in the order of any timestamp, which need not be the table's time.
func (x *trial) checkOtherTime() error {
	at := x.rng.IntN(len(x.def.Schema.Fields))
	f := x.def.Schema.Fields[at]
	if t := x.state.tables["t"]; f.Type.Kind != column.Timestamp || t.isConverted(t.position(f.Name)) {
		return nil
	}

	p := askAll(x.def)
	p.Time = f.Name
	p.Backwards = x.rng.IntN(2) == 0
	p.From = []int64{math.MinInt64, x.randomTime()}[x.rng.IntN(2)]
	isWanted := func(d column.Datum) bool { return !d.Null && d.I >= max(p.From, firstTime) && d.I <= lastTime }

	var got, want []int64
	p.Use = func(part *column.Batch, _ []engine.RowID) bool {
		for i := range part.Len {
			if d := part.Cols[at].Datum(i); isWanted(d) {
				got = append(got, d.I)
			}
		}
		return true
	}
	x.must(p.Read(x.History))

	for _, r := range x.rows {
		if isWanted(r.values[at]) {
			want = append(want, r.values[at].I)
		}
	}
	slices.Sort(want)
	if p.Backwards {
		slices.Reverse(want)
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("in the order of %s, backwards %v:\n got %v\nwant %v", f.Name, p.Backwards, got, want)
	}
	return nil
}

// checkPages reads the table in pages, as a resend does while the background work continues.
func (x *trial) checkPages() error {
	p := askAll(x.def)
	var got []string
	p.Use = func(part *column.Batch, ids []engine.RowID) bool {
		for i, id := range ids {
			own := &column.Batch{Schema: x.def.Schema, Cols: part.Cols}
			got = append(got, fmt.Sprintf("%s %x", rowText(own, i), id))
		}
		return true
	}

	mayRepeat := x.state.tables["t"].hasUnmovedRows()
	for end := (sinks.PageEnd{Position: "of another store"}); end.Position != ""; {
		x.must(p.Read(func(p engine.Past) (err error) {
			end, err = x.StoredPage(p, 0, end.Position, 7)
			return err
		}))
		p.From = max(p.From, end.Time)
		if x.rng.IntN(8) == 0 {
			x.maintainBriefly()
		}
	}

	slices.Sort(got)
	if mayRepeat {
		got = slices.Compact(got)
	}
	if want := slices.Sorted(slices.Values(x.lines(x.expected(askAll(x.def))))); !slices.Equal(got, want) {
		return fmt.Errorf("pages: %s", firstDifference(got, want))
	}
	return nil
}

// copied returns the log index of each row that other programs see, by ID and time. It is nil if they get an error.
func (x *trial) copied() map[string]uint64 {
	rows := map[string]uint64{}
	var key string
	var index uint64
	query := fmt.Sprintf("SELECT lower(hex(_id)) || coalesce(%s, ''), _index FROM t", quote(x.def.Schema.Fields[0].Name))
	if eachRow(x.db, query, []any{&key, &index}, func() error { rows[key] = index; return nil }) != nil {
		return nil
	}
	return rows
}

// checkCopy checks that other programs see no outdated row, and every row from a time on.
func (x *trial) checkCopy(from int64) error {
	copied := x.copied()
	for _, r := range x.rows {
		key := fmt.Sprintf("%x", r.id)
		if !r.values[0].Null {
			key += text.Of(x.def.Schema.Fields[0].Type, r.values[0])
		}

		at, timed := x.timeOf(r)
		index, found := copied[key]
		if (found && index != r.index) || (!found && copied != nil && (at >= from || !timed) && from != lastPlace) {
			return fmt.Errorf("the plain copy has index %d for %s, want %d", index, key, r.index)
		}
		delete(copied, key)
	}
	if len(copied) > 0 {
		return fmt.Errorf("the plain copy has deleted rows: %v", copied)
	}
	return nil
}

// checkSettledCopy checks the plain copy after the background work has ended.
func (x *trial) checkSettledCopy() error {
	after := x.def.CompressAfter
	switch {
	case x.level == plainLevel:
		return nil
	case (x.plain || after != 0) != (x.copied() != nil):
		return fmt.Errorf("with plain_copy %v and compress_after %v, the copy is %v", x.plain, after, x.copied())
	case x.one("SELECT count(*) FROM sqlite_schema WHERE name LIKE '"+hiddenPrefix+"%'") != "0":
		return errors.New("a hidden table is left")
	case x.plain || after < 0:
		return x.checkCopy(firstPlace)
	}
	return x.checkCopy(x.now - after.Microseconds())
}

func (x *trial) check() error {
	t := x.state.tables["t"]
	x.seen["deltas over partitions"] = x.seen["deltas over partitions"] || (len(t.deltas) > 1 && len(t.partitions) > 1)
	x.seen["migration"] = x.seen["migration"] || (t.migrating && t.movedTo.placed)
	x.seen["filling"] = x.seen["filling"] || (t.filling && t.filledTo.placed)
	x.seen["shared place"] = x.seen["shared place"] || slices.ContainsFunc(t.partitions, t.sharesPlace)
	x.seen["migration within a place"] = x.seen["migration within a place"] || (t.migrating && t.movedTo.by != "")

	// A visible plain table is always complete, unless compress_after may have limited it.
	from := int64(lastPlace)
	if !x.def.FixedTime {
		from = firstPlace
	}
	if err := cmp.Or(x.checkRows(askAll(x.def)), x.checkRows(x.randomAsk()), x.checkCopy(from)); err != nil {
		return err
	}
	if x.rng.IntN(8) == 0 {
		return x.checkPages()
	}
	return x.checkOtherTime()
}

func (x *trial) run() error {
	for step := range 60 {
		if err := cmp.Or(x.step(step), x.check()); err != nil {
			return fmt.Errorf("step %d: %w", step, err)
		}
	}
	return nil
}

// TestTheStoreEqualsAMap covers revisions, deletions, late rows, merges, expiry, forget, edits, power cuts, the
// migration, the plain copy and coarse times.
func TestTheStoreEqualsAMap(t *testing.T) {
	seen := map[string]bool{}
	for seed := range *propertySeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			x := newTrial(t, seed)
			if err := x.run(); err != nil {
				t.Error(err)
			}
			for state, reached := range x.seen {
				seen[state] = seen[state] || reached
			}
		})
	}

	for state, reached := range seen {
		if !reached && !t.Failed() {
			t.Errorf("no seed has reached the state %q", state)
		}
	}
}

func TestAMergeThatRevivesADeletedRowIsFound(t *testing.T) {
	x := newTrial(t, uint64(timeInKey))
	x.merge = func(c *chunkStore) error {
		deltas := c.table.deltas
		if len(deltas) == 0 {
			return nil
		}
		changes, err := c.readDeltas(deltas)
		if err != nil {
			return err
		}
		return c.replaceDeltas(0, len(deltas), changes, slices.DeleteFunc(changes.order, changes.isDeletion), x.now)
	}

	if err := x.run(); err == nil || !strings.Contains(err.Error(), " rows, want ") {
		t.Errorf("a merge that drops deletions gives: %v", err)
	}
}
