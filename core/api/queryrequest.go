package api

import (
	"bytes"
	"encoding/json"
	"io"
	"mime"
	"net/http"
	"strings"

	"signalbox/engine/sql"
	"signalbox/internal/errcode"
)

// readQuery returns the SQL and the parameters of a request. A GET has the SQL in ?q=. The body of a POST is either a
// JSON object or the SQL itself.
func readQuery(w http.ResponseWriter, r *http.Request) (text string, params sql.Params, err error) {
	q := struct {
		Query  string          `json:"query"`
		Params json.RawMessage `json:"params"`
	}{Params: []byte(r.URL.Query().Get("params"))}
	if r.Method != http.MethodPost {
		q.Query = r.URL.Query().Get("q")
	} else {
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, MaxQueryBytes))
		if err != nil {
			return "", params, errcode.Errorf(errcode.Invalid, "query: %w", err)
		}
		if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != "application/json" {
			q.Query = string(body)
		} else if err := json.Unmarshal(body, &q); err != nil {
			return "", params, errcode.Errorf(errcode.Invalid,
				`query: the body must be {"query": "SELECT …"}: %w`, err)
		}
	}

	if strings.TrimSpace(q.Query) == "" {
		return "", params, errcode.Errorf(errcode.Invalid,
			`query: nothing asked: GET /v1/query?q=SELECT… or POST {"query": "SELECT …"}`)
	}
	if n := len(q.Query) + len(q.Params); n > MaxQueryBytes {
		return "", params, errcode.Errorf(errcode.Invalid, "query: %d bytes, at most %d are allowed", n, MaxQueryBytes)
	}

	params, err = readParams(bytes.TrimSpace(q.Params))
	return q.Query, params, err
}

// readParams parses a JSON array as positional parameters, and a JSON object as named ones.
func readParams(text []byte) (p sql.Params, err error) {
	if len(text) == 0 {
		return p, nil
	}

	var into any = &p.Positional
	if text[0] == '{' {
		into = &p.Named
	}

	dec := json.NewDecoder(bytes.NewReader(text))
	dec.UseNumber()
	if !json.Valid(text) || dec.Decode(into) != nil {
		return p, errcode.Errorf(errcode.Invalid,
			`query: params must be JSON: an array for ? markers, as ["b7", 3], or an object for :name, as {"bus": "b7"}`)
	}
	return p, nil
}
