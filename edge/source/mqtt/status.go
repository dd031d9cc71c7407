package mqtt

import (
	"cmp"
	"fmt"

	"signalbox/edge/source"
)

// Status implements source.Source.
func (s *Source) Status() source.Status {
	st := s.Stats()
	out := source.Status{Name: "mqtt", Connected: st.Connected, Received: st.Received, Waiting: st.Queued, Repeated: st.Redelivered}
	if st.Overflow > 0 {
		out.Lost = map[string]uint64{"qos_0": st.Overflow}
	}

	bad := func(format string, args ...any) { out.NotReady = append(out.NotReady, fmt.Sprintf(format, args...)) }
	switch {
	case !st.Connected:
		out.NoBroker = "no broker: " + cmp.Or(st.LastError, "not connected yet")
		bad("%s", out.NoBroker)
	case st.Fought():
		bad("the broker ended the last %d connections soon after they were made: does another client use the id %q? %s",
			st.Fights, st.ClientID, proxyHint)
	}

	if st.Fights >= minFights && st.Period > 0 {
		out.Warnings = append(out.Warnings, fmt.Sprintf("each connection to the broker ends after about %s, which delays "+
			"messages. %s, or raise its timeout. Otherwise check that no other client uses the id %q",
			st.Period, proxyHint, st.ClientID))
	}

	if len(st.Refused) > 0 {
		bad("%v", Refused(st.Refused))
	}
	if st.Forgotten {
		out.Warnings = append(out.Warnings, fmt.Sprintf(
			"messages come on more than %d topics: retained ones on the later topics count again after each new connection, unless the query says DEDUP BY",
			maxTopics))
	}
	return out
}
