package errcode_test

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"signalbox/internal/errcode"
)

func TestOf(t *testing.T) {
	errMissing := errcode.Errorf(errcode.NotFound, "no such table")
	cases := []struct {
		err  error
		want errcode.Code
	}{
		{io.ErrUnexpectedEOF, errcode.Internal},
		{errMissing, errcode.NotFound},
		{fmt.Errorf("upload: %w: %w", errMissing, io.EOF), errcode.NotFound},
		{errors.Join(io.EOF, errMissing), errcode.NotFound},
		{errcode.Errorf(errcode.Invalid, "script a.sql: %w", errMissing), errcode.Invalid}, // the outermost decides
	}
	for _, c := range cases {
		if got := errcode.Of(c.err); got != c.want {
			t.Errorf("%v: %s, want %s", c.err, got, c.want)
		}
	}
	if err := errcode.Errorf(errcode.Conflict, "%w, %w", errMissing, io.EOF); !errors.Is(err, errMissing) || !errors.Is(err, io.EOF) || err.Error() != "no such table, EOF" {
		t.Errorf("%v does not wrap what it was made of", err)
	}
}
