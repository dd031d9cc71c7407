package sharing

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"signalbox/deploy/dev/bubble"
	"signalbox/internal/condition"
	"signalbox/internal/logging"
	"signalbox/sinks"
)

// keyspace keeps markers in memory. The sinks' contract covers real servers.
type keyspace struct {
	mu      sync.Mutex
	markers map[string]sinks.Marker
	refuses string // the marker of this cluster
	refused int
}

func (k *keyspace) Destination() (what, setting string) { return "the keyspace", "some.keyspace" }

func (k *keyspace) Mark(_ context.Context, m sinks.Marker) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if m.Cluster == k.refuses {
		k.refused++
		return sinks.ErrPermanent
	}
	k.markers[m.Cluster] = m
	return nil
}

func (k *keyspace) Markers(context.Context) ([]sinks.Marker, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Collect(maps.Values(k.markers)), nil
}

type leader struct {
	*Watcher
	stop func()
}

func (k *keyspace) lead(t *testing.T, cluster, was string) leader {
	w := &Watcher{Sink: k, Cluster: func() (string, string) { return cluster, was }, Log: logging.To(nil)}
	ctx, stop := context.WithCancel(t.Context())
	go w.Run(ctx)
	time.Sleep(time.Second)
	return leader{w, stop}
}

// expect checks which cluster is reported as running, and whose rows are protected; "" = none.
func (l leader) expect(t *testing.T, running, protected string) {
	t.Helper()
	got := ""
	if shared, ok := errors.AsType[*SharedError](l.Exclusive(t.Context())); ok {
		got = strings.Join(shared.Clusters, " ")
	}
	if may := l.MayReplace(t.Context()); got != protected || may != (protected == "") {
		t.Errorf("the rows of %q are protected, want %q; an import may replace rows: %v", got, protected, may)
	}
	doubled := func(c condition.Condition) bool { return c.Code == condition.RowsDoubled } // which outlasts the sharing
	notice := strings.Join(condition.Messages(slices.DeleteFunc(l.Conditions(), doubled)), "")
	names := strings.Contains(notice, "("+running+")") && strings.Contains(notice, "some.keyspace")
	if running == "" && notice != "" || running != "" && !names {
		t.Errorf("the notice is %q, want one about %q", notice, running)
	}
}

func inKeyspace(t *testing.T, f func(*testing.T, *keyspace)) {
	bubble.Test(t, func(t *testing.T) { f(t, &keyspace{markers: map[string]sinks.Marker{}}) })
}

func TestAClusterCountsWhileItRunsAndForAWeek(t *testing.T) {
	inKeyspace(t, func(t *testing.T, k *keyspace) {
		north, south := k.lead(t, "north", ""), k.lead(t, "south", "")
		north.expect(t, "south", "south")
		if err := south.Exclusive(t.Context()); !errors.Is(err, ErrUndecided) {
			t.Errorf("before the north has renewed its marker: %v", err)
		}
		time.Sleep(renewedAfter)
		south.expect(t, "north", "north")
		south.stop()
		north.stop()
		time.Sleep(time.Hour)
		north = k.lead(t, "north", "")
		north.expect(t, "", "south")
		north.stop()
		time.Sleep(protectedFor)
		k.lead(t, "north", "").expect(t, "", "")
	})
}

func TestPredecessorsDoNotCount(t *testing.T) {
	inKeyspace(t, func(t *testing.T, k *keyspace) {
		k.lead(t, "first", "").stop()
		reinstalled := k.lead(t, "reinstalled", "")
		time.Sleep(renewedAfter)
		reinstalled.expect(t, "", "")

		restored := k.lead(t, "restored", "reinstalled") // which still runs
		time.Sleep(renewedAfter)
		restored.expect(t, "", "")
		reinstalled.expect(t, "restored", "restored")
		restored.stop()
		successor := k.lead(t, "restored", "") // another node, which does not know of the restore
		successor.expect(t, "", "")
	})
}

func TestARestoredClusterKnowsANeighbourThatIsDown(t *testing.T) {
	inKeyspace(t, func(t *testing.T, k *keyspace) {
		north, south := k.lead(t, "north", ""), k.lead(t, "south", "")
		time.Sleep(time.Minute)
		south.stop()
		time.Sleep(time.Hour)
		north.stop()
		k.lead(t, "first attempt", "north").stop()
		k.lead(t, "second attempt", "north").expect(t, "", "south")
	})
}

func TestARefusedMarkerIsRarelyRetried(t *testing.T) {
	inKeyspace(t, func(t *testing.T, k *keyspace) {
		k.refuses = "north"
		north := k.lead(t, "north", "")
		time.Sleep(time.Hour)
		north.expect(t, "", "")
		k.lead(t, "south", "")
		north.expect(t, "south", "south")
		if k.refused > 8 {
			t.Errorf("%d attempts in an hour", k.refused)
		}
	})
}
