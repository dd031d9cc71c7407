package dialect

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"math/bits"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/internal/lists"
)

func stringFunctions() []Function {
	return slices.Concat(
		def("length octet_length bit_length(text|bytea) int4", sameInEngine),
		def("char_length character_length ascii(text) int4", sameInEngine),
		def("lower(text) text", textFunction(strings.ToLower)),
		def("upper(text) text", textFunction(strings.ToUpper)),
		def("initcap(text) text", textFunction(initcap)),
		def("reverse(text) text", sameInEngine),
		def("repeat(text, int4) text", sameInEngine),
		def("replace translate(text, part text, text) text", sameInEngine),
		def("lpad rpad(text, int4, part text = ' ') text", sameInEngine),
		def("split_part(text, part text, int4) text", sameInEngine),
		def("position(part text, text) int4", sameInEngine),
		def("strpos(text, part text) int4", viaEngine("instr")),
		def("starts_with(text, part text) bool", viaEngine("startswith")),
		def("like(text, part text) bool", sameInEngine),
		def("btrim(text, part text = ' ') text", trimming(strings.Trim)),
		def("ltrim(text, part text = ' ') text", trimming(strings.TrimLeft)),
		def("rtrim(text, part text = ' ') text", trimming(strings.TrimRight)),
		def("left right(text, int4) text", strict(leftOrRight)),
		def("substr substring(text|bytea, int4) same", strict(substring)),
		def("substr substring(text|bytea, int4, int4) same", strict(substring)),
		def("overlay(text, part text, int4) text", strict(overlay)),
		def("overlay(text, part text, int4, int4) text", strict(overlay)),
		def("chr char(code int4) text", strict(func(_ row, a []datum) datum {
			if a[0].I == 0 || !utf8.ValidRune(rune(a[0].I)) {
				panic(failure(badParameter, "%d is not a character", a[0].I))
			}
			return column.Str(string(rune(a[0].I)))
		})),
		def("concat(any...) text", nullable(func(r row, a []datum) datum { return r.join(a, 0, "") })),
		def("concat_ws(part text, any...) text", nullable(func(r row, a []datum) datum {
			if a[0].Null {
				return null
			}
			return r.join(a, 1, a[0].S)
		})),
		def("format(template text) text", nullable(format)),
		def("format(template text, any...) text", nullable(format)),
		def("quote_ident(text) text", textFunction(quoteIdent)),
		def("quote_literal(any) text", func(c *call) expr.Expr {
			c.args[0] = c.cast(c.args[0], "text")
			return textFunction(quoteLiteral)(c)
		}),
		def("parse_ident(relation text) text[]", strict(func(_ row, a []datum) datum { return texts(parseIdent(a[0].S)) })),
		def("string_to_array(text, part text, text = NULL) text[]", nullable(stringToArray)),
		def("string_to_table(text, part text, text = NULL) setof text", nullable(stringToArray)),
		def("to_hex(int4|int8) text", strict(func(r row, a []datum) datum {
			if r.f.Params[0].Type == "int4" {
				return column.Str(strconv.FormatUint(uint64(uint32(a[0].I)), 16))
			}
			return column.Str(strconv.FormatUint(uint64(a[0].I), 16))
		})),
		def("md5(text|bytea) text", sameInEngine),
		def("sha256(bytea) bytea", textFunction(func(s string) string {
			sum := sha256.Sum256([]byte(s))
			return string(sum[:])
		})),
		def("bit_count(bytea) int8", strict(func(_ row, a []datum) (out datum) {
			for _, b := range []byte(a[0].S) {
				out.I += int64(bits.OnesCount8(b))
			}
			return out
		})),
		def("encode(bytea, encoding text) text", strict(encode)),
		def("decode(encoded text, encoding text) bytea", strict(decode)),
	)
}

func textFunction(f func(string) string) implementation {
	return strict(func(_ row, a []datum) datum { return column.Str(f(a[0].S)) })
}

func texts(list []string) datum { return datum{L: lists.Map(list, column.Str)} }

func trimming(trim func(s, characters string) string) implementation {
	return strict(func(r row, a []datum) datum {
		r.charge(int64(len(a[0].S)) * int64(len(a[1].S)) / 16)
		return column.Str(trim(a[0].S, a[1].S))
	})
}

func initcap(s string) string {
	inWord := false
	return strings.Map(func(c rune) rune {
		out := unicode.ToUpper(c)
		if inWord {
			out = unicode.ToLower(c)
		}
		inWord = unicode.IsLetter(c) || unicode.IsDigit(c)
		return out
	}, s)
}

// byteOffset returns the byte offset after the first n characters of s, clamped to the string.
func byteOffset(s string, n int64) int {
	for i := range s {
		if n <= 0 {
			return i
		}
		n--
	}
	return len(s)
}

// leftOrRight implements left and right. They return n characters or, if n is negative, all except -n characters.
func leftOrRight(r row, a []datum) datum {
	s := a[0].S
	n := a[1].I
	length := int64(utf8.RuneCountInString(a[0].S))
	if n < 0 {
		n += length
	}

	if r.f.Name == "left" {
		return column.Str(s[:byteOffset(s, n)])
	}
	return column.Str(s[byteOffset(s, length-n):])
}

func errSubstringLength() *expr.Error {
	return failure(substringError, "negative substring length not allowed")
}

func substring(r row, a []datum) datum {
	s := a[0].S
	start := a[1].I - 1
	end := int64(len(a[0].S))
	if len(a) == 3 {
		if a[2].I < 0 {
			panic(errSubstringLength())
		}
		end = min(end, start+a[2].I)
	}

	start = max(start, 0)
	if start >= end {
		return column.Str("")
	}

	if r.f.Result == "bytea" {
		return column.Str(s[start:end])
	}
	return column.Str(s[byteOffset(s, start):byteOffset(s, end)])
}

func overlay(_ row, a []datum) datum {
	s := a[0].S
	start := a[2].I - 1
	length := int64(utf8.RuneCountInString(a[1].S))
	if start < 0 {
		panic(errSubstringLength())
	}
	if len(a) == 4 {
		length = a[3].I
	}
	return column.Str(s[:byteOffset(s, start)] + a[1].S + s[byteOffset(s, start+length):])
}

// join concatenates the text forms of the arguments from index first on, and skips NULLs.
func (r row) join(a []datum, first int, separator string) datum {
	r.charge(int64(len(a)) * int64(len(separator)))
	var parts []string
	for i := first; i < len(a); i++ {
		if !a[i].Null {
			parts = append(parts, r.text(i, a[i]))
		}
	}
	return column.Str(strings.Join(parts, separator))
}

// specifier matches a specifier of format(), %[position$][-][width]verb, with a group for each of the four parts. For
// %2$-10s they are 2, -, 10 and s.
var specifier = regexp.MustCompile(`(?s)%(?:(\d{1,9})\$)?(-?)(\d{0,9})(.?)`)

func format(r row, a []datum) datum {
	if a[0].Null {
		return null
	}

	arg := 0
	return column.Str(specifier.ReplaceAllStringFunc(a[0].S, func(spec string) string {
		if spec == "%%" {
			return "%"
		}

		m := specifier.FindStringSubmatch(spec)
		arg++
		if m[1] != "" {
			arg = atoi(m[1])
		}
		if arg < 1 || arg >= len(a) {
			panic(failure(badParameter, "too few arguments for format()"))
		}

		value := r.formatArgument(m[4], arg, a[arg])
		width := atoi(m[3])
		r.charge(int64(width + len(value)))
		padding := strings.Repeat(" ", max(0, width-utf8.RuneCountInString(value)))
		if m[2] == "-" {
			return value + padding
		}
		return padding + value
	}))
}

// atoi parses digits that a pattern has already matched. It returns 0 for an empty string.
func atoi(digits string) int {
	n, _ := strconv.Atoi(digits)
	return n
}

func (r row) formatArgument(verb string, i int, d datum) string {
	switch {
	case verb == "s" && d.Null:
		return ""
	case verb == "s":
		return r.text(i, d)
	case verb == "L" && d.Null:
		return "NULL"
	case verb == "L":
		return quoteLiteral(r.text(i, d))
	case verb == "I" && d.Null:
		panic(failure(nullNotAllowed, "null values cannot be formatted as an SQL identifier"))
	case verb == "I":
		return quoteIdent(r.text(i, d))
	}
	panic(failure(badParameter, "format() supports %%s, %%I, %%L and %%%%, not %%%s", verb))
}

// stringToArray splits a[0] at the separator a[1]. A NULL separator splits it into characters, and an empty one does
// not split it. Parts that equal a[2] become NULL.
func stringToArray(r row, a []datum) (out datum) {
	s := a[0].S
	separator := a[1]
	switch {
	case a[0].Null:
		return null
	case s == "":
		return out
	case separator.S == "" && !separator.Null:
		out = texts([]string{s})
	default:
		r.charge(datumBytes * int64(strings.Count(s, separator.S)))
		out = texts(strings.Split(s, separator.S))
	}

	for i, part := range out.L {
		if !a[2].Null && part.S == a[2].S {
			out.L[i] = null
		}
	}
	return out
}

// isHex reports whether an encoding is hex, as opposed to base64. It fails for any other encoding.
func isHex(encoding datum) bool {
	name := strings.ToLower(encoding.S)
	if name != "hex" && name != "base64" {
		panic(failure(badParameter, "the encoding %.80q is not supported; use hex or base64", encoding.S))
	}
	return name == "hex"
}

func encode(_ row, a []datum) datum {
	if isHex(a[1]) {
		return column.Str(hex.EncodeToString([]byte(a[0].S)))
	}

	const lineBytes = 57 // 76 characters
	var out []byte
	for line := range slices.Chunk([]byte(a[0].S), lineBytes) {
		out = base64.StdEncoding.AppendEncode(out, line)
		if len(line) == lineBytes {
			out = append(out, '\n')
		}
	}
	return column.Str(string(out))
}

func decode(_ row, a []datum) datum {
	read := base64.StdEncoding.DecodeString
	if isHex(a[1]) {
		read = hex.DecodeString
	}
	out, err := read(strings.Join(strings.Fields(a[0].S), ""))
	if err != nil {
		panic(failure(badParameter, "invalid %s data: %v", a[1].S, err))
	}
	return column.Str(string(out))
}
