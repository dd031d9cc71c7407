package config

import (
	"fmt"
	"io"
	"reflect"
	"strings"
)

// Reference writes all keys of a configuration with their defaults as tables of Markdown, one for each section.
func Reference(w io.Writer, cfg any) { tables(w, reflect.ValueOf(cfg).Elem(), "", "") }

func tables(w io.Writer, v reflect.Value, section, help string) {
	if section != "" {
		fmt.Fprintf(w, "\n### %s: %s\n", section, cell(help))
	}
	fmt.Fprint(w, "\n| Key | Default | Description |\n| --- | --- | --- |\n")
	var sections []key
	for k := range keys(v) {
		if isSection(k.field.Type) {
			sections = append(sections, k)
			continue
		}
		fmt.Fprintf(w, "| `%s` | %s | %s |\n", k.path, usual(k.field), cell(k.field.Tag.Get("help")))
	}
	for _, k := range sections {
		tables(w, k.value, join(section, k.path), k.field.Tag.Get("help"))
	}
}

func usual(f reflect.StructField) string {
	d := f.Tag.Get("default")
	if f.Type.Kind() == reflect.Slice {
		if strings.Contains(d, "#") { // else a comment
			d = `"` + d + `"`
		}
		d = "[" + d + "]"
	}
	if d != "" {
		return "`" + d + "`"
	}
	return ""
}

// cell keeps a line of help in its column.
func cell(help string) string { return strings.NewReplacer("|", `\|`, "<", "&lt;").Replace(help) }
