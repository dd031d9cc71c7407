package inline

import (
	"reflect"

	"signalbox/engine/column"
	"signalbox/engine/sql"
)

// all lists the nodes of one type in a tree, parents first.
func all[T sql.Node](root sql.Node) (found []T) {
	sql.Walk(root, func(n sql.Node) bool {
		if x, ok := n.(T); ok {
			found = append(found, x)
		}
		return true
	})
	return found
}

// copier makes deep copies of syntax trees. Each of its functions may be nil.
type copier struct {
	replace func(sql.Node) sql.Node // returns the replacement for an expression, a relation or a body, or nil to copy it
	move    func(sql.Pos) sql.Pos   // returns the position that the copy of a node gets
	count   func(parts int)         // receives the size of what is copied, in the units of MaxExpansion
}

// bytesPerPart makes long names and strings count towards MaxExpansion.
const bytesPerPart = 64

func copyOf[T sql.Node](c copier, n T) T {
	var out T
	c.copyValue(reflect.ValueOf(&out).Elem(), reflect.ValueOf(&n).Elem())
	return out
}

// Replace returns a deep copy of a tree. It calls replace for each expression, from the root down. A non-nil result
// takes the place of that expression, and is neither copied nor searched further.
func Replace[T sql.Node](n T, replace func(sql.Expr) sql.Expr) T {
	return copyOf(copier{replace: func(n sql.Node) sql.Node {
		if e, ok := n.(sql.Expr); ok {
			return replace(e)
		}
		return nil
	}}, n)
}

// copyValue stores a deep copy of from in to.
func (c copier) copyValue(to, from reflect.Value) {
	switch from.Kind() {
	case reflect.Interface:
		c.copyInterface(to, from)
	case reflect.Pointer:
		if !from.IsNil() {
			c.add(1)
			to.Set(reflect.New(from.Type().Elem()))
			c.copyValue(to.Elem(), from.Elem())
		}
	case reflect.Slice:
		if !from.IsNil() {
			to.Set(reflect.MakeSlice(from.Type(), from.Len(), from.Len()))
			for i := range from.Len() {
				c.copyValue(to.Index(i), from.Index(i))
			}
		}
	case reflect.Struct:
		c.copyStruct(to, from)
	case reflect.String:
		c.add(from.Len() / bytesPerPart)
		to.Set(from)
	default:
		to.Set(from)
	}
}

// copyInterface copies the node in an interface value, unless c.replace supplies a replacement.
func (c copier) copyInterface(to, from reflect.Value) {
	if from.IsNil() {
		return
	}
	if e, ok := from.Interface().(sql.Node); ok && c.replace != nil {
		if other := c.replace(e); other != nil {
			to.Set(reflect.ValueOf(other))
			return
		}
	}

	copied := reflect.New(from.Elem().Type()).Elem()
	c.copyValue(copied, from.Elem())
	to.Set(copied)
}

// copyStruct makes a shallow copy of a struct, and then copies the fields that must not be shared.
func (c copier) copyStruct(to, from reflect.Value) {
	to.Set(from)
	switch from.Type() {
	case reflect.TypeFor[column.Type](): // immutable, so it can be shared
	case reflect.TypeFor[sql.TimeRange](): // the caller that runs the query reads the flag NoPredecessor, so it must be shared
	case reflect.TypeFor[sql.Pos]():
		if c.move != nil {
			to.Set(reflect.ValueOf(c.move(from.Interface().(sql.Pos))))
		}
	default:
		isCall := from.Type() == reflect.TypeFor[sql.Call]()
		for i := range from.NumField() {
			// The text of a call repeats its arguments and is not part of the result, so the strings of a call are not
			// counted.
			if field := from.Field(i); !isCall || field.Kind() != reflect.String {
				c.copyValue(to.Field(i), field)
			}
		}
	}
}

func (c copier) add(parts int) {
	if c.count != nil {
		c.count(parts)
	}
}
