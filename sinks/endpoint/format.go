package endpoint

import (
	"bytes"
	"encoding/json"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// format describes how records are joined into a request body.
type format struct {
	isSingle               bool   // a body holds exactly one record
	before, between, after string // the text before, between and after the records
	contentType            string
}

var formats = map[ddl.EndpointFormat]*format{
	ddl.JSONObject:   {isSingle: true, contentType: "application/json"},
	ddl.JSONArray:    {before: "[", between: ",", after: "]", contentType: "application/json"},
	ddl.JSONLines:    {between: "\n", after: "\n", contentType: "application/x-ndjson"},
	ddl.LineProtocol: {between: "\n", after: "\n", contentType: plainText},
}

const plainText = "text/plain; charset=utf-8"

// formatOf returns the format that a table declares. The default is a single JSON object.
func formatOf(t *sinks.Table) *format {
	if f := formats[t.Destinations.Endpoint.Format]; f != nil {
		return f
	}
	return formats[ddl.JSONObject]
}

func (f *format) appendBody(dst []byte, records []record) []byte {
	dst = append(dst, f.before...)
	for i := range records {
		if i > 0 {
			dst = append(dst, f.between...)
		}
		dst = append(dst, records[i].text...)
	}
	return append(dst, f.after...)
}

// contentTypeOf returns the Content-Type of a body whose first record is r. If the body is a single payload, the type
// depends on that payload.
func contentTypeOf(r *record) string {
	f := formatOf(r.table)
	payload := r.table.Destinations.Payload
	switch {
	case !f.isSingle || payload == "":
		return f.contentType
	case row.KindOf(r.table.Schema, payload) == column.Binary:
		return "application/octet-stream"
	case json.Valid(r.text):
		return f.contentType
	}
	return plainText
}

// encoder appends row i of a batch to dst. It appends nothing for a row that the format leaves out.
type encoder func(dst []byte, i int) ([]byte, error)

// encoderOf returns the encoder for a table without a payload column. The JSON is the same as that of the file sink,
// without the omitted metadata fields.
func encoderOf(b *sinks.Batch, omitted []string) encoder {
	if b.Table.Destinations.Endpoint.Format == ddl.LineProtocol {
		return newPointEncoder(b).append
	}

	names := row.Names(b.Rows.Schema)
	present := []byte(`,"_deleted":false`)
	deleted := []byte(`,"_deleted":true`)
	return func(dst []byte, i int) ([]byte, error) {
		begin := len(dst)
		switch {
		case !row.Deleted(b, i):
			dst = row.JSON(dst, b, i, names, present...)
		case slices.Contains(omitted, deletedField):
			return dst, nil // it would look like a row
		default:
			dst = row.JSON(dst, b, i, names, deleted...)
		}

		if len(omitted) > 0 {
			dst = append(dst[:begin], withoutFields(dst[begin:], omitted)...)
		}
		return dst, nil
	}
}

const deletedField = "_deleted"

// metadataFields precede the columns of a JSON row, in this order. Their values have no commas.
var metadataFields = []string{row.ID, row.Revision, row.Index, row.Complete, row.Expected, deletedField}

// withoutFields returns a copy of a JSON row without some of its metadata fields.
func withoutFields(object []byte, omitted []string) []byte {
	out := []byte("{")
	rest := object[1:]
	for _, name := range metadataFields {
		if !bytes.HasPrefix(rest, []byte(`"`+name+`":`)) {
			continue
		}

		end := bytes.IndexByte(rest, ',') + 1 // a column follows
		if !slices.Contains(omitted, name) {
			out = append(out, rest[:end]...)
		}
		rest = rest[end:]
	}
	return append(out, rest...)
}
