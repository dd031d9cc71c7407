package codec

import (
	"bytes"
	"strings"
	"testing"
)

func TestSections(t *testing.T) {
	long := strings.Repeat("x", 3*writerBlock)
	var stream bytes.Buffer
	w := NewWriter(&stream)
	w.Section(func(w *Writer) { w.String(long); w.Int(7) })
	w.Section(func(*Writer) {})
	w.Int(8)
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}

	readers := map[string]func(*Reader){
		"decoded": func(r *Reader) {
			if text, n := r.String(), r.Int(); text != long || n != 7 {
				t.Errorf("the section has %d bytes and the number %d", len(text), n)
			}
		},
		"skipped": func(r *Reader) { r.Take(r.Left()) },
	}
	for name, read := range readers {
		r := NewReader(stream.Bytes(), "test")
		r.Section(read)
		r.Section(func(*Reader) {})
		if n := r.Int(); n != 8 || r.End() != nil {
			t.Errorf("after a %s section: %d, %v", name, n, r.End())
		}
	}

	r := NewReader(stream.Bytes(), "test")
	r.Section(func(r *Reader) { _ = r.String() })
	if r.Err() == nil {
		t.Error("a section that is read only in part gives no error")
	}

	r = NewReader(stream.Bytes()[:writerBlock], "test")
	r.Section(func(*Reader) { t.Error("a truncated section is decoded") })
	if r.Err() == nil {
		t.Error("a truncated section gives no error")
	}
}
