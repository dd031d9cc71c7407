package lineproto

import "bytes"

// rewriter rewrites lines before the library sees them, because the published test corpus of line protocol is newer than
// the library's last release in two points:
//
//   - In a quoted string, only \" and \\ are escapes, while \n, \r and \t stay as written. The backslash before n, r or t
//     is therefore doubled.
//   - A tag value may contain control characters. Each is replaced by a rune of the private use area, and restore
//     converts it back after decoding.
type rewriter struct {
	where  place
	marked bool // a tag value of this entry was rewritten
	out    []byte
}

// place is the syntactic part of an entry that the next byte belongs to.
type place uint8

const (
	inMeasurement place = iota
	inTagKey
	inTagValue
	inFields
	inFieldValue // directly after the '=' of a field
	inString
)

// mark is the first UTF-8 byte of the runes U+E000 to U+E07F, which stand in for control characters.
const mark = 0xEE

// line rewrites one physical line of an entry. It returns line itself if there is nothing to rewrite.
func (n *rewriter) line(line []byte) []byte {
	if n.where == inMeasurement && !mayNeedRewrite(line) {
		return line
	}

	n.out = n.out[:0]
	// If the line already contains mark, restore could not tell those bytes from replaced control characters.
	rewrite := bytes.IndexByte(line, mark) < 0
	for i := 0; i < len(line); i++ {
		c := line[i]
		if c == '\\' && i+1 < len(line) {
			next := line[i+1]
			if n.where == inString && (next == 'n' || next == 'r' || next == 't') {
				n.out = append(n.out, '\\')
			}
			if n.where == inString || next == ',' || next == ' ' || next == '=' {
				n.out = append(n.out, c, next)
				i++
				continue
			}
		}

		if n.where == inTagValue && isControl(c) && rewrite {
			n.out = append(n.out, mark, 0x80|c>>6, 0x80|c&0x3f)
			n.marked = true
			continue
		}
		n.where = n.where.after(c, i == 0)
		n.out = append(n.out, c)
	}
	return n.out
}

// mayNeedRewrite reports whether a line that starts an entry has a backslash, a control
// character, or a quote that may continue in the next line.
func mayNeedRewrite(line []byte) bool {
	quotes := 0
	for _, c := range line {
		switch {
		case c == '\\', c < ' ' && c != '\n' && c != '\r', c == 0x7f:
			return true
		case c == '"':
			quotes++
		}
	}
	return quotes&1 != 0
}

func isControl(c byte) bool { return (c < ' ' && c != '\n' && c != '\r') || c == 0x7f }

// after returns the place that follows the unescaped byte c. first says that c is the first byte of its line.
func (p place) after(c byte, first bool) place {
	switch p {
	case inMeasurement, inTagKey, inTagValue:
		switch {
		case c == ' ' && first:
			return p
		case c == ' ':
			return inFields
		case c == ',':
			return inTagKey
		case c == '=' && p == inTagKey:
			return inTagValue
		}
	case inFields:
		if c == '=' {
			return inFieldValue
		}
	case inFieldValue:
		if c == '"' {
			return inString
		}
		return inFields
	case inString:
		if c == '"' {
			return inFields
		}
	}
	return p
}

// restore undoes the rewriting of a tag value.
func restore(v []byte) []byte {
	out := v[:0]
	for i := 0; i < len(v); i++ {
		if v[i] == mark && i+2 < len(v) {
			out = append(out, v[i+1]<<6|v[i+2]&0x3f)
			i += 2
			continue
		}
		out = append(out, v[i])
	}
	return out
}
