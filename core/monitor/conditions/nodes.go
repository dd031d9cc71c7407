package conditions

import (
	"time"

	"signalbox/core/api"
	"signalbox/core/fsm"
	"signalbox/internal/condition"
)

// The thresholds are those of the alerts DiskFilling and CertificateEnds.
const (
	lowDiskPercent    = 10
	diskFullWithin    = 24 * time.Hour
	certificateWithin = 14 * 24 * time.Hour
)

// Health is what a node knows of itself and the other members.
type Health struct {
	Node    string
	Leads   bool
	Members []api.NodeStatus
	Fault   string            // why the node has halted; empty while it runs
	Backup  *api.BackupStatus // may be nil
	SetBack string            // how the cluster's clock was set back; empty if it was not
}

// Conditions reports the health problems of this node, and the members that it cannot reach.
func (h Health) Conditions() (list []condition.Condition) {
	add := func(code condition.Code, node, what string) {
		list = append(list, condition.New(code, "node "+node, "The node %s %s", node, what))
	}
	within := func(stamp string, d time.Duration) bool {
		at, err := time.Parse(time.RFC3339, stamp)
		return err == nil && time.Until(at) < d
	}

	for _, x := range h.Members {
		if x.Reachable != nil && !*x.Reachable {
			add(condition.NodeUnhealthy, x.ID, "is unreachable from "+h.Node)
		}
		if !x.Self {
			continue
		}

		if d := x.Disk; d != nil && (100*d.Free < lowDiskPercent*d.Size || within(d.Full, diskFullWithin)) {
			add(condition.NodeUnhealthy, x.ID, "is running out of disk space in "+d.Folder)
		}
		if within(x.CertificateEnds, certificateWithin) {
			add(condition.NodeUnhealthy, x.ID, "has a certificate that expires at "+x.CertificateEnds)
		}
		if x.Clock != "" {
			add(condition.ClockWrong, x.ID, "has a clock that is "+x.Clock)
		}
	}

	if h.Fault != "" {
		add(condition.NodeUnhealthy, h.Node, "has halted: "+h.Fault)
	}
	if b := h.Backup; b != nil && b.Error != "" && h.Leads {
		add(condition.NodeUnhealthy, h.Node, "cannot make a backup: "+b.Error)
	}
	if h.SetBack != "" && h.Leads {
		list = append(list, condition.New(condition.ClockWrong, "cluster", "The cluster's clock: %s", h.SetBack))
	}
	return list
}

// Backup reports a backup that lacks readings. b may be nil.
func Backup(b *api.BackupStatus) []condition.Condition {
	if b == nil || b.LacksReadings == "" {
		return nil
	}
	made, _ := time.Parse(time.RFC3339, b.Last) // if that fails, the condition dates from now
	return []condition.Condition{condition.New(condition.BackupIncomplete, "backup",
		"The newest backup has all state and results, but lacks readings: %s", b.LacksReadings).At(made)}
}

// Certificate reports a node that cannot renew its certificate.
func Certificate(node, problem string) []condition.Condition {
	if problem == "" {
		return nil
	}
	return condition.Each(condition.CertificateRenewal, "node "+node, "The certificate of "+node+": "+problem)
}

// Divergence reports a node whose state differs from the leader's.
func Divergence(node string, m fsm.Mismatch) []condition.Condition {
	if m.Problem == "" {
		return nil
	}
	return []condition.Condition{condition.New(condition.StateDiverged, "",
		"The node %s has computed other results from the log than the leader did", node).At(time.UnixMicro(m.At))}
}
