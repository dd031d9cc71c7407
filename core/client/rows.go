package client

import (
	"context"
	"net/http"

	"signalbox/core/api"
	"signalbox/internal/errcode"
)

// EditRow adds, changes or deletes a row of an editable table.
func (c *Client) EditRow(ctx context.Context, edit api.RowEdit) (*api.ActionDone, error) {
	return post[api.ActionDone](ctx, c, api.RowsPath, edit)
}

// LoadRows adds and changes the rows of a file in an editable table.
func (c *Client) LoadRows(ctx context.Context, load api.RowLoad) (*api.RowsChanged, error) {
	body, kind, err := api.EncodeRowLoad(load)
	if err != nil {
		return nil, errcode.Errorf(errcode.Invalid, "%w", err)
	}

	var done api.RowsChanged
	r := request{method: http.MethodPost, path: api.LoadRowsPath, contentType: kind, body: body, noTimeout: true}
	return &done, c.do(ctx, r, &done)
}

// Poll polls the source of a table now.
func (c *Client) Poll(ctx context.Context, table string) (*api.RowsChanged, error) {
	var done api.RowsChanged
	return &done, c.postJSON(ctx, request{path: api.PollPath, noTimeout: true}, api.PollRequest{Table: table}, &done)
}
