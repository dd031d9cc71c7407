package rowsource

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"slices"
	"strings"

	"golang.org/x/text/encoding/htmlindex"

	"signalbox/engine/column"
	"signalbox/engine/static"
	"signalbox/engine/static/values"
	"signalbox/internal/textfile"
)

var errBlank = errors.New("the response is empty; without rows, it must have the header line of CSV, or be []")

// pageOf finds the rows in a response. It refuses a response that may be truncated, or that is not a list of rows. path
// is Config.Rows.
func pageOf(resp *response, path string, schema *column.Schema) (*page, error) {
	decoded, err := decode(resp)
	if err != nil {
		return nil, err
	}

	text := bytes.TrimSpace(decoded)
	if len(text) == 0 {
		return nil, errBlank
	}
	if text[0] == '<' {
		return nil, errors.New("the response is HTML or XML, perhaps a login page; check the URL and the credentials")
	}

	var object envelope
	isObject := text[0] == '{' && json.Unmarshal(text, &object) == nil
	if isObject && (path != "" || object.holdsRows(schema)) {
		return object.unwrap(path)
	}

	isArray := text[0] == '['
	switch {
	case path != "":
		return nil, fmt.Errorf("the response is not one JSON object, so it has no list at %s (the source's rows)", path)
	case isArray && text[len(text)-1] != ']':
		return nil, errors.New("the response is incomplete: its JSON array does not end")
	case !isArray && !resp.hasEnd:
		return nil, errors.New("the response may be incomplete, because it has neither Content-Length nor chunked " +
			"encoding; make the server send one of them, or a JSON array")
	}

	// The byte order marks of UTF-8 and UTF-16 begin with 0xEF, 0xFE or 0xFF.
	p := &page{text: decoded, isArray: isArray, hadBOM: resp.body[0] >= 0xef}
	if object.isGeoJSON() {
		object.readFeaturePaging(p)
	}
	return p, nil
}

// decode returns a body in UTF-8. The declared charset counts only if the body is neither UTF-8 nor UTF-16, because
// many servers declare ISO-8859-1 for whatever they send.
func decode(resp *response) ([]byte, error) {
	text := bytes.NewBuffer(make([]byte, 0, len(resp.body)+bytes.MinRead))
	_, err := text.ReadFrom(textfile.Reader(bytes.NewReader(resp.body)))
	if err == nil {
		return text.Bytes(), nil
	}

	_, parameters, _ := mime.ParseMediaType(resp.header.Get("Content-Type"))
	charset, err := htmlindex.Get(parameters["charset"])
	if name, _ := htmlindex.Name(charset); err != nil || name == "utf-8" {
		return nil, errors.New("the response is not UTF-8, and its Content-Type names no other known charset; let the " +
			"server send UTF-8, or a header such as Content-Type: text/csv; charset=windows-1252")
	}
	text.Reset()
	if _, err = text.ReadFrom(textfile.Reader(charset.NewDecoder().Reader(bytes.NewReader(resp.body)))); err != nil {
		return nil, fmt.Errorf("the response is not CSV or JSON: %w", err)
	}
	return text.Bytes(), nil
}

// open returns a reader of the page's text.
func (p *page) open() (io.ReadCloser, error) {
	mark := ""
	if p.hadBOM { // a byte order mark shows that the file was made for a spreadsheet
		mark = "\ufeff"
	}
	return io.NopCloser(io.MultiReader(strings.NewReader(mark), bytes.NewReader(p.text))), nil
}

// readPages parses the CSV or JSON of all pages, in the same way as signalbox apply reads a file.
func readPages(pages []*page, r Request) (*column.Batch, error) {
	var files []static.Open
	textBytes := 0
	for _, p := range pages {
		files = append(files, p.open)
		textBytes += len(p.text)
	}

	options := static.PageOptions{Declared: r.declared, Earlier: r.Earlier, Reread: r.Reread}
	if options.Earlier == nil {
		options.Earlier = make([]values.Notation, len(r.Schema.Fields))
	}

	options.Convert = func(ordinal int, text string) (string, error) {
		return r.convertHTTPTime(r.Schema.Fields[ordinal], text)
	}
	options.Check = func(read *column.Batch, rows int) error {
		if err := r.checkSize(rows, 0); err != nil {
			return err
		}
		return r.hold(textBytes, read, rows)
	}

	table, err := static.ReadPages(files, r.Schema, options)
	if ambiguous, ok := errors.AsType[*values.AmbiguousError](err); ok {
		return nil, fmt.Errorf("%w, or %s", err, DeclareNotation(ambiguous.IsDate))
	}
	if err != nil {
		return nil, err
	}

	isEmptyJSON := table.Len == 0 && !slices.ContainsFunc(pages, func(p *page) bool { return !p.isArray })
	if len(table.Lacks) > 0 && !isEmptyJSON { // a renamed column would silently become NULL
		return nil, fmt.Errorf("the response has no column %s", strings.Join(table.Lacks, ", "))
	}
	r.found.Notations = table.Notations
	return table.Batch, checkTotal(pages, table.Len, r)
}

// DeclareNotation returns the advice that names the setting for an ambiguous date or number.
func DeclareNotation(isDate bool) string {
	if isDate {
		return "give the source date_order: dmy, mdy or ymd in core.yaml"
	}
	return `give the source decimal_mark: "." or "," in core.yaml`
}
