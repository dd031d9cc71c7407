package expr

import (
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base32"
	"hash"
	"math/bits"
	"strings"
	"unicode/utf8"

	"signalbox/engine/column"
)

// bitmapBits is the size of one bitmap of bitmap_construct_agg: 4 KiB.
const bitmapBits = 8 * 4096

// byteFunctions lists functions over bytes: bitmaps, base 32, HMAC, UTF-8 validation and string similarity.
func byteFunctions() []function {
	return []function{
		fn("bitmap_bit_position", "bigint", "bigint",
			"Place of a number in its bitmap, for bitmap_construct_agg.",
			"bitmap_bit_position(123)", "122",
			func(a []column.Datum) (column.Datum, *Error) {
				if v := a[0].I; v > 0 {
					return column.I64((v - 1) % bitmapBits), nil
				}
				return column.I64(-a[0].I % bitmapBits), nil
			}).infallible(),
		fn("bitmap_bucket_number", "bigint", "bigint",
			"Number of the bitmap that a number belongs to.",
			"bitmap_bucket_number(123)", "1",
			func(a []column.Datum) (column.Datum, *Error) {
				if v := a[0].I; v > 0 {
					return column.I64(1 + (v-1)/bitmapBits), nil
				}
				return column.I64(a[0].I / bitmapBits), nil
			}).infallible(),
		fn("bitmap_count", "bin", "bigint",
			"Number of bits that are set.",
			"bitmap_count(X'1010')", "2",
			func(a []column.Datum) (column.Datum, *Error) {
				n := 0
				for i := range len(a[0].S) {
					n += bits.OnesCount8(a[0].S[i])
				}
				return column.I64(int64(n)), nil
			}).infallible(),
		fn("to_base32", "strbin", "str",
			"Bytes in base 32.",
			"to_base32('foobar')", "MZXW6YTBOI======",
			str1(func(s string) string {
				return base32.StdEncoding.EncodeToString([]byte(s))
			})).infallible(),
		fn("from_base32", "str", "bin",
			"Bytes of a string in base 32.",
			"CAST(from_base32('MZXW6YTBOI======') AS STRING)", "foobar",
			evalFromBase32),
		fn("hmac", "strbin strbin str?", "bin",
			"Keyed digest of a message: MD5, SHA-1, SHA-224, SHA-256 (default), SHA-384 or SHA-512.",
			"hex(hmac('key', 'message', 'MD5'))", "4E4748E62B463521F6775FBF921234B5",
			evalHMAC),
		fn("validate_utf8", "str", "str",
			"The string; an error when it is not valid UTF-8.",
			"validate_utf8('Spark')", "Spark",
			func(a []column.Datum) (column.Datum, *Error) {
				if !utf8.ValidString(a[0].S) {
					return column.NullDatum, runtimeErr("INVALID_UTF8_STRING", "22029",
						"validate_utf8: the text is not valid UTF-8; use try_validate_utf8 or make_valid_utf8")
				}
				return a[0], nil
			}),
		fn("try_validate_utf8", "str", "str",
			"The string; NULL when it is not valid UTF-8.",
			"try_validate_utf8(X'80')", "NULL",
			func(a []column.Datum) (column.Datum, *Error) {
				return column.Datum{S: a[0].S, Null: !utf8.ValidString(a[0].S)}, nil
			}).infallible(),
		fn("jaro_winkler_similarity", "str str", "double",
			"How alike two strings are, 0.0 to 1.0, a common beginning counting more.",
			"round(jaro_winkler_similarity('MARTHA', 'MARHTA'), 4)", "0.9611",
			func(a []column.Datum) (column.Datum, *Error) {
				return column.F64(jaroWinkler([]rune(a[0].S), []rune(a[1].S))), nil
			}).costs(pairwiseCost),
	}
}

func evalFromBase32(a []column.Datum) (column.Datum, *Error) {
	b, err := base32.StdEncoding.DecodeString(a[0].S)
	if err != nil {
		return column.NullDatum, runtimeErr("CONVERSION_INVALID_INPUT", "22018", "from_base32: %q is not base 32", clip(a[0].S))
	}
	return column.Str(string(b)), nil
}

func evalHMAC(a []column.Datum) (column.Datum, *Error) {
	name := "SHA-256"
	if len(a) == 3 {
		name = a[2].S
	}

	kinds := map[string]func() hash.Hash{
		"MD5":    md5.New,
		"SHA1":   sha1.New,
		"SHA224": sha256.New224,
		"SHA256": sha256.New,
		"SHA384": sha512.New384,
		"SHA512": sha512.New,
	}
	f := kinds[strings.ReplaceAll(strings.ToUpper(name), "-", "")]
	if f == nil {
		return column.NullDatum, runtimeErr("INVALID_PARAMETER_VALUE", "22023",
			"hmac: there is no digest %q; write MD5, SHA-1, SHA-224, SHA-256, SHA-384 or SHA-512", clip(name))
	}

	h := hmac.New(f, []byte(a[0].S))
	h.Write([]byte(a[1].S))
	return column.Str(string(h.Sum(nil))), nil
}

// jaroWinkler raises the Jaro similarity for a common prefix of up to four characters, with a weight of 0.1 each.
func jaroWinkler(a, b []rune) float64 {
	j := jaro(a, b)
	n := 0
	for n < min(4, len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return j + float64(float64(float64(n)*0.1)*(1-j))
}

// jaro returns the Jaro similarity of two strings, from 0 to 1.
func jaro(a, b []rune) float64 {
	if len(a) == 0 && len(b) == 0 {
		return 1
	}
	if len(a) == 0 || len(b) == 0 {
		return 0
	}

	// Match each character of a with the first unused equal character of b that is at most reach positions away.
	reach := max(0, max(len(a), len(b))/2-1)
	used := make([]bool, len(b))
	var mine, theirs []rune
	for i, r := range a {
		for k := max(0, i-reach); k < min(len(b), i+reach+1); k++ {
			if !used[k] && b[k] == r {
				used[k] = true
				mine = append(mine, r)
				break
			}
		}
	}
	if len(mine) == 0 {
		return 0
	}

	// Count the positions at which the matched characters of the two strings differ.
	for k, u := range used {
		if u {
			theirs = append(theirs, b[k])
		}
	}
	swapped := 0
	for i := range mine {
		if mine[i] != theirs[i] {
			swapped++
		}
	}

	m := float64(len(mine))
	return (m/float64(len(a)) + m/float64(len(b)) + (m-float64(swapped)/2)/m) / 3
}
