// Package folder finds the files of a project: SQL, alert rules, table rows, tests and settings.
//
// All commands use it, so they find the same files. A file that may have been meant for Signalbox, but is not read, is
// reported with the reason. The package does not validate files: whoever reads one reports its errors.
package folder

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"signalbox/core/catalog"
	"signalbox/engine"
	"signalbox/engine/sql"
	"signalbox/internal/errcode"
	"signalbox/internal/spelling"
	"signalbox/internal/yamlfile"
)

// Found lists the files of a project.
type Found struct {
	Files []catalog.File // the files for signalbox apply
	Tests []string       // paths of the files for signalbox test
	Left  []string       // a sentence for each file that was skipped, but may have been meant for Signalbox
}

// errNothing is wrapped by the error for a folder without a file for signalbox apply.
var errNothing = errors.New("the folder has no .sql, rule or .csv file")

// ExportMark is a file that marks a folder written by signalbox export. A project that contains such a folder skips it,
// because everything would be declared twice.
const ExportMark = "signalbox-export.txt"

// Look finds the project files in dir and its subfolders.
func Look(dir string) (f Found, err error) {
	var tables []string // files that may have the rows of a static table
	paths, err := f.walk(dir)
	for _, path := range paths {
		switch ext := strings.ToLower(filepath.Ext(path)); {
		case ext == ".jsonl" && isRecording(path):
			f.skip(path, "it is a message recording, not table data")
		case ext == ".sql", ext == ".csv", ext == ".jsonl":
			f.Files = append(f.Files, catalog.Disk(path, path))
		case ext == ".yaml", ext == ".yml":
			f.yaml(path)
		case wrongExtension.MatchString(path):
			f.skip(path, "the name must end in .sql, .yaml, .csv, .xlsx or .jsonl")
		case catalog.IsRows(path):
			tables = append(tables, path)
		}
	}

	f.tables(tables)
	return f, err
}

// wrongExtension matches files that have a second extension after a supported one, as Notepad and browsers add them, and
// spreadsheets in unsupported formats.
var wrongExtension = regexp.MustCompile(`(?i)\.((sql|ya?ml|csv|jsonl|xlsx)\W[^/\\]*|xls|xlsm|ods|numbers)$`)

// skip records that a file is skipped, and why.
func (f *Found) skip(path, why string) {
	f.Left = append(f.Left, fmt.Sprintf("%s was not read: %s", path, why))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// isRecording reports whether a file has messages that signalbox record or mosquitto_sub has written.
func isRecording(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false // reading the file as rows reports the error
	}
	defer f.Close()

	var first struct {
		Topic *string
		QoS   *int
	}
	return json.NewDecoder(f).Decode(&first) == nil && first.Topic != nil && first.QoS != nil
}

// The top-level keys of YAML files for signalbox apply, of tests, and of the settings of signalbox-edge, signalbox-core
// and signalbox-sim.
var (
	applied  = []string{"groups", "receivers", "page", "agent_configs"}
	tested   = []string{"tests"}
	settings = []string{"mappings", "mqtt", "core", "data_dir", "listen", "node_id", "peers", "linger", "managed", "payload"}
)

// inBlock matches YAML up to the next top-level key: the rest of the line, and any following lines that are indented,
// comments or list items.
const inBlock = `(?:.*\n+[ \t\r#-])*.*`

// These expressions recognize a file by its text, even if it is invalid YAML or its first key is misspelt.
var (
	looksApplied = regexp.MustCompile(`(?m)^(groups|receivers|page|agent_configs|[ \t]*-[ \t{]*alert)[ \t]*:`)
	// looksScoped matches a key scopes with members and then table inside its block. Files of other programs have
	// scopes too, and even members, but no table of members.
	looksScoped = regexp.MustCompile(`(?m)^scopes?[ \t]*:` + inBlock + `\bmembers?[ \t]*:` + inBlock + `\btable[ \t]*:`)
	looksTested = regexp.MustCompile(`(?m)^tests[ \t]*:`)
)

// yaml classifies a YAML file by its keys: as a test, a file to apply, a settings file, or a file to report as skipped.
// A file to apply is recognized even if it has errors, so that applying it reports them.
func (f *Found) yaml(path string) {
	found := catalog.Disk(path, path)
	text, err := found.Text()
	var docs []*yamlfile.Node // for invalid YAML or too large a file, the regular expressions decide
	if len(text) <= catalog.MaxFileBytes && yamlfile.CheckCost(path, []byte(text)) == nil {
		docs, _ = yamlfile.Parse(path, []byte(text))
	}
	hasTests := hasKey(docs, tested, exactKeys) || (len(docs) == 0 && looksTested.MatchString(text))

	switch {
	case err == nil && !hasKey(docs, applied, exactKeys) && hasTests:
		f.Tests = append(f.Tests, path)
	case err != nil, hasKey(docs, applied, withTypos), looksApplied.MatchString(text), looksScoped.MatchString(text):
		f.Files = append(f.Files, found)
	case filepath.Base(path) == "core.yaml": // it need not have any of the keys in settings
	case hasKey(docs, []string{"scopes"}, exactKeys):
		f.skip(path, "none of its scopes has members, as in members: {table: vehicles, by: depot, key: bus_id}")
	case !hasKey(docs, settings, exactKeys) && len(docs) > 0:
		f.skip(path, "it has none of the keys groups, receivers, page, agent_configs, scopes and tests")
	}
}

// IsTest reports whether path is a file for signalbox test.
func IsTest(path string) bool {
	var f Found
	if ext := strings.ToLower(filepath.Ext(path)); ext == ".yaml" || ext == ".yml" {
		f.yaml(path)
	}
	return len(f.Tests) > 0
}

// Values for the argument typos of hasKey.
const (
	exactKeys = 0
	withTypos = 1
)

// hasKey reports whether a YAML document has one of the keys at its top level, ignoring case. typos is the number of
// wrong letters that are allowed for every four letters of a key.
func hasKey(docs []*yamlfile.Node, keys []string, typos int) bool {
	for _, d := range docs {
		for _, e := range d.Map {
			for _, key := range keys {
				if spelling.Distance(strings.ToLower(e.Key.Text), key) <= typos*len(key)/4 {
					return true
				}
			}
		}
	}
	return false
}

// tables adds those of the paths that have the rows of a declared static table, and reports the others as skipped.
// Unlike .csv, their extensions do not show that they are meant as rows.
func (f *Found) tables(paths []string) {
	if len(paths) == 0 {
		return
	}

	var declared []string
	for _, x := range f.Files {
		if strings.EqualFold(filepath.Ext(x.Path), ".sql") {
			text, _ := x.Text() // applying the SQL reports its errors
			statements, _ := sql.ParseScript(text)
			for _, s := range statements {
				if t, ok := s.(*sql.CreateTable); ok {
					declared = append(declared, t.Name)
				}
			}
		}
	}

	// of(x) tests whether a table is the one that the file x has rows for.
	of := func(x catalog.File) func(string) bool {
		return func(table string) bool { return strings.EqualFold(table, catalog.TableOf(x)) }
	}

	free := slices.Clone(declared) // the tables that have no file with rows yet
	for _, x := range f.Files {
		if catalog.IsRows(x.Path) {
			free = slices.DeleteFunc(free, of(x))
		}
	}

	// GeoJSON files come last, so another file for the same table wins. One is usually made from the other, and 0.4.0
	// read only the other file.
	geo := slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return !isGeoJSON(path) })
	for _, path := range append(slices.DeleteFunc(paths, isGeoJSON), geo...) {
		x := catalog.Disk(path, path)
		switch {
		case slices.ContainsFunc(free, of(x)):
			f.Files = append(f.Files, x)
			free = slices.DeleteFunc(free, of(x))
		case slices.ContainsFunc(declared, of(x)):
			f.skip(path, "the table "+catalog.TableOf(x)+" has its rows from another file")
		default:
			f.skip(path, "no static table "+catalog.TableOf(x)+" is declared for its rows. To load the file, add a "+
				"CREATE TABLE of that name to a .sql file")
		}
	}
}

func isGeoJSON(path string) bool { return strings.EqualFold(filepath.Ext(path), ".geojson") }

// yieldGeoJSON leaves out the GeoJSON files that were found in folders, if another file has the rows of their table.
func (f *Found) yieldGeoJSON(inFolders []catalog.File) {
	for _, x := range inFolders {
		rival := func(y catalog.File) bool {
			return catalog.IsRows(y.Path) && !isGeoJSON(y.Path) && strings.EqualFold(catalog.TableOf(x), catalog.TableOf(y))
		}
		if isGeoJSON(x.Path) && slices.ContainsFunc(f.Files, rival) {
			f.Files = slices.DeleteFunc(f.Files, func(y catalog.File) bool { return y.Path == x.Path && y.Name == x.Name })
			f.skip(x.Path, "the table "+catalog.TableOf(x)+" has its rows from another file")
		}
	}
}

// Settings returns the actual path of a settings file such as edge.yaml, whose name may differ in case or end in .yml.
// If there is no such file, it returns name.
func Settings(name string) string {
	entries, _ := os.ReadDir(filepath.Dir(name)) // reading the file reports the error
	for _, spelt := range []string{name, strings.TrimSuffix(name, ".yaml") + ".yml"} {
		for _, e := range entries {
			if strings.EqualFold(e.Name(), filepath.Base(spelt)) {
				return filepath.Join(filepath.Dir(name), e.Name())
			}
		}
	}
	return name
}

// statement matches an argument that is an SQL statement instead of a path.
var statement = regexp.MustCompile(`(?i)^\s*(CREATE|DROP)\s+\w+\s`)

// Paths lists the files that command arguments name. An argument is a file, a folder, an SQL statement, or TABLE=FILE
// for the rows of a static table. A file that is named twice is listed once.
func Paths(args []string) (all Found, err error) {
	var inFolders []catalog.File
	for _, arg := range args {
		table, path, rows := strings.Cut(arg, "=")
		info, err := os.Stat(arg)
		switch {
		case err == nil && info.IsDir():
			found, err := Look(arg)
			if err == nil && len(found.Files) == 0 {
				err = errcode.Errorf(errcode.Invalid, "%s: %w%s", arg, errNothing, found.why())
			}
			if err != nil {
				return all, err
			}
			inFolders = append(inFolders, found.Files...)
			all.Files = append(all.Files, found.Files...)
			all.Tests = append(all.Tests, found.Tests...)
			all.Left = append(all.Left, found.Left...)
		case err == nil:
			all.Files = append(all.Files, catalog.Disk(arg, arg))
		case statement.MatchString(arg):
			f := catalog.Text("SQL", arg)
			f.Path = "SQL.sql"
			all.Files = append(all.Files, f)
		case !rows:
			return all, err
		case !catalog.IsRows(path):
			return all, errcode.Errorf(errcode.Invalid,
				"%s: %s= must be followed by a .csv, .xlsx or .jsonl file with the rows of that table", arg, table)
		default:
			all.Files = append(all.Files, catalog.Disk(table, path))
		}
	}

	all.Files = withoutRepeated(all.Files)
	all.yieldGeoJSON(inFolders)
	slices.Sort(all.Left)
	all.Left = slices.Compact(all.Left)
	return all, nil
}

// Declare applies the files that args name to eng, as a core node does.
func Declare(eng *engine.Engine, args []string) error {
	found, err := Paths(args)
	if err != nil {
		return err
	}
	return found.Declare(eng)
}

// Declare applies the files to eng, as a core node does.
func (f *Found) Declare(eng *engine.Engine) error {
	p, err := catalog.Plan(eng, f.Files)
	if err != nil {
		return err
	}
	return p.Commit()
}

// why lists the skipped files as the continuation of an error message, or returns "".
func (f *Found) why() string {
	if len(f.Left) == 0 {
		return ""
	}
	return ". " + strings.Join(f.Left[:min(len(f.Left), maxNamed)], "; ")
}

func withoutRepeated(files []catalog.File) (once []catalog.File) {
	for _, f := range files {
		if !slices.ContainsFunc(once, func(x catalog.File) bool { return sameFile(x, f) }) {
			once = append(once, f)
		}
	}
	return once
}

// sameFile reports whether a and b are the same file, however their paths are written. A file that has the rows of two
// tables counts as two.
func sameFile(a, b catalog.File) bool {
	from, err1 := os.Stat(a.Path)
	to, err2 := os.Stat(b.Path)
	isSame := err1 == nil && err2 == nil && os.SameFile(from, to)
	return isSame && (!catalog.IsRows(a.Path) || catalog.TableOf(a) == catalog.TableOf(b))
}

// maxNamed is how many skipped files are listed.
const maxNamed = 10

// Name prints the skipped files with their reasons.
func (f *Found) Name(out io.Writer) {
	for i, left := range f.Left {
		if i == maxNamed {
			fmt.Fprintf(out, "%d more files were not read\n", len(f.Left)-i)
			break
		}
		fmt.Fprintln(out, left)
	}
}
