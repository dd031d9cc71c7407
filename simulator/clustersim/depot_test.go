package clustersim

import (
	"fmt"
	"time"
)

// depotStart boots a bus twice with a wrong clock and no network. Its GPS times must stay, which the model checks, and
// a reading without a timestamp must get the time at which it arrived.
func (s *sim) depotStart(b bus) {
	const year = 365 * 24 * time.Hour
	ahead := pick(s, []time.Duration{-50 * time.Minute, 9 * time.Hour, -50 * year})
	s.note("%s starts with a clock that is %v ahead", b.name, ahead)
	s.stop(b.process)
	b.link.Cut()
	b.clock = func() time.Time { return s.clock.now().Add(ahead) }
	for range 2 {
		s.stop(b.process)
		s.bootAgent(b.agent)
		s.await(b.name+" to listen", func() error {
			if st := b.running.Status(); !st.Broker {
				return fmt.Errorf("its status is %+v", st)
			}
			return nil
		})
		s.drive(2, s.buses...)
	}
	s.model.sent++
	from := s.clock.now()
	s.writeLine(b.agent, fmt.Sprintf("ignition,device=%s n=%di\n", b.name, s.model.sent))
	const margin = 15 // seconds, as in synced
	query := fmt.Sprintf("SELECT device FROM ignition WHERE n = %d AND CAST(time AS DOUBLE) BETWEEN %d AND %d",
		s.model.sent, from.Unix()-margin, s.clock.now().Unix()+margin)
	b.link.Restore(0)
	s.awaitAnswer(s.nodes[0], expectation{query, []string{b.name}})
	s.stop(b.process)
	b.clock = nil
	s.startAgent(b.agent)
}
