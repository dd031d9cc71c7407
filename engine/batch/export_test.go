package batch

import "testing"

// SetSmallRows lets a test reach the paths for large tables.
func SetSmallRows(t *testing.T, n int) {
	was := smallRows
	smallRows = n
	t.Cleanup(func() { smallRows = was })
}
