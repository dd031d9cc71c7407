package engine

import (
	"slices"

	"signalbox/internal/feature"
)

// This file decides which tables are repaired when readings come too late for them.
//
// From feature.DefaultRepairs on, every table is, unless the user has closed its rows, as for bills. A table is closed
// if it or a table below it declares allowed_lateness, or if one of its streams declares late_data 'report'. Readers are
// included because a replay for them would also count the readings that the closed table has left out. The option
// late_data 'repair' overrides all this for the readings of its stream.

// isClosed reports whether the declarations close the rows of a table.
func (c *catalog) isClosed(r *relation) bool {
	return slices.ContainsFunc(c.tablesBelow(r), func(x *relation) bool { return x.DeclaresLateness }) ||
		slices.ContainsFunc(c.streams(r.Reads, nil), func(s *relation) bool { return s.ReportsLateData })
}

// repairsByDefault reports whether a table is repaired although none of its streams asks for it.
func (c *catalog) repairsByDefault(r *relation, features feature.At) bool {
	return features.Has(feature.DefaultRepairs) && !c.isClosed(r)
}

// staysClosed reports whether a repair of the table's inputs must leave the table itself alone.
func (c *catalog) staysClosed(r *relation, features feature.At) bool {
	return features.Has(feature.DefaultRepairs) && c.isClosed(r) && c.repairingStreams(r.Reads) == nil
}

// repairingStreams lists the streams with late_data 'repair' among the named relations and their inputs. It returns nil
// if there are none.
func (c *catalog) repairingStreams(names []string) (streams []*relation) {
	for _, s := range c.streams(names, nil) {
		if s.RepairsLateData {
			streams = append(streams, s)
		}
	}
	return streams
}

// streamsRepairedFor lists the streams behind some inputs of a table whose late readings in the current entry start a
// repair of that table. It returns nil if there are none.
func (e *Engine) streamsRepairedFor(r *relation, inputs []string) []*relation {
	// A branch also replays entries from before the default changed. Their late readings stay reported.
	if e.lastIndex > e.reportedUpTo && e.cat.repairsByDefault(r, e.features()) {
		return e.cat.streams(inputs, nil)
	}
	return e.cat.repairingStreams(inputs)
}
