package importer

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"signalbox/core/catalog"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

// maxListedValues bounds the values of a key column that are sent to the cluster. With more, any device may be affected.
const maxListedValues = 10_000

// ClosedTables names the tables whose closed rows may change. Unlike the answer of Plan, it considers only the times and
// devices of the readings that Send would add or complete. Call Compare first.
func (m *Import) ClosedTables(ctx context.Context) ([]string, error) {
	changed := changedReadings{schema: m.schema, values: map[int]map[string]bool{}}
	for _, i := range m.found.key {
		if m.schema.Fields[i].Type.Kind == column.String {
			changed.values[i] = map[string]bool{}
		}
	}

	dedup := m.newDeduplicator()
	err := m.sorted.each(func(records [][]byte) error {
		fresh, _ := dedup.missing(records)
		changed.add(fresh)
		changed.add(dedup.overlap.pairs)
		return ctx.Err()
	})
	if err != nil || changed.to == 0 {
		return nil, err
	}

	r := m.request(catalog.ImportPlan)
	r.From, r.To = changed.from, changed.to
	r.Devices = map[string][]string{}
	for i, values := range changed.values {
		r.Devices[m.schema.Fields[i].Name] = slices.Collect(maps.Keys(values))
	}
	plan, err := m.core.Import(ctx, r)
	return plan.Closed, err
}

// changedReadings summarizes the readings that an import adds or completes.
type changedReadings struct {
	schema   *column.Schema
	from, to int64 // the range of their event times, µs; 0 if there are none

	// values has their values by key column. A column is removed once it has a NULL or too many values.
	values map[int]map[string]bool
}

func (c *changedReadings) add(readings []reading) {
	for _, x := range readings {
		r := codec.NewReader(x.cells, "reading")
		for i, f := range c.schema.Fields {
			value := r.Value(f.Type)
			switch seen := c.values[i]; {
			case i == c.schema.Time:
				c.from = min(cmp.Or(c.from, value.I), value.I)
				c.to = max(c.to, value.I)
			case seen == nil:
			case value.Null || len(seen) >= maxListedValues:
				delete(c.values, i)
			default:
				seen[value.S] = true
			}
		}
	}
}
