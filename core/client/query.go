package client

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
)

// Column is one column of an answer.
type Column struct {
	Name string `json:"name"`
	Type string `json:"type"`
}

// Rows is the result of a query. Its values are raw JSON, so numbers keep all their digits.
type Rows struct {
	Index   uint64              `json:"index"`
	Columns []Column            `json:"columns"`
	Rows    [][]json.RawMessage `json:"rows"`
}

// Open sends a GET request without a timeout, and returns the body of the response. The caller must close it.
func (c *Client) Open(ctx context.Context, path string) (io.ReadCloser, error) {
	var s Stream
	err := c.Do(ctx, Request{Method: http.MethodGet, Path: path, NoTimeout: true}, &s)
	return s.Body, err
}

// Export streams the rows of a stream or a table in the given file format.
func (c *Client) Export(ctx context.Context, table, from, to, format string) (io.ReadCloser, error) {
	return c.Open(ctx, "/v1/export?"+url.Values{"table": {table}, "from": {from}, "to": {to}, "format": {format}}.Encode())
}

// Query asks for the rows of a SELECT.
func (c *Client) Query(ctx context.Context, sql string) (*Rows, error) {
	return query[Rows](ctx, c, "/v1/query", map[string]string{"query": sql})
}

// QueryParams is Query with a value for each ? in the SELECT. Values are sent as JSON.
func (c *Client) QueryParams(ctx context.Context, sql string, params ...any) (*Rows, error) {
	return query[Rows](ctx, c, "/v1/query", map[string]any{"query": sql, "params": params})
}

// Text is the result of a query in an output format, such as a text table or CSV.
type Text struct {
	Index   uint64
	Len     int // the number of rows
	Text    []byte
	Notices []string // such as where history begins
}

// QueryText runs a SELECT, and returns its result in a format such as table or csv, or as a chart with the format svg.
func (c *Client) QueryText(ctx context.Context, sql, format string) (*Text, error) {
	return query[Text](ctx, c, "/v1/query?format="+url.QueryEscape(format), map[string]string{"query": sql})
}

func query[T any](ctx context.Context, c *Client, path string, body any) (*T, error) {
	into := new(T)
	return into, c.PostJSON(ctx, Request{Path: path, Idempotent: true}, body, into)
}
