package service

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"mime/multipart"
	"net/http"
	"net/url"

	"signalbox/internal/conceal"
	"signalbox/internal/httpcall"
)

// request is one HTTP call to a service.
type request struct {
	method  string // POST if empty
	url     string
	headers map[string]string // headers with an empty value are not sent
	// body is sent as plain text if it is a string, as a PNG if it is a []byte, and as a form if it is url.Values.
	// Any other value is sent as JSON.
	body any

	// picture is set if the request has a picture. A form gets it as the field that file names. Any other body
	// already contains it.
	file    string
	picture []byte

	// checkBody checks the body of a 2xx response. If it is nil, the body must be a JSON object.
	checkBody func(answer []byte) error
	// neverFinal is set if the service answers 400 to transient errors too, so that no refusal is final.
	neverFinal bool
	// insecure is set if the address turns off the verification of certificates.
	insecure bool
}

// pictureName is the file name of the picture in attachments.
const pictureName = "last-hour.png"

// call sends a request, and checks that the response comes from the service and accepts the message.
func (c *Client) call(ctx context.Context, r *request) (answer string, err error) {
	body, kind, err := r.encode()
	if err != nil {
		return "", err
	}
	req, err := http.NewRequestWithContext(ctx, cmp.Or(r.method, http.MethodPost), r.url, bytes.NewReader(body))
	if err != nil {
		return "", &Failure{Final: true, Why: "a part of the address is wrong: " + err.Error()}
	}
	req.Header.Set("Content-Type", kind)
	for name, value := range r.headers { // unordered: into another map
		if value != "" {
			req.Header.Set(name, value)
		}
	}

	_, text, err := c.do(req, r.insecure)
	if f := (*Failure)(nil); errors.As(err, &f) {
		f.Final = f.Final && !r.neverFinal && !isHTML(text)
		return "", err
	}
	if err != nil {
		return "", err
	}

	taken := r.checkBody
	if taken == nil {
		taken = expectJSONObject
	}
	if err := taken(text); err != nil {
		return "", err
	}

	if r.picture != nil {
		return "accepted, with a picture", nil
	}
	return "accepted", nil
}

// encode returns the body of a request and its content type.
func (r *request) encode() (body []byte, kind string, err error) {
	switch b := r.body.(type) {
	case string:
		return []byte(b), "text/plain; charset=utf-8", nil
	case []byte:
		return b, "image/png", nil
	case url.Values:
		if r.picture == nil {
			return []byte(b.Encode()), "application/x-www-form-urlencoded", nil
		}
		return r.form(b)
	}
	body, err = json.Marshal(r.body)
	return body, "application/json", err
}

// form encodes the fields and the picture as a multipart form.
func (r *request) form(fields url.Values) (body []byte, kind string, err error) {
	var b bytes.Buffer
	w := multipart.NewWriter(&b)
	for key := range fields { // unordered: a form has no order
		if err := w.WriteField(key, fields.Get(key)); err != nil {
			return nil, "", err
		}
	}

	f, err := w.CreatePart(map[string][]string{
		"Content-Disposition": {`form-data; name="` + r.file + `"; filename="` + pictureName + `"`},
		"Content-Type":        {"image/png"},
	})
	if err == nil {
		_, err = f.Write(r.picture)
	}
	err = errors.Join(err, w.Close()) // writes the closing boundary
	return b.Bytes(), w.FormDataContentType(), err
}

// Do sends a request, and returns an excerpt of the response. If the status is not 2xx, the error is a *Failure.
func (c *Client) Do(req *http.Request) (answer string, err error) {
	status, text, err := c.do(req, false)
	if err != nil {
		return "", err
	}
	return httpcall.Excerpt(status, text), nil
}

func (c *Client) do(req *http.Request, insecure bool) (status string, answer []byte, err error) {
	req.Header.Set("User-Agent", "signalbox")
	res, err := c.client(insecure).Do(req)
	if err != nil {
		return "", nil, err
	}
	defer res.Body.Close()

	answer = httpcall.Body(res)
	if res.StatusCode/100 == 2 {
		return res.Status, answer, nil
	}

	f := &Failure{
		Why:   "it answered " + httpcall.Excerpt(res.Status, answer),
		Final: isPermanent(res.StatusCode),
		After: httpcall.RetryAfter(res.Header, answer),
	}
	f.Status = res.StatusCode
	if to, err := res.Location(); err == nil && res.StatusCode/100 == 3 {
		f.Why = fmt.Sprintf("it answered %s: it has moved to %.200s: write its new address", res.Status,
			conceal.URL(to.String()))
	}
	return res.Status, answer, f
}

// client returns the shared HTTP client or, if insecure is set, a temporary one that does not verify certificates.
func (c *Client) client(insecure bool) *http.Client {
	t, ok := c.http.Transport.(*http.Transport)
	if c.http.Transport == nil {
		t, ok = http.DefaultTransport.(*http.Transport)
	}
	if !insecure || !ok {
		return c.http
	}

	t = t.Clone()
	t.TLSClientConfig = &tls.Config{InsecureSkipVerify: true} //nolint:gosec // asked for
	t.DisableKeepAlives = true
	return &http.Client{Transport: t, CheckRedirect: c.http.CheckRedirect}
}

// isPermanent reports whether an HTTP status is a permanent refusal, which a retry would not change.
func isPermanent(status int) bool {
	switch status {
	case http.StatusProxyAuthRequired, http.StatusRequestTimeout, http.StatusTooEarly, http.StatusTooManyRequests:
		return false
	}
	return status/100 == 4
}

// isHTML reports whether a response looks like HTML. No service answers with HTML, but proxies and captive portals do.
func isHTML(answer []byte) bool { return bytes.HasPrefix(bytes.TrimSpace(answer), []byte("<")) }

// errIntercepted returns the error for a response that did not come from the service.
func errIntercepted(answer []byte) error {
	return &Failure{Why: "something else answered in place of the service, perhaps the login page of a network: " +
		httpcall.Excerpt("", answer)}
}

// expectJSONObject checks that a response is a JSON object, as it is for most services.
func expectJSONObject(answer []byte) error {
	if !json.Valid(answer) || !bytes.HasPrefix(bytes.TrimSpace(answer), []byte("{")) {
		return errIntercepted(answer)
	}
	return nil
}

// expectNoHTML accepts any response except HTML. It is for services whose documentation promises no particular body.
func expectNoHTML(answer []byte) error {
	if isHTML(answer) {
		return errIntercepted(answer)
	}
	return nil
}
