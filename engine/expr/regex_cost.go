package expr

import (
	"io"
	"regexp"
	"regexp/syntax"
	"sync"
	"unicode/utf8"
)

// pattern is a regular expression that charges its work to the row. Package regexp finds one match in time that is
// proportional to the input, but each further match may read all the remaining input again. So for longer inputs, the
// characters that are actually read are counted.
type pattern struct {
	*regexp.Regexp
	size        int64 // the number of instructions in the compiled program
	costPerChar int64 // the cost of reading one character

	// next returns a variant that skips the first character of the input, which only serves as context. The variant
	// wraps the pattern in an extra group, so its group numbers are higher by one.
	next func() *regexp.Regexp
}

const (
	costToCompile = 64  // per instruction, or per byte of the pattern
	shortText     = 512 // up to this many bytes, reading the input repeatedly is cheap
)

// unusableSize is a number of instructions at which reading one character exceeds MaxRowCost, with a margin for the
// error of estimateSize.
const unusableSize = 150_000

// newPattern compiles a pattern. One of unusableSize, which can take gigabytes, only ever gets to read the empty string.
// It is replaced by a small one that treats the empty string alike.
func newPattern(p string) (*pattern, error) {
	tree, err := syntax.Parse(p, syntax.Perl)
	if err != nil {
		return nil, err
	}

	n := estimateSize(tree)
	if n >= unusableSize {
		repeatOnce(tree)
		p = tree.String()
	} else {
		prog, err := syntax.Compile(tree.Simplify())
		if err != nil {
			return nil, err
		}
		n = int64(len(prog.Inst))
	}
	re, err := regexp.Compile(p)
	if err != nil {
		return nil, err
	}

	// Reading a character executes between one instruction and all of them. Small patterns seldom need many.
	// The variant reads one character, then as few more as possible, and then the pattern as group 1.
	next := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\A(?s:..*?)(` + p + `)`) })
	return &pattern{Regexp: re, size: n, costPerChar: 16 + n*n/512, next: next}, nil
}

// estimateSize returns about how many instructions a pattern compiles to, without expanding its repetitions.
func estimateSize(re *syntax.Regexp) (n int64) {
	for _, sub := range re.Sub {
		n += estimateSize(sub)
	}

	switch re.Op {
	case syntax.OpLiteral:
		return int64(len(re.Rune))
	case syntax.OpConcat:
		return n
	case syntax.OpCapture:
		return n + 2
	case syntax.OpAlternate:
		return n + int64(len(re.Sub)) - 1
	case syntax.OpRepeat:
		optional := max(re.Max-re.Min, 0)
		if re.Max < 0 {
			return n*int64(max(re.Min, 1)) + 1
		}
		return max(1, n*int64(re.Max)+int64(optional))
	}
	return n + 1
}

// repeatOnce lowers the counts of all repetitions in a pattern to at most 1.
func repeatOnce(re *syntax.Regexp) {
	re.Min, re.Max = min(re.Min, 1), min(re.Max, 1)
	for _, sub := range re.Sub {
		repeatOnce(sub)
	}
}

// PatternSize returns about how many instructions the constant regular expressions of a call have. It does not look into
// the calls among its arguments.
func PatternSize(e Expr) int {
	if call, ok := e.(*scalar); ok {
		return call.patternSize
	}
	return 0
}

// constantPatternSize is estimateSize for a pattern in Java's syntax. It returns 0 for one that is not compiled.
func constantPatternSize(p string) int {
	if len(p) > maxPattern {
		return 0
	}
	tree, err := syntax.Parse(javaPattern(p, true), syntax.Perl)
	if err != nil {
		return 0
	}
	return int(estimateSize(tree))
}

// findFirst returns the offsets of the leftmost match and its groups, or nil if there is no match.
func (p *pattern) findFirst(c *Context, s string) ([]int, *Error) {
	if err := c.spend(p.costPerChar * int64(len(s))); err != nil {
		return nil, err
	}
	return p.FindStringSubmatchIndex(s), nil
}

// forEachMatch calls f for the matches from left to right, as FindAll lists them, until f returns false.
func (p *pattern) forEachMatch(c *Context, s string, f func(m []int) (more bool, err *Error)) *Error {
	if len(s) <= shortText {
		if err := c.spend(p.costPerChar * int64(len(s))); err != nil {
			return err
		}
		for _, m := range p.FindAllStringSubmatchIndex(s, -1) {
			if more, err := f(m); err != nil || !more {
				return err
			}
		}
		return nil
	}

	for from, last := 0, -1; from <= len(s); {
		m, err := p.findFrom(c, s, from)
		if err != nil || m == nil {
			return err
		}

		// After an empty match, advance by one character so that the search makes progress.
		empty := m[1] == from
		if empty {
			_, n := utf8.DecodeRuneInString(s[from:])
			from += max(n, 1)
		} else {
			from = m[1]
		}
		again := empty && m[0] == last // an empty match directly after the previous match is skipped
		last = m[1]
		if again {
			continue
		}

		if more, err := f(m); err != nil || !more {
			return err
		}
	}
	return nil
}

// findFrom returns the first match that starts at or after the byte offset from. It also reads the character before
// that offset, because ^ and \b depend on it.
func (p *pattern) findFrom(c *Context, s string, from int) ([]int, *Error) {
	re := p.Regexp
	skip := 0 // the number of leading offsets that belong to the variant and not to the pattern
	if from > 0 {
		_, n := utf8.DecodeLastRuneInString(s[:from])
		re = p.next()
		skip = 2
		from = from - n
	}

	r := &countingReader{s: s[from:], most: c.remainingCost() / p.costPerChar}
	m := re.FindReaderSubmatchIndex(r)
	if err := c.spend(p.costPerChar * int64(r.read)); err != nil || m == nil {
		return nil, err
	}

	for i := range m {
		if m[i] >= 0 {
			m[i] += from
		}
	}
	return m[skip:], nil
}

// countingReader reads a string, and reports EOF once more than a given number of characters has been read.
type countingReader struct {
	s    string
	at   int   // the byte offset in s
	read int64 // the characters read so far
	most int64 // the limit for read
}

// ReadRune implements io.RuneReader.
func (r *countingReader) ReadRune() (rune, int, error) {
	if r.at == len(r.s) || r.read > r.most {
		return 0, 0, io.EOF
	}
	x, n := utf8.DecodeRuneInString(r.s[r.at:])
	r.at += n
	r.read++
	return x, n, nil
}
