package rulecheck

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/ddl/columnflow"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/lists"
)

// needs lists the streams, columns and joins that the rules of one catalog depend on.
type needs struct {
	catalog     *ddl.Catalog
	rules       []*rule
	streams     []*watchedStream
	joins       []*join
	versions    map[string]uint64 // a hash of each query's text, by query name
	definitions map[string]uint64 // see inputwatch.Watch.Define
}

// rule is an alert rule and its inputs.
type rule struct {
	id      string
	columns []columnflow.Column // the source columns that decide whether the rule fires
	queries []string            // the rule itself, then the tables below it, named as in engine.Refused.Query
}

// rulePrefix begins the name of a rule in engine.Refused.Query.
const rulePrefix = "alert "

func (r *rule) subject() string { return "rule " + r.id }

func (r *rule) reads(table, column string) bool {
	return slices.ContainsFunc(r.columns, func(c columnflow.Column) bool { return c.Is(table, column) })
}

// watchedStream is a stream that rules read.
type watchedStream struct {
	*ddl.Relation
	key     []string // the columns that identify a device; if empty, the agent stands for the device
	columns []string // the columns that rules need, other than the key and the time
	layout  layout   // the layout of the most recent batch
}

func needsOf(catalog *ddl.Catalog) *needs {
	n := &needs{catalog: catalog, versions: map[string]uint64{}, definitions: map[string]uint64{}}
	for _, r := range catalog.Relations {
		n.versions[r.Name] = xxh3.HashString(r.Text)
	}
	for _, r := range catalog.Rules {
		if !slices.ContainsFunc(r.Sources, ddl.IsSystemStream) {
			n.addRule(r)
		}
	}
	return n
}

func (n *needs) addRule(declared *ddl.Rule) {
	root := declared.Query.Root
	query := rulePrefix + declared.ID()
	r := &rule{id: declared.ID(), queries: []string{query},
		columns: columnflow.Sources(n.catalog, root, root.Schema().Ordinal(alert.CondColumn))}
	n.rules = append(n.rules, r)
	n.versions[query] = xxh3.HashString(fmt.Sprint(declared.From, declared.Expr, declared.Resolve, declared.Value))

	for _, below := range n.catalog.Dependencies(declared.Reads) { // streams come before their readers
		switch below.Kind {
		case ddl.KindStream:
			n.watch(below, declared, r)
		case ddl.KindStreaming:
			r.queries = append(r.queries, below.Name)
			n.addJoins(r, below.Query.Root, below.Text)
		}
	}
	n.addJoins(r, root, declared.From)
}

func (n *needs) stream(name string) *watchedStream {
	for _, s := range n.streams {
		if s.Name == name || strings.EqualFold(s.Name, name) {
			return s
		}
	}
	return nil
}

// watch adds the columns of a stream that the rule r reads to those that are sampled.
func (n *needs) watch(stream *ddl.Relation, declared *ddl.Rule, r *rule) {
	s := n.stream(stream.Name)
	if s == nil {
		s = &watchedStream{Relation: stream, key: stream.Entity}
		n.streams = append(n.streams, s)
	}

	// If the stream has no key, use those of the rule's labels that are columns of the stream.
	if len(s.key) == 0 {
		foreign := func(name string) bool { return ddl.Ordinal(stream.Schema, name) < 0 }
		s.key = slices.DeleteFunc(lists.Map(declared.By, alert.LabelName), foreign)
	}

	declarations := lists.Map(stream.Schema.Fields, func(f column.Field) string { return f.Name + " " + f.Type.String() })
	for i, f := range stream.Schema.Fields {
		skipped := i == stream.Schema.Time || slices.Contains(s.key, f.Name) || slices.Contains(s.columns, f.Name)
		if !skipped && r.reads(stream.Name, f.Name) {
			s.columns = append(s.columns, f.Name)
			n.definitions[stream.Name+"."+f.Name] = xxh3.HashString(fmt.Sprint(declarations, s.key))
		}
	}
}

// addJoins finds the joins of a plan that look up the devices of a stream in a static table.
func (n *needs) addJoins(r *rule, root plan.Node, text string) {
	for node := range plan.All(root) {
		x, ok := node.(*plan.Join)
		if !ok || x.Kind == plan.Anti {
			continue
		}

		left := n.copies(x.Left, x.LeftKeys)
		right := n.copies(x.Right, x.RightKeys)
		if j := cmp.Or(n.lookup(left, right), n.lookup(right, left)); j != nil {
			j.rule = r
			j.inner = x.Kind == plan.Inner && x.Written == 0
			j.id = fmt.Sprint(r.id, " ", j.table, " ", xxh3.HashString(text))
			n.joins = append(n.joins, j)
		}
	}
}

// copies returns, for each key, the source column that it is a copy of, or the zero Column.
func (n *needs) copies(node plan.Node, keys []expr.Expr) []columnflow.Column {
	return lists.Map(keys, func(e expr.Expr) columnflow.Column {
		c, _ := columnflow.Copied(n.catalog, node, e)
		return c
	})
}

// maxJoinedRows bounds the static tables that are checked.
const maxJoinedRows = 100_000

// lookup returns a join if the key columns in devices identify a device of a watched stream, and the corresponding
// columns in rows all belong to one static table. Otherwise it returns nil.
func (n *needs) lookup(devices, rows []columnflow.Column) *join {
	if len(devices) == 0 {
		return nil
	}

	s := n.stream(devices[0].Table)
	table := n.catalog.Find(rows[0].Table)
	if s == nil || len(s.key) == 0 {
		return nil
	}
	if table == nil || table.Kind != ddl.KindStatic || table.RowCount() > maxJoinedRows {
		return nil
	}

	j := &join{stream: s.Name, table: table.Name, rows: table.Rows.Frozen(), changing: table.Keyed}
	for _, name := range s.key {
		i := slices.IndexFunc(devices, func(c columnflow.Column) bool { return c.Is(s.Name, name) })
		if i < 0 || rows[i].Table != table.Name {
			return nil
		}
		j.key = append(j.key, ddl.Ordinal(table.Schema, rows[i].Name))
	}
	return j
}
