// Package admin adds the routes that operate and change a cluster to package client. The CLI and the simulator use it.
//
// Each POST either is marked as idempotent, or says how to check whether it has taken effect. See client.Request.
package admin

import (
	"context"
	"net/http"

	"signalbox/core/client"
)

// Client is a client.Client with the administrative methods.
type Client struct{ *client.Client }

// New is like client.New.
func New(nodes string) *Client { return &Client{client.New(nodes)} }

// NewWith is like client.NewWith.
func NewWith(nodes string, a client.Access) *Client { return &Client{client.NewWith(nodes, a)} }

// At is like client.Client.At.
func (c *Client) At(addr string) *Client { return &Client{c.Client.At(addr)} }

// checkAudit is the client.Request.Check of changes that no command lists.
const checkAudit = "check with signalbox query 'SELECT * FROM `$audit`'"

func get[T any](ctx context.Context, c *Client, path string) (*T, error) {
	into := new(T)
	return into, c.Do(ctx, client.Request{Method: http.MethodGet, Path: path}, into)
}

func post[T any](ctx context.Context, c *Client, r client.Request, body any) (*T, error) {
	into := new(T)
	return into, c.PostJSON(ctx, r, body, into)
}
