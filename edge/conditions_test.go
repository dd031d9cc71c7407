package edge

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	mochi "github.com/mochi-mqtt/server/v2"
	"github.com/mochi-mqtt/server/v2/hooks/auth"

	"signalbox/edge/source"
	"signalbox/internal/condition"
	"signalbox/internal/statefile"
)

func TestALostSessionIsAConditionUnlessTheDevicesWereOff(t *testing.T) {
	if _, err := os.Stat(bootIDFile); err != nil {
		t.Skip("this system does not identify its boots")
	}
	for _, stop := range []string{"restart", "park", "reboot"} {
		addr, _ := broker(t)
		cfg := testConfig(t, addr, newFakeCore(t).addr())
		cfg.ParkOnStop = stop == "park"
		a, end := start(t, cfg)
		end()
		if stop == "reboot" {
			a.conditions.stored.Boot = "another"
			if err := statefile.Write(filepath.Join(cfg.DataDir, conditionsFile), &a.conditions.stored); err != nil {
				t.Fatal(err)
			}
		}
		empty, _ := broker(t)
		cfg.MQTT.Brokers = []string{empty}
		a, end = start(t, cfg)
		end()
		list := a.Status().Conditions
		lost := len(list) == 1 && list[0].Code == condition.SessionLost && list[0].Notifies(list[0].Last)
		if lost != (stop == "restart") {
			t.Errorf("%s: %+v", stop, list)
		}
	}
}

type lossySource struct{ source.Source }

func (lossySource) Status() source.Status {
	return source.Status{Name: "udp", Lost: map[string]uint64{"kernel": 3, "gap": 0}}
}

func TestLossesOfSourcesAndReduceAreConditions(t *testing.T) {
	a, r := newAgent(Config{}, Options{}), &reducer{}
	a.intake.sources = []source.Source{lossySource{}}
	r.view.Late = 2
	r.view.Failed = 1
	got := condition.Counts(append(a.sourceConditions(), r.conditions()...))
	want := map[condition.Code]int{condition.MessagesLost: 1, condition.SamplesLost: 1, condition.SamplesFailed: 1}
	if !maps.Equal(got, want) {
		t.Error(got)
	}
}

func TestOnlyNewUnreadFieldsAreAConditionForTheUplink(t *testing.T) {
	c := conditions{list: condition.Each(condition.FieldsUnread, "", "unread")}
	for day, fields := range [][]string{{"rssi"}, {"rssi"}, {"fan", "rssi"}, {"fan"}} {
		now := time.Date(2026, 3, 1+day, 0, 0, 0, 0, time.UTC)
		c.noteUnread(fields, now)
		if sent := encodeConditions(c.forUplink(now)); (sent != "") != (day%2 == 0) {
			t.Errorf("day %d: sent %q", day, sent)
		}
	}
}

type deniesLines struct{ auth.AllowHook }

func (*deniesLines) OnACLCheck(_ *mochi.Client, topic string, _ bool) bool {
	return !strings.HasPrefix(topic, "lp/")
}

func TestARefusedSubscriptionIsAConditionOnceItLasts(t *testing.T) {
	addr, _ := brokerWith(t, new(deniesLines))
	a, _ := start(t, testConfig(t, addr, newFakeCore(t).addr()))
	for want, lasted := range []time.Duration{time.Minute, 3 * time.Minute} {
		a.post(func() {
			a.conditions.unblocked = time.Now().Add(-lasted)
			a.checkConditions()
		})
		if list := a.Status().Conditions; condition.Counts(list)[condition.AgentBlocked] != want {
			t.Errorf("after %v: %v", lasted, list)
		}
	}
}

func TestAContestedClientIDIsAConditionUntilItIsResolved(t *testing.T) {
	t.Parallel()
	addr, _ := broker(t)
	cfg := testConfig(t, addr, newFakeCore(t).addr())
	a, _ := start(t, cfg)
	cfg.DataDir = t.TempDir()
	_, stopCopy := start(t, cfg)
	blocked := func() bool {
		a.post(func() {
			a.conditions.unblocked = time.Now().Add(-3 * time.Minute)
			a.checkConditions()
		})
		return slices.ContainsFunc(a.Status().Conditions, func(c condition.Condition) bool {
			return c.Code == condition.AgentBlocked && strings.Contains(c.Message, "another client")
		})
	}
	until(t, "the condition", blocked)
	stopCopy()
	until(t, "its end", func() bool { return !blocked() })
}
