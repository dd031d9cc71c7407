package folder

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"signalbox/engine/ddl"
)

// Texts reads the SQL and YAML files that signalbox up applies. After an error it still returns the readable ones.
func Texts(dir string) (files []ddl.File, err error) {
	found, err := Look(dir)
	for _, f := range found.Files {
		if slices.Contains([]string{".sql", ".yaml", ".yml"}, strings.ToLower(filepath.Ext(f.Path))) {
			content, unreadable := f.Text()
			files = append(files, ddl.File{Name: f.Path, Text: content})
			err = cmp.Or(err, unreadable)
		}
	}
	return files, err
}
