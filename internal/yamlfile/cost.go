package yamlfile

import (
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/token"
)

// The library stores the path of keys with each value, and copies the entries of a mapping once for each key. These
// limits bound that work.
const (
	maxPathBytes = 64 << 20 // the paths of all values in a file
	maxKeys      = 10_000   // the keys of one mapping
)

// level is a mapping or a list that is open at some token.
type level struct {
	// indent orders the levels of block style. A list may be as far left as the key above it, so a key has twice its
	// column, and a dash one more. It is inFlow between brackets.
	indent int
	path   int // the length of the path up to and including the current key
	keys   int
}

const inFlow = -1

// CheckCost returns an *Error if parsing a file would take much more time or memory than its size suggests. It is for
// files that are new. What has been accepted once must always be parsed.
func CheckCost(name string, text []byte) error {
	const bytesPerLevel = 8
	open := []level{{}}
	line, column := 0, 0 // of the first token of the current line, after its dashes and colons
	keyBytes := 0        // the length of the last scalar, which is a key if a colon follows
	total := 0

	for _, t := range tokenize(text) {
		if t.Position.Line != line {
			line, column = t.Position.Line, t.Position.Column
		}
		isBlock := open[len(open)-1].indent != inFlow

		switch t.Type {
		case token.SequenceStartType, token.MappingStartType:
			open = append(open, level{indent: inFlow, path: open[len(open)-1].path + bytesPerLevel})
		case token.SequenceEndType, token.MappingEndType:
			if !isBlock {
				open = open[:len(open)-1]
			}
		case token.SequenceEntryType:
			if isBlock {
				open = enter(open, 2*max(t.Position.Column, 1)+1)
				open[len(open)-1].path = open[len(open)-2].path + bytesPerLevel
				line = 0
			}
		case token.MappingValueType:
			if isBlock {
				open = enter(open, 2*max(column, 1))
				open[len(open)-1].keys++
				line = 0
			}
			open[len(open)-1].path = open[len(open)-2].path + bytesPerLevel + keyBytes
		case token.CommentType:
		default:
			keyBytes = len(t.Value)
		}

		at := Position{name, t.Position.Line, t.Position.Column}
		total += open[len(open)-1].path
		if total > maxPathBytes {
			return at.Errorf("the keys above the values of this file add up to more than MaxPathBytes = %d; "+
				"use shorter keys or less nesting", maxPathBytes)
		}
		if open[len(open)-1].keys > maxKeys {
			return at.Errorf("a mapping has more keys than the limit MaxMappingKeys = %d", maxKeys)
		}
	}
	return nil
}

// enter closes the levels that are indented further, and opens one at this indent unless it is open.
func enter(open []level, indent int) []level {
	for open[len(open)-1].indent > indent {
		open = open[:len(open)-1]
	}
	if open[len(open)-1].indent < indent {
		open = append(open, level{indent: indent})
	}
	return open
}

// tokenize returns nothing if the library panics, which Parse reports.
func tokenize(text []byte) token.Tokens {
	defer func() { _ = recover() }()
	return lexer.Tokenize(string(text))
}
