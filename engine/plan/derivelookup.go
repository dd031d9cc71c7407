package plan

import (
	"hash/crc32"
	"slices"
	"strconv"

	"signalbox/engine/internal/property"
	"signalbox/internal/feature"
)

// This file decides whether a join with a table counts as an expansion. That changes the IDs which later expansions
// make, also in other tables, so the answer must outlast an edit that gives the table a key or removes it.

// matches says how many rows of a table a join can find for one row.
type matches int

const (
	oneMatch matches = iota
	severalMatches
)

// listJoins gives each join of the query its place in CountedJoins.
func (d *derivation) listJoins() {
	for n := range All(d.query.Root) {
		if join, ok := n.(*Join); ok {
			d.joins = append(d.joins, join)
		}
	}
	d.result.CountedJoins = make([]bool, len(d.joins))
}

// numberMatches accounts for the IDs that a join gives to the matches of a row.
func (d *derivation) numberMatches(n *Join, rows *property.Rows, found matches) {
	i := slices.Index(d.joins, n)
	counted := found == severalMatches
	if len(d.CountedJoins) == len(d.joins) {
		// The older rules have no uncountedStep, so they must count every join with several matches.
		counted = d.CountedJoins[i] || (counted && !d.has(feature.DistinctRowIDs))
	}
	d.result.CountedJoins[i] = counted

	switch {
	case counted:
		d.expand(n, rows)
		return
	case d.has(feature.DistinctRowIDs):
		d.result.Steps[Identity(n)] = d.uncountedStep(i)
	case rows.IDs.Expanded:
		rows.IDs.Flaws |= property.RetractedByLookups
	}
	rows.IDs.LookedUp = true
}

// uncountedStep numbers a join that is no expansion, for the further matches that it finds once its table has lost the
// key. The number is negative, so no expansion has it.
func (d *derivation) uncountedStep(join int) int {
	hash := crc32.ChecksumIEEE([]byte(d.Table + " " + strconv.Itoa(join)))
	return -1 - int(hash>>1)
}
