package reducesql

import (
	"errors"
	"slices"

	"signalbox/engine/civil"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/window"
)

// Table is a sent table with everything that it reads. Times and durations are µs.
type Table struct {
	Name    string
	Script  string         // declares it and its inputs
	Streams []string       // that it reads, sorted
	Schema  *column.Schema // of the stream that the core gets
	Device  []string       // the DeviceColumns of its streams
	RowKeys []RowKey       // those of them that keep its rows apart

	Delay    int64 // of all its watermarks and joins
	Reach    int64 // how far from its own time a row uses samples, apart from its own window or session
	Gap      int64 // of its sessions, if that is constant
	Sessions bool
	// DividesSamples says that two versions divide the samples between them, as for tumbling windows, calendar periods
	// and sessions. Where a sample affects several rows, both get all samples and divide the rows.
	DividesSamples bool
	DatedByEnd     bool      // the time of a row is the end of its window
	Waits          bool      // it holds samples until the watermark or later samples release them
	LookBack       *LookBack // nil = it has none

	catalog      *ddl.Catalog
	first        firstStage
	columns      Unseen // that it reads
	localTime    string // see localTimeAhead
	judgesGroups bool   // it has HAVING or OVER above an aggregation
	looksAhead   bool
	ahead        int64 // how far, if by RANGE

	overlap int64    // by which sliding windows are longer than their slide
	size    int64    // of the longest window
	periods []period // of its windows
}

func newTable(catalog *ddl.Catalog, r *ddl.Relation) (*Table, error) {
	t := &Table{Name: r.Name, Schema: &column.Schema{Name: r.Name, Fields: r.Schema.Fields, Time: timeColumn(catalog, r)}}
	if t.Schema.Time < 0 {
		return nil, errors.New("its rows have no event time; select the sample's time, or window.start AS time")
	}
	branches := false
	for _, input := range catalog.Dependencies([]string{r.Name}) {
		t.Script += input.Text + "\n;\n"
		switch input.Kind {
		case ddl.KindStream:
			t.Streams = append(t.Streams, input.Name)
			for _, name := range deviceColumns(input) {
				if !Contains(t.Device, name) {
					t.Device = append(t.Device, name)
				}
			}
		case ddl.KindStreaming:
			if t.first.node == nil {
				t.first = firstStageOf(input.Query.Root)
			}
			t.columns = append(t.columns, columnsRead(input)...)
			branches = branches || len(slices.Collect(plan.Scans(input.Query.Root))) > 1
			for n := range plan.All(input.Query.Root) {
				t.measure(n)
			}
		}
	}
	slices.Sort(t.Streams)
	plainWindow := len(t.periods) == 1 && t.Reach == 0 // whatever its rows are dated by
	t.DividesSamples = t.DividesSamples || t.Sessions || plainWindow
	t.DatedByEnd = isWindowEnd(catalog, r, t.Schema.Time)
	t.catalog = catalog
	t.localTime = t.localTimeAhead(r)
	t.Waits = t.Waits || t.looksAhead
	if !branches && len(t.Streams) == 1 {
		t.LookBack = lookBackOf(t.first.node, catalog.Find(t.Streams[0]))
		t.RowKeys = rowKeysOf(catalog, r)
	}
	return t, nil
}

// timeColumn prefers the name time, which the core's stream most likely has too. -1 = there is none.
func timeColumn(catalog *ddl.Catalog, r *ddl.Relation) int {
	follows := catalog.EventTime(r).Column
	if follows == "" && r.Time == "" {
		return -1
	}
	for _, name := range []string{"time", r.Time, follows} {
		if i := ddl.Ordinal(r.Schema, name); i >= 0 && r.Schema.Fields[i].Type.Kind == column.Timestamp {
			return i
		}
	}
	return -1
}

func isWindowEnd(catalog *ddl.Catalog, r *ddl.Relation, col int) bool {
	if r == nil || r.Kind != ddl.KindStreaming {
		return false
	}
	f := r.Schema.Fields[col]
	switch from, e, _ := plan.OriginOrJoin(r.Query.Root, expr.NewColumn(col, f.Name, f.Type)); from := from.(type) {
	case *plan.Scan:
		below, plain := expr.ColumnOrdinal(e)
		return plain && isWindowEnd(catalog, catalog.Find(from.Table), below)
	case *plan.Aggregate:
		field, ok := expr.FieldOrdinal(e)
		return ok && field == 1
	}
	return false
}

func (t *Table) measure(n plan.Node) {
	switch n := n.(type) {
	case *plan.Watermark:
		t.Delay += n.Delay
		t.Waits = true
	case *plan.Filter:
		t.judgesGroups = t.judgesGroups || plan.Has[*plan.Aggregate](n)
	case *plan.Dedup:
		t.Reach += n.Delay
	case *plan.Join:
		if b := n.Bound; b != nil {
			apart := max(b.Hi, -b.Hi, b.Lo, -b.Lo)
			t.Delay += apart
			t.Reach += apart
		}
	case *plan.TimeAssign:
		t.measureWindow(n)
	case *plan.Aggregate:
		if n.EventKey >= 0 && n.EventKey != n.Window {
			t.DividesSamples = true
			t.addCalendarPeriod(n.Input, n.Keys[n.EventKey])
		}
	case *plan.Analytic:
		if key, _ := n.Period(); key != nil {
			t.addCalendarPeriod(n.Input, key)
		}
		t.judgesGroups = t.judgesGroups || plan.Has[*plan.Aggregate](n)
		if n.LooksAhead() {
			t.looksAhead = true
			t.ahead += n.Reach().Micros
		}
		back := int64(rowsReach)
		for _, call := range n.Calls {
			if f := call.Frame; !f.Rows && !f.StartUnbounded {
				back = max(back, -f.Start.I)
			}
		}
		t.Reach += back
	}
}

// rowsReach stands in for the time that lag and frames of ROWS look back.
const rowsReach = 2_000_000

func (t *Table) measureWindow(n *plan.TimeAssign) {
	if n.Kind == plan.SessionWindow {
		gap, _ := expr.Constant(n.Gap)
		t.Sessions = true
		t.Gap += gap.I
		return
	}
	t.periods = append(t.periods, window.Spec{Size: n.Size, Slide: n.Slide, Start: n.Start}.Last)
	if n.Size > n.Slide {
		t.overlap += n.Size - n.Slide
		t.Reach += n.Size
	}
	t.Reach += min(t.size, n.Size) // the rows of an inner window may be dated by its end
	t.size = max(t.size, n.Size)
}

func (t *Table) addCalendarPeriod(input plan.Node, key expr.Expr) {
	if from, e, _ := plan.OriginOrJoin(input, key); from != nil {
		if at, rises := expr.Earliest(e); rises {
			t.periods = append(t.periods, at)
		}
	}
}

// period maps a time to a value that rises at the start of each window.
type period func(t int64) int64

const longestPeriod = 367 * civil.Day

// first returns the earliest time after from that has at least some value, or else to.
func (p period) first(value, from, to int64) int64 {
	for from+1 < to {
		if middle := from + (to-from)/2; p(middle) >= value {
			to = middle
		} else {
			from = middle
		}
	}
	return to
}

// WindowStart is the start of the oldest window that contains a time. Without windows it is that time.
func (t *Table) WindowStart(at int64) int64 {
	for _, p := range t.periods {
		at = p.first(p(at), at-longestPeriod, at)
	}
	return at - t.overlap
}

// HoldLimit applies to a table whose samples decide for how long it holds rows, as with sessions and lead. It returns
// the time of the oldest row that its text alone explains at a watermark, and by how much that trails at most.
func (t *Table) HoldLimit(watermark int64) (oldest, hold int64, applies bool) {
	if !t.Sessions && !t.looksAhead {
		return 0, 0, false
	}
	waits := t.Delay + t.Gap + t.ahead
	oldest = t.WindowStart(watermark - waits)
	return oldest, Boundary(watermark-waits, t) - oldest + waits, true
}

// Postdating is how much later than its samples a row can be dated.
func (t *Table) Postdating() int64 {
	if t.DatedByEnd {
		return t.size + t.Gap
	}
	return 0
}

// maxAlignSteps bounds the search for a common boundary. Windows with different offsets have none.
const maxAlignSteps = 64

// Boundary is the first time after another at which the windows of all tables begin, or else those of the first.
func Boundary(after int64, tables ...*Table) int64 {
	at := after + 1
	for range maxAlignSteps {
		before := at
		for _, t := range tables {
			at = t.roundUp(at)
		}
		if at == before {
			return at
		}
	}
	return tables[0].roundUp(after + 1)
}

func (t *Table) roundUp(at int64) int64 {
	for _, p := range t.periods {
		at = p.first(p(at-1)+1, at-1, at+longestPeriod)
	}
	return at
}
