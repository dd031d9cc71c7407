package space

import (
	"testing"
	"time"

	"signalbox/deploy/dev/bubble"
)

func TestBorrowedSpaceCountsAsFree(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var l Loans
		expect := func(want uint64) {
			t.Helper()
			if got := l.Free(10); got != want {
				t.Errorf("%d bytes are free, want %d", got, want)
			}
		}
		expect(10)
		endBackup, endCopy := l.Begin(100), l.Begin(50)
		endBackup()
		time.Sleep(time.Hour)
		expect(100)
		endCopy()
		expect(100)
		time.Sleep(returnWithin)
		expect(10)
	})
}
