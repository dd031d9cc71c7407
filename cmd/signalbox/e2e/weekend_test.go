package e2e

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
)

// weekendStops is how many stops each bus serves in three days, one every half hour.
const weekendStops = 3 * 48

// weekendSite runs the tables of the bus example, and has one agent for each bus.
type weekendSite struct {
	*cluster
	name    string
	devices paho.Client
	start   time.Time
	sent    uint64
}

// drive publishes the readings of some stops, bus by bus within each stop, and waits until the core has them.
func (s *weekendSite) drive(from, to int, buses ...int) {
	for stop := from; stop < to; stop++ {
		for _, bus := range buses {
			tags := fmt.Sprintf("bus_id=b%d,route=r1,vehicle_type=A1", bus)
			at := s.start.Add(time.Duration(stop)*30*time.Minute + time.Duration(bus)*time.Second).UnixNano()
			lines := fmt.Sprintf("bus,%s passengers=%di,capacity=60i,speed=%d,seq=%di %d\n", tags, (stop*7+bus)%70, stop%50, stop, at) +
				fmt.Sprintf("door,%s,trip=t%d,door=1 boarded=%di,alighted=%di,stop=%di %d", tags, stop/12, stop%31, bus, stop%12+1, at)
			await(s.t, s.devices.Publish(fmt.Sprintf("%s/b%d", s.name, bus), 1, false, lines))
			s.sent += 2
		}
	}

	eventually(s.t, "the readings of "+s.name, func(ctx context.Context) error {
		status, err := s.all.Status(ctx)
		if err == nil && status.Readings.Applied < s.sent {
			err = fmt.Errorf("%d of %d", status.Readings.Applied, s.sent)
		}
		return err
	})
}

// No option is set, and nobody runs a command.
func TestAFleetWithOutagesEndsUpEqualInCassandra(t *testing.T) {
	suite.Part(t, "cassandra")
	t.Parallel()
	cassandra := devservices.CassandraAway(t)
	cassandra.Start()
	a := &application{t: t, session: cassandraSession(t, cassandra.Host), broker: devservices.Mosquitto(t).URL}

	start := time.Now().Add(-weekendStops * 30 * time.Minute).Truncate(time.Minute)
	newSite := func(name string) *weekendSite {
		const example = "../../../deploy/bus/"
		c := newCluster(t, 1)
		c.startCores(strings.Replace(sinkConfig(a.broker, cassandra), "keyspace: "+keyspace, "keyspace: "+name, 1))
		c.apply(example+"pipeline.sql", example+"doors.sql", example+"history.sql", example+"planning.sql", example+"vehicle_types.csv")
		for bus := range 3 {
			c.agent(fmt.Sprint(name, bus), a.broker, fmt.Sprintf("mappings: [{topic: %s/b%d}]\n", name, bus))
		}
		return &weekendSite{cluster: c, name: name, devices: a.connect(), start: start}
	}

	steady := newSite("steady")
	steady.drive(0, weekendStops, 0, 1, 2)

	// Bus 1 delivers an hour of each day late. Bus 2 is away until the others have reached the present.
	disturbed := newSite("disturbed")
	for day := 0; day < weekendStops; day += 48 {
		disturbed.drive(day, day+48, 0)
		disturbed.drive(day+2, day+48, 1)
		disturbed.drive(day, day+2, 1)
	}
	counted := func(s *weekendSite, want int) {
		eventually(t, "the windows of "+s.name, func(context.Context) error {
			got := a.cql("SELECT sum(readings) AS n FROM " + s.name + ".route_load")
			if got != fmt.Sprintf("[map[n:%d]]", want) {
				return fmt.Errorf("they count %s readings, want %d", got, want)
			}
			return nil
		})
	}
	counted(disturbed, 2*weekendStops)
	disturbed.drive(0, weekendStops, 2)
	counted(disturbed, 3*weekendStops)

	for _, table := range []string{"route_load", "full_bus", "bus_count", "bus_history", "trip_load", "stop_load", "bus_load", "crowded_stops"} {
		eventually(t, "equal rows in "+table, func(context.Context) error {
			got, want := a.values("disturbed."+table), a.values("steady."+table)
			if len(want) == 0 || !slices.Equal(got, want) {
				other := slices.DeleteFunc(slices.Clone(got), func(row string) bool { return slices.Contains(want, row) })
				return fmt.Errorf("%d rows, want %d; %d differ: %.300s", len(got), len(want), len(other), fmt.Sprint(other))
			}
			return nil
		})
	}
}

// values returns the sorted rows of a table in Cassandra, without the columns that Signalbox adds.
func (a *application) values(table string) (texts []string) {
	rows, err := a.session.Query("SELECT * FROM " + table).Iter().SliceMap()
	if err != nil {
		return []string{table + ": " + err.Error()}
	}
	for _, row := range rows {
		maps.DeleteFunc(row, func(column string, _ any) bool { return strings.HasPrefix(column, "_") })
		texts = append(texts, fmt.Sprint(row))
	}
	slices.Sort(texts)
	return texts
}
