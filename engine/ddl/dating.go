package ddl

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"signalbox/engine/sql"
	"signalbox/internal/civil"
	"signalbox/internal/lists"
)

// Dating says what the timestamps of a table's rows mean. It serves to order the commands that tables send: the
// timestamps of two tables are comparable if their Dating is equal.
type Dating struct {
	Streams string // the streams that the table reads, also through other tables; sorted and comma-separated
	Column  string // the time column; empty if the rows have no time
	Unit    int64  // the unit of the column, in µs
	// Period is how long after the column's value a row's window or calendar period ends. In local time it varies with
	// the season, and Period is the longest.
	Period time.Duration
	// Wait identifies what rows wait for before they are emitted, such as a watermark. It is empty if they do not wait.
	// A row that has waited arrives after newer rows of a table that does not wait, but that does not make it stale.
	// Where the wait depends on the readings, as for lead, Wait names the table, so that only its readers can have the
	// same value.
	Wait string
	// Controls is the option controls, or "". Of two tables that differ in Wait, only the user knows whether a command of
	// one replaces those of the other. It does if both control the same thing.
	Controls string
}

// WithoutWait returns what two tables must share so that their timestamps mean the same.
func (d Dating) WithoutWait() Dating {
	d.Wait = ""
	d.Controls = ""
	return d
}

// Dating describes a table with mqtt_topic or endpoint, whose inputs are in the catalog.
func (c *Catalog) Dating(r *Relation) (d Dating) {
	if r.Destinations.MQTTTopic == "" && r.Destinations.Endpoint.Name == "" {
		return d
	}

	i := Ordinal(r.Schema, cmp.Or(r.Time, c.EventTime(r).Column))
	if i < 0 || timeUnit(r.Schema.Fields[i].Type) == 0 {
		return d
	}

	d.Column = r.Schema.Fields[i].Name
	d.Unit = timeUnit(r.Schema.Fields[i].Type)

	for _, season := range []int64{probeTime, probeTime + 153*civil.Day} { // August and January
		rows := c.coverageFrom(season, r, false)
		if value, until, rises := rows.Step(i); rises {
			d.Period = max(d.Period, (time.Duration(until-value*d.Unit) * time.Microsecond).Round(time.Second))
		}
	}

	streams := lists.Map(c.StreamsOf(r), func(name string) string { return c.Find(name).Name })
	slices.Sort(streams)
	d.Streams = strings.Join(streams, ", ")

	d.Wait = c.waitOf(r, i)
	d.Controls = r.payloadOptions.controls
	return d
}

const mqttMaxAge = "mqtt_max_age"

func readMaxAge(o sql.Option, into *time.Duration) error {
	age, ok := longDuration(o, time.Second)
	if !ok {
		return Errorf(o.ValuePos, "INVALID_OPTION",
			"%s is a duration of at least '1 second', such as '2 minutes', not '%s'", o.Key, o.Value)
	}
	*into = age
	return nil
}

// checkMaxAge refuses mqtt_max_age and endpoint_max_age on a table whose rows have no event time.
func (c *Catalog) checkMaxAge(r *Relation, written []sql.Option) error {
	i := slices.IndexFunc(written, func(o sql.Option) bool { return o.Key == mqttMaxAge || o.Key == endpointMaxAge })
	if i < 0 || c.Dating(r).Column != "" {
		return nil
	}
	return Errorf(written[i].Pos, "INVALID_OPTION", "%s needs the event time of each row, and %s has none: "+
		"select the time of the reading, or the start or end of its window", written[i].Key, r.Name)
}
