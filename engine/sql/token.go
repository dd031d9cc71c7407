package sql

import (
	"strings"

	"signalbox/internal/wording"
)

// kind is the lexical kind of a token.
type kind uint8

const (
	tEOF    kind = iota
	tWord        // unquoted identifier or keyword; val is the text as written
	tQuoted      // `identifier`; val is the inside
	tString      // '…', "…" or r'…'; val is the value
	tNumber      // val is the text without suffix, suffix is upper case
	tOp          // operator or punctuation; val is the canonical spelling
	tError       // a lexical error, reported when the parser reaches it
)

// token is one lexical element.
type token struct {
	kind kind
	val  string

	// These fields describe a number. The PostgreSQL parameter $n is the operator "?", with n as its suffix.
	suffix string // "", L, S, Y, D, F or BD
	exp    bool   // it has an exponent
	point  bool   // it has a decimal point

	off int // the byte offset of the token's start in the text
	end int // the byte offset after its end
	pos Pos

	match int    // for an opening parenthesis, the index of the closing one; otherwise, or if that is missing, -1
	err   *Error // set for tError
}

// is reports whether the token is the unquoted word w (upper case), whatever its case.
//
//go:noinline // a copy at each of the many calls would enlarge the agent
func (t *token) is(w string) bool {
	return t.kind == tWord && len(t.val) == len(w) && strings.EqualFold(t.val, w)
}

// isOneOf reports whether the token is an unquoted word in a word set, see inWordSet.
func (t *token) isOneOf(set string) bool { return t.kind == tWord && inWordSet(set, t.val) }

// op reports whether the token is the operator or punctuation o.
//
//go:noinline // a copy at each of the many calls would enlarge the agent
func (t *token) op(o string) bool { return t.kind == tOp && t.val == o }

// isName reports whether the token can be a name.
func (t *token) isName() bool { return t.kind == tWord || t.kind == tQuoted }

// describe returns the token as error messages name it after "found".
func (t *token) describe() string {
	switch t.kind {
	case tEOF:
		return "the end of the text"
	case tString:
		return "the string '" + clip(t.val) + "'"
	case tNumber:
		return "the number " + clip(t.val+t.suffix)
	case tQuoted:
		return "`" + clip(t.val) + "`"
	}
	return "'" + clip(t.val) + "'"
}

// clip shortens a text for an error message.
func clip(s string) string { return wording.Shorten(s, 40) }

// clauseWords is the word set of the keywords that begin the next clause or operator. They are never an alias without
// AS.
const clauseWords = " FROM WHERE GROUP HAVING ORDER LIMIT OFFSET UNION INTERSECT EXCEPT MINUS QUALIFY CLUSTER DISTRIBUTE SORT" +
	" WATERMARK DEDUP PIVOT UNPIVOT TABLESAMPLE ANTI CROSS FULL INNER JOIN LATERAL LEFT NATURAL ON RIGHT SEMI USING" +
	" AND OR NOT IN IS BETWEEN LIKE ILIKE RLIKE REGEXP DIV AS WITH DELAY "

// quotedWords is the word set of the names that QuoteName quotes in addition to clauseWords, because they have a
// special meaning in an expression, a relation or a declaration.
const quotedWords = " SELECT CASE CAST TRY_CAST EXISTS NULL TRUE FALSE INTERVAL ALL DISTINCT THEN WHEN ELSE END" +
	" ASC DESC NULLS IGNORE RESPECT OVER FILTER WITHIN VALUES TABLE STREAM VIEW OUTER" +
	" WINDOW ROWS RANGE ROW UNBOUNDED PRECEDING FOLLOWING CURRENT PARTITION BY ROLLUP CUBE GROUPING SETS" +
	" CURRENT_DATE CURRENT_TIMESTAMP CURRENT_TIME LOCALTIMESTAMP" +
	" YEAR QUARTER MONTH WEEK DAY DAYOFYEAR HOUR MINUTE SECOND MILLISECOND MICROSECOND" +
	" FIRST LAST ESCAPE ANY SOME FOR PLACING BOTH LEADING TRAILING STRUCT ARRAY MAP OPTIONS CREATE DROP RECURSIVE EXCEPT COLLATE "

// inWordSet reports whether a word set contains w, ignoring case. A word set is a string of upper-case words with a space
// before and after each, such as " AND OR ".
func inWordSet(set, w string) bool {
	if w == "" || len(w) > 20 {
		return false
	}
	return strings.Contains(set, " "+strings.ToUpper(w)+" ") && !strings.Contains(w, " ")
}

// KeyOption returns the OPTIONS clause that declares the device key of a CREATE STREAM, with a leading space. It
// returns "" if there are no columns, or if a name contains a quote or a backslash.
func KeyOption(columns []string) string {
	text := strings.Join(columns, ", ")
	if text == "" || strings.ContainsAny(text, "'\\") {
		return ""
	}
	return " OPTIONS (key '" + text + "')"
}

// QuoteName formats an identifier, in backquotes if it needs them.
func QuoteName(s string) string {
	plain := s != "" && !isDigit(s[0])
	for i := 0; plain && i < len(s); i++ {
		plain = isWordByte(s[i])
	}
	if plain && !inWordSet(clauseWords, s) && !inWordSet(quotedWords, s) {
		return s
	}
	return "`" + strings.ReplaceAll(s, "`", "``") + "`"
}

// QuoteString formats a string literal.
func QuoteString(s string) string {
	return "'" + strings.ReplaceAll(strings.ReplaceAll(s, `\`, `\\`), "'", `\'`) + "'"
}
