package admin

import (
	"context"

	"signalbox/core/api"
	"signalbox/core/catalog"
	"signalbox/core/client"
)

// SyncSink begins to resend stored rows to a sink.
func (c *Client) SyncSink(ctx context.Context, req catalog.SyncRequest) (*api.GapsResponse, error) {
	r := client.Request{Path: "/v1/sinks/sync", Check: "check with signalbox sinks"}
	return post[api.GapsResponse](ctx, c, r, req)
}

// DismissSink clears the warnings about a sink's gaps, and cancels its syncs.
func (c *Client) DismissSink(ctx context.Context, sink string) (*api.GapsResponse, error) {
	r := client.Request{Path: "/v1/sinks/dismiss", Check: "check with signalbox sinks"}
	return post[api.GapsResponse](ctx, c, r, api.DismissRequest{Sink: sink})
}
