package yamlfile

import (
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"

	"signalbox/internal/quantity"
	"signalbox/internal/spelling"
)

// Decode stores n in the struct that into points to, and returns all errors, each as an *Error.
//
// A field of type *Node accepts any value. Struct tags control the decoding:
//
//   - yaml:"key" names the key of a field.
//   - yaml:",inline" adds the keys of a nested struct to those of its parent.
//   - default:"v" is the value of a key that an element of a list or map omits. See SetDefaults for other structs.
//   - refuse:"why" rejects a key with that explanation, for a key that users may know from elsewhere.
func (n *Node) Decode(into any) []error {
	var d decoder
	d.value(reflect.ValueOf(into).Elem(), n, "the file")
	return d.errs
}

type decoder struct{ errs []error }

func (d *decoder) fail(at Position, format string, args ...any) {
	d.errs = append(d.errs, at.Errorf(format, args...))
}

// value decodes n into v. key names the value in error messages.
func (d *decoder) value(v reflect.Value, n *Node, key string) {
	switch into := v.Addr().Interface().(type) {
	case **Node:
		*into = n
		return
	case *any:
		*into = n.Value
		return
	}

	if n.Empty() { // A key without a value keeps its default.
		return
	}

	switch kind := v.Kind(); {
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		d.value(v.Elem(), n, key)
	case kind == reflect.Struct && n.isMap:
		d.fields(v, n)
	case kind == reflect.Map && n.isMap:
		v.Set(reflect.MakeMap(v.Type()))
		for _, e := range n.Map {
			v.SetMapIndex(reflect.ValueOf(e.Key.Text), d.element(v.Type().Elem(), e.Value, e.Key.Text))
		}
	case kind == reflect.Slice && n.isSeq:
		v.Set(reflect.MakeSlice(v.Type(), 0, len(n.List)))
		for _, item := range n.List {
			v.Set(reflect.Append(v, d.element(v.Type().Elem(), item, key)))
		}
	case kind == reflect.Struct, kind == reflect.Map:
		d.fail(n.Position, "%s: expected a map of keys and values%s", key, syntaxHint(n.Text))
	case kind == reflect.Slice && v.Type().Elem().Kind() == reflect.String && isSingleItem(n):
		v.Set(reflect.Append(reflect.MakeSlice(v.Type(), 0, 1), d.element(v.Type().Elem(), n, key)))
	case kind == reflect.Slice && n.isMap, kind == reflect.Slice && v.Type().Elem().Kind() != reflect.String:
		d.fail(n.Position, "%s: it must be a list, whose items begin with -", key)
	case kind == reflect.Slice:
		d.fail(n.Position, "%s: it must be a list: [%s]%s", key, n.Text, syntaxHint(n.Text))
	case n.isMap || n.isSeq:
		d.fail(n.Position, "%s: it must be %s", key, nameOf(v))
	default:
		if err := Set(v, n.Text); err != nil {
			d.fail(n.Position, "%s: %v", key, err)
		}
	}
}

// isSingleItem reports whether n, which is not a list, can stand for a list of one string. It must not look like
// several items, or like a key and value with a syntax mistake.
func isSingleItem(n *Node) bool {
	return !n.isMap && !strings.Contains(n.Text, ",") && syntaxHint(n.Text) == ""
}

// element decodes an element of a list or map into a new value of type t, which starts with its defaults.
func (d *decoder) element(t reflect.Type, n *Node, key string) reflect.Value {
	v := reflect.New(t).Elem()
	if t.Kind() == reflect.Struct {
		SetDefaults(v)
	}
	d.value(v, n, key)
	return v
}

// nameOf describes, for an error message, what a scalar of v's type must be.
func nameOf(v reflect.Value) string {
	switch {
	case v.Kind() == reflect.String:
		return "a string"
	case v.Kind() == reflect.Bool:
		return "true or false"
	case v.Type() == durationType:
		return "a duration such as 10 minutes"
	}
	return "a number"
}

// field is a struct field with its YAML key.
type field struct {
	name   string
	refuse string // the explanation from the refuse tag, or ""
	value  reflect.Value
}

// fields decodes the mapping n into the struct v.
func (d *decoder) fields(v reflect.Value, n *Node) {
	known := fieldsOf(v, n.Position)
	for _, e := range n.Map {
		i := 0
		for i < len(known) && known[i].name != e.Key.Text {
			i++
		}
		switch {
		case i == len(known):
			d.fail(e.Key.Position, "unknown key %q%s", e.Key.Text, hint(e.Key.Text, known))
		case known[i].refuse != "":
			d.fail(e.Key.Position, "%s: %s", e.Key.Text, known[i].refuse)
		default:
			d.value(known[i].value, e.Value, e.Key.Text)
		}
	}
}

// fieldsOf lists the keys of the struct v, including those of inline structs. It also sets each field of type Position
// to at.
func fieldsOf(v reflect.Value, at Position) (out []field) {
	for i := range v.NumField() {
		f := v.Type().Field(i)
		name, opt, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		switch {
		case !f.IsExported():
		case f.Type == reflect.TypeFor[Position]():
			v.Field(i).Set(reflect.ValueOf(at))
		case opt == "inline":
			out = append(out, fieldsOf(v.Field(i), at)...)
		case name != "" && name != "-":
			out = append(out, field{name, f.Tag.Get("refuse"), v.Field(i)})
		}
	}
	return out
}

// hint returns the end of the message about an unknown key: advice on its syntax, a similar known key, or the list of
// all keys.
func hint(key string, known []field) string {
	if say := syntaxHint(key); say != "" {
		return say
	}

	best := ""
	cost := 1 + len(key)/3
	names := []string(nil)
	for _, k := range known {
		if k.refuse != "" {
			continue
		}
		names = append(names, k.name)
		if d := spelling.Distance(strings.ToLower(key), k.name); d <= cost && (best == "" || d < cost) {
			best = k.name
			cost = d
		}
	}

	if best != "" {
		return fmt.Sprintf("; did you mean %q?", best)
	}
	return "; the keys are " + strings.Join(names, ", ")
}

// address matches a network address such as core1:7400 or tcp://core1:1883, in which no space is missing after the
// colon.
var address = regexp.MustCompile(`^[^\s:]+:(//|\d+(,|$))`)

// syntaxHint returns advice for a scalar that was probably meant as a key and value or as a list item, such as "a:b".
// The advice starts with "; ", and is empty if there is none.
func syntaxHint(text string) string {
	if address.MatchString(text) {
		return ""
	}
	if _, say := advice(text); say != "" {
		return "; " + say
	}
	return ""
}

// SetDefaults sets each zero field of a struct to the value of its default tag, also in nested structs.
func SetDefaults(v reflect.Value) {
	for i := range v.NumField() {
		f := v.Type().Field(i)
		if key := f.Tag.Get("yaml"); !f.IsExported() || key == "" || key == "-" {
			continue
		}
		if text := f.Tag.Get("default"); f.Type.Kind() == reflect.Struct {
			SetDefaults(v.Field(i))
		} else if text != "" && v.Field(i).IsZero() {
			if err := Set(v.Field(i), text); err != nil {
				panic(fmt.Sprintf("default of %s: %v", f.Name, err)) // Any test that starts the program catches this.
			}
		}
	}
}

var durationType = reflect.TypeFor[time.Duration]()

// Set parses text into v, which is a scalar or a list of strings. A list is comma-separated.
func Set(v reflect.Value, text string) error {
	if own, ok := v.Addr().Interface().(interface{ UnmarshalText([]byte) error }); ok {
		return own.UnmarshalText([]byte(text))
	}
	if v.Type() == durationType {
		d, err := quantity.Duration(text)
		v.SetInt(int64(d))
		return err
	}

	switch v.Kind() {
	case reflect.String:
		v.SetString(text)
	case reflect.Bool:
		b, ok := quantity.Bool(text)
		if !ok {
			return fmt.Errorf("%q is not true or false", text)
		}
		v.SetBool(b)
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		n, err := parseInteger(text)
		if err != nil || v.OverflowInt(n) {
			return fmt.Errorf("%q is not a %d-bit integer; a size is written like 1000000, 512 MiB or 1GB", text,
				v.Type().Bits())
		}
		v.SetInt(n)
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		n, err := strconv.ParseUint(strings.ReplaceAll(text, "_", ""), 10, 64)
		if size, err2 := quantity.Bytes(text); err != nil && err2 == nil && size >= 0 {
			n = uint64(size)
			err = nil
		}
		if err != nil || v.OverflowUint(n) {
			return fmt.Errorf("%q is not a non-negative %d-bit integer; a size is written like 1000000, 512 MiB or 1GB",
				text, v.Type().Bits())
		}
		v.SetUint(n)
	case reflect.Float32, reflect.Float64:
		f, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return fmt.Errorf("%q is not a number", text)
		}
		v.SetFloat(f)
	case reflect.Slice:
		if v.Type().Elem().Kind() != reflect.String {
			return fmt.Errorf("a list of %s can only be given in the file", v.Type().Elem())
		}
		var parts []string // An empty text gives an empty list.
		for part := range strings.SplitSeq(text, ",") {
			part = strings.TrimSpace(part)
			if part != "" {
				parts = append(parts, part)
			}
		}
		v.Set(reflect.ValueOf(parts))
	default:
		return fmt.Errorf("can only be given in the file")
	}
	return nil
}

// parseInteger parses an integer, which may contain underscores, or a size such as 512 MiB.
func parseInteger(text string) (int64, error) {
	n, err := strconv.ParseInt(strings.ReplaceAll(text, "_", ""), 10, 64)
	if err != nil {
		return quantity.Bytes(text)
	}
	return n, nil
}
