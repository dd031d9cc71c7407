package batch

import "testing"

// SetSmallRows lets a test reach the paths for large tables.
func SetSmallRows(t *testing.T, n int) {
	was := smallRows
	smallRows = n
	t.Cleanup(func() { smallRows = was })
}

// SetTightShare changes tightShare for the duration of a test.
func SetTightShare(t *testing.T, share float64) {
	before := tightShare
	tightShare = share
	t.Cleanup(func() { tightShare = before })
}
