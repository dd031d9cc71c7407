package sql

import (
	"reflect"
	"strconv"

	"signalbox/engine/column"
)

// Node is anything in the tree that has a position.
type Node interface{ Position() Pos }

// Walk calls visit for n and all nodes below it, parents first, in the order of the text as far as the tree preserves
// it. If visit returns false, the children of that node are skipped.
func Walk(n Node, visit func(Node) bool) {
	if !visit(n) {
		return
	}
	for _, c := range children(n) {
		Walk(c, visit)
	}
}

// children returns the nodes directly below n: expressions, queries, relations and bodies.
func children(n Node) (out []Node) {
	appendChildren(reflect.ValueOf(n).Elem(), &out)
	return out
}

// appendChildren appends to out the nearest nodes that v contains. It visits struct fields in the order of their
// declaration, which must match the order in the text.
func appendChildren(v reflect.Value, out *[]Node) {
	switch v.Kind() {
	case reflect.Interface, reflect.Pointer:
		if v.IsNil() {
			return
		}
		switch n := v.Interface().(type) {
		case Expr, Body, Relation:
			*out = append(*out, n.(Node))
		default:
			appendChildren(v.Elem(), out)
		}
	case reflect.Slice:
		for i := range v.Len() {
			appendChildren(v.Index(i), out)
		}
	case reflect.Struct:
		if v.Type() == columnType {
			return
		}
		for i := range v.NumField() { // Fields would also build the description of each field
			appendChildren(v.Field(i), out)
		}
	}
}

var columnType = reflect.TypeFor[column.Type]()

// checkHeight refuses a tree that is too deep for recursive walks. It runs only when the outermost query or expression
// is complete, and does not itself recurse.
func (p *parser) checkHeight(n Node) {
	if p.depth > 1 {
		return
	}
	if p.pg != nil {
		p.checkExpansion(n)
	}

	type item struct {
		n      Node
		height int
	}
	stack := []item{{n, 1}}
	for len(stack) > 0 {
		top := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if top.height > MaxTreeHeight {
			p.syntaxError(top.n.Position(),
				"the chain of operators or joins is longer than the limit MaxTreeHeight = "+strconv.Itoa(MaxTreeHeight),
				"write a long OR as IN (…)")
		}
		for _, c := range children(top.n) {
			stack = append(stack, item{c, top.height + 1})
		}
	}
}
