package catalog

import (
	"slices"

	"signalbox/core/deliver/sinkset"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/static/keyed"
	"signalbox/sinks"
)

// Place is a location where data may remain after a forget.
type Place struct {
	Where string `json:"where"`
	What  string `json:"what"`
}

// remains lists the places, other than the running tables, that may still hold forgotten readings or data derived from
// them. ranged is set if the forget has a time range.
func (c *Catalog) remains(device engine.Selector, ranged bool) (out []Place, err error) {
	relations := c.State.Tables()
	var erased []engine.Selector
	if ranged {
		out = append(out, Place{"alerts", "all of them: a range deletes none"})
	} else {
		erased = c.State.Footprint(device).Tables
		out = append(out, Place{"alerts", "those of rules that lack the key in by, convert it, replace its label, " +
			"share it with another stream, or were dropped before feature level 10; silences that name it"})
	}

	for _, s := range c.sinks().All {
		if s.Endpoint != nil {
			continue // userTables covers endpoints
		}
		if s.LeftoverLister == nil {
			out = append(out, Place{"sink " + s.Name(), remainsIn(s, ranged)})
			if s.LimitedPurger != nil && !ranged {
				out[len(out)-1].What += "; " + s.LimitedPurger.PurgeMayMiss()
			}
			continue
		}

		tables, err := s.LeftoverLister.Leftovers(sinks.Tables(relations), erased)
		if err != nil {
			return nil, err
		}
		for _, name := range tables {
			out = append(out, Place{"results.db, table " + name, "rows of a table that was dropped or set aside"})
		}
		out = append(out, Place{"results.db", "free pages until SQLite reuses them"})
	}
	out = append(out, c.userTables(device.Name)...)

	// Other streams and static tables may hold the same device if they have all columns of its key.
	for _, t := range relations {
		isOtherInput := t.Kind != ddl.KindStreaming && t.Name != device.Name && !ddl.IsSystemStream(t.Name)
		hasKey := isOtherInput && !ranged
		for name := range device.Key { // unordered: all have to be there
			hasKey = hasKey && ddl.Ordinal(t.Schema, name) >= 0
		}
		if hasKey && t.Kind == ddl.KindStream {
			out = append(out, Place{"stream " + t.Name, "readings with the same key: forget them too"})
		} else if hasKey {
			out = append(out, c.remainsInStatic(t.Name)...)
		}
	}

	return append(out,
		Place{"history files", "the key; readings until a background sweep ends; messages that could not be decoded"},
		Place{"Raft log and snapshots", "the key; readings and rows until later snapshots replace them"},
		Place{"$audit", "the key or name, if it was given to retire"},
		Place{"agents", "batches in their spools, their on-board alerts and input checks, and the notes of signalbox up"},
		Place{"logs and built-in alerts", "names and single values that their messages have quoted"},
		Place{"archive, exports and backups", "everything that was written before now"}), nil
}

// remainsInStatic says what a static table with the columns of the key retains, and how to remove it.
func (c *Catalog) remainsInStatic(name string) []Place {
	tables := c.State.KeyedTables()
	i := slices.IndexFunc(tables, func(t *keyed.State) bool { return t.Name == name })
	if i < 0 {
		return []Place{{"static table " + name, "rows with the same key: load it without them"}}
	}

	remedy := "delete them with signalbox rows delete"
	if source := tables[i].Source; source != "" {
		remedy = "delete them in the source " + source
	}
	return []Place{
		{"static table " + name, "rows with the same key: " + remedy},
		{name + "$changes", "those rows, also once deleted, until newer changes displace them or the table is dropped"},
		{"history of " + name, "those rows, also once deleted, until history expires and enough other rows have changed"},
	}
}

// remainsIn says what a sink other than results.db may retain.
func remainsIn(s *sinkset.Sink, ranged bool) string {
	if s.Purger != nil && !ranged {
		return "dropped tables; alerts and older rows until a background scan ends, whose errors status shows; " +
			"the scan is skipped while another cluster writes there"
	}
	return "alerts, dropped tables, and rows that results.db no longer has; " +
		"a file or topic keeps every row, followed by its deletion"
}
