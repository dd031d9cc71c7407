package session

import (
	"fmt"
	"slices"
	"testing"

	"signalbox/edge/wire"
	"signalbox/engine/column"
)

// A stream without room certifies nothing, and is named.
func TestStreamsBeyondTheLimitAreNamed(t *testing.T) {
	var f Frontiers
	for i := range MaxStreams {
		f.Note(fmt.Sprint("s", i), 1, 1)
	}
	if f.Note("s3", 2, 2); f.Beyond != "" {
		t.Errorf("%s is said to have no room", f.Beyond)
	}
	f.Note("one too many", 1, 1)
	f.Note("two too many", 1, 1)
	if list, others := f.Certify(0, false, Silence{}); f.Beyond != "one too many" || len(list) != MaxStreams || others != 0 {
		t.Errorf("%q is beyond, %d streams are certified, %d for all others", f.Beyond, len(list), others)
	}
}

// With more streams than a message can name, each stream still gets a mark, and none gets one beyond its own.
func TestHeartbeatCertifiesEveryStream(t *testing.T) {
	const streams, clock = wire.MaxFrontiers + 44, 5000
	for _, busy := range []int{0, 3, streams} {
		var f Frontiers
		for i := range streams {
			heard := int64(1)
			if i >= streams-busy {
				heard = 3
			}
			f.Note(fmt.Sprintf("s%03d", i), int64(1000-i), heard)
		}

		all, others := f.Certify(0, false, Silence{Since: 2, Clock: clock, Now: clock})
		named, others := FitHeartbeat(slices.Clone(all), others)
		if len(named) != wire.MaxFrontiers {
			t.Fatalf("%d busy streams: %d are named", busy, len(named))
		}
		for _, x := range all {
			if slices.Contains(named, x) {
				continue
			}
			if others > x.LowWater || others == 0 || (x.LowWater == clock && others != clock) {
				t.Fatalf("%d busy streams: %s is complete up to %d, and is certified up to %d", busy, x.Stream, x.LowWater, others)
			}
		}
	}
}

func TestBatchNamesItsOwnStreams(t *testing.T) {
	var f Frontiers
	for i := range wire.MaxFrontiers + 1 {
		f.Note(fmt.Sprintf("s%03d", i), 1, 1)
	}

	all, _ := f.Certify(0, false, Silence{})
	got := FitBatch(all, []*column.Batch{{Schema: &column.Schema{Name: "s256"}}})
	if want := []wire.Frontier{{Stream: "s256", MaxTime: 1, LowWater: 1}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
