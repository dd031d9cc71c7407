package clustersim

import (
	"context"
	"fmt"
	"math"
	"slices"

	"signalbox/core/api"
	"signalbox/core/catalog"
)

const (
	threshold  = 6
	alertTable = `CREATE STREAMING TABLE gps_now AS
SELECT device, max(time) AS time, max_by(n, time) AS n FROM STREAM gps GROUP BY device`
	alertRules = `groups: [{name: fleet, rules: [
  {alert: OnStream, from: gps, by: [device], expr: n >= %[1]d},
  {alert: OnLatest, from: gps_now, by: [device], expr: n >= %[1]d}]}]`
)

func (s *sim) declareAlerts() {
	files := []catalog.File{
		catalog.Text("alerts.sql", alertTable), catalog.Text("alerts.yaml", fmt.Sprintf(alertRules, threshold))}
	s.command("apply", func(ctx context.Context) error {
		_, err := s.nodes[0].client.Apply(ctx, catalog.Request{Files: files})
		return err
	})
}

// failoverInTunnel kills the leader while a backlog arrives.
func (s *sim) failoverInTunnel(b bus) {
	s.slowLink(b)
	for _, n := range s.nodes {
		leads := func(x api.NodeStatus) bool { return x.ID == n.name && x.Role == "leader" }
		if st, err := s.status(n); err == nil && slices.ContainsFunc(st.Nodes, leads) {
			s.note("the leader %s is killed", n.name)
			s.kill(n)
			s.drive(2, s.buses...)
			s.startNodes(n)
			break
		}
	}
	s.awaitHealthy()
}

// span is an incident or an episode, in ms: from its first reading to the one that cleared it.
type span struct{ from, to int64 }

// incidents are the runs of readings at or above the threshold.
func (j *journey) incidents() (list []span) {
	open := false
	for _, r := range j.gps {
		high := r.kwh >= threshold
		if high && !open {
			list = append(list, span{r.at.UnixMilli(), math.MaxInt64})
		} else if open && !high {
			list[len(list)-1].to = r.at.UnixMilli()
		}
		open = high
	}
	return list
}

func (s *sim) verifyAlerts(n *node) {
	const query = "SELECT unix_millis(started), coalesce(unix_millis(ended), %d) FROM alerts_episodes " +
		"WHERE rule = '%s' AND labels['device'] = '%s' ORDER BY 1"
	for _, b := range s.buses {
		for _, rule := range []string{"OnStream", "OnLatest"} {
			s.await(fmt.Sprintf("the episodes of %s for %s on %s", rule, b.name, n.name), func() error {
				rows, _, err := s.query(n, fmt.Sprintf(query, int64(math.MaxInt64), rule, b.name))
				if err != nil {
					return err
				}
				episodes := make([]span, len(rows))
				for i, row := range rows {
					_, err := fmt.Sscan(row, &episodes[i].from, &episodes[i].to)
					s.must(err)
				}
				return b.journey.compareEpisodes(episodes)
			})
		}
	}
}

// compareEpisodes requires that a reading lies in an episode exactly if it is part of an incident, and that every
// episode starts in one. The episode of a bus that has been silent for an hour ends with its last reading.
func (j *journey) compareEpisodes(episodes []span) error {
	incidents := j.incidents()
	within := func(list []span, at int64) bool {
		return slices.ContainsFunc(list, func(x span) bool { return x.from == at || x.from < at && at < x.to })
	}
	var times []int64
	for _, r := range j.gps {
		times = append(times, r.at.UnixMilli())
	}
	for _, e := range episodes {
		times = append(times, e.from)
	}
	for _, at := range times {
		high := within(incidents, at)
		last := high && slices.ContainsFunc(episodes, func(x span) bool { return x.to == at })
		if within(episodes, at) != high && !last {
			return fmt.Errorf("they differ at %d\nepisodes:  %v\nincidents: %v", at, episodes, incidents)
		}
	}
	return nil
}
