package history

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/engine/ddl"
	"signalbox/internal/condition"
	"signalbox/internal/wording"
)

// loss accumulates the readings that this process has lost for one kind of reason, for messages to the operator.
type loss struct {
	// found is when the latest loss was noticed.
	found time.Time
	// from and to bound the log times at which the readings had arrived, in µs. from is 0 if it is unknown.
	from, to int64
	readings int
	streams  []string
}

// add extends the loss by a range of arrival times. It starts afresh if the previous loss is too old to be listed.
func (l *loss) add(from, to int64) {
	if time.Since(l.found) > condition.ListedFor {
		*l = loss{from: from}
	}
	l.found = time.Now()
	l.from = min(l.from, from)
	l.to = max(l.to, to)
}

func (l *loss) addStream(name string) {
	if i, known := slices.BinarySearch(l.streams, name); !known && !ddl.IsSystemStream(name) {
		l.streams = slices.Insert(l.streams, i, name)
	}
}

func (l *loss) String() string {
	what := "readings"
	if l.readings > 0 {
		what = fmt.Sprintf("at least %d readings", l.readings)
	}
	if l.streams != nil {
		what += " of " + wording.Few(l.streams, 5)
	}

	to := condition.Time(time.UnixMicro(l.to))
	if l.from == 0 {
		return what + ", received up to " + to
	}
	return what + ", received from " + condition.Time(time.UnixMicro(l.from)) + " to " + to
}

// maxDamagedHeads limits Store.damagedHeads.
const maxDamagedHeads = 1000

// describeLoss adds what is known about an absence to l. If neither the absence nor the heads of damaged blocks name
// its streams, those of the neighbouring blocks are assumed. The caller holds s.mu.
func (s *Store) describeLoss(l *loss, a *absence) {
	// Collect the neighbouring blocks. The loss begins when the block before the absence ends.
	v := s.view()
	from := int64(0)
	var heads []*head
	for i := max(0, v.search(a.After)-1); i < min(v.len(), v.search(a.UpTo)+1); i++ {
		h := &v.at(i).head
		heads = append(heads, h)
		if h.last <= a.After {
			from = h.to
		}
	}
	l.add(from, a.arrived)

	damaged := slices.DeleteFunc(slices.Clone(s.damagedHeads), func(h *head) bool { return !a.contains(h.covers()) })
	if len(damaged) > 0 || len(a.streams) > 0 {
		heads = damaged
	}

	// Only the readings of damaged blocks are counted. Neighbouring blocks merely supply the names of streams.
	count := 0
	for _, h := range heads {
		for _, x := range h.streams {
			l.addStream(x.Stream)
			if len(damaged) > 0 && !ddl.IsSystemStream(x.Stream) {
				count += x.Readings
			}
		}
	}
	for _, h := range a.streams {
		l.addStream(h.stream)
	}
	l.readings += max(count, a.readings)
}

// noteShortened records the readings of a file that the quota drops before their retention ends.
func (s *Store) noteShortened(seg *segment, now int64) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, x := range seg.blocks {
		for _, span := range x.head.streams {
			keep := cmp.Or(s.policy.Load().streams[strings.ToLower(span.Stream)], s.opt.Keep)
			if now-x.head.to < keep.Microseconds() && !ddl.IsSystemStream(span.Stream) {
				s.shortened.add(x.head.from, x.head.to)
				s.shortened.addStream(span.Stream)
				s.shortened.readings += span.Readings
			}
		}
	}
}

// Conditions returns the current problems of the store. A loss is reported until retention would have dropped its
// readings anyway. now is the log time in µs.
func (s *Store) Conditions(node string, now int64) (list []condition.Condition) {
	s.mu.Lock()
	defer s.mu.Unlock()

	add := func(code condition.Code, at time.Time, format string, args ...any) {
		list = append(list, condition.New(code, "", "History on %s %s", node, fmt.Sprintf(format, args...)).At(at))
	}

	if holes := s.view().holes; len(holes) > 0 {
		var missing loss
		s.describeLoss(&missing, &absence{Gap: holes[0].Gap, arrived: min(holes[0].arrived, now)})
		add(condition.HistoryIncomplete, time.Time{}, "is incomplete: it lacks %s. Backfills, and queries that need them, "+
			"fail there until they are repaired from another node. If a node is down, start it or remove it from the cluster",
			&missing)
	}

	if s.failure != nil {
		add(condition.HistoryUnwritable, time.Time{}, "cannot be written, and %d readings wait in memory: %v",
			s.pendingReadings(), s.failure)
	}

	if l := s.manifest.lost; l.Entries > 0 && now-l.Until < s.opt.Keep.Microseconds() {
		lost := s.lost
		if lost.found.IsZero() { // the loss happened before this process started
			for i := range s.manifest.absent {
				if a := &s.manifest.absent[i]; a.lost {
					s.describeLoss(&lost, a)
				}
			}
			lost.to = l.Until
			lost.readings = l.Readings
		}
		add(condition.HistoryLost, s.lost.found, "has lost %s: %s", &lost, l.Reason)
	}

	if l := &s.shortened; l.readings > 0 {
		add(condition.HistoryShortened, l.found, "has reached its quota, and deleted %s, before their retention ended", l)
	}
	return list
}
