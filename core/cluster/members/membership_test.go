package members

import (
	"testing"
	"time"

	"signalbox/deploy/dev/bubble"
)

// A write seems to be 30 s old when its process wakes up. Only one that does not end then is the fault of the disk.
func TestAFrozenProcessDoesNotBlameItsDisk(t *testing.T) {
	for ends, want := range map[time.Duration]bool{0: false, 20 * time.Millisecond: false, time.Hour: true} {
		bubble.Test(t, func(t *testing.T) {
			woke := time.Now()
			writeTime := func() time.Duration {
				if time.Since(woke) >= ends {
					return (30*time.Second + ends) / 4
				}
				return 30*time.Second + time.Since(woke)
			}
			if got := hangs(t.Context(), writeTime); got != want {
				t.Errorf("a write that ends after %s: %v", ends, got)
			}
		})
	}
}
