package ddl

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/plan/property"
)

// Point says how a row becomes a point of line protocol. The columns that it does not name are fields.
//
// It is the only output that depends on the Shape. A different tag would start a new series in the user's database, so
// an improved rule for shapes must leave the points of released levels as TestPoints pins them.
type Point struct {
	Time string
	Tags []string // sorted
}

// Equal reports whether two points have the same columns.
func (p Point) Equal(other Point) bool {
	return p.Time == other.Time && slices.Equal(p.Tags, other.Tags)
}

// IsField reports whether a column is neither the time nor a tag.
func (p Point) IsField(name string) bool { return name != p.Time && !slices.Contains(p.Tags, name) }

// hasPoints reports whether the columns of the table are sent as line protocol.
func (r *Relation) hasPoints() bool {
	return r.Destinations.Endpoint.Format == LineProtocol && r.Destinations.Payload == ""
}

// Point returns the layout of the table's points, or the zero value unless its columns are sent as line protocol.
func (r *Relation) Point() Point {
	if !r.hasPoints() || r.properties == nil {
		return Point{}
	}

	// A table of latest values has no time for ranges, but may have one such as max(time).
	p := Point{Time: r.shape.Time}
	if p.Time == "" {
		if i := r.chooseTime(property.Latest, slices.Clone(r.properties.Table.Shape.Columns)); i >= 0 {
			p.Time = r.Schema.Fields[i].Name
		}
	}

	if listed := r.Destinations.Endpoint.Tags; listed != "" {
		p.Tags = strings.Split(listed, ",")
	} else {
		// By default the tags are the columns of the entity and the key, except for those that repeat the time or an
		// edge of its window.
		ofTime := r.valuesOf(p.Time)
		repeatsTime := func(name string) bool { return slices.Contains(ofTime, r.valuesOf(name)[0]) }
		p.Tags = slices.DeleteFunc(slices.Concat(r.shape.Entity, r.shape.Key), repeatsTime)
	}
	slices.Sort(p.Tags)
	p.Tags = slices.Compact(p.Tags)
	return p
}

// valuesOf returns three values for each named column that exists: its own, and those of its start and end, which are 0
// unless it is a window. Columns with the same property.Value determine each other.
func (r *Relation) valuesOf(names ...string) (values []property.Value) {
	for _, name := range names {
		if i := Ordinal(r.Schema, name); i >= 0 {
			c := r.properties.Table.Shape.Columns[i]
			values = append(values, c.Value, c.Edges[0], c.Edges[1])
		}
	}
	return values
}

func (r *Relation) checkPoint() error {
	p := r.Point()
	switch {
	case p.Time == "":
		return fmt.Errorf("line protocol needs the time of each row, and %s has none: select the time of the reading, "+
			"window.start or max(time), or name a column with the option time_column", r.Name)
	case slices.Contains(p.Tags, p.Time):
		return fmt.Errorf("`%s` is the timestamp of the points: remove it from endpoint_tags", p.Time)
	case p.Time != "time" && r.Schema.Ordinal("time") >= 0:
		return fmt.Errorf("the timestamp of the points is `%s`, and InfluxDB takes no tag or field that is called time: "+
			"rename the column `time`, or make it the timestamp with the option time_column", p.Time)
	case !slices.ContainsFunc(r.Schema.Fields, func(f column.Field) bool { return p.IsField(f.Name) }):
		return errors.New("a point needs a field, and each column is its time or a tag: select a value, " +
			"or list fewer columns in the option endpoint_tags")
	}
	return nil
}

// pointIdentifiesRow reports whether no two rows can become the same point. Like the databases, it assumes that device
// and time identify a reading. For other tables without a key, it trusts endpoint_tags.
func (c *Catalog) pointIdentifiesRow(r *Relation, p Point) bool {
	table := r.properties.Table
	if len(table.Shape.Keys) > 0 {
		return table.Shape.Identifies(r.valuesOf(append([]string{p.Time}, p.Tags...)...))
	}

	if slices.ContainsFunc(r.shape.Entity, p.IsField) {
		return false
	}
	if r.Destinations.Endpoint.Tags != "" {
		return true
	}

	lacksDevice := func(x *Relation) bool {
		return x.Kind == KindStream && (len(x.Entity) == 0 || len(x.Entity) > len(r.shape.Entity))
	}
	hasOneOrigin := len(table.IDs.Origins) == 1 && table.IDs.Origins[0].Joins == 0
	isRowPerReading := r.shape.Kind == string(property.Series) && hasOneOrigin && table.IDs.Expansions == 0
	return isRowPerReading && r.shape.Period == 0 && !slices.ContainsFunc(c.Dependencies(r.Reads), lacksDevice)
}
