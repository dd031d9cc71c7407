package admin

import (
	"context"

	"signalbox/core/api"
	"signalbox/core/catalog"
	"signalbox/core/client"
)

// Park marks an agent as switched off on purpose, until its next message.
func (c *Client) Park(ctx context.Context, agent string) (*catalog.Parked, error) {
	r := client.Request{Path: "/v1/agents/park", Check: "check with signalbox agents"}
	return post[catalog.Parked](ctx, c, r, api.AgentRequest{Agent: agent})
}

// Retire says that an agent will not come back.
func (c *Client) Retire(ctx context.Context, agent string) (*catalog.Retired, error) {
	r := client.Request{Path: "/v1/agents/retire", Check: "check with signalbox agents"}
	return post[catalog.Retired](ctx, c, r, api.AgentRequest{Agent: agent})
}

// Invite creates an invitation code, which an agent exchanges for its certificate.
func (c *Client) Invite(ctx context.Context, agent string) (*api.Invitation, error) {
	r := client.Request{Path: "/v1/agents/invite", Check: "the code is lost, so invite the agent again"}
	return post[api.Invitation](ctx, c, r, api.AgentRequest{Agent: agent})
}

// RevokeAgent revokes all certificates that have been issued to an agent so far.
func (c *Client) RevokeAgent(ctx context.Context, agent string) error {
	r := client.Request{Path: "/v1/agents/revoke", Check: checkAudit}
	_, err := post[api.AgentRequest](ctx, c, r, api.AgentRequest{Agent: agent})
	return err
}
