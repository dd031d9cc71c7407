// Package secretfile reads the secrets that a setting keeps in files, so that another program can renew them.
package secretfile

import (
	"cmp"
	"os"
	"regexp"
	"strings"

	"signalbox/internal/textfile"
)

var embedded = regexp.MustCompile(`\$\{file:([^}]+)\}`)

// Read returns the content of the file for a value of the form file:PATH, and otherwise the value itself.
func Read(value string) (string, error) {
	if path, isFile := strings.CutPrefix(value, "file:"); isFile {
		return content(path)
	}
	return value, nil
}

// ReadHeader is like Read, but also replaces each ${file:PATH} within the value.
func ReadHeader(value string) (text string, err error) {
	if strings.HasPrefix(value, "file:") {
		return Read(value)
	}

	text = embedded.ReplaceAllStringFunc(value, func(match string) string {
		secret, failure := content(embedded.FindStringSubmatch(match)[1])
		err = cmp.Or(err, failure)
		return secret
	})
	return text, err
}

func content(path string) (string, error) {
	text, err := textfile.ReadFile(os.ReadFile, path)
	return strings.TrimRight(string(text), "\n"), err
}
