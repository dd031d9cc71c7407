package reducesql

import (
	"errors"
	"slices"
	"sync"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/window"
	"signalbox/internal/civil"
)

// Table describes a table that the agent sends, together with everything that it reads. Times and durations are in µs.
type Table struct {
	Name    string
	Script  string         // the SQL that declares the table and its inputs
	Streams []string       // the streams that it reads, sorted
	Schema  *column.Schema // the schema of the stream that the core receives
	Device  []string       // the DeviceColumns of its streams
	RowKeys []RowKey       // the device columns whose values no row combines

	Delay    int64 // the total delay of its watermarks and joins
	Reach    int64 // how far from its own time a row uses samples, apart from its own window or session
	Gap      int64 // the gap of its sessions, if that is constant
	Sessions bool  // whether it has session windows

	// DividesSamples says how the old and the new version of an edited table share the work. If it is set, each sample
	// goes to one version, as for tumbling windows, calendar periods and sessions. Otherwise a sample affects several
	// rows, so both versions get all samples and divide the rows.
	DividesSamples bool
	DatedByEnd     bool      // whether the time of a row is the end of its window
	Waits          bool      // whether it holds samples until the watermark or later samples release them
	LookBack       *LookBack // nil unless its first stage is an OVER that only looks back

	// corrected calls planCorrected once, when an agent needs it. All other fields follow from the plans at CheckLevel.
	corrected func() (*ddl.Catalog, error)

	catalog      *ddl.Catalog
	first        firstStage
	columns      Unseen // the columns that it reads
	localTime    string // see localTimeAhead
	judgesGroups bool   // whether it has HAVING or OVER above an aggregation
	looksAhead   bool   // whether it has an OVER that looks ahead, as lead does
	ahead        int64  // how far its RANGE frames look ahead

	overlap int64    // how much longer its sliding windows are than their slide
	size    int64    // the size of its longest window
	periods []period // one for each of its time windows and calendar periods
}

// newTable analyses a streaming table and all relations that it depends on.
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

	plainWindow := len(t.periods) == 1 && t.Reach == 0 // regardless of which column is the rows' event time
	t.DividesSamples = t.DividesSamples || t.Sessions || plainWindow
	t.DatedByEnd = isWindowEnd(catalog, r, t.Schema.Time)
	t.catalog = catalog
	t.corrected = sync.OnceValues(t.planCorrected)
	t.localTime = t.localTimeAhead(r)
	t.Waits = t.Waits || t.looksAhead

	// Columns can be followed back to the samples only if there is a single path to a single stream.
	if !branches && len(t.Streams) == 1 {
		t.LookBack = lookBackOf(t.first.node, catalog.Find(t.Streams[0]))
		t.RowKeys = rowKeysOf(catalog, r)
	}
	return t, nil
}

// timeColumn returns the ordinal of the column that is sent as event time, or -1. It prefers the name "time", which the
// core's stream most likely has too.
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

// windowEndField is the ordinal of the field end in the struct of a window.
const windowEndField = 1

// isWindowEnd reports whether a column of a table is the end of the window by which its rows are grouped.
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
		return ok && field == windowEndField
	}
	return false
}

// measure adds what one operator contributes to the table's delay, reach and periods.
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

// rowsReach (2 s) stands in for the time that lag and ROWS frames look back, which the SQL does not specify.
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

// addCalendarPeriod adds the period that a grouping key defines, if the key rises with time as a date does.
func (t *Table) addCalendarPeriod(input plan.Node, key expr.Expr) {
	if from, e, _ := plan.OriginOrJoin(input, key); from != nil {
		if at, rises := expr.Earliest(e); rises {
			t.periods = append(t.periods, at)
		}
	}
}

// period maps a time to a value that rises at the start of each window.
type period func(t int64) int64

// longestPeriod bounds the search for the start or the end of a period.
const longestPeriod = 367 * civil.Day

// first returns the earliest time after from at which the period has at least value. It returns to if no earlier time
// does.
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

// WindowStart returns the start of the oldest window that contains a time. For a table without windows, it returns that
// time.
func (t *Table) WindowStart(at int64) int64 {
	for _, p := range t.periods {
		at = p.first(p(at), at-longestPeriod, at)
	}
	return at - t.overlap
}

// HoldLimit is for tables whose samples decide how long rows are held back, as with sessions and lead; applies is false
// for others. oldest is the time of the oldest row that the SQL alone can require to be held at a watermark, and hold
// is the most by which that time trails the watermark.
func (t *Table) HoldLimit(watermark int64) (oldest, hold int64, applies bool) {
	if !t.Sessions && !t.looksAhead {
		return 0, 0, false
	}

	waits := t.Delay + t.Gap + t.ahead
	oldest = t.WindowStart(watermark - waits)
	return oldest, Boundary(watermark-waits, t) - oldest + waits, true
}

// Postdating returns how much later than its samples the time of a row can be.
func (t *Table) Postdating() int64 {
	if t.DatedByEnd {
		return t.size + t.Gap
	}
	return 0
}

// maxAlignSteps bounds the search for a common boundary. Windows with different offsets have none.
const maxAlignSteps = 64

// Boundary returns the first time later than after at which the windows of all tables begin. If it finds no common
// boundary, it returns the next boundary of the first table.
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

// roundUp moves a time forward to the next start of each of the table's periods in turn. A time that is such a start
// stays.
func (t *Table) roundUp(at int64) int64 {
	for _, p := range t.periods {
		// Search for the first time at which the period has a higher value than just before at.
		at = p.first(p(at-1)+1, at-1, at+longestPeriod)
	}
	return at
}
