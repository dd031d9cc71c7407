package source

import (
	"cmp"
	"context"
	"errors"
	"sync"
)

// several combines sources, which take turns. Each group of messages comes from only one of them.
type several struct {
	list  []Source
	ready chan struct{}

	mu          sync.Mutex
	hasMessages []bool // for each source, whether it has signalled messages since its last turn
	next        int    // index of the source whose turn is next
	current     Source // the source of the group that the agent is working on
}

// Several combines sources into one.
func Several(list []Source) Source {
	if len(list) == 1 {
		return list[0]
	}
	return &several{list: list, ready: make(chan struct{}, 1), hasMessages: make([]bool, len(list))}
}

// Run implements Source. A permanent error of one source stops all of them.
func (s *several) Run(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	errs := make([]error, len(s.list))
	var wg sync.WaitGroup
	for i, src := range s.list {
		wg.Go(func() {
			errs[i] = src.Run(ctx)
			if errs[i] != nil {
				stop()
			}
		})
		wg.Go(func() { s.watch(ctx, i, src) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// watch forwards the Ready signals of source i.
func (s *several) watch(ctx context.Context, i int, src Source) {
	for {
		select {
		case <-src.Ready():
		case <-ctx.Done():
			return
		}
		s.mu.Lock()
		s.hasMessages[i] = true
		s.mu.Unlock()
		signal(s.ready)
	}
}

func (s *several) Ready() <-chan struct{} { return s.ready }

func (s *several) Take(buf []Message, limit, size int) []Message {
	s.mu.Lock()
	defer s.mu.Unlock()

	for range s.list {
		i := s.next
		s.next = (i + 1) % len(s.list)
		if !s.hasMessages[i] {
			continue
		}

		s.hasMessages[i] = false // The source signals again if it has more.
		had := len(buf)
		buf = s.list[i].Take(buf, limit, size)
		if len(buf) > had {
			s.current = s.list[i]
			for j := had; j < len(buf); j++ {
				buf[j].Origin = i
			}
			signal(s.ready) // Other sources may have messages too.
			return buf
		}
	}
	return buf
}

func (s *several) Return(msgs []Message)               { s.current.Return(msgs) }
func (s *several) Positions(msgs []Message) []Position { return s.current.Positions(msgs) }
func (s *several) Ack(msgs []Message)                  { s.current.Ack(msgs) }

// Progress implements Reporter.
func (s *several) Progress() (out []Progress) {
	for i, src := range s.list {
		for _, p := range ProgressOf(src) {
			p.Origin = i
			out = append(out, p)
		}
	}
	return out
}

// Status sums the counts of the sources. Connected is true only if all of them are connected.
func (s *several) Status() Status {
	out := Status{Connected: true}
	for _, src := range s.list {
		one := src.Status()
		out.Connected = out.Connected && one.Connected
		out.NoBroker = cmp.Or(out.NoBroker, one.NoBroker)
		out.Received += one.Received
		out.Waiting += one.Waiting
		out.Repeated += one.Repeated
		out.NotReady = append(out.NotReady, one.NotReady...)
		out.Warnings = append(out.Warnings, one.Warnings...)
	}
	return out
}
