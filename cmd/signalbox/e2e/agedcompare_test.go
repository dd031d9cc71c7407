package e2e

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gocql/gocql"
)

// agedDifference is a way in which an upgraded site differs from its twin on purpose. It must occur in all its places.
type agedDifference struct {
	why    string
	places []string
	below  int // if set, only sites from below this feature level have the difference
	// undo turns the lines of the upgraded site into those of the twin.
	undo func(lines []string) []string
}

var agedDifferences = []agedDifference{
	{
		why:    "A reading that is three days late is repaired. The twin only reports it.",
		places: []string{"route_load", "hours", "Cassandra route_load", "Cassandra hours"},
		undo:   withoutOne("night"),
	},
	{
		why:    "The same reading is repaired in the daily totals.",
		places: []string{"days", "Cassandra days"},
		undo:   withoutOne("t2"),
	},
	{
		why:    "Daily totals no longer expire, and the upgrade rewrites those in Cassandra.",
		places: []string{"TTL of days"},
		undo:   replacing("never expires", "expires"),
	},
	{
		why:    "An incident in the backlog of the offline bus notifies as late. The twin only records it.",
		places: []string{"notifications"},
		undo:   withoutOne("bus:t1 group:fleet late:true"),
	},
	{
		why:    "The branches of a UNION ALL shared their row IDs, so the twin has only the second. The upgrade recomputes the table.",
		places: []string{"figures", "Cassandra figures"},
		below:  9,
		undo:   withoutFirstBranch,
	},
}

// withoutOne removes the first line that contains a text.
func withoutOne(text string) func([]string) []string {
	return func(lines []string) []string {
		if i := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, text) }); i >= 0 {
			return slices.Delete(lines, i, i+1)
		}
		return lines
	}
}

func replacing(pairs ...string) func([]string) []string {
	replacer := strings.NewReplacer(pairs...)
	return func(lines []string) []string {
		for i, line := range lines {
			lines[i] = replacer.Replace(line)
		}
		return lines
	}
}

// withoutFirstBranch removes the rows of figures that come from its first branch, if they are half of all.
func withoutFirstBranch(lines []string) []string {
	second := slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return strings.Contains(line, "on board") })
	if 2*len(second) != len(lines) {
		return lines
	}
	return second
}

// agedPlace is somewhere that a site's output can be seen. Its lines do not depend on timing, and are in any order.
type agedPlace struct {
	name string
	node string // if the place is on one node
	read func(context.Context, *agedSite) ([]string, error)
}

// compare waits until each place of the upgraded site equals that of the twin, apart from agedDifferences.
func (p *agedPair) compare(session *gocql.Session) {
	for _, s := range p.sites() {
		s.awaitTrue(fmt.Sprintf("SELECT count(*) = %d FROM readings", p.counted))
		eventually(p.t, "all nodes at one index", s.agree)
		eventually(p.t, "all sinks to take everything", s.settled)
	}

	var compared []string
	for _, place := range p.places(session) {
		lines := 0
		eventually(p.t, "the twin's "+place.name+place.node, func(context.Context) (err error) {
			lines, err = p.compareIn(p.t.Context(), place) // a large table takes longer than an attempt may
			return err
		})
		compared = append(compared, fmt.Sprintf("%s%s %d", place.name, place.node, lines))
	}
	expectPages(p.t, p.upgraded.all, "SiteOffline")

	p.logf("equal: %s", strings.Join(compared, ", "))
	p.logf("repeated: %v", p.upgraded.inbox.repeats())
	for _, s := range p.sites() {
		for _, d := range s.inbox.to("timing") {
			p.logf("not compared, because a busy machine can cause it: %s got %s", s.keyspace, d.text)
		}
	}
}

// compareIn compares one place, and returns the twin's number of lines.
func (p *agedPair) compareIn(ctx context.Context, place agedPlace) (int, error) {
	want, err := place.read(ctx, p.twin)
	if err != nil || len(want) == 0 {
		return 0, fmt.Errorf("the twin has nothing: %v", err)
	}
	got, err := place.read(ctx, p.upgraded)
	if err != nil {
		return 0, err
	}

	for _, d := range agedDifferences {
		if !slices.Contains(d.places, place.name) || (d.below > 0 && p.upgraded.from.level >= d.below) {
			continue
		}
		undone := d.undo(slices.Clone(got))
		if slices.Equal(undone, got) {
			return 0, fmt.Errorf("an expected difference is missing: %s", d.why)
		}
		got = undone
	}

	slices.Sort(got)
	slices.Sort(want)
	if d := difference(got, want); d != "" {
		return 0, fmt.Errorf("the upgraded site has %s", d)
	}
	return len(want), nil
}

// places lists what is compared. The deliveries are last, so that unwanted ones have had the most time to arrive.
func (p *agedPair) places(session *gocql.Session) (places []agedPlace) {
	inCassandra := []string{"crowded", "route_load", "hours", "days", "figures", "bus_now", "doors"}
	tables := append([]string{"readings"}, inCassandra...)
	if p.twin.hasOutputs() {
		tables = append(tables, "lights", "signs", "door_events")
	}
	for node := range coreNodes {
		for _, table := range tables {
			places = append(places, tableOnNode(table, node))
		}
		for _, table := range []string{"alerts", "alerts_history", "alerts_episodes"} {
			places = append(places, alertsOnNode(table, node))
		}
	}

	for _, table := range append(inCassandra, "alerts", "alerts_history") {
		places = append(places, tableInCassandra(session, table))
	}
	places = append(places, expiryInCassandra(session, "hours"), expiryInCassandra(session, "days"))

	if p.twin.hasOutputs() {
		places = append(places, p.delivered("endpoint", "endpoint"), p.delivered("commands", "cmnd/"), commandOrder())
	}
	return append(places, p.delivered("topic of doors", "signalbox/table/doors"), p.delivered("notifications", "hook/"), inAlertmanager())
}

// queryNode returns all rows of a table as a node has them. The twin answers with its only node.
func (s *agedSite) queryNode(ctx context.Context, node int, table, format string) ([]string, error) {
	answer, err := s.one[node%len(s.one)].QueryText(ctx, "SELECT * FROM "+table, format)
	if err != nil {
		return nil, err
	}
	return slices.Collect(strings.Lines(string(answer.Text))), nil
}

func tableOnNode(table string, node int) agedPlace {
	return agedPlace{table, fmt.Sprint(" on core", node+1), func(ctx context.Context, s *agedSite) ([]string, error) {
		lines, err := s.queryNode(ctx, node, table, "csv")
		return lines[min(1, len(lines)):], err // without the header
	}}
}

func alertsOnNode(table string, node int) agedPlace {
	return agedPlace{table, fmt.Sprint(" on core", node+1), func(ctx context.Context, s *agedSite) ([]string, error) {
		rows, err := s.queryNode(ctx, node, table, "jsonl")
		if err != nil {
			return nil, err
		}
		return stableLines(rows...)
	}}
}

func tableInCassandra(session *gocql.Session, table string) agedPlace {
	return agedPlace{name: "Cassandra " + table, read: func(ctx context.Context, s *agedSite) ([]string, error) {
		var rows []string
		iter := session.Query("SELECT JSON * FROM " + s.keyspace + "." + table).WithContext(ctx).Iter()
		for row := ""; iter.Scan(&row); {
			rows = append(rows, row)
		}
		if err := iter.Close(); err != nil {
			return nil, err
		}
		return stableLines(rows...)
	}}
}

// expiryInCassandra says whether there are rows with a TTL, and rows without one.
func expiryInCassandra(session *gocql.Session, table string) agedPlace {
	return agedPlace{name: "TTL of " + table, read: func(ctx context.Context, s *agedSite) ([]string, error) {
		kinds := map[string]bool{}
		iter := session.Query("SELECT ttl(readings) FROM " + s.keyspace + "." + table).WithContext(ctx).Iter()
		for ttl := 0; iter.Scan(&ttl); {
			if ttl > 0 {
				kinds["expires"] = true
			} else {
				kinds["never expires"] = true
			}
		}
		return slices.Collect(maps.Keys(kinds)), iter.Close()
	}}
}

// stableLines prints JSON rows without what depends on timing or on a node's clock.
func stableLines(jsonRows ...string) (lines []string, err error) {
	rows, err := storedRows("[" + strings.Join(jsonRows, ",") + "]")
	for _, row := range rows {
		rule, _ := row["rule"].(string)
		if slices.Contains(timingAlerts, rule) {
			continue
		}

		byClock := []string{"silenced", "acknowledged_at", "duration_seconds"}
		if rule == "SiteOffline" {
			byClock = append(byClock, "at", "at_us", "episode", "episode_us", "since", "since_us", "started", "fired", "ended", "_bucket")
		}
		for _, column := range byClock {
			if row[column] != nil {
				row[column] = "set"
			}
		}
		lines = append(lines, fmt.Sprint(row))
	}
	return lines, err
}

// delivered has what was sent to the destinations with a prefix. A failover may repeat a recent delivery, so a repeat
// gets a line only if the upgrade has caused it for something that was delivered long before.
func (p *agedPair) delivered(name, prefix string) agedPlace {
	return agedPlace{name: name, read: func(_ context.Context, s *agedSite) (lines []string, err error) {
		for _, d := range s.inbox.to(prefix) {
			switch {
			case !d.isRepeat():
				lines = append(lines, d.to+" "+d.text)
			case d.first.Before(p.agedAt) && d.at.After(p.upgradedAt):
				lines = append(lines, d.to+" again: "+d.text)
			}
		}
		return lines, nil
	}}
}

// commandOrder has the order in which each topic got new commands, and the command that it got last.
func commandOrder() agedPlace {
	return agedPlace{name: "order of commands", read: func(_ context.Context, s *agedSite) (lines []string, err error) {
		order := map[string][]string{}
		last := map[string]string{}
		for _, d := range s.inbox.to("cmnd/") {
			last[d.to] = d.text
			if !d.isRepeat() {
				order[d.to] = append(order[d.to], d.text)
			}
		}
		for topic, commands := range order {
			lines = append(lines, fmt.Sprintf("%s %q, last %s", topic, commands, last[topic]))
		}
		return lines, nil
	}}
}

// inAlertmanager has each set of labels once, because Alertmanager is sent its alerts again every minute.
func inAlertmanager() agedPlace {
	return agedPlace{name: "Alertmanager", read: func(_ context.Context, s *agedSite) (lines []string, err error) {
		for _, d := range s.inbox.to("alertmanager") {
			if !d.isRepeat() {
				lines = append(lines, d.text)
			}
		}
		return lines, nil
	}}
}
