package static

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	"signalbox/engine/column"
)

// Scan is Read for files of any size. It passes each row to use, where the row is valid only during the call.
// Options.Refuse is required, and also receives the malformed lines of CSV and JSON Lines. Scan returns the notes that
// Read puts in Table.Notes. If it fails, use may already have received rows.
func Scan(open Open, schema *column.Schema, o Options, use func(line int, row []column.Datum) error) ([]string, error) {
	t := newReader(open, schema, o)
	t.malformed = func(int, error) { t.inDoubt = true } // Only the second pass reports malformed lines.
	if err := t.detectFormat(); err != nil {
		return nil, err
	}
	c := t.newConverter()
	_, used, err := t.firstPass(c, math.MaxInt, use)
	if err != nil {
		return nil, err
	}

	t.malformed = func(line int, why error) {
		o.Refuse(line, errors.New(strings.TrimPrefix(why.Error(), fmt.Sprintf("line %d: ", line))))
	}
	if o.Columns != nil {
		o.Columns(t.named)
	}
	return t.notes(), t.secondPass(c, used, use)
}

// isJSONLines reports whether the first line of text is a complete JSON object.
func isJSONLines(text string) bool {
	first, _, _ := strings.Cut(text, "\n")
	strict, _ := io.ReadAll(newLenientJSON(strings.NewReader(first))) // Reading from memory cannot fail.
	return strings.HasPrefix(first, "{") && json.Valid(strict)
}

// eachJSONLine is eachJSON for one object per line, so that a malformed line affects no other.
func (t *reader) eachJSONLine(text io.Reader, row func(line int) error) error {
	in := bufio.NewScanner(text)
	in.Buffer(nil, maxCell)
	for line := 1; in.Scan(); line++ {
		if !bytes.HasPrefix(in.Bytes(), []byte("{")) && afterComments(in.Text()) == "" {
			continue
		}

		err := t.storeObject(in.Bytes(), line)
		if err != nil {
			strict, _ := io.ReadAll(newLenientJSON(bytes.NewReader(in.Bytes()))) // Reading from memory cannot fail.
			err = t.storeObject(strict, line)
		}

		if err != nil {
			t.malformed(line, jsonError(line, err))
		} else if err := row(line); err != nil {
			return err
		}
	}
	return in.Err()
}
