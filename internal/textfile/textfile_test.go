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
		"UTF-16": utf16("little"), "UTF-16, big": utf16("big"),
	} {
		for _, in := range []io.Reader{strings.NewReader(text), iotest.OneByteReader(strings.NewReader(text))} {
			if got, err := io.ReadAll(Reader(in)); err != nil || string(got) != want {
				t.Errorf("%s: %q %v", name, got, err)
			}
		}
	}
	if long := bytes.Repeat([]byte("x\r\n"), 10_000); true {
		if got, err := Read(long, nil); err != nil || len(got) != 20_000 {
			t.Errorf("%d bytes, %v", len(got), err)
		}
	}
}

func TestOtherEncodingsAreRefused(t *testing.T) {
	for name, text := range map[string]string{
		"Windows-1252":               "K\xfcche",
		"Windows-1252 behind a mark": "\ufeffK\xfcche",
		"UTF-16 without a mark":      "i\x00d\x00\n\x00",
		"the same, big-endian":       "\x00i\x00d\x00\n",
		"UTF-32":                     "\xff\xfe\x00\x00i\x00\x00\x00",
		"zip":                        "PK\x03\x04 a.csv",
		"gzip":                       "\x1f\x8b\x08\x00",
	} {
		_, err := ReadFile(func(string) ([]byte, error) { return []byte(text), nil }, "a.csv")
		if !errors.Is(err, ErrNotText) || !strings.HasPrefix(err.Error(), "a.csv: ") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLines(t *testing.T) {
	if _, err := io.ReadAll(Lines(strings.NewReader("a\x00 \x00b\x00"))); !errors.Is(err, ErrNotText) {
		t.Errorf("UTF-16 without a mark: %v", err)
	}
	if _, err := io.ReadAll(Lines(strings.NewReader("\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1"))); !errors.Is(err, ErrNotText) {
		t.Errorf("a workbook of an old Excel: %v", err)
	}
	long := strings.Repeat("x", 20_000) + "\n"
	if n, err := Lines(strings.NewReader(long)).Read(make([]byte, bufferBytes)); n != len(long) {
		t.Errorf("the first read has %d bytes of a long line: %v", n, err)
	}
	if got, err := io.ReadAll(Lines(strings.NewReader("a\rb\nc"))); err != nil || string(got) != "a\rb\nc" {
		t.Errorf("a carriage return in a value: %q %v", got, err)
	}
	if got, err := io.ReadAll(Lines(strings.NewReader("\ufeffa\r\nK\xfcche\n"))); err != nil || string(got) != "a\r\nK\xfcche\n" {
		t.Errorf("lines are left as they are: %q %v", got, err)
	}
	if got, err := io.ReadAll(Lines(strings.NewReader("a\rb\r"))); err != nil || string(got) != "a\nb\n" {
		t.Errorf("lines of an old Mac: %q %v", got, err)
	}
}
