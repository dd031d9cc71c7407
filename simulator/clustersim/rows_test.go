package clustersim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"signalbox/core/api"
	"signalbox/core/catalog"
)

// changeRows bills readings by an editable table, whose rows change between the readings and while the leader fails.
// A refresh must then give the live results again. The table stays, so its history meets the other operations.
func (s *sim) changeRows() {
	if s.model.hour.Sub(s.model.since) >= retention-3*time.Hour {
		s.passRetention()
	}
	s.awaitDelivered()
	charges, billed := fmt.Sprint("charges", len(s.trace)), []string{anchor, pick(s, devices[1:])}

	// The table selects only the readings that follow.
	begin, end := s.model.hour.Add(-time.Second), s.model.hour.Add(importOffset)
	for _, r := range s.model.history {
		if r.at.After(begin) && r.at.Before(end) {
			begin = r.at
		}
	}
	s.applyScript(fmt.Sprintf(`CREATE TABLE rates (device STRING, price BIGINT) OPTIONS (key 'device', editable 'true');
		CREATE STREAMING TABLE %s AS SELECT time, kwh * price AS cents FROM STREAM meter JOIN rates USING (device)
		WHERE time > TIMESTAMP '%s' AND time < TIMESTAMP '%s'`,
		charges, begin.UTC().Format(time.RFC3339Nano), end.UTC().Format(time.RFC3339Nano)))

	want := expectation{query: "SELECT time, cents FROM " + charges}
	sell := func(meanwhile func(), via *node) {
		prices := map[string]int{billed[0]: 1 + s.rand.IntN(50), billed[1]: s.rand.IntN(3)}
		var editing sync.WaitGroup
		editing.Go(func() { s.setRates(via, prices) })
		meanwhile()
		editing.Wait()
		s.note("rates %v via %s", prices, via.name)
		s.send(s.model.hour, billed)
		for _, r := range s.model.history[len(s.model.history)-len(billed):] {
			if prices[r.device] > 0 {
				want.rows = append(want.rows, formatRow(r.at, "", r.kwh*prices[r.device]))
			}
		}
		s.awaitDelivered()
	}
	sell(func() {}, pick(s, s.nodes))
	failing := s.leader()
	survivor := s.nodes[(slices.Index(s.nodes, failing)+1+s.rand.IntN(2))%len(s.nodes)]
	takeDown := pick(s, []func(*node){s.kill, s.wipe})
	s.note("the leader %s goes down", failing.name)
	sell(func() { takeDown(failing) }, survivor)
	sell(func() { s.startNodes(failing) }, survivor)
	s.awaitHealthy()
	sell(func() {}, pick(s, s.nodes))
	s.awaitEverywhere(want)
	for _, via := range []*node{failing, survivor} {
		s.command("refresh", func(ctx context.Context) error {
			_, err := via.client.Refresh(ctx, catalog.RefreshRequest{Table: charges})
			return err
		})
		s.verifyAnswer(via, 0, want)
	}
	s.awaitEverywhere(want)
	s.applyScript("DROP STREAMING TABLE IF EXISTS " + charges)
}

// setRates deletes the row of a device whose price is 0.
func (s *sim) setRates(via *node, prices map[string]int) {
	for device, price := range prices {
		edit := api.RowEdit{Table: "rates", Key: map[string]json.RawMessage{"device": fmt.Appendf(nil, "%q", device)},
			Overwrite: true, Delete: price == 0}
		if price > 0 {
			edit.Set = map[string]json.RawMessage{"price": fmt.Append(nil, price)}
		}
		s.command("edit", func(ctx context.Context) error {
			_, err := via.client.EditRow(ctx, edit)
			return err
		})
	}
}

func (s *sim) applyScript(sql string) {
	via := pick(s, s.nodes)
	s.command("apply", func(ctx context.Context) error {
		_, err := via.client.Apply(ctx, catalog.Request{Files: []catalog.File{catalog.Text("script.sql", sql)}})
		return err
	})
}

func (s *sim) awaitEverywhere(want expectation) {
	for _, n := range s.nodes {
		s.awaitAnswer(n, want)
		s.await("results.db of "+n.name, func() error { return s.compareResults(n.resultsPath(), []expectation{want}) })
	}
}

func (s *sim) leader() (leader *node) {
	s.await("a leader", func() error {
		for _, n := range s.nodes {
			leads := func(x api.NodeStatus) bool { return x.ID == n.name && x.Role == "leader" }
			if st, err := s.status(n); err == nil && slices.ContainsFunc(st.Nodes, leads) {
				leader = n
				return nil
			}
		}
		return errors.New("no node leads")
	})
	return leader
}
