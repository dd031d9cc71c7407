package api

import (
	_ "embed"
	"fmt"
	"net/http"
	"strings"

	"github.com/goccy/go-yaml"

	"signalbox/core/auth"
	"signalbox/core/catalog"
	"signalbox/core/notify"
	"signalbox/core/web/series"
	"signalbox/edge/wire"
	"signalbox/engine/alert"
)

// OpenAPIPath serves the description of this API.
const OpenAPIPath = "/v1/openapi.json"

//go:embed openapi.yaml
var openAPISource []byte

// bodyTypes are the schemas that openapi.yaml refers to without defining them. They are derived from these types, so a
// new field needs no edit there.
var bodyTypes = []any{
	Failure{}, Status{}, Table{}, Document{}, AlertsResponse{}, Action{}, ActionDone{}, ReceiverTest{}, AgentRequest{},
	Invitation{}, ForgetRequest{}, MemberChange{}, Token{}, TokenRequest{}, Me{}, Filter{}, RowEdit{},
	PollRequest{}, RowsChanged{},
	catalog.Answer{}, catalog.Device{}, catalog.Forgotten{}, catalog.Retired{}, catalog.Parked{},
	catalog.RefreshRequest{}, catalog.Refreshed{}, JobsResponse{}, CancelRequest{},
	catalog.SyncRequest{}, DismissRequest{}, GapsResponse{},
	catalog.ImportRequest{}, catalog.ImportAnswer{},
	notify.Status{}, wire.Enroll{}, wire.Certificate{}, alert.Transition{}, series.Chart{},
}

// object is a JSON or YAML object.
type object = map[string]any

// openAPI completes openapi.yaml with what the code knows: body schemas, roles and the common error response.
func (s *Server) openAPI() (object, error) {
	var doc object
	if err := yaml.Unmarshal(openAPISource, &doc); err != nil {
		return nil, fmt.Errorf("openapi.yaml: %w", err)
	}
	schemas(child(doc, "components", "schemas")).define(bodyTypes)

	for _, rt := range s.routes() {
		method, path, _ := strings.Cut(rt.pattern, " ")
		op := child(doc, "paths", path, strings.ToLower(method))
		if child(op, "responses") == nil {
			return nil, fmt.Errorf("openapi.yaml does not describe %s", rt.pattern)
		}

		child(op, "responses")["default"] = object{"$ref": "#/components/responses/Error"}
		if rt.role != "" {
			op["x-role"] = rt.role
		}
		if rt.role == "" || rt.role == auth.Agent { // agents show a client certificate instead of a token
			op["security"] = []any{}
		}

		if rt.needs() == auth.Scoped {
			op["x-scoped"] = true
		}
		if rt.read != nil {
			parameters, _ := op["parameters"].([]any)
			op["parameters"] = append(parameters, object{"$ref": "#/components/parameters/filter"})
		}
		if rt.shared {
			parameters, _ := op["parameters"].([]any)
			op["parameters"] = append(parameters, object{"$ref": "#/components/parameters/age"})
		}
	}
	return doc, nil
}

func (s *Server) serveOpenAPI(http.ResponseWriter, *http.Request) (any, error) { return s.openAPI() }

// child follows keys through nested objects. It returns nil if a key is missing.
func child(o object, keys ...string) object {
	for _, key := range keys {
		o, _ = o[key].(object)
	}
	return o
}
