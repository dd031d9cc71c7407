// Package cookbook reads the recipes in deploy/cookbook and the device examples in deploy/devices, for their tests.
//
// It finds them from the working directory, so a test reads them before it changes that.
package cookbook

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func deploy(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return filepath.Join(dir, "deploy")
		}
	}
	t.Fatal("no go.mod above the working directory")
	return ""
}

func glob(t testing.TB, pattern string) []string {
	t.Helper()
	paths, err := filepath.Glob(pattern)
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

// Path returns the absolute path of a file or folder in deploy/cookbook.
func Path(t testing.TB, name string) string {
	t.Helper()
	return filepath.Join(deploy(t), "cookbook", name)
}

// Glob returns the absolute paths that match a pattern in deploy/cookbook.
func Glob(t testing.TB, pattern string) []string {
	t.Helper()
	return glob(t, Path(t, pattern))
}

// Read returns the text of a file.
func Read(t testing.TB, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Files returns the texts of the files of a recipe, such as "alerts/threshold", by their names.
func Files(t testing.TB, recipe string) map[string]string {
	t.Helper()
	files := map[string]string{}
	for _, path := range Glob(t, recipe+"/*") {
		files[filepath.Base(path)] = Read(t, path)
	}
	if len(files) == 0 {
		t.Fatalf("there is no recipe %s", recipe)
	}
	return files
}

// Split returns the first line of the comment at the top of a SQL or YAML file, and the text below that comment.
func Split(text string) (title, body string) {
	if !strings.HasPrefix(text, "-- ") && !strings.HasPrefix(text, "# ") {
		return "", text
	}
	comment, body, _ := strings.Cut(text, "\n\n")
	title, _, _ = strings.Cut(comment, "\n")
	return strings.TrimLeft(title, "-# "), body
}

// Query is a SQL file whose comment has a command of signalbox replay.
type Query struct {
	Name     string // its path below deploy/cookbook
	Path     string
	Expected string // the path of the file with the command's output
	Text     string
	Args     []string // of the command, which runs in the file's folder

	// These fields have what the command's flags name.
	Schema, Input string            // the texts
	Tables        map[string]string // the paths, by static table
}

var replayCommand = regexp.MustCompile(`(?m)^-- +signalbox (replay .*)$`)

// Queries returns the queries of all recipes that need no node.
func Queries(t testing.TB) (all []Query) {
	t.Helper()
	top := Path(t, "") + string(filepath.Separator)
	for _, path := range Glob(t, "*/*/*.sql") {
		text := Read(t, path)
		command := replayCommand.FindStringSubmatch(strings.ReplaceAll(text, "\\\n--", ""))
		if command == nil {
			continue
		}

		q := Query{
			Name: strings.TrimPrefix(path, top), Path: path, Expected: strings.TrimSuffix(path, ".sql") + ".expected",
			Text: text, Args: strings.Fields(command[1]), Tables: map[string]string{},
		}
		for i := 1; i+1 < len(q.Args); i += 2 {
			q.readFlag(t, q.Args[i], q.Args[i+1])
		}
		all = append(all, q)
	}
	if len(all) == 0 {
		t.Fatal("no recipe has a command of signalbox replay")
	}
	return all
}

func (q *Query) readFlag(t testing.TB, flag, value string) {
	t.Helper()
	dir := filepath.Dir(q.Path)
	switch {
	case flag == "--input":
		q.Input += Read(t, filepath.Join(dir, value))
	case flag == "--table":
		table, file, _ := strings.Cut(value, "=")
		q.Tables[table] = filepath.Join(dir, file)
	case flag == "--schema" && strings.HasSuffix(value, ".sql"):
		q.Schema += Read(t, filepath.Join(dir, value))
	case flag == "--schema": // a folder with declarations and the rows of their tables
		for _, path := range glob(t, filepath.Join(dir, value, "*")) {
			if ext := filepath.Ext(path); ext == ".sql" {
				q.Schema += Read(t, path)
			} else {
				q.Tables[strings.TrimSuffix(filepath.Base(path), ext)] = path
			}
		}
	}
}

// ResultPrefix begins each line of messages.log that says what the message above it becomes.
const ResultPrefix = "# → "

// Device is an example in deploy/devices.
type Device struct {
	Title, Dir         string
	Streams, Edge, Log string // the texts of stream.sql, edge.yaml and messages.log
	Messages           []Message
}

// Message is a line of messages.log.
type Message struct {
	Topic   string `json:"topic"`
	Payload string `json:"payload"`
	Line    string `json:"-"`
}

// Devices returns all device examples. A product with several examples has a folder for each.
func Devices(t testing.TB) (all []Device) {
	t.Helper()
	top := filepath.Join(deploy(t), "devices")
	for _, path := range slices.Concat(glob(t, top+"/*/*/edge.yaml"), glob(t, top+"/*/*/*/edge.yaml")) {
		dir := filepath.Dir(path)
		d := Device{
			Dir: dir, Edge: Read(t, path),
			Streams: Read(t, filepath.Join(dir, "stream.sql")), Log: Read(t, filepath.Join(dir, "messages.log")),
		}
		d.Title, _ = Split(d.Edge)
		for line := range strings.Lines(d.Log) {
			if !strings.HasPrefix(line, ResultPrefix) {
				d.Messages = append(d.Messages, parseMessage(t, line))
			}
		}
		if d.Title == "" || len(d.Messages) == 0 {
			t.Fatalf("%s needs a title in the first line of edge.yaml, and a message", dir)
		}
		all = append(all, d)
	}
	if len(all) == 0 {
		t.Fatal("there are no device examples")
	}
	return all
}

// parseMessage reads a JSON object, or a time, a topic and a payload. The decoder's tests cannot use the reader in
// edge/recording, which imports the decoder.
func parseMessage(t testing.TB, line string) Message {
	t.Helper()
	m := Message{Line: line}
	if !strings.HasPrefix(line, "{") {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		m.Topic, m.Payload, _ = strings.Cut(rest, " ")
	} else if err := json.Unmarshal([]byte(line), &m); err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return m
}
