package cassandra

import (
	"fmt"
	"math"
	"net"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/gocql/gocql"
	"gopkg.in/inf.v0"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/expr"
)

// converter turns a value that is not NULL into what the driver sends for a column of a user's table. It reports false
// if the value does not fit the column's type.
type converter func(column.Datum) (value any, fits bool)

var integerBits = map[string]int{"tinyint": 8, "smallint": 16, "int": 32, "bigint": 64, "varint": 64}

// converterFor returns the converter from a SQL type to a CQL type, or nil if the CQL type cannot hold such values.
func converterFor(t column.Type, cql string) converter {
	isTime := t.Kind == column.Timestamp || t.Kind == column.TimestampNTZ
	switch {
	case t.Kind == column.Void, cql == cqlType(t), cql == "timestamp" && t.Kind == column.Date:
		return func(d column.Datum) (any, bool) { return bind(t, d), true }
	case t.Kind.IsNumeric():
		return numberConverter(t, cql)
	case t.Kind == column.String:
		return stringConverters[cql]
	case isTime && cql == "date":
		return func(d column.Datum) (any, bool) { return bucketOf(d.I, 24*time.Hour), true }
	case t.Kind == column.IntervalDT && cql == "duration":
		// The value fits unless converting µs to ns overflows.
		return func(d column.Datum) (any, bool) { return time.Duration(d.I * 1000), d.I*1000/1000 == d.I }
	case t.Kind == column.Array, t.Kind == column.Map:
		return collectionConverter(t, cql)
	}
	return nil
}

func numberConverter(t column.Type, cql string) converter {
	switch bits := integerBits[cql]; {
	case bits > 0 && t.Kind.IsIntegral():
		// The value fits if sign-extending its low bits restores it.
		return func(d column.Datum) (any, bool) { return d.I, d.I<<(64-bits)>>(64-bits) == d.I }
	case cql == "double":
		return func(d column.Datum) (any, bool) { return asFloat(t, d), true }
	case cql == "float":
		return func(d column.Datum) (any, bool) {
			f := asFloat(t, d)
			overflows := math.Abs(f) > math.MaxFloat32 && !math.IsInf(f, 0)
			return float32(f), !overflows
		}
	case cql == "decimal" && t.Kind.IsIntegral():
		return func(d column.Datum) (any, bool) { return *inf.NewDec(d.I, 0), true }
	case cql == "decimal":
		return func(d column.Datum) (any, bool) {
			var value inf.Dec
			_, ok := value.SetString(strconv.FormatFloat(d.F, 'f', -1, 64))
			return value, ok
		}
	}
	return nil
}

func asFloat(t column.Type, d column.Datum) float64 {
	switch {
	case t.Kind.IsIntegral():
		return float64(d.I)
	case t.Kind == column.Decimal:
		f, _ := strconv.ParseFloat(text.Of(t, d), 64) // every decimal is in range
		return f
	}
	return d.F
}

// stringConverters has the CQL types other than text that can hold a STRING.
var stringConverters = map[string]converter{
	"ascii": func(d column.Datum) (any, bool) {
		return d.S, !strings.ContainsFunc(d.S, func(r rune) bool { return r > unicode.MaxASCII })
	},
	"blob": func(d column.Datum) (any, bool) { return []byte(d.S), true },
	"date": func(d column.Datum) (any, bool) {
		day, err := time.Parse(time.DateOnly, d.S)
		return day.UnixMilli(), err == nil
	},
	"inet": func(d column.Datum) (any, bool) {
		ip := net.ParseIP(d.S)
		return ip, ip != nil
	},
	"time": func(d column.Datum) (any, bool) {
		// Parse returns the time on 1 January of year 0. Moved to 1970, its Unix time is the time since midnight.
		clock, err := time.Parse(time.TimeOnly, d.S)
		return clock.AddDate(1970, 0, 0).UnixNano(), err == nil
	},
	"timeuuid": func(d column.Datum) (any, bool) {
		id, err := gocql.ParseUUID(d.S)
		return id, err == nil && id.Version() == 1
	},
	"uuid": func(d column.Datum) (any, bool) {
		id, err := gocql.ParseUUID(d.S)
		return id, err == nil
	},
}

// collectionConverter converts an ARRAY or a MAP. It accepts a list only if it is frozen, because a repeated write
// would double the elements of any other list.
func collectionConverter(t column.Type, cql string) converter {
	// Split the type: frozen<map<text, int>> has the name "map" and the inner types "text, int".
	name, inner, _ := strings.Cut(strings.TrimSuffix(cql, ">"), "<")
	frozen := name == "frozen"
	if frozen {
		name, inner, _ = strings.Cut(strings.TrimSuffix(inner, ">"), "<")
	}

	var parts []converter // one for the elements, or two for the keys and values
	switch key, value, _ := strings.Cut(inner, ", "); {
	case t.Kind == column.Map && name == "map" && !strings.Contains(key, "<"):
		parts = []converter{converterFor(*t.Key, key), converterFor(*t.Elem, value)}
	case t.Kind == column.Array && (name == "set" || (name == "list" && frozen)):
		parts = []converter{converterFor(*t.Elem, inner)}
	}
	if parts == nil || parts[0] == nil || parts[len(parts)-1] == nil {
		return nil
	}

	return func(d column.Datum) (_ any, fits bool) {
		// A map's d.L alternates keys and values, as parts does.
		values := make([]any, len(d.L))
		for i, element := range d.L {
			values[i], fits = parts[i%len(parts)](element)
			if !fits || element.Null {
				return nil, false
			}
		}

		if t.Kind == column.Array {
			return values, true
		}

		// The keys are pointers, because not every key is hashable.
		pairs := map[*any]any{}
		for i := 0; i < len(values); i += 2 {
			pairs[&values[i]] = values[i+1]
		}
		return pairs, true
	}
}

func typeMismatch(f column.Field, cql string) error {
	return fmt.Errorf("column %s is %s in the query and %s in Cassandra; %s",
		f.Name, strings.ToUpper(f.Type.String()), cql, conversionAdvice(f.Type, cql))
}

// castTargets has, for a CQL type, the SQL type to propose in a CAST.
var castTargets = map[string]column.Kind{
	"text": column.String, "ascii": column.String, "boolean": column.Boolean, "blob": column.Binary,
	"tinyint": column.BigInt, "smallint": column.BigInt, "int": column.BigInt, "bigint": column.BigInt,
	"varint": column.BigInt, "float": column.Double, "double": column.Double, "decimal": column.Double,
	"timestamp": column.Timestamp, "date": column.Date,
}

// stringForms describes the strings that fit the CQL types which SQL lacks.
var stringForms = map[string]string{"uuid": "a UUID", "timeuuid": "a version 1 UUID", "inet": "an IP address",
	"time": "a time of day, as date_format(time, 'HH:mm:ss') does"}

// conversionAdvice tells the user how to make a column fit a CQL type. It proposes a CAST only if the engine supports
// that cast.
func conversionAdvice(from column.Type, cql string) string {
	if kind, known := castTargets[cql]; known {
		if _, err := expr.Cast(expr.NewColumn(0, "", from), column.Of(kind), false); err == nil {
			return fmt.Sprintf("convert it with CAST(… AS %s)", strings.ToUpper(column.Of(kind).String()))
		}
		return "select a value of type " + strings.ToUpper(column.Of(kind).String())
	}

	switch name, _, _ := strings.Cut(strings.TrimPrefix(cql, "frozen<"), "<"); {
	case stringForms[cql] != "":
		return "select a STRING that has " + stringForms[cql] + ", or use another type in Cassandra"
	case cql == "duration":
		return "select an INTERVAL of days, hours or less"
	case strings.HasPrefix(cql, "list<"):
		return "a repeated write would double the elements of a list, so use a set or a frozen list"
	case name == "set", name == "list":
		return "select an ARRAY whose elements fit"
	case name == "map":
		return "select a MAP whose keys and values fit"
	}
	return "tuples, vectors and user-defined types cannot be written, so leave the column out, or use text for JSON"
}
