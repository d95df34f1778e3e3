package dashboard_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/go-json-experiment/json"
	"github.com/google/jsonschema-go/jsonschema"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// described is what the description of the API says of a path.
type described struct {
	Get struct {
		Parameters []struct{ Name, In string }
		Responses  map[string]struct {
			Content map[string]struct{ Schema any }
		}
	}
}

func TestTheDescriptionOfTheAPIFitsEveryAnswer(t *testing.T) {
	t.Parallel()
	h := newApprovingFixture(t)
	file, tag := h.signApproval(h.approvedFile("image.iso", "monthly image")), h.signApproval(h.approvedTag("v1.0", "release"))
	other := build(t, "other", "hello_1.0_amd64.deb")
	n := h.signed("1.0", build(t, "x", "hello_1.0_amd64.deb"), func(r attest.Digest) { h.vote(r, 3, other) })
	failed := h.open("world", "1.0")
	for i := range rebuilders {
		h.vote(failed.ID, i, build(t, fmt.Sprint(i), "world_1.0_amd64.deb"))
	}
	h.evaluate()
	h.exempt("firmware", 1e15)
	h.publish()
	h.catalogue()

	var api struct {
		Paths      map[string]described
		Components struct{ Schemas map[string]any }
	}
	testkit.Check(t, json.Unmarshal([]byte(h.page("/api/v1/openapi.json")), &api, json.MatchCaseInsensitiveNames(true)))
	examples := map[string][]string{
		"{id}": {n.ID.String(), failed.ID.String()}, "{sha256}": {build(t, "x", "hello_1.0_amd64.deb").artifacts[0].SHA256.String(), other.artifacts[0].SHA256.String()},
		"{name}": {"hello"}, "{rebuilder}": {"rebuilder-4"}, "{suite}": {"stable"}, "{serial}": {"1"}, "{file}": {"badge.svg"}, "{index}": {"0", "1"},
		"{approval}": {file.id.String(), tag.id.String()},
		"{request}":  {n.ID.String()}, "{sha512}": {build(t, "x", "hello_1.0_amd64.deb").artifacts[0].SHA512.String(), other.artifacts[0].SHA512.String()},
	}
	without := map[string]bool{ // releases without an anchor or a decision, and files that were not agreed on
		"/api/v1/releases/" + n.ID.String() + "/anchor": true, "/api/v1/releases/" + failed.ID.String() + "/anchor": true,
		"/api/v1/releases/" + failed.ID.String() + "/evidence": true, "/api/v1/artifacts/" + other.artifacts[0].SHA256.String() + "/evidence": true,
		"/api/v1/indexes/" + n.ID.String() + "/evidence": true, "/api/v1/log/0/proof": true, "/api/v1/log/1/proof": true,
	}
	for path, operation := range api.Paths {
		if path == "/api/v1/events" {
			continue // it does not end, and has tests of its own
		}
		urls := []string{path}
		if in := regexp.MustCompile(`\{\w+\}`).FindString(path); in != "" {
			urls = nil
			for _, example := range examples[in] {
				urls = append(urls, strings.ReplaceAll(strings.Replace(path, in, example, 1), "{file}", "badge.svg"))
			}
		}
		var all []string
		for _, p := range operation.Get.Parameters {
			if p.In == "query" {
				all = append(all, p.Name+"=")
			}
		}
		for _, url := range urls {
			a := h.get(url + "?" + strings.Join(all, "&"))
			status := "200"
			if without[url] {
				status = "default"
			}
			if (a.status == 200) != (status == "200") {
				t.Errorf("%s: status %d", url, a.status)
				continue
			}
			content, known := operation.Get.Responses[status].Content[a.header.Get("Content-Type")]
			if !known {
				t.Errorf("%s: answers with %s, which is not described", url, a.header.Get("Content-Type"))
			}
			if content.Schema == nil {
				continue
			}
			schema := schemaOf(t, content.Schema, api.Components.Schemas)
			bodies := []string{a.body}
			if strings.HasSuffix(a.header.Get("Content-Type"), "jsonl") {
				bodies = strings.Split(strings.TrimSpace(a.body), "\n")
			}
			for _, body := range bodies {
				var value any
				testkit.Check(t, json.Unmarshal([]byte(body), &value))
				if err := schema.Validate(value); err != nil {
					t.Errorf("%s: %v in:\n%s", url, err, body)
				}
			}
		}
	}

	source, err := os.ReadFile("board.go")
	testkit.Check(t, err)
	routes := regexp.MustCompile(`serve\(mux, "(/api/[^"]+|/[^"]+\.json)"`).FindAllStringSubmatch(string(source), -1)
	for _, route := range routes {
		if _, ok := api.Paths[route[1]]; !ok {
			t.Errorf("%s is not described; add it to operations in http_openapi.go", route[1])
		}
	}
	if len(routes) != len(api.Paths) {
		t.Errorf("%d routes in board.go, %d described", len(routes), len(api.Paths))
	}
}

// schemaOf makes a JSON schema of one of a description, which has all others beside it.
func schemaOf(t testing.TB, schema any, all map[string]any) *jsonschema.Resolved {
	t.Helper()
	text, err := json.Marshal(map[string]any{"allOf": []any{schema}, "$defs": all})
	testkit.Check(t, err)
	var parsed jsonschema.Schema
	testkit.Check(t, json.Unmarshal([]byte(strings.ReplaceAll(string(text), "#/components/schemas/", "#/$defs/")), &parsed))
	resolved, err := parsed.Resolve(nil)
	testkit.Check(t, err)
	return resolved
}
