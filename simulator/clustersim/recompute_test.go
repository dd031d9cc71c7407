package clustersim

import (
	"context"
	"fmt"
	"sync"
	"time"

	"signalbox/core/catalog"
)

// refresh must change nothing: no reading of the schedule comes too late.
func (s *sim) refresh() { s.prepareRefresh()() }

func (s *sim) prepareRefresh() (run func()) {
	via := pick(s, s.nodes)
	r := catalog.RefreshRequest{Table: pick(s, s.model.tables).name}
	r.From = pick(s, []string{"", s.model.since.Format(time.RFC3339)})
	s.note("refresh %s from %q via %s", r.Table, r.From, via.name)
	return func() {
		s.command("refresh", func(ctx context.Context) error {
			_, err := via.client.Refresh(ctx, r)
			return err
		})
	}
}

// twoCommands runs a new table beside a refresh or a forget. Their order does not matter to the result.
func (s *sim) twoCommands() {
	first, second := pick(s, s.nodes), pick(s, s.nodes)
	var other func()
	if device, ok := removable(s, s.model.known); ok && s.rand.IntN(2) == 0 {
		s.note("forget %s via %s", device, second.name)
		s.model.forget(device)
		other = func() { s.command("forget", func(ctx context.Context) error { return second.forget(ctx, device) }) }
	} else {
		other = s.prepareRefresh()
	}
	t := &table{name: fmt.Sprint("added", len(s.model.tables)), window: time.Hour}
	s.note("add %s via %s", t.name, first.name)
	s.model.declare(t)
	var both sync.WaitGroup
	defer both.Wait()
	both.Go(other)
	s.apply(first)
}

// changePrices bills readings by a static table. The formula changes with --from now, then the static table does.
// Forgetting a device must leave each other row its price, and the rows of the old formula alone.
func (s *sim) changePrices() {
	if s.model.hour.Sub(s.model.since) >= retention-3*time.Hour {
		s.passRetention()
	}
	bill, device := fmt.Sprint("bill", len(s.trace)), pick(s, devices[1:])
	want := expectation{query: "SELECT time, cents FROM " + bill}
	apply := func(files ...catalog.File) {
		via := pick(s, s.nodes)
		s.awaitDelivered()
		s.command("apply --from now", func(ctx context.Context) error {
			_, err := via.client.Apply(ctx, catalog.Request{From: "now", Files: files})
			return err
		})
	}
	sell := func(factor, price int) {
		apply(catalog.Text("tariff.csv", fmt.Sprintf("device,price\n%s,%d\n%s,%[2]d\n", anchor, price, device)),
			catalog.Text("bill.sql", fmt.Sprintf(`CREATE TABLE tariff (device STRING, price BIGINT);
				CREATE STREAMING TABLE %s AS SELECT time, %d * kwh * price AS cents
				FROM STREAM meter JOIN tariff USING (device)`, bill, factor)))
		s.send(s.model.hour, []string{device, anchor, device})
		for _, r := range s.model.history[len(s.model.history)-3:] {
			if r.device == anchor || factor == 1 {
				want.rows = append(want.rows, formatRow(r.at, "", factor*r.kwh*price))
			}
		}
	}
	sell(1, 30)
	s.stepClock(time.Hour)
	sell(2, 30)
	sell(2, 40)
	s.awaitDelivered()
	via := pick(s, s.nodes)
	s.note("forget %s via %s", device, via.name)
	s.model.forget(device)
	s.command("forget", func(ctx context.Context) error { return via.forget(ctx, device) })
	for _, n := range s.nodes {
		s.awaitAnswer(n, want)
		s.await("the bill on "+n.name, func() error { return s.compareResults(n.resultsPath(), []expectation{want}) })
	}
	apply(catalog.Text("drop.sql", "DROP STREAMING TABLE IF EXISTS "+bill))
}
