package expr

import (
	"slices"
	"strings"
	"unicode/utf8"

	"signalbox/engine/column"
)

// indexFrom returns the 0-based character position of sub in s at or after the character from, or -1 if it is absent.
// An empty sub is always found at 0.
func indexFrom(s, sub string, from int) int {
	if sub == "" {
		return 0
	}

	skip := 0
	for range from {
		if skip >= len(s) {
			return -1
		}
		_, n := utf8.DecodeRuneInString(s[skip:])
		skip += n
	}

	i := strings.Index(s[skip:], sub)
	if i < 0 {
		return -1
	}
	return from + utf8.RuneCountInString(s[skip:skip+i])
}

func evalLocate(a []column.Datum) (column.Datum, *Error) {
	from := int64(1)
	if len(a) == 3 {
		if a[2].Null {
			return column.I64(0), nil
		}
		from = a[2].I
	}

	if a[0].Null || a[1].Null {
		return column.NullDatum, nil
	}
	if from < 1 {
		return column.I64(0), nil
	}
	return column.I64(int64(indexFrom(a[1].S, a[0].S, int(from-1)) + 1)), nil
}

// evalInstr implements instr, which counts in characters. A negative start position counts from the end and searches
// backwards.
func evalInstr(a []column.Datum) (column.Datum, *Error) {
	from := int64(1)
	nth := int64(1)
	if len(a) > 2 {
		from = a[2].I
	}
	if len(a) > 3 {
		nth = a[3].I
	}
	if nth <= 0 {
		return column.NullDatum, runtimeErr("INVALID_PARAMETER_VALUE", "22023",
			"instr: the number of the occurrence must be 1 or more, not %d", nth)
	}

	if len(a) == 2 {
		return column.I64(int64(indexFrom(a[0].S, a[1].S, 0) + 1)), nil
	}

	s := []rune(a[0].S)
	sub := []rune(a[1].S)
	n := int64(len(s))
	step := int64(1)
	at := from - 1
	if from < 0 {
		step = -1
		at = n + from
	}
	if from == 0 {
		return column.I64(0), nil
	}

	for ; at >= 0 && at <= n; at += step {
		if end := at + int64(len(sub)); end <= n && slices.Equal(s[at:end], sub) {
			nth--
			if nth == 0 {
				return column.I64(at + 1), nil
			}
		}
	}
	return column.I64(0), nil
}

func evalFindInSet(a []column.Datum) (column.Datum, *Error) {
	if strings.Contains(a[0].S, ",") {
		return column.I64(0), nil
	}
	for i, p := range strings.Split(a[1].S, ",") {
		if p == a[0].S {
			return column.I64(int64(i + 1)), nil
		}
	}
	return column.I64(0), nil
}

func evalSplitPart(a []column.Datum) (column.Datum, *Error) {
	n := a[2].I
	if n == 0 {
		return column.NullDatum, runtimeErr("INVALID_INDEX_OF_ZERO", "22003",
			"split_part: the index 0 is invalid; parts are counted from 1, or from -1 at the end")
	}

	parts := []string{a[0].S}
	if a[1].S != "" {
		parts = strings.Split(a[0].S, a[1].S)
	}

	if n < 0 {
		n += int64(len(parts)) + 1
	}
	if n < 1 || n > int64(len(parts)) {
		return column.Str(""), nil
	}
	return column.Str(parts[n-1]), nil
}

func evalSubstringIndex(a []column.Datum) (column.Datum, *Error) {
	s := a[0].S
	d := a[1].S
	n := a[2].I
	if d == "" || n == 0 {
		return column.Str(""), nil
	}

	// A positive n keeps what is left of the n-th delimiter.
	if n > 0 {
		at := -1
		for range n {
			k := strings.Index(s[at+1:], d)
			if k < 0 {
				return a[0], nil
			}
			at += 1 + k
		}
		return column.Str(s[:at]), nil
	}

	// A negative n counts delimiters from the end, and keeps what is right of the last one counted.
	end := len(s)
	for i := int64(0); i > n; i-- {
		k := strings.LastIndex(s[:min(end, len(s))], d)
		if k < 0 {
			return a[0], nil
		}
		end = k + len(d) - 1
		if i == n+1 {
			return column.Str(s[k+len(d):]), nil
		}
	}
	return a[0], nil
}

func evalLevenshtein(a []column.Datum) (column.Datum, *Error) {
	x, y := []rune(a[0].S), []rune(a[1].S)
	// Only one row of the distance matrix is kept. diag is the entry to the upper left.
	row := make([]int, len(y)+1)
	for j := range row {
		row[j] = j
	}

	for i, c := range x {
		diag := row[0]
		row[0] = i + 1
		for j, d := range y {
			cost := diag
			if c != d {
				cost++
			}
			diag = row[j+1]
			row[j+1] = min(cost, row[j]+1, diag+1)
		}
	}

	n := int64(row[len(y)])
	if len(a) == 3 && n > a[2].I {
		n = -1
	}
	return column.I64(n), nil
}

// soundexCodes holds the code of each letter from A to Z. Vowels and Y are 0, and H and W are 7.
const soundexCodes = "01230127022455012623017202"

func soundex(s string) string {
	if s == "" {
		return s
	}
	first := s[0]
	if first >= 'a' && first <= 'z' {
		first -= 32
	}
	if first < 'A' || first > 'Z' {
		return s
	}

	out := []byte{first, '0', '0', '0'}
	n := 1
	last := soundexCodes[first-'A']
	for i := 1; i < len(s) && n < 4; i++ {
		c := s[i]
		if c >= 'a' && c <= 'z' {
			c -= 32
		}
		if c < 'A' || c > 'Z' {
			last = '0'
			continue
		}

		code := soundexCodes[c-'A']
		if code == '7' { // H and W do not separate equal codes
			continue
		}
		if code != '0' && code != last {
			out[n] = code
			n++
		}
		last = code
	}
	return string(out)
}
