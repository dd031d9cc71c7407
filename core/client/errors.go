package client

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"syscall"

	"signalbox/internal/errcode"
)

// StatusError is an error response.
type StatusError struct {
	URL     string // the URL of the request; empty if the error is about the input
	Status  int    // the HTTP status code
	Code    errcode.Code
	Message string
}

// Error names the node if the problem lies there. An error in the input is the same on every node.
func (e *StatusError) Error() string {
	if e.URL == "" {
		return e.Message
	}
	return fmt.Sprintf("%s: %s", e.URL, e.Message)
}

// isTemporary reports whether the node says that the same request may succeed in a moment.
func (e *StatusError) isTemporary() bool {
	return e.Code == errcode.Unavailable && (e.Status == http.StatusServiceUnavailable || e.Status == http.StatusTooManyRequests)
}

// ErrorCode implements errcode.Coder.
func (e *StatusError) ErrorCode() errcode.Code { return e.Code }

// isAboutInput reports whether the problem lies in the request, so that every node would answer the same.
func (e *StatusError) isAboutInput() bool {
	return e.Code != errcode.Internal && e.Code != errcode.Unavailable
}

// UnknownOutcomeError reports a request that a node may have carried out, and that is not safe to repeat. It has the
// error code of Err.
type UnknownOutcomeError struct {
	Err   error
	Check string // see Request.Check
}

func (e *UnknownOutcomeError) Error() string {
	return fmt.Sprintf("%v. The request may have taken effect, so it was not repeated: %s",
		e.Err, cmp.Or(e.Check, "check that before you try again"))
}

func (e *UnknownOutcomeError) Unwrap() error { return e.Err }

// responseError returns the error that a response with this body reports.
func responseError(req *http.Request, res *http.Response, body []byte) error {
	if req.URL.Scheme == "http" && bytes.Contains(body, []byte("HTTP request to an HTTPS server")) {
		return errcode.Errorf(errcode.Invalid,
			"%s wants https://: name the certificate of its authority with --ca FILE or SIGNALBOX_CA, or write --core https://%[1]s",
			req.URL.Host)
	}

	// The HTTP status supplies the defaults, because a proxy does not answer in JSON.
	failure := struct {
		Error string       `json:"error"`
		Code  errcode.Code `json:"code"`
	}{res.Status, errcode.Unavailable}
	if res.StatusCode < 500 && res.StatusCode != http.StatusTooManyRequests {
		failure.Code = errcode.Invalid
	}
	fromNode := json.Unmarshal(body, &failure) == nil

	e := &StatusError{URL: req.URL.Redacted(), Status: res.StatusCode, Code: failure.Code, Message: failure.Error}
	if fromNode && e.isAboutInput() {
		e.URL = ""
	}
	if !fromNode && res.StatusCode == http.StatusRequestEntityTooLarge {
		e.Message = fmt.Sprintf("a proxy in front of the core refuses a request of %.1f MB (%s): raise its limit, "+
			"which is client_max_body_size in nginx, or name the node itself with --core", float64(req.ContentLength)/1e6, res.Status)
	}
	return e
}

// transportError explains why a request has got no response, and adds a remedy for the common causes.
func transportError(req *http.Request, err error) error {
	if unknown := (x509.UnknownAuthorityError{}); errors.As(err, &unknown) {
		by := "an authority"
		if unknown.Cert != nil {
			by = fmt.Sprintf("%q", cmp.Or(unknown.Cert.Issuer.CommonName, unknown.Cert.Issuer.String()))
		}
		return errcode.Errorf(errcode.Invalid, "%s: its certificate is signed by %s, which is not trusted here: "+
			"name that authority's certificate with --ca FILE or SIGNALBOX_CA", req.URL.Host, by)
	}

	if errors.Is(err, syscall.ECONNREFUSED) {
		err = fmt.Errorf("%s: no core node listens there: start one, or name another with --core or SIGNALBOX_CORE (%w)",
			req.URL.Host, syscall.ECONNREFUSED)
	}
	return errcode.Errorf(errcode.Unavailable, "%w", err)
}
