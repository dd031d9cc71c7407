package api

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime/multipart"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"signalbox/core/catalog"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
)

// errApplies is wrapped by the error of a request that exceeds maxApplies.
var errApplies = errcode.Errorf(errcode.Unavailable, "too many at once")

var errTooLarge = errcode.Errorf(errcode.Invalid,
	"apply: the files have more than %d MiB together (MaxApplyBytes): apply static tables one by one", maxApplyBytes>>20)

// maxFormMemory is how many bytes of a multipart form stay in memory. Larger files go to temporary files.
const maxFormMemory = 32 << 20

// largeFormBytes is the size above which garbage is collected more often during an apply, because the form has large
// tables. Doing so for every apply would slow down backfills.
const largeFormBytes = 4 << 20

// apply serves POST /v1/apply. The body is a form with files, as curl -F NAME=@FILE sends it. The extension of FILE
// determines the kind of file. NAME appears in errors, and for a file of rows it names the static table.
func (s *Server) apply(w http.ResponseWriter, r *http.Request) (any, error) {
	release, err := s.admitApply()
	if err != nil {
		return nil, err
	}
	defer release()

	if r.ContentLength < 0 || r.ContentLength > largeFormBytes {
		defer s.Queries.limits.Pool.Tidy()()
	}

	r.Body = http.MaxBytesReader(w, r.Body, maxApplyBytes)
	err = r.ParseMultipartForm(maxFormMemory)
	if errors.As(err, new(*http.MaxBytesError)) {
		return nil, fmt.Errorf("%w (%w)", errTooLarge, err)
	}
	if err != nil {
		return nil, errcode.Errorf(errcode.Invalid, "apply: send a form with files: curl -F pipeline.sql=@pipeline.sql: %w", err)
	}
	defer func() { _ = r.MultipartForm.RemoveAll() }()

	req, err := applyRequest(r)
	if err != nil {
		return nil, err
	}

	// A backfill can take long, so the response has no deadline. Test writers may not support deadlines.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Time{})
	if err := s.Catalog.CatchUp(r.Context()); err != nil {
		return nil, err
	}
	return s.Catalog.Apply(r.Context(), req)
}

// admitApply takes one of the maxApplies slots for requests that upload files. It fails if none is free.
func (s *Server) admitApply() (release func(), err error) {
	select {
	case s.applies <- struct{}{}:
		return func() { <-s.applies }, nil
	default:
		return nil, fmt.Errorf("apply: %w: %d are being made (MaxApplies); try again", errApplies, maxApplies)
	}
}

// readSwitches parses boolean form fields. into maps the name of each field to its variable.
func readSwitches(r *http.Request, into map[string]*bool) (err error) {
	for name, to := range into { // unordered: one each
		if v := r.FormValue(name); v != "" {
			if *to, err = strconv.ParseBool(v); err != nil {
				return errcode.Errorf(errcode.Invalid, "%s is true or false, not %q", name, v)
			}
		}
	}
	return nil
}

// readBase parses the form field "base". It returns 0 if the field is missing.
func readBase(r *http.Request) (uint64, error) {
	v := cmp.Or(r.FormValue("base"), "0")
	base, err := strconv.ParseUint(v, 10, 64)
	if err != nil {
		return 0, errcode.Errorf(errcode.Invalid, "base is the version of a plan, not %q", v)
	}
	return base, nil
}

// applyRequest builds a request from a form that has already been parsed.
func applyRequest(r *http.Request) (req catalog.Request, err error) {
	req = catalog.Request{Set: r.FormValue("set"), From: r.FormValue("from"), Preview: r.FormValue("preview")}
	req.Upgrade = r.Form["upgrade"]
	if req.Set == ddl.SystemSet {
		return req, errcode.Errorf(errcode.Invalid, "apply: the set %s has what comes with the program; choose another name", req.Set)
	}

	if err := readSwitches(r, map[string]*bool{"dry_run": &req.DryRun, "prune": &req.Prune}); err != nil {
		return req, fmt.Errorf("apply: %w", err)
	}
	if req.Base, err = readBase(r); err != nil {
		return req, fmt.Errorf("apply: %w", err)
	}

	for _, name := range slices.Sorted(maps.Keys(r.MultipartForm.File)) {
		for _, f := range r.MultipartForm.File[name] {
			open := func() (io.ReadCloser, error) { return f.Open() }
			req.Files = append(req.Files, catalog.File{Name: name, Path: f.Filename, Open: open})
		}
	}
	return req, nil
}

// EncodeApply writes a request as POST /v1/apply takes it.
func EncodeApply(req catalog.Request) (body []byte, contentType string, err error) {
	var b bytes.Buffer
	form := multipart.NewWriter(&b)
	fields := map[string]string{
		"set":     req.Set,
		"from":    req.From,
		"preview": req.Preview,
		"prune":   strconv.FormatBool(req.Prune),
		"dry_run": strconv.FormatBool(req.DryRun),
		"base":    strconv.FormatUint(req.Base, 10),
	}
	for name, value := range fields { // unordered: fields of a form
		if err := form.WriteField(name, value); err != nil {
			return nil, "", err
		}
	}

	for _, table := range req.Upgrade {
		if err := form.WriteField("upgrade", table); err != nil {
			return nil, "", err
		}
	}

	for _, f := range req.Files {
		if err := copyFile(form, f); err != nil {
			return nil, "", err
		}
		if b.Len() > maxApplyBytes {
			return nil, "", errTooLarge
		}
	}

	err = form.Close() // writes the final boundary
	return b.Bytes(), form.FormDataContentType(), err
}

func copyFile(form *multipart.Writer, f catalog.File) error {
	in, err := f.Open()
	if err != nil {
		return err
	}
	defer in.Close()
	to, err := form.CreateFormFile(f.Name, filepath.Base(f.Path))
	if err == nil {
		_, err = io.Copy(to, in)
	}
	return err
}
