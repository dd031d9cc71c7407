package api

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"signalbox/core/auth"
	"signalbox/core/web/dashboard"
	"signalbox/core/web/semantics"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/internal/errcode"
	"signalbox/internal/yamlfile"
)

// Table describes a stream or table in GET /v1/tables, for clients such as the web UI.
type Table struct {
	Name    string        `json:"name"`
	Kind    ddl.Kind      `json:"kind"`
	Mode    plan.Mode     `json:"mode,omitempty"`
	Columns []TableColumn `json:"columns"`

	// Key has the columns that identify a row. It is empty if every row stands alone, or if there is only one row.
	Key      []string `json:"key"`
	Entity   []string `json:"entity"`         // what a row is about, such as a device
	Time     string   `json:"time,omitempty"` // column that orders rows in time
	End      string   `json:"end,omitempty"`  // column until which an episode lasts
	Single   bool     `json:"single"`         // it never has more than one row, as with totals
	Windowed bool     `json:"windowed"`       // NAME$windows lists the windows

	Reads     []string `json:"reads"` // relations that its query reads
	Rows      int      `json:"rows"`
	Readings  uint64   `json:"readings"` // for a stream, counted since this node started
	Watermark string   `json:"watermark,omitempty"`
	Suspended string   `json:"suspended,omitempty"` // why its query no longer processes rows
	SQL       string   `json:"sql"`

	TableKind     string  `json:"table_kind,omitempty"`  // see ddl.Shape.Kind
	TimeSeries    bool    `json:"time_series,omitempty"` // from and to of a query restrict it
	WindowSeconds float64 `json:"window_seconds,omitempty"`
	// StateTTLSeconds is how long the row of a silent device stays.
	StateTTLSeconds float64 `json:"state_ttl_seconds,omitempty"`

	EditRole  auth.Role `json:"edit_role,omitempty"`  // for an editable table, the role that may edit its rows
	Source    string    `json:"source,omitempty"`     // the source from which it is polled
	NotLoaded bool      `json:"not_loaded,omitempty"` // no poll has succeeded yet

	Restricted bool   `json:"restricted,omitempty"` // a scope or a filter applies, so Rows and Readings are zero
	Unfiltered string `json:"unfiltered,omitempty"` // the filters that do not apply to it
}

// TableColumn is a column of a Table.
type TableColumn struct {
	Name string `json:"name"`
	Type string `json:"type"`
	semantics.Facts
}

func (x *reader) tables(http.ResponseWriter, *http.Request) (any, error) {
	out := []Table{}
	tables := x.listTables()
	for _, t := range tables {
		out = append(out, x.restrictTable(withOwner(describe(&t, catalogOf(tables)), x.keyedTable(t.Name))))
	}
	return out, nil
}

// restrictTable hides the row counts if a scope or a filter applies. A caller with a scope gets only the fields that
// are listed here.
func (x *reader) restrictTable(t Table) Table {
	if x.access == nil {
		return t
	}

	if x.access.Granted() {
		t = Table{Name: t.Name, Kind: t.Kind, Mode: t.Mode, Columns: t.Columns, Key: t.Key, Entity: t.Entity, Time: t.Time,
			End: t.End, Single: t.Single, Windowed: t.Windowed, Reads: []string{},
			TableKind: t.TableKind, TimeSeries: t.TimeSeries, WindowSeconds: t.WindowSeconds, StateTTLSeconds: t.StateTTLSeconds}
	}

	t.Rows = 0
	t.Readings = 0
	t.Restricted = true
	t.Unfiltered = x.access.Unfiltered(t.Name)
	return t
}

// Document is a declaration that the engine does not interpret, such as a dashboard. Value is its parsed YAML.
type Document struct {
	ddl.Document
	Value any `json:"value"`
}

// documents lists the documents of one kind: GET /v1/documents?kind=page.
func (x *reader) documents(_ http.ResponseWriter, r *http.Request) (any, error) {
	out := []Document{}
	for _, d := range x.listDocuments(ddl.Kind(r.FormValue("kind"))) {
		parts, err := yamlfile.Parse(d.Name, []byte(d.Text))
		if err != nil || len(parts) == 0 { // it was checked when it was applied
			return nil, errcode.Errorf(errcode.Internal, "%s %s can't be read: %v", d.Kind, d.Name, err)
		}

		value := parts[0].Plain()
		page, _ := value.(object)
		listOptions(d, page)
		listChoices(d, page)
		if x.access.Granted() {
			x.dropHiddenPanels(d, page)
			d = ddl.Document{Kind: d.Kind, Name: d.Name}
		}
		out = append(out, Document{Document: d, Value: value})
	}
	return out, nil
}

// listOptions replaces the parsed values of a dashboard's variables with the text that the user typed, because YAML
// reads 010 as 8.
func listOptions(d ddl.Document, value object) {
	variables, _ := value["variables"].([]any)
	if len(variables) == 0 {
		return
	}
	page, _ := dashboard.Read(d)
	for i, v := range page.Variables {
		if fields, ok := variables[i].(object); ok && len(v.Values) > 0 {
			fields["values"] = v.Options()
		}
	}
}

// listChoices is like listOptions, for the values that table panels offer for annotations.
func listChoices(d ddl.Document, value object) {
	panels, _ := value["tables"].([]any)
	for i, panel := range panels {
		fields, _ := panel.(object)
		if annotate := child(fields, "annotate"); annotate["values"] != nil {
			page, _ := dashboard.Read(d)
			annotate["values"] = page.Tables[i].Annotate.Choices()
		}
	}
}

func describe(t *engine.TableInfo, tables semantics.Catalog) Table {
	out := Table{
		Name:      t.Name,
		Kind:      t.Kind,
		Mode:      t.Mode,
		Columns:   []TableColumn{},
		Windowed:  t.Windowed,
		Reads:     []string{},
		Rows:      t.Rows,
		Readings:  t.Usage.Readings,
		Watermark: Timestamp(t.Watermark),
		Suspended: t.Suspended,
		SQL:       t.SQL,
	}

	shape := t.Shape
	out.TableKind = shape.Kind
	out.Key = append([]string{}, shape.Key...)
	out.Entity = append([]string{}, shape.Entity...)
	out.Single = shape.Single
	out.Time = cmp.Or(shape.Time, t.Time)
	out.End = shape.End
	out.TimeSeries = shape.Time != "" && !isWindowed(t)
	out.WindowSeconds = shape.Period.Seconds()
	out.StateTTLSeconds = float64(t.Options.StateTTL) / 1e6

	for _, c := range semantics.OfTable(t.Name, t.Schema, tables) {
		out.Columns = append(out.Columns, TableColumn(c))
	}
	if t.Plan != nil {
		for s := range plan.Scans(t.Plan) {
			if !slices.ContainsFunc(out.Reads, func(n string) bool { return strings.EqualFold(n, s.Table) }) {
				out.Reads = append(out.Reads, s.Table)
			}
		}
	}
	return out
}
