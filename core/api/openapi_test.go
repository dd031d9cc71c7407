package api

import (
	"slices"
	"strings"
	"testing"
)

func TestOpenAPIDescribesExactlyTheRoutes(t *testing.T) {
	s, _ := gated(t)
	doc, err := s.openAPI() // fails for a route without a description
	if err != nil {
		t.Fatal(err)
	}
	for path := range child(doc, "paths") {
		for method := range child(doc, "paths", path) {
			pattern := strings.ToUpper(method) + " " + path
			if !slices.ContainsFunc(s.routes(), func(rt route) bool { return rt.pattern == pattern }) {
				t.Errorf("openapi.yaml describes %s, which is not a route", pattern)
			}
		}
	}
}
