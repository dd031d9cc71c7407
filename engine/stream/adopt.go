package stream

import (
	"signalbox/engine/agg"
	"signalbox/engine/plan"
	"signalbox/internal/lists"
)

// Saved describes an aggregate function in a saved state that an edited query takes over.
type Saved struct {
	Func agg.Func
	// Place is the index of the function in the edited query, or -1 if the edit has removed it.
	Place int
}

// Adopt makes the next Load read a state in which the aggregate n had other functions. saved lists them in their stored
// order.
func (p *Pipeline) Adopt(n *plan.Aggregate, saved []Saved) {
	for _, op := range p.ops {
		if o, ok := op.(adopting); ok {
			o.adopt(n, saved)
		}
	}
}

// adopt records the saved functions if the aggregate is the one that these calls belong to.
func (k *calls) adopt(mine bool, saved []Saved) {
	if mine {
		k.from = saved
	}
}

// savedAccs returns empty accumulators for the functions of the state that is being loaded.
func (k *calls) savedAccs() []agg.Accumulator {
	if k.from == nil {
		return k.newAccs()
	}
	return lists.Map(k.from, func(f Saved) agg.Accumulator { return f.Func.New() })
}

// copySaved copies n groups from saved, a result of savedAccs, into accs from group at on. Each function moves to its
// place in the current query.
func (k *calls) copySaved(accs []agg.Accumulator, at int, saved []agg.Accumulator, n int) error {
	for i, a := range saved {
		place := i
		if k.from != nil {
			place = k.from[i].Place
		}
		if place < 0 {
			continue
		}

		if err := agg.CopyGroups(accs[place], at, a, 0, n); err != nil {
			return err
		}
	}
	return nil
}
