package catalog

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"signalbox/core/memory"
	"signalbox/engine"
	"signalbox/engine/analyze"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/static"
	"signalbox/internal/errcode"
	"signalbox/internal/textfile"
	"signalbox/internal/yamlfile"
)

// File is a part of a request. The extension of Path says whether it has SQL, alert rules and documents, or the rows of
// a static table.
type File struct {
	Name string // shown in errors; for a file of rows it names the table, with or without the extension
	Path string
	Open static.Open
}

// Text returns a file whose content is in memory.
func Text(name, text string) File { return File{Name: name, Path: name, Open: static.Text(text)} }

// Disk returns a file on disk. A file that can be read only once, such as a pipe, is cached in memory when it is first
// opened.
func Disk(name, path string) File {
	var kept []byte
	return File{Name: name, Path: path, Open: func() (io.ReadCloser, error) {
		if kept != nil {
			return io.NopCloser(bytes.NewReader(kept)), nil
		}

		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		if info, err := f.Stat(); err != nil || info.Mode().IsRegular() || info.IsDir() {
			return f, err
		}

		defer f.Close()
		text, err := io.ReadAll(f)
		kept = append([]byte{}, text...)
		return io.NopCloser(bytes.NewReader(kept)), err
	}}
}

// Text reads the whole file, and converts it from the encoding in which it was saved.
func (f File) Text() (string, error) { return f.textUpTo(math.MaxInt64) }

// textUpTo is Text, but stops after limit bytes.
func (f File) textUpTo(limit int64) (string, error) {
	in, err := f.Open()
	if err != nil {
		return "", err
	}
	defer in.Close()
	text, err := io.ReadAll(io.LimitReader(textfile.Reader(in), limit))
	if err != nil {
		return "", errcode.Errorf(errcode.Invalid, "%s: %w", f.Name, err)
	}
	return string(text), nil
}

// endings are the extensions of files with the rows of a static table. The format of such a file is detected from its
// content.
var endings = []string{".csv", ".jsonl", ".ndjson", ".json", ".geojson", ".tsv", ".tab", ".txt", ".xlsx"}

// IsRows reports whether a file may have the rows of a static table, by its name.
func IsRows(path string) bool {
	return slices.Contains(endings, strings.ToLower(filepath.Ext(path)))
}

// ReadRows reads the rows of a table without a key, also from a workbook.
func (f File) ReadRows(schema *column.Schema) (*static.Table, error) {
	return f.ReadKeyedRows(schema, nil, nil)
}

// ReadKeyedRows reads the rows of a table, also from a workbook, whose merged cells fill the columns of the key. With a
// claim, it fails as soon as the rows exceed the node's memory limit.
func (f File) ReadKeyedRows(schema *column.Schema, key []string, claim *memory.Claim) (*static.Table, error) {
	t, _, err := f.readRows(schema, func() []string { return key }, claim)
	return t, err
}

// readRows is like ReadKeyedRows, but also returns the name of the sheet that has the rows. That name is empty unless
// the file is a workbook.
func (f File) readRows(schema *column.Schema, key func() []string,
	claim *memory.Claim) (t *static.Table, sheet string, err error) {
	isGeoJSON := strings.EqualFold(filepath.Ext(f.Path), ".geojson")
	t, err = static.Read(f.Open, schema, static.Options{GeoJSON: isGeoJSON, Check: withinLimit(claim)})
	if errors.Is(err, textfile.ErrNotText) && f.isWorkbook() {
		t, sheet, err = f.readWorkbook(schema, key())
	}
	if err != nil {
		return nil, sheet, errcode.Errorf(errcode.Invalid, "%s: %w", f.Name, err)
	}
	return t, sheet, nil
}

// Rows is the file with the rows of a static table.
type Rows struct {
	File
	Table string
	batch *column.Batch // the parsed rows, set by setRows or by a poll

	isPolled bool          // batch is the result of a poll, and there is no file
	claim    *memory.Claim // shared by all files of the change; nil for no memory limit
}

// TableOf returns the name of the static table whose rows a file has.
func TableOf(f File) string { return strings.TrimSuffix(filepath.Base(f.Name), filepath.Ext(f.Path)) }

// Read turns files into a change, and the files with the rows of its static tables. It does not parse those rows.
func Read(files []File) (c ddl.Change, rows []Rows, err error) {
	declared := map[string]string{}
	var size changeSize
	for _, f := range files {
		var text ddl.File
		switch ext := strings.ToLower(filepath.Ext(f.Path)); {
		case ext == ".sql":
			text, err = size.read(f, MaxTextBytes, "MaxTextBytes")
			c.SQL = append(c.SQL, text)
		case ext == ".yaml", ext == ".yml":
			if text, err = size.read(f, MaxFileBytes, "MaxFileBytes"); err == nil {
				err = readYAML(&c, text, declared, &size)
			}
		case IsRows(f.Path):
			r := Rows{File: f, Table: TableOf(f)}
			if r.Table == f.Name {
				r.Name += "=" + f.Path
			}
			if i := slices.IndexFunc(rows, func(x Rows) bool { return strings.EqualFold(x.Table, r.Table) }); i >= 0 {
				return c, nil, errcode.Errorf(errcode.Invalid,
					"the table %s gets rows from two files: %s and %s; leave one out", r.Table, rows[i].Name, r.Name)
			}
			rows = append(rows, r)
			c.Tables = append(c.Tables, r.Table)
		default:
			err = errcode.Errorf(errcode.Invalid, "%s: the ending %q does not say what it is: .sql, "+
				".yaml for alert rules, receivers and the page, .csv, .xlsx, .jsonl or .geojson for the rows of a "+
				"static table", f.Name, ext)
		}
		if err != nil {
			return c, nil, &fileError{f.Path, err}
		}
	}
	return c, rows, nil
}

// fileError is an error in a file as a whole, or in its rows.
type fileError struct {
	path string
	error
}

func (e *fileError) Unwrap() error { return e.error }

// Caused reports whether an error, or any error that it wraps, is a mistake in this file.
func (f File) Caused(err error) bool {
	switch e := err.(type) {
	case *fileError:
		return e.path == f.Path
	case *yamlfile.Error:
		return e.File == f.Name
	case *ddl.Mistake:
		_, placed := e.Err.(*yamlfile.Error) // the error of a rule names its own file
		return e.File.Name == f.Name || (placed && f.Caused(e.Err))
	case interface{ Unwrap() []error }:
		return slices.ContainsFunc(e.Unwrap(), f.Caused)
	}
	return err != nil && f.Caused(errors.Unwrap(err))
}

// Plan plans the change that files declare, with the rows of static tables, on an engine outside a cluster.
func Plan(eng *engine.Engine, files []File) (*engine.Plan, error) {
	change, rows, err := Read(files)
	if err == nil && mentionsHealth(&change) {
		err = declareHealth(eng)
	}
	if err != nil {
		return nil, err
	}

	change.Budget = &analyze.Budget{}
	p, err := eng.Plan(change)
	if err == nil {
		_, err = setRows(p, rows)
	}

	if err == nil {
		new(Catalog).planColumns(context.Background(), p, nil) // without a cluster, every column may have values
		warnOfBrokenPanels(p)
		warnOfScopes(p)
		warnOfTemplates(p)
		planDestinations(p)
		p.WarnOfCostlyJoins()
		p.WarnOfClockTraps()
		err = errors.Join(checkFleet(p), checkPageUses(p), new(Catalog).checkPayloads(p))
	}
	return p, err
}

// setRows gives static tables of a plan their new rows. It returns the files whose rows differ from those that the
// tables have; its error names every file that does not fit.
func setRows(p *engine.Plan, files []Rows) (changed []Rows, err error) {
	var errs []error
	for _, f := range files {
		differs, err := f.set(p)
		if err != nil {
			errs = append(errs, &fileError{f.Path, err})
		}
		if differs {
			changed = append(changed, f)
		}
	}
	return changed, errors.Join(errs...)
}

// set parses the file and gives its rows to the plan. It reports whether they differ from the rows that the table has.
func (f *Rows) set(p *engine.Plan) (differs bool, err error) {
	schema := p.Schema(f.Table)
	if schema == nil {
		return false, errcode.Errorf(errcode.NotFound,
			"%s: there is no static table %s; declare it with CREATE TABLE %s (…), or name the table: TABLE=%s",
			f.Name, f.Table, f.Table, filepath.Base(f.Path))
	}
	if !p.TakesRows(f.Table) {
		return false, nil
	}
	if f.isPolled {
		return p.SetRows(f.Table, 0, f.batch)
	}

	t, sheet, err := f.readRows(schema, func() []string { return keyOf(p, schema.Name) }, f.claim)
	wouldChange := sheet != "" && (err != nil || !p.HasRows(f.Table, t.Batch))
	if wouldChange && f.hasVerbatimRows(p, schema, sheet) {
		p.Step(ddl.KindStatic, schema.Name) // creates the step for the warning
		p.Warn(ddl.KindStatic, schema.Name, keptRowsNote)
		return false, nil
	}
	if err != nil {
		return false, err
	}

	f.batch = t.Batch
	if differs, err = p.SetRows(f.Table, 0, f.batch); differs {
		p.Warn(ddl.KindStatic, f.Table, strings.Join(t.Notes, "; "))
	}
	return differs, err
}
