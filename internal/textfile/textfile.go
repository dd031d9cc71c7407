// Package textfile reads the text files that people write, such as configuration, SQL, tables, recordings, secrets and
// certificates. It accepts UTF-8 with or without a byte order mark, and UTF-16 with one, and returns UTF-8.
//
// Anything else gives ErrNotText. The package never guesses at characters. A reader of another format, such as
// workbooks, recognizes that format itself.
package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"signalbox/internal/errcode"
)

// ErrNotText reports a binary file, or text in another encoding. The caller adds the name of the file.
var ErrNotText = errcode.Errorf(errcode.Invalid, `it is not text in UTF-8: save it as UTF-8 (in Excel: "CSV UTF-8")`)

// Reader returns the text of r, with line feeds as line endings.
func Reader(r io.Reader) io.Reader {
	text := transform.NewReader(Lines(r), transform.Chain(validator{}, lineFeeds{}))
	return readFunc(func(p []byte) (int, error) {
		n, err := text.Read(p)
		if errors.Is(err, encoding.ErrInvalidUTF8) {
			err = ErrNotText
		}
		return n, err
	})
}

// Read is Reader for text in memory. Its parameters are the results of os.ReadFile, so that the two calls can be
// nested.
func Read(text []byte, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return io.ReadAll(Reader(bytes.NewReader(text)))
}

// ReadFile is Read with errors that name the file. load is os.ReadFile, which a package of the engine must not import.
func ReadFile(load func(string) ([]byte, error), path string) ([]byte, error) {
	text, err := Read(load(path))
	if errors.Is(err, ErrNotText) {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, err
}

// Lines is Reader for recordings, in which a line with invalid characters is refused without affecting the other lines,
// and a value may contain a carriage return. It does not validate UTF-8, and converts line endings only if the text has
// no line feeds. It waits for the first bytes of r.
func Lines(r io.Reader) io.Reader {
	text := bufio.NewReaderSize(decoded(r), bufferBytes)
	start, _ := text.Peek(4) // a later read reports any error again

	// UTF-16 without a mark is valid UTF-8 as long as its characters are ASCII, but half of its bytes are zero.
	if slices.ContainsFunc(start, isBinary) {
		return readFunc(func([]byte) (int, error) { return 0, ErrNotText })
	}

	// A line feed may still follow a carriage return that is the last buffered byte.
	head, _ := text.Peek(text.Buffered())
	if bytes.Contains(bytes.TrimSuffix(head, []byte("\r")), []byte("\r")) && !bytes.Contains(head, []byte("\n")) {
		return transform.NewReader(text, lineFeeds{})
	}
	return text
}

// isBinary reports whether c is a control character that text does not have, unlike white space and escape.
func isBinary(c byte) bool { return c < '\t' || (c > '\r' && c < '\x1b') }

const bufferBytes = 64 << 10

// decoded drops a byte order mark, and converts the text that follows one of UTF-16. A read returns all the text that
// has arrived, where the library returns 4 KiB, because callers recognize a format by their first read.
func decoded(r io.Reader) io.Reader {
	raw := bufio.NewReaderSize(r, bufferBytes)
	text := transform.NewReader(raw, unicode.BOMOverride(transform.Nop))
	return readFunc(func(p []byte) (int, error) {
		n, err := text.Read(p)
		for err == nil && n < len(p) && raw.Buffered() > 0 {
			var more int
			more, err = text.Read(p[n:])
			n += more
		}
		return n, err
	})
}

type readFunc func([]byte) (int, error)

func (f readFunc) Read(p []byte) (int, error) { return f(p) }

// validator is encoding.UTF8Validator, which checks a byte at a time, with a shortcut for text that is valid as a whole.
type validator struct{ transform.NopResetter }

func (validator) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	if len(src) <= len(dst) && utf8.Valid(src) {
		return copy(dst, src), len(src), nil
	}
	return encoding.UTF8Validator.Transform(dst, src, atEOF)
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
