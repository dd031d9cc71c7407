package ingest

import (
	"testing"
	"time"

	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/engine"
)

func TestAResentBatchIsAcknowledgedAtOnce(t *testing.T) {
	withServer(t, func(t *testing.T, _ *instantLog, s *AgentServer) {
		x, body := join(t, s, "bus", wire.AgentFeatures(time.Second)), wire.AppendRecord(nil, &wire.Batch{})
		x.handleBatch(&wire.BatchMessage{Epoch: x.epoch, Seq: 1, First: wire.Name{Epoch: 7, Seq: 9},
			Hash: wire.HashBody(body), Size: uint32(len(body)), Payload: body})
		if x.acknowledged() != 1 || x.credit() != wire.MaxResentInFlight {
			t.Error("its Ack is withheld, or gives no extra credit")
		}
	})
}

func TestARestoredCoreOffersNoRollback(t *testing.T) {
	withServer(t, func(t *testing.T, l *instantLog, s *AgentServer) {
		s.Machine = l.machine
		lead := func(cluster string) fsm.Item { return fsm.LeaderReadyItem(fsm.LeaderReady{Cluster: cluster}) }
		for _, it := range []fsm.Item{lead("first"), fsm.RaiseItem(engine.Level), lead("restored")} {
			if _, err := s.Proposer.Submit(t.Context(), it); err != nil {
				t.Fatal(err)
			}
		}
		x, report := join(t, s, "bus", wire.AgentFeatures(0)), &wire.Report{Managed: true}
		report.Rollouts[wire.PartConfig].Effective = "newer"
		x.handleReport(report)
		if x.offered[wire.PartConfig] != nil || x.offered[wire.PartRules] == nil {
			t.Errorf("offers: %v", x.offered)
		}
	})
}
