package rest

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

func TestOpenAPIHasTheRoutes(t *testing.T) {
	var file struct{ Paths map[string]map[string]any }
	if err := yaml.Unmarshal(openAPI, &file); err != nil {
		t.Fatal(err)
	}
	mounted := http.NewServeMux()
	for _, pattern := range Patterns {
		mounted.Handle(pattern, http.NotFoundHandler())
	}
	for _, r := range routes() {
		method := strings.ToLower(r.method)
		if file.Paths[r.path][method] == nil {
			t.Errorf("openapi.yaml lacks %s %s", method, r.path)
		}
		delete(file.Paths[r.path], method)
		if _, pattern := mounted.Handler(httptest.NewRequest(r.method, r.path, nil)); pattern == "" {
			t.Errorf("Patterns lacks %s", r.path)
		}
	}
	for path, methods := range file.Paths {
		delete(methods, "parameters")
		for method := range methods {
			t.Errorf("routes lacks %s %s", method, path)
		}
	}
}
