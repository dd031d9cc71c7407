package output

import (
	"fmt"

	"signalbox/internal/wording"
)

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

// Days formats a number of days, rounded down, in a unit that suits it.
func Days(days float64) string {
	switch hours := days * 24; {
	case hours < 2:
		return wording.Count(int(hours*60), "minute")
	case days < 2:
		return wording.Count(int(hours), "hour")
	case days < 2*365:
		return wording.Count(int(days), "day")
	}
	return wording.Count(int(days/365), "year")
}
