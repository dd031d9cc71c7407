// Package document reads the YAML declarations that the engine stores but does not interpret, such as alert receivers
// and dashboards.
//
// Every error reports the file, line and column, and what to do. The package does not know what a document means: each
// Kind brings its own check.
package document

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/ddl"
	"signalbox/internal/yamlfile"
)

// Kind is a kind of document: a top-level key of a YAML file.
type Kind struct {
	Key  string   // the top-level key, which must be one that engine/alert lets pass
	Kind ddl.Kind // the catalog kind of each document

	// List is set if the key holds a list of named documents. Otherwise it holds one document, whose name is optional.
	List bool
	// Check validates a document. Its argument read decodes the document into a struct with yaml tags, and rejects
	// unknown keys. An error made with At is reported at the position of its key.
	Check func(read func(into any) error) error
}

// DefaultName is the name of a document that has none.
const DefaultName = "main"

// keyError is a mistake in the value of a key.
type keyError struct {
	key string
	err error
}

func (e *keyError) Error() string { return e.key + ": " + e.err.Error() }
func (e *keyError) Unwrap() error { return e.err }

// At makes an error about the value of a key.
func At(key, format string, args ...any) error { return &keyError{key, fmt.Errorf(format, args...)} }

// Read returns the documents of a YAML file, and every mistake in them. rules reports whether the file must also be
// read as a file of alert rules: it has other keys, has no documents, or does not parse.
func Read(f ddl.File, kinds []Kind) (docs []ddl.Document, rules bool, errs []error) {
	parts, err := yamlfile.Parse(f.Name, []byte(f.Text))
	if err != nil {
		return nil, true, nil // the reader of the rules reports the syntax error
	}
	return ReadParsed(parts, kinds)
}

// ReadParsed is Read for a file that has been parsed.
func ReadParsed(parts []*yamlfile.Node, kinds []Kind) (docs []ddl.Document, rules bool, errs []error) {
	for _, part := range parts {
		for _, entry := range part.Map {
			i := slices.IndexFunc(kinds, func(k Kind) bool { return k.Key == entry.Key.Text })
			if i < 0 {
				rules = true
				continue
			}

			for _, n := range kinds[i].items(entry.Value) {
				d, err := kinds[i].read(n)
				if err != nil {
					errs = append(errs, withPosition(n, err))
					continue
				}
				docs = append(docs, d)
			}
		}
	}

	return docs, rules || len(docs)+len(errs) == 0, errs
}

// items returns the nodes of the documents in n, the value of the kind's key.
func (k *Kind) items(n *yamlfile.Node) []*yamlfile.Node {
	if n.IsList() && k.List {
		return n.List
	}
	return []*yamlfile.Node{n}
}

// read validates the node of one document and converts it to its stored form.
func (k *Kind) read(n *yamlfile.Node) (d ddl.Document, err error) {
	switch {
	case len(n.Map) == 0 && k.List:
		return d, fmt.Errorf("%s must be a list of mappings: write\n%s:\n  - name: …", k.Key, k.Key)
	case len(n.Map) == 0:
		return d, fmt.Errorf("%s must be a mapping of keys and values", k.Key)
	}

	d = ddl.Document{Kind: k.Kind, Name: DefaultName}
	if name := n.Get("name"); name != nil {
		d.Name = name.Value.Text
		if strings.TrimSpace(d.Name) == "" {
			return d, At("name", "it must be a string")
		}
	} else if k.List {
		return d, fmt.Errorf("a %s needs a name", k.Kind)
	}

	if err := k.Check(func(into any) error { return errors.Join(n.Decode(into)...) }); err != nil {
		return d, err
	}
	d.Text, err = n.Write()
	return d, err
}

// Decode fills a struct from a document, which was checked when it was applied.
func Decode(d ddl.Document, into any) error {
	parts, err := yamlfile.Parse(d.Name, []byte(d.Text))
	if err == nil && len(parts) > 0 {
		err = errors.Join(parts[0].Decode(into)...)
	}
	return err
}

// withPosition adds a position to err, unless it has one: that of the key it is about, or else that of the document n.
func withPosition(n *yamlfile.Node, err error) error {
	var key *keyError
	var placed *yamlfile.Error
	switch {
	case errors.As(err, &placed):
		return err
	case errors.As(err, &key) && n.Get(key.key) != nil:
		return n.Get(key.key).Key.Errorf("%v", err)
	}
	return n.Errorf("%v", err)
}

// Format writes documents of one kind as a YAML file that Read accepts.
func Format(k Kind, docs []ddl.Document) string {
	var b strings.Builder
	if k.List {
		b.WriteString(k.Key + ":\n")
	}

	for i, d := range docs {
		// first is the prefix of the document's first line, and rest that of its other lines.
		first := "  - "
		rest := "    "
		if !k.List {
			first = "  "
			rest = "  "
			if i > 0 {
				b.WriteString("---\n")
			}
			b.WriteString(k.Key + ":\n")
		}

		for line := range strings.Lines(strings.TrimRight(d.Text, "\n") + "\n") {
			b.WriteString(first + line)
			first = rest
		}
	}
	return b.String()
}
