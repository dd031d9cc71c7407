package health

import (
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core/api"
	"signalbox/core/fsm"
	"signalbox/core/notify"
	"signalbox/engine/alert"
)

// reportFor repeats a report, and returns the rules that fire then.
func (s *site) reportFor(d time.Duration, status Status) string {
	for range d / reportEvery {
		s.clock += reportEvery.Microseconds()
		s.submit(fsm.TickItem())
		status.Level, status.Tick = s.Level(), s.clock
		s.must(s.reporter.report(s.Context(), status, time.UnixMicro(s.clock)))
	}
	var rules []string
	active, _, _ := s.Alerts(0)
	for _, a := range active {
		if a.State != alert.Pending {
			rules = append(rules, a.Rule)
		}
	}
	slices.Sort(rules)
	return strings.Join(rules, " ")
}

func TestAlertsEndWhenTheirSubjectIsGone(t *testing.T) {
	s := newestSite(t)
	expiring := time.UnixMicro(s.clock).Format(time.RFC3339)
	next := api.NodeStatus{ID: "n2", Leader: true}
	failing := []notify.Status{{Name: "boss", Error: "no answer"}}
	for _, step := range []struct {
		what   string
		status Status
		want   string
	}{
		{"at first", Status{Nodes: []api.NodeStatus{{ID: "n1", Leader: true, CertificateEnds: expiring}}, Receivers: failing,
			Backup: &api.BackupStatus{To: "backups", Error: "full"}}, "BackupLate CertificateEnds ReceiverFails"},
		{"the leader is unreachable", Status{Nodes: []api.NodeStatus{{ID: "n1", Reachable: new(false)}, next},
			Receivers: failing}, "CertificateEnds NodeAway ReceiverFails"},
		{"both are removed", Status{Nodes: []api.NodeStatus{next}}, ""},
	} {
		s.lead()
		if got := s.reportFor(8*time.Minute, step.status); got != step.want {
			t.Errorf("%s: %q, want %q", step.what, got, step.want)
		}
	}
}

func TestDowntimeDoesNotCountTowardsFor(t *testing.T) {
	s := newestSite(t)
	failing := Status{Receivers: []notify.Status{{Name: "boss", Error: "no answer"}}}
	s.reportFor(3*time.Minute, failing)
	s.clock += (2 * time.Hour).Microseconds()
	s.submit(fsm.LeaderReadyItem(fsm.LeaderReady{}))
	s.lead()
	if got := s.reportFor(time.Minute, failing); got != "" {
		t.Errorf("after four of five minutes: %s", got)
	}
	if got := s.reportFor(3*time.Minute, failing); got != "ReceiverFails" {
		t.Errorf("after seven minutes: %q", got)
	}
}
