package sql

import (
	"slices"
	"strconv"
	"strings"

	"signalbox/engine/column"
)

// simpleTypes are the types without parameters.
var simpleTypes = map[string]column.Kind{
	"BOOLEAN": column.Boolean,
	"TINYINT": column.TinyInt, "BYTE": column.TinyInt, "SMALLINT": column.SmallInt, "SHORT": column.SmallInt,
	"INT": column.Int, "INTEGER": column.Int, "BIGINT": column.BigInt, "LONG": column.BigInt,
	"FLOAT": column.Float, "REAL": column.Float, "DOUBLE": column.Double,
	"STRING": column.String, "BINARY": column.Binary,
	"DATE": column.Date, "TIMESTAMP": column.Timestamp, "TIMESTAMP_LTZ": column.Timestamp,
	"TIMESTAMP_NTZ": column.TimestampNTZ, "VOID": column.Void,
}

// typeName parses a data type.
func (p *parser) typeName() TypeName {
	p.enter()
	defer p.leave()

	t := p.peek()
	if !t.isName() {
		p.unexpected("a data type")
	}
	if p.pg != nil {
		t, _ := p.postgresTypeName()
		return t
	}

	n := TypeName{Pos: t.pos}
	if kind, ok := simpleTypes[strings.ToUpper(t.val)]; ok && t.kind == tWord {
		p.i++
		n.Type = column.Of(kind)
		if t.is("TIMESTAMP") && p.acceptAll("WITHOUT", "TIME", "ZONE") {
			n.Type = column.Of(column.TimestampNTZ)
		}
		return n
	}

	p.i++
	switch strings.ToUpper(t.val) {
	case "DECIMAL", "DEC", "NUMERIC":
		n.Type = p.decimalType()
	case "CHAR", "CHARACTER", "VARCHAR":
		p.length(t)
		n.Type = column.Of(column.String)
	case "INTERVAL":
		p.intervalType(&n)
	case "ARRAY":
		p.openType(t)
		n.Type = column.ArrayOf(p.typeName().Type)
		p.closeType()
	case "MAP":
		p.openType(t)
		key := p.typeName().Type
		p.expectOp(",")
		value := p.typeName().Type
		p.closeType()
		n.Type = column.Type{Kind: column.Map, Key: &key, Elem: &value}
	case "STRUCT":
		n.Type = p.structType(t)
	default:
		hint := "the types are BOOLEAN, TINYINT, SMALLINT, INT, BIGINT, FLOAT, DOUBLE, DECIMAL(p,s), STRING, BINARY, " +
			"DATE, TIMESTAMP, TIMESTAMP_NTZ, INTERVAL, ARRAY, STRUCT and MAP"
		if w := otherTypes[strings.ToUpper(t.val)]; w != "" {
			hint = "write " + w
		} else if w := nearest(t.val, typeWords); w != "" {
			hint = "did you mean " + w + "?"
		}
		p.failAt(t.pos, "UNSUPPORTED_DATATYPE", "0A000", "there is no type "+clip(t.val), hint)
	}
	return n
}

// otherTypes maps the type names of other systems to the type to write instead.
var otherTypes = map[string]string{
	"TEXT": "STRING", "NVARCHAR": "STRING", "VARCHAR2": "STRING", "SYMBOL": "STRING",
	"UUID": "STRING", "JSON": "STRING", "JSONB": "STRING",
	"FLOAT4": "FLOAT", "FLOAT8": "DOUBLE", "FLOAT64": "DOUBLE",
	"INT2": "SMALLINT", "INT4": "INT", "INT8": "BIGINT", "INT64": "BIGINT", "BOOL": "BOOLEAN",
	"DATETIME": "TIMESTAMP", "TIMESTAMPTZ": "TIMESTAMP", "TIME": "TIMESTAMP",
	"BYTEA": "BINARY", "BLOB": "BINARY",
}

// typeWords lists the types that are suggested for a misspelt one.
var typeWords = strings.Fields("BOOLEAN TINYINT SMALLINT INT INTEGER BIGINT FLOAT DOUBLE DECIMAL STRING BINARY " +
	"DATE TIMESTAMP TIMESTAMP_NTZ INTERVAL ARRAY STRUCT MAP")

// decimalType parses the optional (precision[, scale]) after DECIMAL.
func (p *parser) decimalType() column.Type {
	if !p.acceptOp("(") {
		return column.DecimalType(10, 0)
	}

	pos := p.peek().pos
	precision := p.smallInt("the precision")
	scale := 0
	if p.acceptOp(",") {
		scale = p.smallInt("the scale")
	}
	p.expectOp(")")

	if precision > maxPrecision || scale > maxPrecision {
		p.failAt(pos, "DECIMAL_PRECISION_EXCEEDS_MAX_PRECISION", "22003",
			"DECIMAL("+strconv.Itoa(precision)+","+strconv.Itoa(scale)+") is wider than 38 digits", "")
	}
	if scale > precision || precision == 0 {
		p.failAt(pos, "DECIMAL_SCALE_EXCEEDS_PRECISION", "22003",
			"DECIMAL("+strconv.Itoa(precision)+","+strconv.Itoa(scale)+") needs 1 <= precision and scale <= precision", "")
	}
	return column.DecimalType(uint8(precision), uint8(scale))
}

// smallInt parses an integer without a suffix, up to 1000000. what describes it in the error.
func (p *parser) smallInt(what string) int {
	t := p.peek()
	v, err := strconv.Atoi(t.val)
	isPlainNumber := t.kind == tNumber && t.suffix == ""
	if !isPlainNumber || err != nil || v > 1000000 {
		p.unexpected(what + " as a whole number")
	}
	p.i++
	return v
}

// length skips the (n) after the string type t. Only VARCHAR requires it.
func (p *parser) length(t *token) {
	if !p.acceptOp("(") {
		if !t.is("VARCHAR") {
			return
		}
		p.failAt(t.pos, "DATATYPE_MISSING_SIZE", "42K01", "VARCHAR needs a length", "write STRING, or VARCHAR(n)")
	}
	p.smallInt("the length")
	p.expectOp(")")
}

// intervalType parses the fields after INTERVAL, such as DAY TO SECOND, into n. Without fields, the type is a calendar
// interval.
func (p *parser) intervalType(n *TypeName) {
	t := p.peek()
	first := fieldRank(t)
	if first == 0 {
		n.Type = column.CalendarInterval()
		return
	}

	p.i++
	n.From = strings.ToUpper(t.val)
	n.To = n.From
	last := first
	if p.accept("TO") {
		to := p.peek()
		last = fieldRank(to)
		if last == 0 {
			p.unexpected("a field of an interval")
		}
		p.i++
		n.To = strings.ToUpper(to.val)
	}

	mixesKinds := isYearMonthField(n.From) != isYearMonthField(n.To)
	misordered := last < first || (n.From != n.To && last == first)
	if mixesKinds || misordered {
		p.syntaxError(t.pos, "there is no type INTERVAL "+n.From+" TO "+n.To,
			"write YEAR TO MONTH, or a pair of DAY, HOUR, MINUTE, SECOND in this order")
	}
	n.Type = column.IntervalOf(uint8(first-1), uint8(last-1))
}

// fieldRank returns the place of a token in intervalFields, counted from 1, or 0 if it is not a field.
func fieldRank(t *token) int { return slices.IndexFunc(intervalFields, t.is) + 1 }

var intervalFields = []string{"YEAR", "MONTH", "DAY", "HOUR", "MINUTE", "SECOND"}

// openType consumes the < after the type name t.
func (p *parser) openType(t *token) {
	p.restoreTokens()
	if !p.acceptOp("<") {
		p.failAt(t.pos, "INCOMPLETE_TYPE_DEFINITION."+strings.ToUpper(t.val), "42K01",
			"the type "+strings.ToUpper(t.val)+" needs type parameters", "write "+strings.ToUpper(t.val)+"<…>")
	}
}

// shortenedToken is a token as it was before closeType replaced it.
type shortenedToken struct {
	at    int
	whole token
}

// restoreTokens undoes what closeType has done to the tokens ahead, for a type that is parsed a second time.
func (p *parser) restoreTokens() {
	for n := len(p.shortened); n > 0 && p.shortened[n-1].at > p.i; n-- {
		p.toks[p.shortened[n-1].at] = p.shortened[n-1].whole
		p.shortened = p.shortened[:n-1]
	}
}

// closeType consumes the > that closes a type. If the lexer has read it as the start of >>, >>> or >=, it replaces that
// token with its remainder.
func (p *parser) closeType() {
	t := p.peek()
	startsWithBracket := t.op(">>") || t.op(">>>") || t.op(">=")
	if startsWithBracket && t.end-t.off == len(t.val) {
		p.shortened = append(p.shortened, shortenedToken{p.i, *t})
		rest := *t
		rest.val = t.val[1:]
		rest.off = t.off + 1
		rest.pos.Col = t.pos.Col + 1
		p.toks[p.i] = rest
		return
	}
	p.expectOp(">")
}

func (p *parser) structType(t *token) column.Type {
	st := column.Type{Kind: column.Struct}
	if p.acceptOp("<>") {
		return st
	}

	p.openType(t)
	if p.acceptOp(">") {
		return st
	}
	st.Fields = p.fields()
	p.closeType()
	return st
}

// fields parses the fields of a struct: name[:] type, …. It accepts and ignores NOT NULL and comments.
func (p *parser) fields() (out []column.Field) {
	p.commaList(func() {
		f := column.Field{Name: p.name("a field name")}
		p.acceptOp(":")
		f.Type = p.typeName().Type
		if p.acceptAll("NOT", "NULL") {
			p.comment()
		}
		p.comment()
		out = append(out, f)
	})
	return out
}
