package api

import (
	"bytes"
	"context"
	"errors"
	"io"
	"mime/multipart"
	"net/http"
	"strconv"
	"strings"

	"signalbox/core/catalog"
	"signalbox/engine/static"
	"signalbox/engine/static/keyed"
	"signalbox/internal/errcode"
)

// The paths that change many rows of a table at once.
const (
	LoadRowsPath = "/v1/rows/load"
	PollPath     = "/v1/rows/poll"
)

// RowLoad is the form of POST /v1/rows/load.
type RowLoad struct {
	Table   string
	File    catalog.File
	Replace bool // also delete the rows that the file does not have
	DryRun  bool
	Base    uint64 // RowsChanged.Version of a dry run: the load fails if any row has changed since; 0 = any version
}

// PollRequest is the body of POST /v1/rows/poll.
type PollRequest struct {
	Table string `json:"table"`
}

// RowsChanged is what a load or a poll has done to a table, or what a dry run would do.
type RowsChanged struct {
	Added   int `json:"added"`
	Changed int `json:"changed"`
	Deleted int `json:"deleted"`
	Rows    int `json:"rows"` // the size of the table afterwards

	// Examples has the first rows that a load adds (+), changes (~) and deletes (-).
	Examples []string `json:"examples,omitempty"`
	Notes    []string `json:"notes,omitempty"`
	// Version is the version of the rows with which a load has compared the file.
	Version uint64 `json:"version,omitempty"`
	// Index is the log entry of a load, or 0 if nothing was changed.
	Index uint64 `json:"index,omitempty"`
}

// EncodeRowLoad writes a request as POST /v1/rows/load takes it.
func EncodeRowLoad(req RowLoad) (body []byte, contentType string, err error) {
	var b bytes.Buffer
	form := multipart.NewWriter(&b)
	req.File.Name = "file"
	err = errors.Join(
		form.WriteField("table", req.Table),
		form.WriteField("replace", strconv.FormatBool(req.Replace)),
		form.WriteField("dry_run", strconv.FormatBool(req.DryRun)),
		form.WriteField("base", strconv.FormatUint(req.Base, 10)),
		copyFile(form, req.File),
		form.Close())
	return b.Bytes(), form.FormDataContentType(), err
}

func readRowLoad(w http.ResponseWriter, r *http.Request) (req RowLoad, err error) {
	const example = "curl -F table=limits -F file=@limits.csv"
	r.Body = http.MaxBytesReader(w, r.Body, keyed.MaxBytes)
	err = r.ParseMultipartForm(maxFormMemory)
	if errors.As(err, new(*http.MaxBytesError)) {
		return req, errcode.Errorf(errcode.Invalid, "the file is larger than %d MiB (MaxBytes); load it in parts (%w)",
			keyed.MaxBytes>>20, err)
	}
	if err != nil || r.FormValue("table") == "" || len(r.MultipartForm.File["file"]) != 1 {
		return req, errcode.Errorf(errcode.Invalid, "send a form with a table and one file, as in %s", example)
	}

	f := r.MultipartForm.File["file"][0]
	req.Table = r.FormValue("table")
	req.File = catalog.File{Name: f.Filename, Path: f.Filename, Open: func() (io.ReadCloser, error) { return f.Open() }}
	if err := readSwitches(r, map[string]*bool{"replace": &req.Replace, "dry_run": &req.DryRun}); err != nil {
		return req, err
	}
	req.Base, err = readBase(r)
	return req, err
}

func (s *Server) loadRows(w http.ResponseWriter, r *http.Request) (any, error) {
	release, err := s.admitApply()
	if err != nil {
		return nil, err
	}
	defer release()

	req, err := readRowLoad(w, r)
	if r.MultipartForm != nil {
		defer func() { _ = r.MultipartForm.RemoveAll() }()
	}
	if err != nil {
		return nil, err
	}

	ctx := r.Context()
	if err := s.Catalog.CatchUp(ctx); err != nil {
		return nil, err
	}
	table, err := s.tableToEdit(ctx, req.Table)
	switch {
	case err != nil:
		return nil, err
	case !table.Editable:
		return nil, errcode.Errorf(errcode.Invalid, "%s: its rows come from the source %s; change them there",
			table.Name, table.Source)
	case req.Base != 0 && req.Base != table.Version:
		return nil, errcode.Errorf(errcode.Conflict, "%s has changed since the dry run, so nothing was loaded; repeat "+
			"the command", table.Name)
	}
	return s.commitLoad(ctx, table, req)
}

// commitLoad compares a file with the rows of a table, and commits the difference unless the request is a dry run.
func (s *Server) commitLoad(ctx context.Context, table *keyed.State, req RowLoad) (done RowsChanged, err error) {
	const retryable = false
	claim := s.Catalog.Memory.Claim(retryable)
	defer func() { claim.Release(done.Index != 0) }()

	rows, err := req.File.ReadKeyedRows(table.Schema, table.Key, claim)
	if err != nil {
		return done, err
	}

	command, examples, err := table.Load(s.editor(ctx), rows.Batch, rows.Lacks, req.Replace)
	if err == nil {
		err = claim.Need(ctx, table.CostOf(command), command.Size())
	}
	if err != nil {
		return done, errcode.Errorf(errcode.Of(err), "%s does not fit %s: %w", req.File.Name, table.Name, err)
	}

	n := command.Counts
	done = RowsChanged{Added: n.Added, Changed: n.Changed, Deleted: n.Deleted, Rows: table.Len + n.Added - n.Deleted,
		Examples: examples, Notes: loadNotes(rows.Notes), Version: table.Version}
	if req.DryRun || command.Len() == 0 {
		return done, nil
	}

	index, err := s.Catalog.ChangeRows(ctx, command)
	if err == nil {
		done.Index = index
	}
	return done, err
}

// loadNotes rewords the notes about a file, because a load leaves the columns alone that the file lacks.
func loadNotes(notes []string) []string {
	for i, note := range notes {
		if columns, lacks := strings.CutPrefix(note, static.LackingNote); lacks {
			notes[i] = "not in the file, and so unchanged, or NULL in new rows: " + columns
		}
	}
	return notes
}

func (s *Server) pollRows(w http.ResponseWriter, r *http.Request) (any, error) {
	var req PollRequest
	if err := decode(w, r, &req, `the body must be like {"table": "orders"}`); err != nil {
		return nil, err
	}
	if s.Poll == nil {
		return nil, errcode.Errorf(errcode.Invalid, "this server polls no sources")
	}
	return s.Poll(r.Context(), req.Table)
}
