package admin

import (
	"context"
	"io"
	"net/http"
	"slices"

	"signalbox/core/api"
	"signalbox/core/client"
	"signalbox/internal/errcode"
)

// Status asks for the state of the node and what it knows of the cluster.
func (c *Client) Status(ctx context.Context) (*api.Status, error) {
	return get[api.Status](ctx, c, "/v1/status")
}

// ChangeMembers adds or removes a node, or transfers the leadership. A leader that steps down meanwhile cannot tell
// whether the change was made, so the request is then repeated with the next leader.
func (c *Client) ChangeMembers(ctx context.Context, change api.MemberChange) error {
	before, err := c.Status(ctx)
	if err != nil {
		return err
	}

	err = c.PostJSON(ctx, client.Request{Path: api.MembersPath, Idempotent: true, Insist: true}, change, &change)
	wasMember := slices.ContainsFunc(before.Nodes, func(n api.NodeStatus) bool { return n.ID == change.Node && n.Role != "no member" })
	if change.Do == api.RemoveMember && wasMember && errcode.Of(err) == errcode.NotFound {
		return nil // an earlier attempt has removed the node
	}
	return err
}

// Backup asks for a backup of the whole cluster. It may take long; the caller reads and closes it.
func (c *Client) Backup(ctx context.Context) (name string, body io.ReadCloser, err error) {
	var s client.Stream
	r := client.Request{Method: http.MethodPost, Path: api.BackupPath, NoTimeout: true, Idempotent: true}
	if err := c.Do(ctx, r, &s); err != nil {
		return "", nil, err
	}
	return s.Header.Get(api.BackupName), s.Body, nil
}

// Debug returns a zip archive with the status, settings and profiles of one node.
func (c *Client) Debug(ctx context.Context) ([]byte, error) {
	var s client.Stream
	r := client.Request{Method: http.MethodPost, Path: api.DebugPath, NoTimeout: true, Idempotent: true}
	if err := c.Do(ctx, r, &s); err != nil {
		return nil, err
	}
	defer s.Body.Close()
	return io.ReadAll(s.Body)
}
