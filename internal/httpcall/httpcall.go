// Package httpcall checks request headers and reads responses, for webhook receivers and HTTP endpoints.
package httpcall

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
)

var headerName = regexp.MustCompile(`^[\w.-]+$`)

// CheckHeader returns an error for a header that cannot be sent. The error does not show the header's value.
func CheckHeader(name, value string) error {
	if !headerName.MatchString(name) || strings.ContainsFunc(value, unicode.IsControl) {
		return fmt.Errorf("%q is invalid: a name has letters, digits and -, and a value is one line", name)
	}
	return nil
}

// maxBodyBytes limits how much of a response body is read, and maxShown how many of its bytes appear in messages.
const (
	maxBodyBytes = 64 << 10
	maxShown     = 300
)

// Body returns the start of a response body. It ignores read errors, because the status alone decides the outcome.
func Body(res *http.Response) []byte {
	body, _ := io.ReadAll(io.LimitReader(res.Body, maxBodyBytes))
	return body
}

// Excerpt returns the status and the start of a response body, as one line.
func Excerpt(status string, answer []byte) string {
	text := strings.ToValidUTF8(strings.Join(strings.Fields(string(answer)), " "), "")
	return strings.TrimSpace(status + " " + strings.ToValidUTF8(text[:min(len(text), maxShown)], ""))
}

// maxRetryAfter limits how long a service can delay the next attempt.
const maxRetryAfter = time.Hour

// RetryAfter returns how long a service asks the client to wait before a retry. Most services use the Retry-After
// header, while Telegram and Matrix use the JSON body. The header takes precedence.
func RetryAfter(head http.Header, answer []byte) time.Duration {
	if pause, ok := RetryAfterHeader(head, maxRetryAfter); ok {
		return pause
	}

	var body struct {
		Seconds      float64 `json:"retry_after"`
		Milliseconds float64 `json:"retry_after_ms"`
		Parameters   struct {
			Seconds float64 `json:"retry_after"`
		} `json:"parameters"`
	}
	_ = json.Unmarshal(answer, &body) // most bodies have another form
	return pauseOf(max(body.Seconds, body.Milliseconds/1000, body.Parameters.Seconds), maxRetryAfter)
}

// RetryAfterHeader returns the pause that the header Retry-After asks for, up to limit. ok is false unless the header
// has a number of seconds or a time.
func RetryAfterHeader(head http.Header, limit time.Duration) (pause time.Duration, ok bool) {
	text := strings.TrimSpace(head.Get("Retry-After"))
	if seconds, err := strconv.ParseFloat(text, 64); err == nil && !math.IsNaN(seconds) {
		return pauseOf(seconds, limit), true
	}

	until, err := http.ParseTime(text)
	if err != nil {
		return 0, false
	}
	now, err := http.ParseTime(head.Get("Date")) // the server's clock may differ from ours
	if err != nil {
		now = time.Now()
	}
	return pauseOf(until.Sub(now).Seconds(), limit), true
}

// pauseOf converts seconds to a duration between 0 and limit.
func pauseOf(seconds float64, limit time.Duration) time.Duration {
	return time.Duration(min(max(seconds, 0), limit.Seconds()) * float64(time.Second))
}
