package admin

import (
	"context"
	"net/http"
	"strings"

	"signalbox/core/api"
	"signalbox/core/catalog"
	"signalbox/core/client"
	"signalbox/internal/errcode"
)

// Apply changes what the cluster runs.
func (c *Client) Apply(ctx context.Context, req catalog.Request) (*catalog.Answer, error) {
	body, kind, err := api.EncodeApply(req)
	if err != nil {
		return nil, errcode.Errorf(errcode.Invalid, "%w", err)
	}

	var answer catalog.Answer
	return &answer, c.Do(ctx, client.Request{
		Method: http.MethodPost, Path: "/v1/apply", ContentType: kind, Body: body, NoTimeout: true,
		Idempotent: req.DryRun || req.Preview != "",
		Check:      "check with signalbox jobs and signalbox diff",
	}, &answer)
}

// StreamKey returns the columns that identify the devices of a stream. The list is empty if none are declared.
func (c *Client) StreamKey(ctx context.Context, stream string) ([]string, error) {
	tables, err := get[[]api.Table](ctx, c, "/v1/tables")
	if err != nil {
		return nil, err
	}
	for _, t := range *tables {
		if strings.EqualFold(t.Name, stream) {
			return t.Entity, nil
		}
	}
	return nil, errcode.Errorf(errcode.NotFound, "there is no stream %q; signalbox query 'SHOW TABLES' lists them", stream)
}

// Refresh recomputes a time range of a table from history, and returns when the rows are queryable.
func (c *Client) Refresh(ctx context.Context, req catalog.RefreshRequest) (*catalog.Refreshed, error) {
	r := client.Request{Path: "/v1/refresh", NoTimeout: true, Idempotent: req.DryRun, Check: checkJobs}
	return post[catalog.Refreshed](ctx, c, r, req)
}

// Forget removes the data of a device or a person.
func (c *Client) Forget(ctx context.Context, req api.ForgetRequest) (*catalog.Forgotten, error) {
	r := client.Request{Path: "/v1/forget", NoTimeout: true, Idempotent: req.DryRun, Check: checkJobs}
	return post[catalog.Forgotten](ctx, c, r, req)
}

// RetireDevice says that a device will not send again.
func (c *Client) RetireDevice(ctx context.Context, d catalog.Device) (*api.ActionDone, error) {
	r := client.Request{Path: "/v1/retire", Check: checkAudit}
	return post[api.ActionDone](ctx, c, r, d)
}

// checkJobs is the client.Request.Check of changes that start a job.
const checkJobs = checkAudit + ", and with signalbox jobs whether it is still running"

// Jobs lists the backfills, refreshes, forgets and imports in progress.
func (c *Client) Jobs(ctx context.Context) (*api.JobsResponse, error) {
	return get[api.JobsResponse](ctx, c, "/v1/jobs")
}

// CancelJob ends a job that has changed nothing yet.
func (c *Client) CancelJob(ctx context.Context, id uint64) error {
	r := client.Request{Path: "/v1/jobs/cancel", Check: "check with signalbox jobs"}
	_, err := post[api.JobsResponse](ctx, c, r, api.CancelRequest{ID: id})
	return err
}
