package admin

import (
	"context"
	"net/http"

	"signalbox/core/api"
	"signalbox/core/client"
	"signalbox/internal/errcode"
)

// EditRow adds, changes or deletes a row of an editable table.
func (c *Client) EditRow(ctx context.Context, edit api.RowEdit) (*api.ActionDone, error) {
	r := client.Request{Path: api.RowsPath, Check: "check by querying the table"}
	return post[api.ActionDone](ctx, c, r, edit)
}

// LoadRows adds and changes the rows of a file in an editable table.
func (c *Client) LoadRows(ctx context.Context, load api.RowLoad) (*api.RowsChanged, error) {
	body, kind, err := api.EncodeRowLoad(load)
	if err != nil {
		return nil, errcode.Errorf(errcode.Invalid, "%w", err)
	}

	var done api.RowsChanged
	return &done, c.Do(ctx, client.Request{
		Method: http.MethodPost, Path: api.LoadRowsPath, ContentType: kind, Body: body, NoTimeout: true,
		Idempotent: load.DryRun,
		Check:      "check by repeating the command with --dry-run",
	}, &done)
}

// Poll polls the source of a table now.
func (c *Client) Poll(ctx context.Context, table string) (*api.RowsChanged, error) {
	r := client.Request{Path: api.PollPath, NoTimeout: true, Idempotent: true}
	return post[api.RowsChanged](ctx, c, r, api.PollRequest{Table: table})
}
