// Package textfile reads the text files that people write, such as configuration, SQL, tables, recordings, secrets and
// certificates. Whichever program saved a file, its text is returned as UTF-8 with line feeds as line endings.
//
// An unknown encoding or a binary file gives an error that says what to do. The package never guesses at characters,
// and does not interpret the text.
package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"signalbox/internal/errcode"
)

// ErrCharacters reports a file in a legacy encoding. Such a file does not say which encoding it uses.
var ErrCharacters = errcode.Errorf(errcode.Invalid, `its characters are not UTF-8: save it as UTF-8 (in Excel: "CSV UTF-8")`)

// Kind is a kind of file that is not plain text. It is also the error for a caller that expected text, and tells the
// user what to do.
type Kind string

func (k Kind) Error() string { return string(k) }

// ErrorCode implements errcode.Coder.
func (k Kind) ErrorCode() errcode.Code { return errcode.Invalid }

// The kinds of file. Fenced is text that was copied together with its Markdown code fence.
const (
	Workbook     Kind = `this is a workbook: save its sheet as text (in Excel: "CSV UTF-8")`
	OldWorkbook  Kind = `this is a workbook of an old Excel, or one with a password: save its sheet as text (in Excel: "CSV UTF-8")`
	OpenDocument Kind = `this is a document of LibreOffice: save it as text, a sheet as CSV`
	Zip          Kind = "this is a zip archive: unpack it first"
	Gzip         Kind = "this is packed with gzip: unpack it first, with gunzip"
	Zstd         Kind = "this is packed with zstd: unpack it first, with unzstd"
	DER          Kind = "this is a certificate or a key in DER form: convert it to PEM, for example with openssl x509 -inform der -in FILE -out FILE.pem"
	PDF          Kind = "this is a PDF document, and no text"
	Database     Kind = "this is an SQLite database, and no text"
	Fenced       Kind = "the first line has ```, as a chat or a document marks a text: take out the lines that have it"
)

// signatures has the magic bytes with which each kind of file starts.
var signatures = []struct {
	bytes string
	kind  Kind
}{
	{"PK\x03\x04", Zip},
	{"\xd0\xcf\x11\xe0", OldWorkbook},
	{"\x1f\x8b", Gzip},
	{"\x28\xb5\x2f\xfd", Zstd},
	{"%PDF-", PDF},
	{"SQLite format 3\x00", Database},
	{"```", Fenced},
	{"0\x81", DER},
	{"0\x82", DER},
	{"0\x83", DER},
}

// headBytes is how much of a file is examined to determine its kind.
const headBytes = 4096

// KindOf returns the kind of a file that begins with head, or "" if it may be text.
func KindOf(head []byte) Kind {
	for _, b := range signatures {
		switch {
		case !bytes.HasPrefix(head, []byte(b.bytes)):
		case b.kind == Zip && bytes.Contains(head, []byte("xl/")), b.kind == Zip && bytes.Contains(head, []byte("[Content_Types].xml")):
			return Workbook
		case b.kind == Zip && bytes.Contains(head, []byte("opendocument")):
			return OpenDocument
		default:
			return b.kind
		}
	}
	return ""
}

// Reader returns a reader that converts r to UTF-8 text. It drops a byte order mark, decodes UTF-16, and converts the
// line endings of Windows and classic Mac OS.
func Reader(r io.Reader) io.Reader {
	return reader{transform.NewReader(Lines(r), transform.Chain(encoding.UTF8Validator, lineFeeds{}))}
}

type reader struct{ io.Reader }

func (r reader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if errors.Is(err, encoding.ErrInvalidUTF8) {
		err = ErrCharacters
	}
	return n, err
}

// Read is Reader for text in memory. Its parameters are the results of os.ReadFile, so that the two calls can be
// nested.
func Read(text []byte, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return io.ReadAll(Reader(bytes.NewReader(text)))
}

// Lines is Reader for recordings, in which a line with invalid characters is refused without affecting the other lines.
// It does not validate UTF-8, and converts line endings only if they are those of classic Mac OS.
func Lines(r io.Reader) io.Reader { return &lines{in: bufio.NewReaderSize(r, 64<<10)} }

// lines is the reader that Lines returns. It detects the encoding on the first Read.
type lines struct {
	in   *bufio.Reader
	text io.Reader // the decoded input; nil until begin has chosen a decoder
	err  error
}

func (l *lines) Read(p []byte) (int, error) {
	if l.text == nil && l.err == nil {
		l.begin()
	}
	if l.err != nil {
		return 0, l.err
	}
	return l.text.Read(p)
}

// begin examines the first bytes. It sets l.err if they are not text, and otherwise sets l.text to a reader that
// decodes them.
func (l *lines) begin() {
	head, _ := l.in.Peek(len("SQLite format 3\x00")) // the longest magic bytes
	if KindOf(head) != "" {
		head, _ = l.in.Peek(headBytes)
		l.err = KindOf(head)
		return
	}

	// UTF-16 without a byte order mark is recognized by the zero bytes in its first two characters.
	looksLittleEndian := len(head) >= 4 && head[0] != 0 && head[1] == 0 && head[2] != 0 && head[3] == 0
	looksBigEndian := len(head) >= 4 && head[0] == 0 && head[1] != 0 && head[2] == 0 && head[3] != 0
	decode := func(order unicode.Endianness) {
		l.text = transform.NewReader(l.in, unicode.UTF16(order, unicode.UseBOM).NewDecoder())
	}
	l.text = l.in
	switch {
	case bytes.HasPrefix(head, []byte("\xef\xbb\xbf")):
		_, l.err = l.in.Discard(3)
	case bytes.HasPrefix(head, []byte("\xff\xfe")), looksLittleEndian:
		decode(unicode.LittleEndian)
	case bytes.HasPrefix(head, []byte("\xfe\xff")), looksBigEndian:
		decode(unicode.BigEndian)
	}

	// A carriage return without any line feed suggests classic Mac OS, unless it is the last buffered byte, which a
	// line feed may still follow.
	buffered, _ := l.in.Peek(l.in.Buffered())
	if i := bytes.IndexByte(buffered, '\r'); i >= 0 && i < len(buffered)-1 && bytes.IndexByte(buffered, '\n') < 0 {
		l.text = transform.NewReader(l.text, lineFeeds{})
	}
}

// lineFeeds is a transformer that replaces each CR LF and each lone CR by a line feed.
type lineFeeds struct{ transform.NopResetter }

func (lineFeeds) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	for nSrc < len(src) {
		// Copy the text up to the next carriage return.
		plain := src[nSrc:]
		if i := bytes.IndexByte(plain, '\r'); i >= 0 {
			plain = plain[:i]
		}
		n := copy(dst[nDst:], plain)
		nDst += n
		nSrc += n

		switch {
		case n < len(plain), nSrc < len(src) && nDst == len(dst):
			return nDst, nSrc, transform.ErrShortDst
		case nSrc == len(src):
			return nDst, nSrc, nil
		case nSrc+1 == len(src) && !atEOF:
			return nDst, nSrc, transform.ErrShortSrc
		}

		dst[nDst] = '\n'
		nDst++
		nSrc++
		if nSrc < len(src) && src[nSrc] == '\n' {
			nSrc++
		}
	}
	return nDst, nSrc, nil
}
