package infer

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"signalbox/internal/atomicfile"
)

// passwordFile holds the broker password. Only its owner can read it.
const passwordFile = "mqtt-password"

const signature = "Written by signalbox discover ("

// withSignature prepends a checksum line, by which Edited detects changes.
func withSignature(name, text string) string {
	mark := "#"
	if strings.HasSuffix(name, ".sql") {
		mark = "--"
	}
	return fmt.Sprintf("%s %s%08x). Change what you like: it asks before it writes over your changes.\n%s",
		mark, signature, crc32.ChecksumIEEE([]byte(text)), text)
}

// Edited lists the files that discover would overwrite and that the user wrote or changed.
func Edited(folder string) (out []string) {
	for _, name := range slices.Sorted(maps.Keys((&Plan{}).Files())) {
		have, err := os.ReadFile(filepath.Join(folder, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		_, text, _ := strings.Cut(string(have), "\n")
		if err != nil || string(have) != withSignature(name, text) {
			out = append(out, name)
		}
	}
	return out
}

// Write writes each file atomically, including the password if there is one.
func (plan *Plan) Write(folder, password string) error {
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}

	if password != "" {
		if err := atomicfile.Write(filepath.Join(folder, passwordFile), []byte(password+"\n"), 0o600); err != nil {
			return err
		}
	}

	files := plan.Files()
	// Streams come first, so that a process watching the folder sees them before their mappings.
	for _, name := range []string{"pipeline.sql", "rules.yaml", "page.yaml", "edge.yaml"} {
		if err := atomicfile.Write(filepath.Join(folder, name), []byte(withSignature(name, files[name])),
			0o644); err != nil {
			return err
		}
	}

	return nil
}
