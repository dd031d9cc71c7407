package plan

import (
	"hash/crc32"
	"slices"
	"strconv"

	"signalbox/engine/plan/property"
	"signalbox/internal/feature"
)

// This file decides whether a join with a table counts as an expansion, which is an operator that can turn one row into
// several. The decision changes the row IDs that later expansions make, also in other tables. It must therefore stay
// the same when an edit gives the joined table a key or removes it.

// matches says how many rows of a table a join can find for one row.
type matches int

const (
	oneMatch matches = iota
	severalMatches
)

// listJoins assigns each join of the query its index in CountedJoins.
func (d *derivation) listJoins() {
	for n := range All(d.query.Root) {
		if join, ok := n.(*Join); ok {
			d.joins = append(d.joins, join)
		}
	}
	d.result.CountedJoins = make([]bool, len(d.joins))
}

// numberMatches records how a join assigns IDs to the matches of a row.
func (d *derivation) numberMatches(n *Join, rows *property.Rows, found matches) {
	i := slices.Index(d.joins, n)
	counted := found == severalMatches
	if len(d.CountedJoins) == len(d.joins) {
		// Keep the decision of the previous derivation. The rules before DistinctRowIDs have no uncountedStep, so they
		// must also count every join with several matches.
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

// uncountedStep returns the step number of a join that is not an expansion. The join needs it for the additional
// matches that it finds if its table loses the key. The number is negative, so no expansion has the same.
func (d *derivation) uncountedStep(join int) int {
	hash := crc32.ChecksumIEEE([]byte(d.Table + " " + strconv.Itoa(join)))
	return -1 - int(hash>>1)
}
