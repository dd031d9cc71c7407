package endpoint

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strconv"
)

// This file reads the successful responses whose body reports failed rows: 207 Multi-Status, the bulk API of
// Elasticsearch and OpenSearch, and the list errors of GraphQL and JSON:API.

// errorsFlag matches a JSON object that has "errors": true among its first, scalar fields. It needs no complete body.
var errorsFlag = regexp.MustCompile(`^\s*\{[^{\[]*"errors"\s*:\s*true`)

// These match a field errors of a request that would look like a failure in an answer.
var (
	sentList = regexp.MustCompile(`"errors"\s*:\s*\[\s*[^\s\]]`)
	sentFlag = regexp.MustCompile(`"errors"\s*:\s*true`)
)

// hasErrors reports whether a body has a field errors that is true, or is a list with an element. It ignores that field
// if the request has one of the same form, because many APIs return what they have stored.
func hasErrors(r *request, body []byte) bool {
	if !bytes.Contains(body, []byte(`"errors"`)) {
		return false
	}

	var object struct{ Errors any }
	_ = json.Unmarshal(body, &object) // any other form has no such field
	if list, isList := object.Errors.([]any); isList {
		return len(list) > 0 && !sentList.Match(r.body)
	}

	isFlagged := object.Errors == true || errorsFlag.Match(body)
	return isFlagged && (bytes.Contains(body, []byte(`"items"`)) || !sentFlag.Match(r.body))
}

// reportsFailure reports whether a response without an item for each row says that some row may have failed.
// isDeclared says that its status is one of success_statuses.
func reportsFailure(r *request, res *response, isDeclared bool) bool {
	if res.StatusCode != http.StatusMultiStatus {
		return hasErrors(r, res.body)
	}

	list := itemsOf(res.body)
	for _, item := range list {
		if statusOf(item)/100 != 2 {
			return !isDeclared || statusOf(item) != 0
		}
	}
	return len(list) == 0 && !isDeclared
}

// readItems returns an answer for each row of a request, or nil unless the response has a status for each.
func (s *sender) readItems(r *request, res *response) (answers []answer) {
	if res.StatusCode != http.StatusMultiStatus && !hasErrors(r, res.body) {
		return nil
	}
	list := itemsOf(res.body)
	if len(list) != r.rows {
		return nil
	}

	for _, item := range list {
		status := statusOf(item)
		if status == 0 {
			return nil
		}
		if status/100 == 2 || slices.Contains(s.opt.SuccessStatuses, status) {
			answers = append(answers, answer{})
			continue
		}

		text := s.describeStatus(r, strconv.Itoa(status)+" for this row:", item)
		a := s.classifyStatus(status, text)
		isAboutDocument := status == http.StatusNotFound || status == http.StatusConflict
		if isAboutDocument && a.verdict != skipped {
			a = answer{verdict: refused, err: statusError(text)}
		}
		answers = append(answers, a)
	}
	return answers
}

// itemsOf returns the list that a body is, or has in one of the usual fields.
func itemsOf(body []byte) []json.RawMessage {
	var list []json.RawMessage
	if json.Unmarshal(body, &list) == nil {
		return list
	}

	var object struct{ Items, Results, Responses []json.RawMessage }
	_ = json.Unmarshal(body, &object) // any other form has no items
	return append(append(object.Items, object.Results...), object.Responses...)
}

// statusOf returns the HTTP status of an item, or 0. A bulk API nests it in the name of the action.
func statusOf(item json.RawMessage) int {
	type result struct{ Status, Code int }
	var flat result
	_ = json.Unmarshal(item, &flat) // any other form has no status

	var nested map[string]result
	if json.Unmarshal(item, &nested) == nil && len(nested) == 1 {
		for _, inner := range nested { // unordered: there is one
			flat = inner
		}
	}

	if status := cmp.Or(flat.Status, flat.Code); status >= 200 && status <= 599 {
		return status
	}
	return 0
}
