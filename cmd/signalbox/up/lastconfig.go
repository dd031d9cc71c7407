package up

import (
	"context"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"signalbox/edge"
	"signalbox/edge/decode"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/atomicfile"
)

// An invalid or half-edited edge.yaml does not stop a running agent, so it may go unfixed until the next power cut. The
// agent must start then too, and does so with a copy of the last good file.

// lastFile is the copy of the edge.yaml with which an agent last started. It is in the node's data directory.
const lastFile = "edge.last"

func (r *run) lastPath() string { return filepath.Join(filepath.Dir(r.applied.path), lastFile) }

func (r *run) keepConfig(text []byte) {
	_ = atomicfile.Write(r.lastPath(), text, 0o600) // the node reports problems with its disk
}

// lastConfig returns the configuration in lastFile, and whether to use it instead of now. That is the case if loading
// edge.yaml has failed with the error wrong, or if edge.yaml does not fit the declared streams.
func (r *run) lastConfig(ctx context.Context, now *edge.Config, wrong error) (edge.Config, bool) {
	last, err := r.configIn(r.lastPath())
	if err != nil || !exists(edgeFile) {
		return last, false
	}

	if wrong != nil || (reflect.DeepEqual(now.Mappings, last.Mappings) && reflect.DeepEqual(now.Reduce, last.Reduce)) {
		return last, wrong != nil
	}

	// Wait for the first apply, because the SQL files may have been edited to match.
	select {
	case <-r.tried:
	case <-time.After(startTimeout):
	case <-ctx.Done():
	}
	return last, r.checkFits(now, &last) != nil
}

// checkFits returns advice if switching from the configuration now to next would keep values from reaching their
// stream, and so from being checked by alert rules. It returns nil if next can take effect.
func (r *run) checkFits(next, now *edge.Config) error {
	tables := r.node.Tables()
	var why []string
	sent := func(cfg *edge.Config) []string { return sentStreams(cfg, streams(cfg.Mappings)) }

	if missing := notIn(r.undeclared(sent(next)), sent(now)); len(missing) > 0 {
		why = append(why, "The edited file maps to a stream that is not declared. "+toDeclare(tables, missing, next.Mappings))
	}

	misfits := (*decode.Mapping).Misfits
	if types := notIn(inStreams(tables, next.Mappings, misfits), inStreams(tables, now.Mappings, misfits)); len(types) > 0 {
		why = append(why, findingsNotice(types, "Column types differ: %s. Write the same type into CREATE STREAM in your "+
			".sql file and into %s"))
	}
	if names := inStreams(tables, next.Mappings, renamedSince(now.Mappings)); len(names) > 0 {
		why = append(why, findingsNotice(names, "Column %s in %s, but CREATE STREAM still has the old column name. "+
			"Rename the column in the SQL, rule and dashboard files, too, or undo the rename"))
	}

	if why == nil {
		return nil
	}
	if r.notices.has(theFiles) {
		why = append(why, "If you have already done that, first fix the error in your project files that a separate "+
			"TO DO reports")
	}
	return advice("Your change to " + edgeFile + " is not applied. The previous version keeps running until you fix " +
		"this:\n" + strings.Join(why, "\n"))
}

// notIn returns the elements of list that are not in other. It modifies list.
func notIn(list, other []string) []string {
	return slices.DeleteFunc(list, func(x string) bool { return slices.Contains(other, x) })
}

// renamedSince returns a function for inStreams. It describes the columns that a mapping has renamed since before,
// while the stream still has the old name.
func renamedSince(before []decode.Mapping) func(*decode.Mapping, *column.Schema) []string {
	return func(m *decode.Mapping, stream *column.Schema) (out []string) {
		var old []decode.Column
		for i := range before {
			if before[i].Stream == m.Stream && samePlace(before[i].Topic, m.Topic) {
				old = append(old, before[i].Columns...)
			}
		}

		has := func(list []decode.Column, name string) bool {
			return slices.ContainsFunc(list, func(c decode.Column) bool { return strings.EqualFold(c.Name, name) })
		}

		for _, c := range m.Columns {
			if ddl.Ordinal(stream, c.Name) >= 0 || has(old, c.Name) {
				continue
			}
			if at := slices.IndexFunc(old, func(o decode.Column) bool {
				return samePlace(o.From, c.From) && !has(m.Columns, o.Name) && ddl.Ordinal(stream, o.Name) >= 0
			}); at >= 0 {
				out = append(out, old[at].Name+" was renamed to `"+c.Name+"`")
			}
		}
		return out
	}
}

var namedLevel = regexp.MustCompile(`\{\w+\}`)

// samePlace reports whether two topics or paths are equal apart from the names of their {levels}. A user who renames a
// column often renames its level too.
func samePlace(a, b string) bool {
	return namedLevel.ReplaceAllString(a, "+") == namedLevel.ReplaceAllString(b, "+")
}
