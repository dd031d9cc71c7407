package up

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/edge"
	"signalbox/edge/decode"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/engine/sql"
	"signalbox/internal/spelling"
)

// undeclared returns those of the stream names that the cluster does not declare, without duplicates. The cluster
// rejects their readings.
func (r *run) undeclared(names []string) (out []string) {
	tables := r.node.Tables()
	for _, name := range names {
		known := slices.ContainsFunc(tables, func(t engine.TableInfo) bool {
			return t.Kind == ddl.KindStream && strings.EqualFold(t.Name, name)
		})
		isUserStream := name != "" && !strings.HasPrefix(name, "$")
		if !known && isUserStream && !slices.Contains(out, name) {
			out = append(out, name)
		}
	}
	return out
}

// hasStreams reports whether the cluster has a stream other than the built-in ones.
func (r *run) hasStreams() bool {
	return slices.ContainsFunc(r.node.Tables(), func(t engine.TableInfo) bool {
		return t.Kind == ddl.KindStream && !strings.HasPrefix(t.Name, "$")
	})
}

// inStreams calls find for each mapping with the schema of its declared stream. It returns the distinct results, each
// prefixed with the stream's name and a dot.
func inStreams(tables []engine.TableInfo, mappings []decode.Mapping, find func(*decode.Mapping, *column.Schema) []string) (list []string) {
	for _, t := range tables {
		for i := range mappings {
			if t.Kind != ddl.KindStream || !strings.EqualFold(t.Name, mappings[i].Stream) {
				continue
			}
			for _, said := range find(&mappings[i], t.Schema) {
				said = t.Name + "." + said
				if !slices.Contains(list, said) {
					list = append(list, said)
				}
			}
		}
	}
	return list
}

// undeclaredColumnsNotice returns the notice about mapped columns that their stream does not declare, or "".
func undeclaredColumnsNotice(tables []engine.TableInfo, mappings []decode.Mapping) string {
	return findingsNotice(inStreams(tables, mappings, (*decode.Mapping).Undeclared), "The values of %s reach no table or "+
		"alert, because the stream has no such column.\nIf you renamed a column in %s, rename it in the SQL, rule "+
		"and dashboard files, too, or undo the rename. If the column is new, add it to CREATE STREAM in your .sql file")
}

// typeMismatchNotice returns the notice about mapped columns whose type differs from that in their stream, or "". The
// cluster rejects the whole reading.
func typeMismatchNotice(tables []engine.TableInfo, mappings []decode.Mapping) string {
	return findingsNotice(inStreams(tables, mappings, (*decode.Mapping).Misfits), "Readings are rejected, because their "+
		"stream declares another type: %s.\nWrite the same type into CREATE STREAM in your .sql file and into %s")
}

// newLineFieldsNotice returns the notice about tags and fields of line protocol that their stream lacks, or "". No
// mapping lists them, so they are taken from the streams that the agent has sent.
func newLineFieldsNotice(tables []engine.TableInfo, sent []decode.Stream, cfg *edge.Config) string {
	var list []string
	for _, t := range tables {
		at := slices.IndexFunc(sent, func(s decode.Stream) bool { return strings.EqualFold(s.Name, t.Name) })
		if t.Kind != ddl.KindStream || at < 0 {
			continue
		}
		if cfg.LeftOut == nil || slices.Contains(streams(cfg.Mappings), sent[at].Name) {
			continue
		}

		for _, c := range sent[at].Columns {
			isSent := c.Values > 0 && c.Column != "time"
			if isSent && ddl.Ordinal(t.Schema, c.Column) < 0 && !slices.Contains(cfg.LeftOut, c.Column) {
				list = append(list, t.Name+"."+c.Column)
			}
		}
	}
	return findingsNotice(list, "Line protocol messages have tags or fields for which their stream has no column: %s. "+
		"These values reach no table or alert.\nTo use one, add it to CREATE STREAM in your .sql file. "+
		"If it identifies devices, also add it to the stream's `key` option, the SELECT and GROUP BY lists of its "+
		"tables, and `by` in its alert rules.\nTo ignore one, add left_out: [NAME] to %s. To dismiss this notice, "+
		"open %[2]s and save it unchanged")
}

func streams(mappings []decode.Mapping) (out []string) {
	for i := range mappings {
		out = append(out, mappings[i].Stream)
	}
	return out
}

// mistyped returns a "Did you mean …? " question for each of the names that is close to a declared stream's. The result
// ends with a space, or is "".
func mistyped(tables []engine.TableInfo, names []string) (asked string) {
	for _, name := range names {
		meant := ""
		least := 2 + len(name)/4
		for _, t := range tables {
			d := spelling.Distance(strings.ToLower(name), strings.ToLower(t.Name))
			if d < least && t.Kind == ddl.KindStream && !strings.HasPrefix(t.Name, "$") {
				meant = t.Name
				least = d
			}
		}

		if meant != "" {
			asked += fmt.Sprintf("Did you mean `%s` instead of `%s`? ", text.Visible(meant), text.Visible(name))
		}
	}
	return asked
}

// toDeclare returns advice for undeclared streams: possible typos, and the statements that would declare them.
func toDeclare(tables []engine.TableInfo, names []string, mappings []decode.Mapping) string {
	if asked := mistyped(tables, names); asked != "" {
		return asked + "If so, correct `stream` in " + edgeFile + ". Otherwise add this to a .sql file:\n" +
			declare(names, mappings)
	}
	return "Add this to a .sql file:\n" + declare(names, mappings)
}

// declare suggests a CREATE STREAM statement for each of the names, with the columns of its mappings.
func declare(names []string, mappings []decode.Mapping) string {
	var out []string
	for _, name := range names {
		columns := []string{"time TIMESTAMP"}
		key := []string{}
		for i := range mappings {
			for _, c := range mappings[i].Columns {
				if typed := c.Name + " " + cmp.Or(c.Type, "STRING"); mappings[i].Stream == name && !slices.Contains(columns, typed) {
					columns = append(columns, typed)
					if strings.HasPrefix(c.From, "{") { // a level of the topic
						key = append(key, c.Name)
					}
				}
			}
		}

		if len(columns) == 1 { // line protocol
			columns = append(columns, "…")
		}
		out = append(out, fmt.Sprintf("CREATE STREAM %s (%s)%s;",
			text.Visible(name), strings.Join(columns, ", "), text.Visible(sql.KeyOption(key))))
	}
	return strings.Join(out, "\n")
}
