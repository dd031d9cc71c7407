package pgwire

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"
)

// copyFormat holds the options of COPY … TO STDOUT.
type copyFormat struct {
	format                         string // text, csv or binary
	delimiter, null, quote, escape string
	header, forceQuote             bool

	// special marks the bytes that make a field of CSV need quotes, or that the text format escapes.
	special [256]bool
}

// code returns the protocol's format code, which is text for CSV too.
func (f *copyFormat) code() int16 {
	if f.format == "binary" {
		return pgtype.BinaryFormatCode
	}
	return pgtype.TextFormatCode
}

// parseCopy parses COPY (query) TO STDOUT and COPY table [(columns)] TO STDOUT, and sets s.query and s.copy.
func (s *statement) parseCopy() error {
	to := s.find(1, "to", "from")
	switch {
	case to < 2:
		return refusal(stateSyntaxError, "write COPY (SELECT …) TO STDOUT")
	case s.is(to, "from"):
		return refusal(stateReadOnly, "COPY FROM is not available: this port only reads. signalbox apply loads static tables")
	case !s.is(to+1, "stdout"):
		return refusal(stateNotSupported, `COPY writes only TO STDOUT; in psql, \copy saves that to a file`)
	}

	// The three cases are COPY table, COPY (query) and COPY table (columns).
	between := func(from, end int) string { return s.Text[s.Offsets[from]:s.Offsets[end]] }
	switch open := slices.Index(s.Words[:to], "("); {
	case open < 0 || !s.is(to-1, ")"):
		s.query = "SELECT * FROM " + between(1, to)
	case open == 1:
		s.query = s.part(2, s.Offsets[to-1])
	default:
		s.query = "SELECT " + between(open+1, to-1) + " FROM " + between(1, open)
	}

	options, err := s.copyOptions(to + 2)
	if err == nil {
		s.copy, err = newCopyFormat(options)
	}
	return err
}

var copyBooleans = map[string]string{"true": "true", "on": "true", "1": "true", "false": "false", "off": "false", "0": "false"}

// copyOptions parses the options that start at a word. It accepts both (FORMAT csv, HEADER) and the older WITH CSV
// HEADER.
func (s *statement) copyOptions(from int) (map[string]string, error) {
	var words []string
	for i := from; i < len(s.Words); i++ {
		if !slices.ContainsFunc([]string{"with", "as", "(", ",", ")"}, func(noise string) bool { return s.is(i, noise) }) {
			words = append(words, s.Words[i])
		}
	}

	options := map[string]string{}
	valued := []string{"format", "delimiter", "null", "quote", "escape", "encoding", "force_quote"}
	for len(words) > 0 {
		name := words[0]
		more := len(words) > 1
		words = words[1:]
		switch {
		case name == "csv" || name == "binary":
			options["format"] = name
		case name == "force" && more:
			words[0] = "force_" + words[0] // the older FORCE QUOTE is read as force_quote in the next round
		case name == "header" && more && copyBooleans[words[0]] != "":
			options[name] = copyBooleans[words[0]]
			words = words[1:]
		case name == "header":
			options[name] = "true"
		case more && slices.Contains(valued, name):
			options[name] = words[0]
			words = words[1:]
		default:
			return nil, refusal(stateSyntaxError, "the COPY option %q is unknown or has no value; there are header, %s",
				name, strings.Join(valued, ", "))
		}
	}
	return options, nil
}

// newCopyFormat checks the options and applies the defaults of their format. It removes each option that it uses from
// the map, so any that remain do not apply.
func newCopyFormat(options map[string]string) (*copyFormat, error) {
	take := func(name, otherwise string) string {
		value, ok := options[name]
		delete(options, name)
		if ok {
			return value
		}
		return otherwise
	}

	f := &copyFormat{format: take("format", "text"), delimiter: "\t", quote: `"`, escape: `"`}
	switch f.format {
	case "binary":
	case "text":
		f.delimiter = take("delimiter", "\t")
		f.null = take("null", `\N`)
		f.header = take("header", "") == "true"
	case "csv":
		f.delimiter = take("delimiter", ",")
		f.null = take("null", "")
		f.header = take("header", "") == "true"
		f.quote = take("quote", `"`)
		f.forceQuote = options["force_quote"] != ""
		f.escape = take("escape", f.quote)
		if take("force_quote", "*") != "*" {
			return nil, refusal(stateNotSupported, "FORCE_QUOTE takes only *")
		}
	default:
		return nil, refusal(stateInvalidParameterValue, "COPY has the formats text, csv and binary, not %q", f.format)
	}

	if encoding := take("encoding", "utf8"); !strings.EqualFold(strings.ReplaceAll(encoding, "-", ""), "utf8") {
		return nil, refusal(stateInvalidParameterValue, "COPY writes UTF8, not %q", encoding)
	}
	for name := range options {
		return nil, refusal(stateNotSupported, "the COPY option %s does not apply to the format %s", name, f.format)
	}
	if len(f.delimiter) != 1 || len(f.quote) != 1 || len(f.escape) != 1 {
		return nil, refusal(stateNotSupported, "the delimiter, quote and escape of COPY must be one byte each")
	}
	// The delimiter must not be a character that could also be part of a line ending, an escape, a quote or a NULL.
	if strings.Contains("\r\n\\.abcdefghijklmnopqrstuvwxyz0123456789"+f.quote+f.null, f.delimiter) {
		return nil, refusal(stateInvalidParameterValue, "the delimiter of COPY cannot be %q", f.delimiter)
	}

	special := f.delimiter + escapedBytes
	if f.format == "csv" {
		special = f.delimiter + f.quote + "\r\n"
	}
	for _, c := range []byte(special) {
		f.special[c] = true
	}
	return f, nil
}

const binaryCopyHeader = "PGCOPY\n\xff\r\n\x00" + "\x00\x00\x00\x00" + "\x00\x00\x00\x00" // signature, flags, no extension

// sendCopy sends a message for each row. Clients expect the binary header in one message with the first row.
func (x *session) sendCopy(p *portal) error {
	f := p.copy
	fields := p.result.schema.Fields
	codes := slices.Repeat([]uint16{uint16(f.code())}, len(fields))
	x.out.Send(&pgproto3.CopyOutResponse{OverallFormat: byte(f.code()), ColumnFormatCodes: codes})

	// data.Data is the buffer for the next message. send empties it, and keeps its capacity.
	var data pgproto3.CopyData
	send := func(message []byte) {
		data.Data = message
		x.out.Send(&data)
		data.Data = message[:0]
	}

	if f.format == "binary" {
		data.Data = []byte(binaryCopyHeader)
	}
	if f.header {
		names := make([][]byte, len(fields))
		unforced := *f
		for i, field := range fields {
			names[i] = []byte(field.Name)
		}
		unforced.forceQuote = false
		send(unforced.appendRow(nil, names))
	}

	if err := x.eachRow(p, p.left, func(values [][]byte) { send(f.appendRow(data.Data, values)) }); err != nil {
		return err
	}

	if f.format == "binary" {
		send(append(data.Data, 0xff, 0xff)) // the trailer is a field count of -1
	}
	x.out.Send(&pgproto3.CopyDone{})
	return nil
}

func (f *copyFormat) appendRow(dst []byte, values [][]byte) []byte {
	if f.format == "binary" {
		return appendBinaryRow(dst, values)
	}
	for i, v := range values {
		if i > 0 {
			dst = append(dst, f.delimiter...)
		}
		switch {
		case v == nil:
			dst = append(dst, f.null...)
		case f.format == "csv":
			dst = f.appendCSV(dst, v, len(values) == 1)
		default:
			dst = f.appendEscaped(dst, v)
		}
	}
	return append(dst, '\n')
}

func appendBinaryRow(dst []byte, values [][]byte) []byte {
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(values)))
	for _, v := range values {
		size := uint32(len(v))
		if v == nil {
			size = math.MaxUint32 // a length of -1 means NULL
		}
		dst = append(binary.BigEndian.AppendUint32(dst, size), v...)
	}
	return dst
}

// appendCSV appends a CSV field, and quotes it if necessary. alone is set if it is the only field of its row.
func (f *copyFormat) appendCSV(dst, v []byte, alone bool) []byte {
	ambiguous := string(v) == f.null || (alone && string(v) == `\.`) // a line with only \. marks the end of the data
	if !f.forceQuote && !ambiguous && !f.hasSpecial(v) {
		return append(dst, v...)
	}

	dst = append(dst, f.quote...)
	quote, escape := f.quote[0], f.escape[0]
	for _, c := range v {
		if c == quote || c == escape {
			dst = append(dst, escape)
		}
		dst = append(dst, c)
	}
	return append(dst, quote)
}

func (f *copyFormat) hasSpecial(v []byte) bool {
	return slices.ContainsFunc(v, func(c byte) bool { return f.special[c] })
}

// escapedBytes are the bytes that the text format writes as a backslash and the letter at the same index of escapeLetters.
const escapedBytes, escapeLetters = "\b\f\n\r\t\v\\", `bfnrtv\`

// appendEscaped appends a field in the text format, which escapes control characters, backslashes and the delimiter
// with a backslash. For example, a tab becomes \t.
func (f *copyFormat) appendEscaped(dst, v []byte) []byte {
	if !f.hasSpecial(v) {
		return append(dst, v...)
	}

	for _, c := range v {
		if at := strings.IndexByte(escapedBytes, c); at >= 0 {
			dst = append(dst, '\\', escapeLetters[at])
		} else if c == f.delimiter[0] {
			dst = append(dst, '\\', c)
		} else {
			dst = append(dst, c)
		}
	}
	return dst
}
