package textfile

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestReader(t *testing.T) {
	const want = "a: Küche\nb: 2\n"
	utf16 := func(order string) string { // of the characters that want has
		var b strings.Builder
		for _, r := range "\ufeff" + strings.ReplaceAll(want, "\n", "\r\n") {
			if order == "little" {
				b.Write([]byte{byte(r), byte(r >> 8)})
			} else {
				b.Write([]byte{byte(r >> 8), byte(r)})
			}
		}
		return b.String()
	}
	for name, text := range map[string]string{
		"plain": want, "mark": "\ufeff" + want, "Windows": strings.ReplaceAll(want, "\n", "\r\n"), "old Mac": strings.ReplaceAll(want, "\n", "\r"),
		"UTF-16": utf16("little"), "UTF-16, big": utf16("big"), "without a mark": utf16("little")[2:],
	} {
		for _, in := range []io.Reader{strings.NewReader(text), iotest.OneByteReader(strings.NewReader(text))} {
			if got, err := io.ReadAll(Reader(in)); err != nil || string(got) != want {
				t.Errorf("%s: %q %v", name, got, err)
			}
		}
	}
	if got, err := Read([]byte("K\xfcche"), nil); !errors.Is(err, ErrCharacters) {
		t.Errorf("Windows-1252: %q %v", got, err)
	}
	if long := bytes.Repeat([]byte("x\r\n"), 10_000); true {
		if got, err := Read(long, nil); err != nil || len(got) != 20_000 {
			t.Errorf("%d bytes, %v", len(got), err)
		}
	}
}

// TestOtherFiles: what is no text is known by its first bytes, whatever its name says.
func TestOtherFiles(t *testing.T) {
	for head, want := range map[string]Kind{
		"PK\x03\x04\x14\x00[Content_Types].xml": Workbook, "PK\x03\x04 _rels/.rels xl/workbook.xml": Workbook, "PK\x03\x04 mimetypeapplication/vnd.oasis.opendocument.spreadsheet": OpenDocument,
		"PK\x03\x04 a.csv": Zip, "\x1f\x8b\x08\x00": Gzip, "\x28\xb5\x2f\xfd\x04": Zstd, "0\x82\x01\x0a": DER, "\xd0\xcf\x11\xe0\xa1\xb1": OldWorkbook, "```yaml\na: 1\n```\n": Fenced, "%PDF-1.7\n%\xe2\xe3": PDF, "SQLite format 3\x00\x10\x00": Database,
	} {
		if _, err := Read([]byte(head), nil); !errors.Is(err, want) {
			t.Errorf("%q: %v, want %v", head, err, want)
		}
		if _, err := io.ReadAll(Lines(strings.NewReader(head))); !errors.Is(err, want) {
			t.Errorf("lines of %q: %v, want %v", head, err, want)
		}
	}
	if got, err := io.ReadAll(Lines(strings.NewReader("\ufeffa\r\nK\xfcche\n"))); err != nil || string(got) != "a\r\nK\xfcche\n" {
		t.Errorf("lines are left as they are: %q %v", got, err)
	}
	if got, err := io.ReadAll(Lines(strings.NewReader("a\rb\r"))); err != nil || string(got) != "a\nb\n" {
		t.Errorf("lines of an old Mac: %q %v", got, err)
	}
}
