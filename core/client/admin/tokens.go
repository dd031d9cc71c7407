package admin

import (
	"context"

	"signalbox/core/api"
	"signalbox/core/client"
)

// Tokens lists the valid tokens.
func (c *Client) Tokens(ctx context.Context) ([]api.Token, error) {
	list, err := get[[]api.Token](ctx, c, "/v1/tokens")
	return *list, err
}

// CreateToken creates a token. Its secret is in the response, and cannot be retrieved later.
func (c *Client) CreateToken(ctx context.Context, req api.TokenRequest) (*api.Token, error) {
	r := client.Request{
		Path:  "/v1/tokens",
		Check: "if signalbox token list shows the token, its secret is lost: revoke it, and create it again",
	}
	return post[api.Token](ctx, c, r, req)
}

// RevokeToken revokes a token, and the browser sessions that were started with it.
func (c *Client) RevokeToken(ctx context.Context, name string) error {
	r := client.Request{Path: "/v1/tokens/revoke", Check: "check with signalbox token list"}
	_, err := post[api.Token](ctx, c, r, api.TokenRequest{Name: name})
	return err
}
