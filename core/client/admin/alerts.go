package admin

import (
	"context"

	"signalbox/core/api"
	"signalbox/core/client"
	"signalbox/core/notify"
)

// Alerts lists the alerts that are pending or firing, and the most recently resolved ones.
func (c *Client) Alerts(ctx context.Context) (*api.AlertsResponse, error) {
	return get[api.AlertsResponse](ctx, c, "/v1/alerts")
}

// Act silences, acknowledges or closes alerts.
func (c *Client) Act(ctx context.Context, do api.Action) (*api.ActionDone, error) {
	r := client.Request{Path: "/v1/alerts", Check: "check with signalbox alerts"}
	return post[api.ActionDone](ctx, c, r, do)
}

// Receivers lists the receivers of alerts, with their delivery status.
func (c *Client) Receivers(ctx context.Context) ([]notify.Status, error) {
	list, err := get[[]notify.Status](ctx, c, api.ReceiversPath)
	return *list, err
}

// TestReceiver sends a test notification, and returns the receiver's response.
func (c *Client) TestReceiver(ctx context.Context, name string) (answer string, err error) {
	r := client.Request{Path: api.TestPath, Check: "check whether the notification has arrived"}
	t, err := post[api.ReceiverTest](ctx, c, r, api.ReceiverTest{Name: name})
	return t.Answer, err
}
