package clustersim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"signalbox/core/catalog"
)

// expectAgents waits until a condition over agents$status holds for these buses and no other agent, on every node.
func (s *sim) expectAgents(condition string, buses ...bus) {
	var names []string
	for _, b := range buses {
		names = append(names, b.name)
	}
	for _, n := range s.nodes {
		s.awaitAnswer(n, expectation{"SELECT agent FROM `agents$status` WHERE " + condition + " ORDER BY 1", names})
	}
}

// parking stops one bus or all for an hour, whose windows must become final without them.
func (s *sim) parking(b bus) {
	parked := pick(s, [][]bus{{b}, s.buses})
	s.drive(2, s.buses...)
	for _, b := range parked {
		s.note("%s parks", b.name)
		s.stop(b.process)
	}
	s.expectAgents("state = 'parked' AND waiting = 0", parked...)
	last := s.model.hour
	s.model.hour = last.Add(time.Hour)
	s.clock.set(s.model.hour)
	s.awaitIncomplete()
	query := fmt.Sprintf("SELECT state FROM `fleet_windows$windows` WHERE start = timestamp_seconds(%d)", last.Unix())
	s.awaitAnswer(s.nodes[0], expectation{query, []string{"final"}})
	if s.rand.IntN(2) == 0 {
		s.restartCluster()
		s.awaitHealthy()
		s.expectAgents("state = 'parked'", parked...)
	}
	for _, b := range parked {
		s.startAgent(b.agent)
	}
	s.expectAgents("state = 'parked'")
}

// rollout sends a good version and then a bad one while readings flow. One bus is in a tunnel for the first.
func (s *sim) rollout(away bus) {
	configure := func(maxBytes int) {
		const file = "agent_configs: [{name: buses, match: [bus*], linger: %dms, heartbeat: %dms, " +
			"mappings: [{topic: '#', max_bytes: %d, time: {clock: keep}}]}]"
		text, via := fmt.Sprintf(file, 20*s.rand.IntN(2), 150+len(s.trace), maxBytes), pick(s, s.nodes)
		s.note("via %s: %s", via.name, text)
		s.command("apply", func(ctx context.Context) error {
			_, err := via.client.Apply(ctx, catalog.Request{Files: []catalog.File{catalog.Text("fleet.yaml", text)}})
			return err
		})
		s.drive(2, s.buses...)
	}
	away.link.Cut()
	configure(1000)
	s.expectAgents("config = config_desired", slices.DeleteFunc(slices.Clone(s.buses), func(b bus) bool { return b == away })...)
	away.link.Restore(0)
	s.expectAgents("config = config_desired", s.buses...)
	configure(1)
	s.expectAgents("config LIKE 'buses@%' AND config_error IS NOT NULL", s.buses...)
}
