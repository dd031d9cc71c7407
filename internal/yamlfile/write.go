package yamlfile

import (
	"strconv"
	"strings"

	"github.com/goccy/go-yaml"
)

// Write returns the node as YAML that parses to the same values. Anchors and comments are not preserved.
func (n *Node) Write() (string, error) {
	text, err := yaml.MarshalWithOptions(n.ordered(), yaml.IndentSequence(true))
	if err != nil {
		return "", err
	}

	// Prefer the library's output, which is easier to read, if it parses to the same values. It may not, because the
	// library turns 007 into 7 and loses tabs.
	exact := n.exact("\n")
	if again, err := Parse("", text); err == nil && len(again) == 1 && again[0].exact("\n") == exact {
		return string(text), nil
	}
	return exact[1:] + "\n", nil
}

// exact formats a node with every string quoted. The result starts with a space or with newline, which is a line break
// followed by the current indentation.
func (n *Node) exact(newline string) string {
	var text strings.Builder
	for _, e := range n.Map {
		text.WriteString(newline + strconv.Quote(e.Key.Text) + ":" + e.Value.exact(newline+"  "))
	}
	for _, item := range n.List {
		text.WriteString(newline + "-" + item.exact(newline+"  "))
	}

	switch _, isString := n.Value.(string); {
	case text.Len() > 0:
		return text.String()
	case n.isMap:
		return " {}"
	case n.isSeq:
		return " []"
	case n.Value == nil:
		return " null"
	case isString:
		return " " + strconv.Quote(n.Text)
	}
	return " " + n.Text
}
