package fsm

import (
	"errors"
	"fmt"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/internal/lists"
)

// applyItem executes one item. poison says that the entry has crashed the process before (see checkCrashes). Then
// batches are rejected, and every other item except ItemLeaderReady is refused.
func (m *Machine) applyItem(it Item, poison bool) Result {
	s := m.st
	if poison && it.Kind == ItemRows {
		s.setAsideRows(it.Data)
	}
	if poison && it.Kind != ItemBatch && it.Kind != ItemLeaderReady {
		return refuse(errors.New("entry set aside: it ended the node twice"))
	}

	var err error
	switch it.Kind {
	case ItemBatch:
		return m.applyBatch(it.Data, poison)
	case ItemHeartbeat:
		return s.heartbeat(it.Data)
	case ItemGrant:
		return s.applyHello(it.Data)
	case ItemLeaderReady:
		err = s.applyLeaderReady(it.Data)
		m.captureDesired()
	case ItemTick:
		m.compareChain(it.Data)
	case ItemRaise:
		err = m.raiseItem(it.Data)
	case ItemLimits:
		err = m.limitsItem(it.Data)
	case ItemUnsent:
		err = s.changeUnsent(it.Data)
	case ItemRetire:
		return s.retireAgent(it.Data)
	case ItemPark:
		return s.parkAgent(string(it.Data))
	case ItemPass, ItemRevoke:
		err = m.applyPass(it.Data, it.Kind)
	case ItemAlertAction:
		return s.alertAction(it.Data)
	case ItemHealth:
		err = m.applyHealth(it.Data, engine.HealthSchema)
	case ItemFleetHealth:
		err = m.applyHealth(it.Data, fleetHealthSchema)
	case ItemFactsHealth:
		err = m.applyHealth(it.Data, factsHealthSchema)
	case ItemQueryHealth:
		err = m.applyHealth(it.Data, queryHealthSchema)
	case ItemConditions:
		err = m.applyHealth(it.Data, ConditionsSchema)
	case ItemAgentConditions:
		err = s.setConditions(it.Data)
	case ItemFacts:
		return s.agentFacts(it.Data)
	case ItemReport:
		return s.agentReport(it.Data)
	case ItemSinkAck:
		var a SinkAck
		if err = wire.ReadRecord(it.Data, "sink-ack item", &a); err == nil {
			m.sinkAck(a)
		}
	case ItemGap:
		err = s.gapStep(it.Data)
	case ItemChunk:
		err = m.applyChunk(it.Data)
	case ItemForget:
		err = m.forget(it.Data)
	case ItemTombstone:
		err = m.applyTombstone(it.Data)
	case ItemRefresh:
		err = m.refresh(it.Data)
	case ItemImport:
		err = m.importStep(it.Data)
	case ItemArchive:
		err = s.moveArchive(it.Data)
	case ItemJob:
		err = m.jobStep(it.Data)
	case ItemRetireDevice:
		return m.retireDevice(it.Data)
	case ItemMark:
		s.jobs.Mark(it.Data)
	case ItemPrepare:
		err = m.announce(it.Data)
	case ItemRows:
		err = m.changeRows(it.Data)
	case ItemKnownKeys:
		err = s.addKnownKeys(it.Data)
	case ItemChange:
		err = m.applyChange(it.Data)
	default:
		err = fmt.Errorf("item kind %d is not known to this program", it.Kind)
	}

	if err != nil {
		return refuse(err)
	}
	return Result{Verdict: Applied}
}

func (m *Machine) raiseItem(data []byte) error {
	level := 0
	err := wire.ReadRecord(data, "raise item", wire.RecordFunc(func(f *wire.Fields) { wire.Uint(f, &level) }))
	if err := errors.Join(err, engine.Known(level)); err != nil {
		return err
	}

	m.raise(level)
	for a := range m.st.tracker.View(m.st.now()).Agents() { // connected agents do not send another Hello
		m.st.engine.WatchAgent(a.Name, m.st.tick)
	}
	m.captureDesired()
	return nil
}

// applyLeaderReady records what a new leader announces about itself, the cluster and the sinks.
func (s *state) applyLeaderReady(d []byte) error {
	var l LeaderReady
	if err := wire.ReadRecord(d, "leader-ready item", &l); err != nil {
		return err
	}
	s.leader = l.Node
	s.beginGeneration(l.Cluster)
	s.outbox.Register(l.Sinks)
	s.page = l.Page
	s.engine.SetExternalURL(l.Page)
	return nil
}

// sinkAck advances the cursors of sinks, and adds the rows that they have refused to $rejected.
func (m *Machine) sinkAck(a SinkAck) {
	for _, c := range a.Cursors {
		m.st.outbox.Ack(c.Name, c.UpTo)
	}
	for _, r := range a.Reports {
		m.st.outbox.Report(r)
	}

	if len(a.Refused) == 0 {
		return
	}
	m.st.counts.SinkRefused += uint64(len(a.Refused))
	m.reject(lists.Map(a.Refused, func(f SinkRefusal) rejection {
		return rejection{time: f.Time, stream: f.Table, topic: f.Sink, reason: "sink", detail: f.Detail, payload: f.Row}
	}))
}
