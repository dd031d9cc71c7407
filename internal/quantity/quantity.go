// Package quantity parses durations, sizes and booleans as people write them. Settings, flags, alert rules, receivers,
// tests and SQL options all use it, so a string means the same everywhere.
//
// It does not guess: a month has no fixed length, and so is not a unit.
package quantity

import (
	"fmt"
	"math/big"
	"strings"
	"time"
	"unicode"
)

// units has the units of time, in nanoseconds. Each name is surrounded by spaces, and the short name comes first.
var units = []struct {
	names string
	size  int64
}{
	{" ns nanosecond nanoseconds ", 1},
	{" us µs μs microsecond microseconds ", 1e3},
	{" ms msec millisecond milliseconds ", 1e6},
	{" s sec secs second seconds ", 1e9},
	{" m min mins minute minutes ", 60e9},
	{" h hr hrs hour hours ", 3600e9},
	{" d day days ", 24 * 3600e9},
	{" w week weeks ", 7 * 24 * 3600e9},
	{" y year years ", 365 * 24 * 3600e9},
}

// sizes has the units of size, in bytes.
var sizes = []struct {
	names string
	size  int64
}{
	{" b byte bytes ", 1},
	{" kb ", 1e3}, {" mb ", 1e6}, {" gb ", 1e9}, {" tb ", 1e12},
	{" kib ", 1 << 10}, {" mib ", 1 << 20}, {" gib ", 1 << 30}, {" tib ", 1 << 40},
}

// Duration parses a duration such as 90s, 1h30m, 1.5h, 10 minutes or 30d.
func Duration(text string) (time.Duration, error) {
	n, err := timeIn(text, 1)
	return time.Duration(n), err
}

// Micros parses a duration that must not be negative, and returns it in microseconds.
func Micros(text string) (int64, error) {
	us, err := timeIn(text, 1000)
	if err == nil && us < 0 {
		err = fmt.Errorf("%q is less than nothing", text)
	}
	return us, err
}

// timeIn parses a duration, and returns it in units of per nanoseconds, rounded towards zero.
func timeIn(text string, per int64) (int64, error) {
	n, ok := sum(text, func(unit string) int64 {
		for _, u := range units {
			// An upper-case M is rejected, because it may be meant as a month.
			if unit != "M" && strings.Contains(u.names, " "+strings.ToLower(unit)+" ") {
				return u.size
			}
		}
		return 0
	})
	if !ok {
		return 0, fmt.Errorf("%q is not a duration: write for example 30s, 10 minutes, 1h30m or 7d", text)
	}

	n.Quo(n, new(big.Rat).SetInt64(per))
	whole := new(big.Int).Quo(n.Num(), n.Denom())
	if !whole.IsInt64() {
		return 0, fmt.Errorf("%q is too long", text)
	}
	return whole.Int64(), nil
}

// Bytes parses a size such as 512 MiB or 1GB. A MiB is 1024 × 1024 bytes, and a GB is 1000 × 1000 × 1000.
func Bytes(text string) (int64, error) {
	n, ok := sum(text, func(unit string) int64 {
		for _, u := range sizes {
			if strings.Contains(u.names, " "+strings.ToLower(unit)+" ") {
				return u.size
			}
		}
		return 0
	})
	if !ok || !n.IsInt() || !n.Num().IsInt64() {
		return 0, fmt.Errorf("%q is not a size: write for example 1000000, 512 MiB or 1GB", text)
	}
	return n.Num().Int64(), nil
}

// maxText limits the length of the input, in bytes, and with it the cost of the arithmetic.
const maxText = 100

// sum parses an optional sign and a sequence of numbers with units, such as 1h30m, and returns their exact total. unit
// returns the size of a unit, or 0 if it is unknown. Only a lone 0 needs no unit.
func sum(text string, unit func(string) int64) (total *big.Rat, ok bool) {
	rest := strings.TrimSpace(text)
	if len(rest) > maxText {
		return nil, false
	}

	negative := strings.HasPrefix(rest, "-")
	if negative || strings.HasPrefix(rest, "+") {
		rest = rest[1:]
	}
	total = new(big.Rat)
	if rest == "0" {
		return total, true
	}

	ok = rest != ""
	for ; rest != ""; rest = strings.TrimSpace(rest) {
		number := rest[:len(rest)-len(strings.TrimLeft(rest, "0123456789."))]
		rest = strings.TrimSpace(rest[len(number):])
		name := rest
		if end := strings.IndexFunc(rest, func(r rune) bool { return !unicode.IsLetter(r) }); end >= 0 {
			name = rest[:end]
		}
		rest = rest[len(name):]

		n, valid := new(big.Rat).SetString(number)
		size := unit(name)
		if !valid || size == 0 {
			return nil, false
		}
		total.Add(total, n.Mul(n, new(big.Rat).SetInt64(size)))
	}

	if negative {
		total.Neg(total)
	}
	return total, ok
}
