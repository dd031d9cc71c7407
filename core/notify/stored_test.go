package notify_test

import (
	"context"
	"testing"
	"time"

	"signalbox/core/notify"
	"signalbox/deploy/dev/bubble"
	"signalbox/engine/alert"
)

// Release 0.9.0 accepted this address. Without a worker, the receiver would be missing from the status.
func TestAStoredAddressThatTheLibraryRefusesIsReported(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, "[{name: boss, url: 'ntfy://127.0.0.1/cold.store'}]")
		n := notify.New(notify.Options{State: w, Leadership: w, Ack: w.ack, Transport: w})
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()

		var got []notify.Status
		done := make(chan struct{})
		go func() {
			defer close(done)
			w.turns(alert.Firing, "f1")
			time.Sleep(time.Minute)
			got = n.Status()
		}()
		n.Run(ctx)
		<-done

		if len(got) != 1 || got[0].Error == "" {
			t.Errorf("got %+v", got)
		}
	})
}
