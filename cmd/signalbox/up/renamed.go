package up

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover"
	"signalbox/core/catalog"
	"signalbox/edge/decode"
	"signalbox/engine"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/engine/sql"
	"signalbox/internal/errcode"
	"signalbox/internal/lists"
)

// A device can be renamed in edge.yaml, or in the bridge that publishes its messages. To the cluster, that looks like a
// new device beside a silent one, so the old name is retired: its alerts end, and its rows may expire. This happens
// only once the new name has sent: a dead device must stay in the tables, and keep its alert. Until then, the rename is
// pending.
//
// For example, edge.yaml gets the name "ice cream" for the device F07. The rename {From: "F07", To: "ice cream"} is
// pending in memory.Renamed until the table has a row for "ice cream", and then F07 is retired.

// renameEvery is the shortest interval between queries of the tables while an old name waits to be retired.
const renameEvery = 2 * time.Second

// rename maps the value From of a stream's column to To. It describes either a name in edge.yaml, where From is what
// the device sends, or a change of name, where From is the old name.
type rename discover.NewName

// hasSameSource reports whether x and o rename the same value of the same column.
func (x rename) hasSameSource(o rename) bool {
	return o.Stream == x.Stream && o.Column == x.Column && o.From == x.From
}

// ofTopic is a prefix of rename.From. A mapping can name its only device with a constant value, and From is then
// ofTopic and the mapping's topic. No device sends this character.
const ofTopic = "\x00"

// namesOf lists the device names that mappings give. all has the names on which the mappings of a stream agree. split
// has those on which they differ, which gives a device several rows.
func namesOf(mappings []decode.Mapping) (all, split []rename) {
	for i := range mappings {
		for _, c := range mappings[i].Columns {
			if c.Value != "" {
				all = append(all, rename{mappings[i].Stream, c.Name, ofTopic + mappings[i].Topic, c.Value})
			}

			for _, sent := range slices.Sorted(maps.Keys(c.Names)) {
				x := rename{mappings[i].Stream, c.Name, sent, c.Names[sent]}
				differs := func(o decode.Column) bool {
					return o.Name == c.Name && o.Value == "" && maySend(o, sent) && o.Names[sent] != x.To
				}
				disagrees := func(m decode.Mapping) bool { return m.Stream == x.Stream && slices.ContainsFunc(m.Columns, differs) }

				to := &all
				if slices.ContainsFunc(mappings, disagrees) {
					to = &split
				}
				if !slices.Contains(*to, x) {
					*to = append(*to, x)
				}
			}
		}
	}
	return all, split
}

// maySend reports whether column c can have the value name. For a column that is built from topic levels, the prefix
// and the number of slashes must match: cellar/{device} yields "cellar/a", but neither "roof/a" nor "cellar/a/b".
func maySend(c decode.Column, name string) bool {
	start, _, template := strings.Cut(c.From, "{")
	// A value that is not built from single topic levels alone can be anything.
	if !template || strings.ContainsAny(c.From, "$@(#") {
		return true
	}
	return strings.HasPrefix(name, start) && strings.Count(name, "/") == strings.Count(c.From, "/")
}

// nameOf returns the name that names give to x.From, or x.From if they give it none.
func nameOf(names []rename, x rename) string {
	at := slices.IndexFunc(names, x.hasSameSource)
	if at < 0 {
		return x.From
	}
	return names[at].To
}

// renames lists the names that are obsolete after the names in edge.yaml have changed from before to now, each with its
// successor. waiting are the pending renames of earlier edits: if A to B is waiting and B becomes C, the result has A
// to C. A name that some device still gets is not obsolete.
func renames(before, now, waiting, split []rename) (out []rename) {
	out = changedNames(before, now)
	fresh := slices.Clone(out)
	for _, x := range waiting {
		x.To = nameOf(fresh, rename{Stream: x.Stream, Column: x.Column, From: x.To})
		out = append(out, x)
	}

	given := slices.Concat(now, split)
	return slices.DeleteFunc(out, func(x rename) bool {
		hasPlaceholder := strings.HasPrefix(x.From, ofTopic) || strings.HasPrefix(x.To, ofTopic)
		givesOldName := func(o rename) bool { return o.Stream == x.Stream && o.Column == x.Column && o.To == x.From }
		return x.From == x.To || hasPlaceholder || slices.ContainsFunc(given, givesOldName)
	})
}

// changedNames lists the devices whose name differs between before and now, as renames from the old name to the new
// one.
func changedNames(before, now []rename) (out []rename) {
	for _, x := range slices.Concat(before, now) {
		x.From, x.To = nameOf(before, x), nameOf(now, x)
		if x.From != x.To && !slices.Contains(out, x) {
			out = append(out, x)
		}
	}
	return out
}

// devices holds the keys of a stream's devices, read from a table that has one row for each device.
type devices struct {
	table   string
	columns []string   // the key columns, sorted
	rows    [][]string // each device's values of those columns
}

// devicesOf reads the devices of a stream from a table that reads the stream and has the same key. The result is empty
// if there is no such table.
func (r *run) devicesOf(ctx context.Context, stream string) (d devices, err error) {
	tables := r.node.Tables()
	readers := r.node.Readers(stream)

	at := slices.IndexFunc(tables, func(t engine.TableInfo) bool { return t.Kind == ddl.KindStream && strings.EqualFold(t.Name, stream) })
	if at < 0 || len(tables[at].Entity) == 0 {
		return d, nil
	}
	d.columns = slices.Sorted(slices.Values(tables[at].Entity))

	at = slices.IndexFunc(tables, func(t engine.TableInfo) bool {
		return slices.Contains(readers, t.Name) && slices.EqualFunc(slices.Sorted(slices.Values(t.Key)), d.columns, strings.EqualFold)
	})
	if at < 0 {
		return d, nil
	}
	d.table = tables[at].Name

	names := lists.Map(d.columns, sql.QuoteName)
	rows, err := r.node.Query(ctx, fmt.Sprintf("SELECT %s FROM %s WHERE %s IS NOT NULL",
		strings.Join(names, ", "), sql.QuoteName(d.table), strings.Join(names, " IS NOT NULL AND ")))
	for i := 0; err == nil && i < rows.Len; i++ {
		var row []string
		for _, c := range rows.Cols {
			row = append(row, text.Of(c.Type, c.Datum(i)))
		}
		d.rows = append(d.rows, row)
	}
	return d, err
}

// columnIndex returns the index of a column in each row, or -1 if the column is not part of the key.
func (d devices) columnIndex(column string) int {
	return slices.IndexFunc(d.columns, func(c string) bool { return strings.EqualFold(c, column) })
}

// unheard lists the old names of those renames for which no device has the old or the new name. They may be typos. of
// has the devices of each stream.
func unheard(list []rename, of map[string]devices) (out []string) {
	heard := map[string]bool{}
	for _, x := range list {
		d := of[x.Stream]
		if at := d.columnIndex(x.Column); at >= 0 && len(d.rows) > 0 {
			hasEitherName := func(row []string) bool { return row[at] == x.From || row[at] == x.To }
			heard[x.From] = heard[x.From] || slices.ContainsFunc(d.rows, hasEitherName)
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(heard)), func(name string) bool { return heard[name] })
}

// keysWithBothNames returns the keys with the old name x.From whose device also has a row under the new name. rest
// reports whether other rows have the old name, and no counterpart yet.
func (d devices) keysWithBothNames(x rename) (keys []map[string]string, rest bool) {
	at := d.columnIndex(x.Column)
	for _, row := range d.rows {
		if at < 0 || row[at] != x.From {
			continue
		}

		next := slices.Replace(slices.Clone(row), at, at+1, x.To)
		if !slices.ContainsFunc(d.rows, func(o []string) bool { return slices.Equal(o, next) }) {
			rest = true
			continue
		}

		key := map[string]string{}
		for i, c := range d.columns {
			key[c] = row[i]
		}
		keys = append(keys, key)
	}
	return keys, rest
}

// followNames carries out the pending renames: it copies silences to new names, retires old names, and reports devices
// that have two names. ofBridges are the renames that were seen in messages since the last call. The queries for the
// devices are spaced so that they take at most 1 % of the time.
func (w *watcher) followNames(ctx context.Context, ofBridges []discover.NewName) {
	begun := time.Now()
	m := w.memory
	for _, x := range ofBridges {
		m.fresh = append(m.fresh, rename(x))
		// A name that is in use again must not be retired.
		retiresNewName := func(o rename) bool { return o.Stream == x.Stream && o.From == x.To }
		m.Renamed = append(slices.DeleteFunc(m.Renamed, retiresNewName), rename(x))
	}
	if begun.Before(w.nextNames) || !w.node.IsCurrent() {
		return
	}

	for _, x := range m.fresh {
		if err := w.followSilences(ctx, x); err != nil {
			text.Fprintf(w.Out, "%s  %s\n", begun.Format(time.TimeOnly), err.Error())
		}
	}
	m.fresh = nil

	of := map[string]devices{} // by stream
	for _, x := range slices.Concat(m.Renamed, m.split) {
		if _, read := of[x.Stream]; !read {
			d, err := w.devicesOf(ctx, x.Stream)
			of[x.Stream] = d
			if err != nil { // the table is being changed; the next call tries again
				return
			}
		}
	}
	w.nextNames = begun.Add(max(renameEvery, 100*time.Since(begun)))

	configured := slices.DeleteFunc(slices.Clone(m.Renamed), func(x rename) bool { return !slices.Contains(m.Names, x) })
	if names := unheard(configured, of); len(names) > 0 {
		fmt.Fprintf(w.Out, "%s  `names` in %[3]s renames %[2]s, but no device with that ID has been seen yet. "+
			"Check the ID for typos\n", begun.Format(time.TimeOnly), joinFirst(names, shownTopics, ", "), edgeFile)
	}

	done, held := w.retireOldNames(ctx, of)
	if len(done) > 0 {
		fmt.Fprintf(w.Out, "%s  device %s. Earlier readings keep the old name\n", begun.Format(time.TimeOnly),
			joinFirst(done, shownTopics, ", "))
	}
	said := ""
	if held != nil {
		said = fmt.Sprintf("Device %s. That keeps its active alert from being lost.\nMeanwhile the old name may be "+
			"reported as silent. To remove it and end its alerts now, run: %s retire STREAM OLD-NAME",
			joinFirst(held, shownFaults, "; "), w.Program)
	}
	w.notices.set("old names with an alert", said)

	two := slices.Clone(m.twoNames)
	for _, x := range m.split {
		if keys, _ := of[x.Stream].keysWithBothNames(x); len(keys) > 0 {
			two = append(two, fmt.Sprintf("`%s` and `%s` in stream `%s`", x.From, x.To, x.Stream))
		}
	}
	w.notices.set("devices with two names", findingsNotice(two, "One device seems to appear under two names: %s. "+
		"This happens when only some of its mappings rename it.\nIn %s, copy the device's `names` entry to each of "+
		"its mappings. If they are two devices, give each a different name under `names`"))
}

// retireOldNames retires the old names of devices that have sent under their new name, and removes the completed
// renames from the memory. of has the devices of each stream. done describes the names that were retired, and held
// those that stay because of an alert.
func (w *watcher) retireOldNames(ctx context.Context, of map[string]devices) (done, held []string) {
	m := w.memory
	// The callback does the work for one rename, and returns true if that rename is complete.
	m.Renamed = slices.DeleteFunc(m.Renamed, func(x rename) bool {
		keys, rest := of[x.Stream].keysWithBothNames(x)
		keys = slices.DeleteFunc(keys, func(key map[string]string) bool {
			value, err := w.awaitedColumn(ctx, of[x.Stream].table, key, x)
			if value != "" {
				held = append(held, fmt.Sprintf("`%s` (stream `%s`) was renamed to `%s`, but stays listed until the "+
					"new name sends a value for %s", x.From, x.Stream, x.To, value))
			}
			mustStay := value != "" || err != nil
			rest = rest || mustStay
			return mustStay
		})

		var failed error
		for _, key := range keys {
			device := catalog.Device{Stream: x.Stream, Key: key, Why: "it is called " + x.To + " now"}
			failed = cmp.Or(failed, w.node.RetireDevice(ctx, device))
		}

		said := fmt.Sprintf("`%s` was renamed to `%s`", x.From, x.To)
		if len(keys) > 0 && failed == nil && !slices.Contains(done, said) {
			done = append(done, said)
		}
		return !rest && (failed == nil || errcode.Of(failed) == errcode.NotFound)
	})
	return done, held
}
