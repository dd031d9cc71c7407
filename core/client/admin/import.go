package admin

import (
	"context"
	"io"

	"signalbox/core/api"
	"signalbox/core/catalog"
	"signalbox/core/client"
)

// Import does one step of an import.
func (c *Client) Import(ctx context.Context, r catalog.ImportRequest) (*catalog.ImportAnswer, error) {
	var answer catalog.ImportAnswer
	noTimeout := r.Do == catalog.ImportFinish || r.Do == catalog.ImportComplete
	return &answer, c.PostJSON(ctx, client.Request{Path: api.ImportPath, NoTimeout: noTimeout, Idempotent: true, Insist: true}, r, &answer)
}

// ImportStored returns the readings that the cluster has in the range of an import, as Parquet. Unlike Export, it never
// answers from a node that is behind. If there are no such readings, it may fail with errcode.NotFound.
func (c *Client) ImportStored(ctx context.Context, r catalog.ImportRequest) (io.ReadCloser, error) {
	var s client.Stream
	r.Do = catalog.ImportStored
	err := c.PostJSON(ctx, client.Request{Path: api.ImportPath, NoTimeout: true, Idempotent: true, Insist: true}, r, &s)
	return s.Body, err
}
