package output

import "fmt"

// Bytes formats a size with a decimal unit.
func Bytes(n int64) string {
	switch {
	case n < 10<<20:
		return fmt.Sprintf("%d kB", (n+999)/1000)
	case n < 10e9:
		return fmt.Sprintf("%d MB", n/1e6)
	}
	return fmt.Sprintf("%.1f GB", float64(n)/1e9)
}
