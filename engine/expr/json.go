package expr

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"signalbox/engine/column"
	"signalbox/engine/sql"
	"signalbox/internal/civil"
)

// jsonKind is the kind of a JSON value.
type jsonKind uint8

const (
	jsonNull jsonKind = iota
	jsonBool
	jsonNumber
	jsonString
	jsonArray
	jsonObject
)

// jsonNode is a parsed JSON value. The members of an object keep their order.
type jsonNode struct {
	kind jsonKind
	text string      // a number or boolean as written, or a decoded string
	keys []string    // the member names of an object, parallel to vals
	vals []*jsonNode // the elements of an array, or the member values of an object
}

// maxJSONDepth bounds the nesting of JSON and of types.
const maxJSONDepth = 256

// jsonCost is the cost of parsing the first argument. It estimates the number of nodes from the punctuation.
func jsonCost(a []column.Datum) int64 {
	s := a[0].S
	nodes := 1 + strings.Count(s, ",") + strings.Count(s, "[") + strings.Count(s, "{")
	return int64(len(s)) + costOfJSONNode*int64(nodes)
}

// jsonParser is a recursive-descent parser. Its methods start at the offset i and advance it.
type jsonParser struct {
	s     string
	i     int
	depth int // the number of open arrays and objects

	skipping bool // values are only checked, and their nodes are nil
}

// parseJSON parses one value. Only white space may follow it.
func parseJSON(s string) (*jsonNode, bool) { return parseJSONAlong(s, nil) }

// parseJSONAlong is parseJSON for a caller that only calls find with path. It leaves out the members of objects that the
// path does not lead through.
func parseJSONAlong(s string, path []jsonStep) (*jsonNode, bool) {
	p := &jsonParser{s: s}
	n, ok := p.value(path)
	p.space()
	return n, ok && p.i == len(s)
}

func (p *jsonParser) space() {
	const spaces uint64 = 1<<' ' | 1<<'\t' | 1<<'\r' | 1<<'\n'
	for p.i < len(p.s) && spaces>>p.s[p.i]&1 != 0 {
		p.i++
	}
}

// node returns a new node, or nil while skipping.
func (p *jsonParser) node(kind jsonKind, text string) *jsonNode {
	if p.skipping {
		return nil
	}
	return &jsonNode{kind: kind, text: text}
}

// newObjectOfOne returns an empty object that has room for one member in the same allocation.
func newObjectOfOne() *jsonNode {
	o := &struct {
		jsonNode
		key [1]string
		val [1]*jsonNode
	}{}
	o.jsonNode = jsonNode{kind: jsonObject, keys: o.key[:0], vals: o.val[:0]}
	return &o.jsonNode
}

func (p *jsonParser) value(path []jsonStep) (*jsonNode, bool) {
	p.space()
	if p.i >= len(p.s) || p.depth > maxJSONDepth {
		return nil, false
	}

	switch c := p.s[p.i]; {
	case c == '{' || c == '[':
		p.depth++
		n, ok := p.group(c, path)
		p.depth--
		return n, ok
	case c == '"' || c == '\'': // Spark allows single quotes by default
		s, ok := p.str(c)
		return p.node(jsonString, s), ok
	case c == '-' || isDigit(c):
		return p.number()
	}

	for _, w := range [...]struct {
		word string
		kind jsonKind
	}{{"true", jsonBool}, {"false", jsonBool}, {"null", jsonNull}} {
		if strings.HasPrefix(p.s[p.i:], w.word) {
			p.i += len(w.word)
			return p.node(w.kind, w.word), true
		}
	}
	return nil, false
}

func (p *jsonParser) number() (*jsonNode, bool) {
	from := p.i
	onlyDigits := true
	for ; p.i < len(p.s); p.i++ {
		if c := p.s[p.i]; c == '+' || c == '-' || c == '.' || c == 'e' || c == 'E' {
			onlyDigits = false
		} else if !isDigit(c) {
			break
		}
	}

	text := p.s[from:p.i]
	if !onlyDigits {
		if _, err := strconv.ParseFloat(text, 64); err != nil && !errors.Is(err, strconv.ErrRange) {
			return nil, false
		}
	}

	// JSON requires a digit at the start, and forbids leading zeros.
	d := strings.TrimPrefix(text, "-")
	leadingZero := len(d) > 1 && d[0] == '0' && isDigit(d[1])
	if d == "" || !isDigit(d[0]) || leadingZero {
		return nil, false
	}
	return p.node(jsonNumber, text), true
}

// group parses an array or an object, whose opening bracket is at the current offset.
func (p *jsonParser) group(open byte, path []jsonStep) (*jsonNode, bool) {
	kind, shut := jsonArray, byte(']')
	if open == '{' {
		kind, shut = jsonObject, '}'
	}
	var n *jsonNode
	if kind == jsonObject && len(path) > 0 && !p.skipping {
		n = newObjectOfOne()
	} else {
		n = p.node(kind, "")
	}
	p.i++

	// The name of a member is looked up in each element of an array, so there it does not use up a step.
	below := path
	if len(path) > 0 && (kind == jsonObject || path[0].index != stepMember) {
		below = path[1:]
	}

	for first := true; ; first = false {
		p.space()
		if p.i >= len(p.s) {
			return nil, false
		}
		if first && p.s[p.i] == shut {
			p.i++
			return n, true
		}

		wanted := n != nil
		if kind == jsonObject {
			c := p.s[p.i]
			if c != '"' && c != '\'' {
				return nil, false
			}
			key, ok := p.str(c)
			p.space()
			if !ok || p.i >= len(p.s) || p.s[p.i] != ':' {
				return nil, false
			}
			p.i++
			if wanted = wanted && (len(path) == 0 || key == path[0].key); wanted {
				n.keys = append(n.keys, key)
			}
		}

		p.skipping = !wanted
		v, ok := p.value(below)
		p.space()
		if !ok || p.i >= len(p.s) {
			return nil, false
		}
		if wanted {
			n.vals = append(n.vals, v)
		}

		c := p.s[p.i]
		p.i++
		if c == shut {
			return n, true
		}
		if c != ',' {
			return nil, false
		}
	}
}

// str reads a quoted string with escapes.
func (p *jsonParser) str(quote byte) (string, bool) {
	p.i++
	from := p.i
	// A string without escapes needs no copy.
	s, end := p.s, from
	for end < len(s) && s[end] != quote && s[end] != '\\' && s[end] >= 0x20 {
		end++
	}
	p.i = end

	if p.i < len(p.s) && p.s[p.i] == quote {
		p.i++
		return p.s[from : p.i-1], true
	}

	var b strings.Builder
	b.WriteString(p.s[from:p.i])
	for p.i < len(p.s) {
		c := p.s[p.i]
		p.i++
		switch {
		case c == quote:
			return b.String(), true
		case c == '\\':
			if !p.escape(&b) {
				return "", false
			}
		case c < 0x20:
			return "", false
		default:
			b.WriteByte(c)
		}
	}
	return "", false
}

// escape decodes the escape sequence that follows a backslash into b.
func (p *jsonParser) escape(b *strings.Builder) bool {
	if p.i >= len(p.s) {
		return false
	}
	c := p.s[p.i]
	p.i++

	if c == 'u' {
		r, ok := p.hex4()
		if ok && utf16.IsSurrogate(r) && strings.HasPrefix(p.s[p.i:], `\u`) {
			p.i += 2
			low, ok2 := p.hex4()
			r = utf16.DecodeRune(r, low)
			ok = ok2
		}
		b.WriteRune(r)
		return ok
	}

	const from, to = `"\/bfnrt'`, "\"\\/\b\f\n\r\t'"
	i := strings.IndexByte(from, c)
	if i < 0 {
		return false
	}
	b.WriteByte(to[i])
	return true
}

func (p *jsonParser) hex4() (rune, bool) {
	if p.i+4 > len(p.s) {
		return utf8.RuneError, false
	}
	v, err := strconv.ParseUint(p.s[p.i:p.i+4], 16, 32)
	p.i += 4
	return rune(v), err == nil
}

// write renders a node compactly.
func (n *jsonNode) write(b *strings.Builder) {
	switch n.kind {
	case jsonString:
		writeJSONString(b, n.text)
	case jsonArray, jsonObject:
		open := byte('[')
		shut := byte(']')
		if n.kind == jsonObject {
			open = '{'
			shut = '}'
		}

		b.WriteByte(open)
		for i, v := range n.vals {
			if i > 0 {
				b.WriteByte(',')
			}
			if n.kind == jsonObject {
				writeJSONString(b, n.keys[i])
				b.WriteByte(':')
			}
			v.write(b)
		}
		b.WriteByte(shut)
	case jsonNull:
		b.WriteString("null")
	case jsonNumber:
		b.WriteString(n.number())
	default:
		b.WriteString(n.text)
	}
}

func writeJSONString(b *strings.Builder, s string) {
	const hex = "0123456789ABCDEF"
	b.WriteByte('"')
	for i := range len(s) {
		c := s[i]
		switch c {
		case '"', '\\':
			b.WriteByte('\\')
			b.WriteByte(c)
		case '\n':
			b.WriteString(`\n`)
		case '\r':
			b.WriteString(`\r`)
		case '\t':
			b.WriteString(`\t`)
		case '\b':
			b.WriteString(`\b`)
		case '\f':
			b.WriteString(`\f`)
		default:
			if c < 0x20 {
				b.WriteString(`\u00`)
				b.WriteByte(hex[c>>4])
				b.WriteByte(hex[c&15])
				continue
			}
			b.WriteByte(c)
		}
	}
	b.WriteByte('"')
}

// plain returns a node as get_json_object shows it, which is without quotes for a string.
func (n *jsonNode) plain() column.Datum {
	switch n.kind {
	case jsonNull:
		return column.NullDatum
	case jsonString:
		return column.Str(n.text)
	case jsonNumber:
		return column.Str(n.number())
	}
	var b strings.Builder
	n.write(&b)
	return column.Str(b.String())
}

// member returns the first member with the given name, or nil.
func (n *jsonNode) member(key string) *jsonNode {
	if i := slices.Index(n.keys, key); i >= 0 {
		return n.vals[i]
	}
	return nil
}

// lastMember returns the last member with the given name, or nil. That is the one that from_json uses.
func (n *jsonNode) lastMember(key string) *jsonNode {
	for i, v := range slices.Backward(n.keys) {
		if v == key {
			return n.vals[i]
		}
	}
	return nil
}

func jsonFunctions() []function {
	return []function{
		bound("get_json_object", "str str", "",
			"Value at a path such as $.a[0] of a JSON string; NULL when absent or malformed.",
			`get_json_object('{"a":"b"}', '$.a')`, "b",
			bindGetJSON).costs(jsonCost),
		fn("json_array_length", "str", "int",
			"Number of elements of a JSON array; NULL for anything else.",
			"json_array_length('[1,2,3]')", "3",
			func(a []column.Datum) (column.Datum, *Error) {
				n, ok := parseJSON(a[0].S)
				if !ok || n.kind != jsonArray {
					return column.NullDatum, nil
				}
				return column.I64(int64(len(n.vals))), nil
			}).infallible().costs(jsonCost),
		fn("json_object_keys", "str", "arr:str",
			"Keys of the outermost JSON object.",
			`json_object_keys('{"a":1,"b":2}')`, "[a, b]",
			func(a []column.Datum) (column.Datum, *Error) {
				n, ok := parseJSON(a[0].S)
				if !ok || n.kind != jsonObject {
					return column.NullDatum, nil
				}
				out := column.Datum{L: []column.Datum{}}
				for _, k := range n.keys {
					out.L = append(out.L, column.Str(k))
				}
				return out, nil
			}).infallible().costs(jsonCost),
		bound("from_json", "str any any?", "text, 'type', options?",
			"Struct, array or map from a JSON string; the type is written as in CREATE TABLE.",
			`from_json('{"a":1, "b":0.8}', 'a INT, b DOUBLE')`, "{1, 0.8}",
			withOptions(2, bindFromJSON)).costs(jsonCost),
		fn("json_member", "str str", "str", "", "", "", func(a []column.Datum) (column.Datum, *Error) {
			if n, ok := parseJSON(a[0].S); ok {
				if m := n.lastMember(a[1].S); m != nil {
					return m.plain(), nil
				}
			}
			return column.NullDatum, nil
		}).infallible().unlisted().costs(jsonCost),
		bound("schema_of_json", "any any?", "text, options?",
			"The type of a constant JSON string, as from_json takes it.",
			"schema_of_json('{\"a\":[1.5]}')", "STRUCT<a: ARRAY<DOUBLE>>",
			bindSchemaOfJSON),
		bound("to_json", "any any?", "x, options?",
			"JSON string of a struct, array or map; NULL fields are left out.",
			"to_json(named_struct('a', 1, 'b', 2))", `{"a":1,"b":2}`,
			withOptions(1, bindToJSON)),
	}
}

func bindFromJSON(name string, args []Expr) (Expr, error) {
	d, ok := Constant(Fold(args[1]))
	if !ok || d.Null || args[1].Type().Kind != column.String {
		return nil, analysisErr("INVALID_SCHEMA.NON_STRING_LITERAL", "42K07",
			"%s: the type must be a constant string such as 'a INT, b STRING'", name)
	}

	t, err := sql.ParseSchema(d.S)
	if err != nil {
		return nil, analysisErr("INVALID_SCHEMA.PARSE_ERROR", "42K07",
			"%s: %q is no type; write for example 'a INT, b ARRAY<STRING>'", name, clip(d.S))
	}

	o, err := jsonOptionsOf(name, args, 2)
	if err != nil {
		return nil, err
	}

	if t.Kind != column.Struct && t.Kind != column.Array && t.Kind != column.Map {
		return nil, analysisErr("DATATYPE_MISMATCH.INVALID_JSON_SCHEMA", "42K09",
			"%s: the type must be a struct, an array or a map, not %s", name, t)
	}

	call := &scalar{name: name + "<" + t.String() + ">", args: args[:1], t: t, safe: true, eval: fromJSON(t, o)}
	if hasDatetime(t) {
		former := *o
		former.keepMisfits = true
		call.uncorrected = &scalar{eval: fromJSON(t, &former)}
	}
	return call, nil
}

// hasDatetime reports whether a value of type t can contain a date or a timestamp.
func hasDatetime(t column.Type) bool {
	inFields := slices.ContainsFunc(t.Fields, func(f column.Field) bool { return hasDatetime(f.Type) })
	return isDatetime(t.Kind) || inFields || (t.Elem != nil && hasDatetime(*t.Elem))
}

// fromJSON returns the implementation of from_json for the type t.
func fromJSON(t column.Type, o *jsonOptions) evalFunc {
	return func(a []column.Datum) (column.Datum, *Error) {
		if trimAll(a[0].S) == "" {
			return column.NullDatum, nil
		}

		// A single object is accepted where an array of structs is expected.
		n, ok := parseJSON(a[0].S)
		if ok && t.Kind == column.Array && n.kind == jsonObject && t.Elem.Kind == column.Struct {
			n = &jsonNode{kind: jsonArray, vals: []*jsonNode{n}}
		}

		var out column.Datum
		if ok && n.kind == jsonNull {
			ok = false
		}
		if ok {
			out, ok = n.as(t, o)
		}
		if !ok {
			return nullFields(t), nil
		}
		return out, nil
	}
}

// nullFields returns what from_json gives for malformed input: a struct of NULLs for a struct type, and otherwise NULL.
func nullFields(t column.Type) column.Datum {
	if t.Kind != column.Struct {
		return column.NullDatum
	}
	out := column.Datum{L: make([]column.Datum, len(t.Fields))}
	for i := range out.L {
		out.L[i] = column.NullDatum
	}
	return out
}

// as converts a node to the type t, and reports whether it fits. A struct field that does not fit becomes NULL, but an
// element that does not fit rejects the whole array or map.
func (n *jsonNode) as(t column.Type, o *jsonOptions) (column.Datum, bool) {
	if n.kind == jsonNull {
		return column.NullDatum, true
	}
	switch {
	case t.IsCalendarInterval(): // stored as a struct, but written as a string
	case t.Kind == column.Struct:
		if n.kind != jsonObject {
			return column.NullDatum, false
		}
		out := nullFields(t)
		for i, f := range t.Fields {
			m := n.lastMember(f.Name)
			if m == nil {
				continue
			}
			if d, fits := m.as(f.Type, o); fits || o.keepMisfits {
				out.L[i] = d
			}
		}
		return out, true

	case t.Kind == column.Array:
		if n.kind != jsonArray {
			return column.NullDatum, false
		}
		out := column.Datum{L: make([]column.Datum, len(n.vals))}
		for i, v := range n.vals {
			var ok bool
			if out.L[i], ok = v.as(*t.Elem, o); !ok {
				return column.NullDatum, false
			}
		}
		return out, true

	case t.Kind == column.Map:
		if n.kind != jsonObject {
			return column.NullDatum, false
		}
		var out column.Datum
		for i, k := range n.keys {
			if slices.Contains(n.keys[i+1:], k) { // the last member with a name wins
				continue
			}
			v, ok := n.vals[i].as(*t.Elem, o)
			if !ok {
				return column.NullDatum, false
			}
			out.L = append(out.L, column.Str(k), v)
		}
		return out, true
	}

	return n.scalarAs(t, o)
}

// scalarAs converts a node to a type that is not nested, and reports whether it fits.
func (n *jsonNode) scalarAs(t column.Type, o *jsonOptions) (column.Datum, bool) {
	null := column.NullDatum
	switch k := t.Kind; {
	case n.kind == jsonString && o.read[k] != nil:
		d, ok, _ := o.read[k](n.text)
		return d, ok
	case k == column.String:
		return n.plain(), true
	case k == column.Boolean:
		if n.kind == jsonBool {
			return column.Bool(n.text == "true"), true
		}
		return null, false
	case k.IsIntegral() && n.kind == jsonNumber:
		v, err := strconv.ParseInt(n.text, 10, 64)
		lo, hi := intRange(k)
		if err != nil || v < lo || v > hi {
			return null, false
		}
		return column.I64(v), true
	case k == column.Timestamp && n.kind == jsonNumber:
		v, err := strconv.ParseInt(n.text, 10, 64)
		us, ok := mulInt(v, civil.Second)
		return column.I64(us), err == nil && ok
	case isFractional(k) && n.isFractionalValue(k),
		(isDatetime(k) || isInterval(k) || t.IsCalendarInterval()) && n.kind == jsonString:
		d, ok, err := textParser(t)(strings.Replace(n.text, "INF", "Infinity", 1))
		if !ok || err != nil {
			return null, false
		}
		return d, true
	case k == column.Binary && n.kind == jsonString:
		return decodeBase64(n.text)
	}
	return null, false
}

// isFractionalValue reports whether the node can be read as the floating-point or decimal kind k. A decimal may be any
// string, but FLOAT and DOUBLE accept only NaN and infinities as strings.
func (n *jsonNode) isFractionalValue(k column.Kind) bool {
	if n.kind != jsonString {
		return n.kind == jsonNumber
	}
	isInfinity := strings.HasSuffix(n.text, "Infinity") || strings.HasSuffix(n.text, "INF")
	return k == column.Decimal || n.text == "NaN" || isInfinity
}

func bindToJSON(name string, args []Expr) (Expr, error) {
	t := args[0].Type()
	if t.Kind != column.Struct && t.Kind != column.Array && t.Kind != column.Map {
		return nil, errInputType(name, 0, "STRUCT, ARRAY or MAP", args[0])
	}

	o, err := jsonOptionsOf(name, args, 1)
	if err != nil {
		return nil, err
	}

	return newScalar(name, args[:1], column.Of(column.String), func(a []column.Datum) (column.Datum, *Error) {
		var b strings.Builder
		writeJSON(&b, t, a[0], o)
		return column.Str(b.String()), nil
	}), nil
}

func writeJSON(b *strings.Builder, t column.Type, d column.Datum, o *jsonOptions) {
	if d.Null {
		b.WriteString("null")
		return
	}

	first := true
	sep := func() {
		if !first {
			b.WriteByte(',')
		}
		first = false
	}

	switch t.Kind {
	case column.Struct:
		b.WriteByte('{')
		for _, i := range o.order(t.Fields) {
			f := t.Fields[i]
			if d.L[i].Null && !o.keepNulls {
				continue
			}
			sep()
			writeJSONString(b, f.Name)
			b.WriteByte(':')
			writeJSON(b, f.Type, d.L[i], o)
		}
		b.WriteByte('}')
	case column.Map:
		b.WriteByte('{')
		for i := 0; i+1 < len(d.L); i += 2 {
			sep()
			writeJSONString(b, Text(*t.Key, d.L[i]))
			b.WriteByte(':')
			writeJSON(b, *t.Elem, d.L[i+1], o)
		}
		b.WriteByte('}')
	case column.Array:
		b.WriteByte('[')
		for _, x := range d.L {
			sep()
			writeJSON(b, *t.Elem, x, o)
		}
		b.WriteByte(']')
	default:
		writeJSONScalar(b, t, d, o)
	}
}

var jsonTimePattern, _ = compileDatePattern("yyyy-MM-dd'T'HH:mm:ss.SSSXXX")

func writeJSONScalar(b *strings.Builder, t column.Type, d column.Datum, o *jsonOptions) {
	if w := o.write[t.Kind]; w != nil {
		s, _ := w(d)
		writeJSONString(b, s)
		return
	}

	switch t.Kind {
	case column.Boolean, column.TinyInt, column.SmallInt, column.Int, column.BigInt, column.Decimal:
		b.WriteString(Text(t, d))
	case column.Float, column.Double:
		s := Text(t, d)
		if strings.ContainsAny(s, "NI") { // NaN and Infinity are not JSON numbers
			s = `"` + s + `"`
		}
		b.WriteString(s)
	case column.Timestamp:
		s, _ := jsonTimePattern.format(d.I)
		writeJSONString(b, s)
	case column.TimestampNTZ:
		s, _ := jsonTimePattern.format(d.I)
		writeJSONString(b, strings.TrimSuffix(s, "Z"))
	case column.Binary:
		writeJSONString(b, encodeBase64(d.S))
	default:
		writeJSONString(b, Text(t, d))
	}
}
