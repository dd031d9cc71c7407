package endpoint

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"time"

	"signalbox/internal/conceal"
	"signalbox/internal/httpcall"
	"signalbox/internal/wording"
)

// verdict is what an answer means for the rows of a request. They are delivered, refused, or to be tried again.
type verdict uint8

const (
	delivered verdict = iota

	// The endpoint has refused at least one of the rows.
	refused     // the cause may also be a wrong setup; see lane
	skipped     // the status is one of skip_statuses, so the row is to blame
	unconfirmed // payloads have got a 2xx that does not confirm them, and must not be repeated

	// The rows are tried again. These verdicts differ in what has to wait meanwhile.
	failing     // the lane
	busy        // the lane, or the endpoint if it has only one URL
	misdirected // the table, because something other than the receiver has answered
	unreachable // the endpoint
)

// answer is an interpreted response, or the lack of one.
type answer struct {
	verdict verdict
	err     error // nil only if the rows are delivered

	// items has an answer for each row, if the body has one. verdict then does not apply.
	items []answer

	retryAfter time.Duration // the pause that a busy endpoint asks for
	isTooSlow  bool          // the request has timed out, here or at the server
}

// statusError is a refusal by a status that skip_statuses could list, as opposed to one by the body of a success.
type statusError string

func (e statusError) Error() string { return string(e) }

// errWebPage is wrapped by the error of an answer that is a web page, or leads to one.
var errWebPage = errors.New("that is a web page, such as one to sign in")

// maxShownTarget limits the length of a target or a redirect in error messages, and maxShownBody how much of a body is
// searched for secrets before its start is shown.
const (
	maxShownTarget = 200
	maxShownBody   = 64 << 10
)

// classify interprets a response.
func (s *sender) classify(ctx context.Context, r *request, res *response) answer {
	status := res.StatusCode
	isDeclared := slices.Contains(s.opt.SuccessStatuses, status)
	if status/100 == 2 || isDeclared {
		return s.classifySuccess(r, res)
	}

	isSkipped := slices.Contains(s.opt.SkipStatuses, status)
	if status == http.StatusSeeOther && len(s.opt.SuccessStatuses) == 0 && !isSkipped {
		return s.classifySeeOther(ctx, r, res)
	}

	a := s.classifyStatus(status, s.describe(r, res))
	a.retryAfter = httpcall.RetryAfter(res.Header, res.body)
	if a.verdict == refused && status == http.StatusBadRequest && isWebPage(res.body) {
		// A gateway has answered, as nginx does for an expired client certificate. A firewall does so for single rows.
		a.err = fmt.Errorf("%w (a web page: check the url and the tls of the endpoint %s in core.yaml)", a.err, s.opt.Name)
	}
	return a
}

// classifyStatus interprets a status that is no success. text describes the response, or one of its items.
func (s *sender) classifyStatus(status int, text string) answer {
	aboutRows := []int{http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity}
	isTooSlow := status == http.StatusRequestTimeout || status == http.StatusGatewayTimeout
	switch {
	case slices.Contains(s.opt.SkipStatuses, status):
		return answer{verdict: skipped, err: errors.New(text)}
	case slices.Contains(aboutRows, status):
		return answer{verdict: refused, err: statusError(text)}
	case status == http.StatusInternalServerError: // the rows may be the cause
		return answer{verdict: failing, err: fmt.Errorf("%s; the request is repeated. If its rows are the cause, add 500 "+
			"to the skip_statuses of the endpoint %s in core.yaml", text, s.opt.Name)}
	case isTooSlow || status == http.StatusTooManyRequests || status/100 == 5:
		return answer{verdict: busy, err: fmt.Errorf("%s; the request is repeated", text), isTooSlow: isTooSlow}
	}
	return answer{verdict: failing, err: fmt.Errorf("%s; correct the endpoint %s in core.yaml, or add %d to its "+
		"skip_statuses to refuse only the rows that get this answer", text, s.opt.Name, status)}
}

// classifySuccess interprets a response whose status is 2xx or one of success_statuses. Its body may still say that
// rows have failed.
func (s *sender) classifySuccess(r *request, res *response) answer {
	isDeclared := len(s.opt.SuccessStatuses) > 0 || s.opt.SuccessBody != ""
	hasStatus := len(s.opt.SuccessStatuses) == 0 || slices.Contains(s.opt.SuccessStatuses, res.StatusCode)
	isAsDeclared := isDeclared && hasStatus && s.successBody.Match(res.body)
	if isAsDeclared && s.opt.SuccessBody != "" {
		return answer{}
	}
	if items := s.readItems(r, res); items != nil {
		return answer{items: items}
	}

	// Unless the declared success says that it has failed, the receiver may have acted on a payload.
	mayRepeat := !r.isPayload || (isDeclared && !isAsDeclared)
	failure := func(v verdict, format string, args ...any) answer {
		if !mayRepeat {
			v = unconfirmed
			format += ". A payload is not repeated after this answer"
		}
		return answer{verdict: v, err: fmt.Errorf("%s; %w", s.describe(r, res), fmt.Errorf(format, args...))}
	}
	const declare = "If it is a success, give the endpoint %s success_statuses or success_body in core.yaml"

	switch {
	case reportsFailure(r, res, isAsDeclared):
		return failure(refused, "it reports a failure. If it is a success, give the endpoint %s a success_body in core.yaml",
			s.opt.Name)
	case isAsDeclared:
		return answer{}
	case isWebPage(res.body):
		return failure(misdirected, "%w: check the url and the login. "+declare, errWebPage, s.opt.Name)
	case isDeclared && res.isCut:
		return failure(busy, "the answer is incomplete, so the request is repeated")
	case isDeclared:
		return failure(refused, "that is not the success that the endpoint %s declares in core.yaml", s.opt.Name)
	case r.hasPoints && isListOfRoutes(res.body):
		return failure(misdirected, "that is no answer to a write: check the url of the endpoint %s in core.yaml, "+
			"such as /api/v2/write", s.opt.Name)
	}
	return answer{}
}

// unavailable lists the statuses by which a gateway answers in place of the page that was asked for.
var unavailable = []int{http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout}

// classifySeeOther interprets a 303, by which a server says that it has processed the request (RFC 9110, 15.4.4).
// Gateways also send it to lead to a login, so it counts only if the same server shows a result that is no web page.
func (s *sender) classifySeeOther(ctx context.Context, r *request, res *response) answer {
	to, err := res.Location()
	if err != nil {
		return answer{}
	}

	from := res.Request.URL
	if to.Scheme == from.Scheme && to.Host == from.Host {
		to.User = from.User
		req, _ := http.NewRequestWithContext(ctx, http.MethodGet, to.String(), nil) // to is a valid URL
		shown, err := s.call(req)
		if err != nil || slices.Contains(unavailable, shown.StatusCode) {
			return answer{verdict: busy, err: fmt.Errorf("%s, which does not answer; the request is repeated", s.describe(r, res))}
		}

		asksForLogin := shown.StatusCode/100 == 3 || shown.StatusCode == http.StatusUnauthorized
		mayBeLoginPage := shown.StatusCode/100 == 2 || shown.StatusCode == http.StatusForbidden
		if !asksForLogin && (!mayBeLoginPage || !isWebPage(shown.body)) {
			return answer{}
		}
	}

	return answer{verdict: misdirected, err: fmt.Errorf("%s; %w: check the url and the login. If it is a success, add 303 "+
		"to the success_statuses of the endpoint %s in core.yaml", s.describe(r, res), errWebPage, s.opt.Name)}
}

// webPage matches the start of an HTML document, as opposed to a fragment or to other XML.
var webPage = regexp.MustCompile(`(?is)^[\s\x{feff}]*(<\?xml[^>]*>\s*)?(<!--.*?-->\s*)*<(!doctype\s+html|html|head)[\s>]`)

func isWebPage(body []byte) bool { return webPage.Match(body[:min(len(body), maxShownBody)]) }

// isListOfRoutes recognizes the index of the InfluxDB 2 API, which it sends with status 200 if a path is incomplete.
func isListOfRoutes(body []byte) bool {
	var routes struct{ Write string }
	return json.Unmarshal(body, &routes) == nil && routes.Write != ""
}

// describe formats a response for an error message, with the secrets hidden.
func (s *sender) describe(r *request, res *response) string {
	text := s.describeStatus(r, res.Status, res.body)
	if to, err := res.Location(); err == nil && res.StatusCode/100 == 3 {
		text += " (a redirect to " + wording.Shorten(conceal.URL(to.String()), maxShownTarget) + ", which gets no rows)"
	}
	return text
}

func (s *sender) describeStatus(r *request, status string, body []byte) string {
	text := s.host()
	if r.target != "" {
		text += ", for " + wording.Shorten(r.target, maxShownTarget) + ","
	}
	start := bytes.TrimSpace(body[:min(len(body), maxShownBody)])
	return text + " answered " + httpcall.Excerpt(status, []byte(s.access.Load().secrets.Hide(string(start))))
}
