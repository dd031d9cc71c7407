package hbase

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"signalbox/engine/column/text"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// family is the only column family.
const family = "r"

// The tables of alerts. One has the current states, and the other has every transition.
const (
	alertsTable  = "alerts"
	historyTable = "alerts_history"
)

// maxName is the maximum length of a table's name in bytes. HBase retries forever to create a table whose name is too
// long for its file system.
const maxName = 200

// tableName returns the HBase name of a result table, without the namespace. It never equals that of a table of alerts.
func tableName(name string) string {
	if name == alertsTable || name == historyTable {
		return "_" + name
	}
	name = row.Plain(row.Escape(name), maxName)
	if name[0] == '-' { // HBase does not allow it as the first character
		return "_" + name
	}
	return name
}

// path returns the URL path of a table, relative to the gateway's URL.
func (s *Sink) path(table string) string { return "/" + s.opt.Namespace + ":" + table }

// schema is the part of a table's description that we read and write.
type schema struct {
	Name     string
	Families []columnFamily `json:"ColumnSchema"`
}

type columnFamily struct {
	Name     string `json:"name"`
	Versions string `json:"VERSIONS,omitempty"`
	TTL      string `json:"TTL,omitempty"`
	Encoding string `json:"DATA_BLOCK_ENCODING,omitempty"`
	Declared string `json:"SIGNALBOX_RETENTION,omitempty"` // see declaredAttribute
}

// The values of the flag that says whether the rows of a table get a TTL.
const (
	mayExpire    = true
	neverExpires = false
)

// ensureTable creates a table if it is missing, and updates its TTL if the declared retention has changed. It reads the
// schema first, because putting the schema of an existing table deletes the other column families with all their data.
func (s *Sink) ensureTable(ctx context.Context, table string, expires bool, retention time.Duration) error {
	if !expires {
		retention = unlimited
	}
	if known, ok := s.tables[table]; ok && known == retention {
		return nil
	}

	path := s.path(table) + "/schema"
	var have schema
	err := s.request(ctx, http.MethodGet, path, nil, &have)
	want := schema{Name: s.opt.Namespace + ":" + table,
		Families: []columnFamily{{Name: family, Versions: "1", Encoding: "FAST_DIFF"}}}
	if expires {
		want.Families[0].TTL, want.Families[0].Declared = s.ttl(retention), declaredText(retention)
	}

	ours := slices.IndexFunc(have.Families, func(f columnFamily) bool { return f.Name == family })
	switch {
	case asStatusError(err).is(http.StatusNotFound):
		err = s.request(ctx, http.MethodPost, "/namespaces/"+s.opt.Namespace, nil, nil)
		if r := asStatusError(err); err == nil || (r != nil && strings.Contains(r.text, "already exists")) {
			err = s.request(ctx, http.MethodPut, path, want, nil)
		}
	case err == nil && ours < 0:
		return fmt.Errorf("%s exists and was not created by Signalbox (it has no column family %s), so it is left alone: "+
			"use another table name or another hbase.namespace, or add that family to share it", want.Name, family)
	case err == nil && !expires && have.Families[ours].Declared == "":
		// The rows do not expire, and no earlier query has left a TTL, so nothing needs to change.
	case err == nil && expires && retention == sinks.Lasting && s.hasOperatorsTTL(have.Families[ours]):
	case err == nil && cmp.Or(have.Families[ours].Declared, "0") != declaredText(retention):
		if err := s.setRetention(ctx, table, retention); err != nil {
			return err
		}
	}
	if err != nil {
		return fmt.Errorf("create table %s with the column family %s: %w", want.Name, family, err)
	}

	s.tables[table] = retention
	return nil
}

// Prepare creates the missing result tables, and applies their retention.
func (s *Sink) Prepare(ctx context.Context, tables []sinks.Table) error {
	for i := range tables {
		l := layoutOf(&tables[i])
		ensure := func() error {
			return s.blame(ctx, tables[i].Name, s.ensureTable(ctx, l.table, l.expires, tables[i].Retention))
		}
		if err := s.Use(ctx, ensure); err != nil {
			return fmt.Errorf("hbase: %w", err)
		}
	}
	return nil
}

// layout describes how the rows of a result table are stored in HBase.
type layout struct {
	table  string
	names  []string // the cell name of each column, by ordinal
	entity []int    // the ordinals of the columns that identify the device
	time   int      // the ordinal of the time column if a row's time never changes, else -1

	expires bool // retention applies to the rows
}

func layoutOf(t *sinks.Table) *layout {
	l := &layout{table: tableName(t.Name), names: row.Names(t.Schema)}
	l.entity, l.time = row.Place(t)
	l.expires = l.time >= 0 || t.Expires()
	return l
}

// keyEscaper escapes one part of a row key.
var keyEscaper = strings.NewReplacer("%", "%25", "/", "%2F")

// key returns the row key of row i. The key of a row changes only when its table is edited; see formerLayouts.
func (l *layout) key(b *sinks.Batch, i int) []byte {
	var out []byte
	part := func(c int) {
		if d := row.Cell(b.Rows, c, i); !d.Null {
			out = append(out, keyEscaper.Replace(text.Of(b.Rows.Schema.Fields[c].Type, d))...)
		}
		out = append(out, '/')
	}

	for _, c := range l.entity {
		part(c)
	}
	if l.time >= 0 {
		part(l.time)
	}
	return fmt.Appendf(out, "%x", b.IDs[i])
}

// Locate implements sinks.Locator.
func (s *Sink) Locate(t sinks.Table) string { return s.opt.Namespace + ":" + tableName(t.Name) }
