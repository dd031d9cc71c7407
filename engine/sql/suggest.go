package sql

import (
	"slices"
	"strings"

	"signalbox/internal/spelling"
)

// suggestible lists the keywords that are suggested for a misspelt word.
var suggestible = strings.Fields("SELECT FROM WHERE GROUP HAVING ORDER LIMIT OFFSET UNION INTERSECT EXCEPT WINDOW" +
	" JOIN INNER LEFT RIGHT FULL CROSS OUTER USING WATERMARK DELAY DEDUP WITHIN INTERVAL" +
	" PARTITION BETWEEN PRECEDING FOLLOWING UNBOUNDED CURRENT DISTINCT CREATE STREAM STREAMING TABLE OPTIONS DROP" +
	" WITH VALUES LATERAL VIEW AND OR NOT LIKE IN IS NULL CASE WHEN THEN ELSE END AS ON BY" +
	" DESC ASC NULLS FIRST LAST FILTER OVER ROWS RANGE")

const groupByStateHint = "see the recipe deploy/cookbook/sequences/group-by-state"

// foreignKeywordHints maps keywords of other SQL systems to a hint on what to write instead.
var foreignKeywordHints = map[string]string{
	"TOP":      "write LIMIT at the end",
	"FETCH":    "write LIMIT",
	"EMIT":     "OPTIONS (mode 'update') of the streaming table emits changes",
	"TUMBLING": "write GROUP BY window(time, '1 minute')",
	"HOPPING":  "write GROUP BY window(time, '10 minutes', '1 minute')",
	"MATCH_RECOGNIZE": "row pattern matching is not supported; lag(x, n) OVER (PARTITION BY key ORDER BY time) " +
		"gives each row the values before it: see the recipe deploy/cookbook/sequences/three-in-a-row",
	"DURATION":     "write OVER (PARTITION BY key ORDER BY time RANGE BETWEEN INTERVAL 1 MINUTE PRECEDING AND CURRENT ROW)",
	"SAMPLE":       "write GROUP BY window(time, '1 minute')",
	"LATEST":       "write max_by(x, time) and GROUP BY key",
	"KEEP":         "write max_by(x, time)",
	"EVENT_WINDOW": groupByStateHint,
	"STATE_WINDOW": groupByStateHint,
	"COUNT_WINDOW": groupByStateHint,
	"QUANTILE":     "write percentile_approx(x, 0.9)",
	"ASOF":         "see the recipe deploy/cookbook/latest/as-of-join",
	"FILL":         "see the recipe deploy/cookbook/windows/fill-gaps",
}

// suggest returns a hint for a syntax error at the current token, or "". expected is what the parser expected there. It
// tries common mistakes first, then keywords of other systems, and then misspellings. It also checks the spelling of
// the previous token, because a misspelt keyword is often read as an alias.
func (p *parser) suggest(expected string) string {
	if hint := p.commonMistakeHint(expected); hint != "" {
		return hint
	}

	// Look for a keyword of another system, from three tokens before the error to one after it.
	t := p.peek()
	for _, near := range p.toks[max(p.i-3, 0):min(p.i+2, len(p.toks))] {
		if instead := foreignKeywordHints[strings.ToUpper(near.val)]; instead != "" && near.kind == tWord {
			return instead
		}
	}

	if t.kind == tWord {
		if w := nearest(t.val, wordsOf(expected)); w != "" {
			return "did you mean " + w + "?"
		}
	}
	if p.i > 0 && p.toks[p.i-1].kind == tWord {
		prev := p.toks[p.i-1].val
		if w := nearest(prev, suggestible); w != "" {
			return "did you mean " + w + " instead of " + clip(prev) + "?"
		}
	}
	if t.kind == tWord {
		if w := nearest(t.val, suggestible); w != "" {
			return "did you mean " + w + "?"
		}
		prev := &p.toks[max(p.i-1, 0)]
		followsName := p.i > 0 && prev.kind == tWord && !inWordSet(clauseWords, prev.val)
		if followsName && !inWordSet(clauseWords, t.val) {
			return "put a comma between two columns; write a name of two words as `" + clip(prev.val+" "+t.val) + "`"
		}
	}
	return ""
}

// commonMistakeHint recognizes particular mistakes by the tokens around the error, and returns their hint or "".
func (p *parser) commonMistakeHint(expected string) string {
	t := p.peek()
	prev := &p.toks[max(p.i-1, 0)]
	seen := func(word string) bool {
		return slices.ContainsFunc(p.toks[:p.i], func(t token) bool { return t.is(word) })
	}

	switch {
	case p.i == 0 && t.is("SET") && p.pg == nil:
		return noSettings
	case t.kind == tString && p.src[t.off] == '"':
		return "double quotes delimit a string; write a name as `" + clip(t.val) + "`"
	case t.is("TIME") && prev.is("AT"):
		return "write from_utc_timestamp(time, 'Europe/Helsinki') for local time"
	case t.is("ORDER") && expected == "')'":
		return "write listagg(x, ',') WITHIN GROUP (ORDER BY time) for a string, array_sort(collect_list(struct(time, x))) for an array"
	case p.i > 2 && p.toks[p.i-2].is("FROM") && p.toks[p.i-3].op(","):
		return "remove the comma before FROM"
	case prev.op("-") && t.op(">"), prev.op("->"), t.op("->"):
		return "write get_json_object(column, '$.name')"
	case t.op("~"), t.op("!~"):
		return "write RLIKE for a regular expression"
	case prev.op("&") && t.op("&"):
		return "write AND"
	case t.is("FROM") && seen("WHERE") && seen("FILTER"):
		return "write FILTER (WHERE …), with parentheses"
	case strings.Contains(expected, "DELAY") && t.kind != tWord, t.is("WITH") && p.ahead(1).is("WATERMARK"):
		return "write WATERMARK time DELAY OF INTERVAL 10 SECONDS after the name of the stream"
	case t.is("WHEN") && strings.Contains(expected, "PARTITION BY"):
		return groupByStateHint
	case t.is("BY") && prev.is("TIMESTAMP"):
		return "write WATERMARK time DELAY OF INTERVAL 10 SECONDS"
	}
	return ""
}

// wordsOf returns the keywords named in a phrase such as "FROM, WHERE or the end of the text".
func wordsOf(phrase string) []string {
	var out []string
	for _, w := range strings.FieldsFunc(phrase, func(r rune) bool { return r == ' ' || r == ',' || r == '|' }) {
		isKeyword := len(w) > 1 && w == strings.ToUpper(w)
		if isKeyword && w[0] >= 'A' && w[0] <= 'Z' {
			out = append(out, w)
		}
	}
	return out
}

// nearest returns the candidate of which word is most likely a misspelling. It returns "" if none is close enough, or
// if word is itself a candidate.
func nearest(word string, candidates []string) string {
	if len(word) < 2 || len(word) > 20 {
		return ""
	}

	w := strings.ToUpper(word)
	best := ""
	bestCost := 1 + len(w)/4
	for _, c := range candidates {
		if c == w {
			return ""
		}
		if d := spelling.Distance(w, c); d < bestCost || (d == bestCost && best == "") {
			best = c
			bestCost = d
		}
	}
	return best
}
