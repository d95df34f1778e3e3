package dashboard

import (
	"cmp"
	"encoding"
	"maps"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/dashboard/internal/response"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// operation describes a route for the OpenAPI document. body is a value of the response's
// type, or nil if the response has no JSON schema. An empty contentType means JSON.
type operation struct {
	path, summary string
	parameters    parameters
	body          any
	contentType   string
}

// operations lists the routes that the OpenAPI document describes. The routes that imitate
// rebuilderd's API are not among them.
var operations = []operation{
	{path: "/api/v1/home", summary: "What needs attention, and how many published packages of each suite are reproduced", body: Home{}},
	{path: "/api/v1/releases", summary: "Releases, newest first, and how many are in each state", parameters: listParameters, body: List{}},
	{path: "/api/v1/releases/{id}", summary: "One release: its state, votes, files and decision", body: Release{}},
	{path: "/api/v1/releases/{id}/evidence", summary: "The evidence of a decided release, to be verified offline", parameters: evidenceParameters, body: jsontext.Value{}},
	{path: "/api/v1/releases/{id}/votes", summary: "The signed statements of all rebuilders, to be checked offline", body: jsontext.Value{}},
	{path: "/api/v1/releases/{id}/anchor", summary: "The proof that another log holds the decision", body: jsontext.Value{}},
	{path: "/api/v1/releases/{id}/differences", summary: "Why the builds of a release differ", body: Differences{}},
	{path: "/api/v1/requests", summary: "Requests that wait to be opened, with their positions", parameters: queueParameters, body: queuePage{}},
	{path: "/api/v1/search", summary: "The releases that a short id, a name with a version, or a package URL names", parameters: matchParameters, body: Matches{}},
	{path: "/api/v1/artifacts/{sha256}", summary: "The release of a file, and a warning if the rebuilders did not agree on the file", body: Found{}},
	{path: "/api/v1/artifacts/{sha256}/evidence", summary: "The evidence of the release of an agreed file", parameters: evidenceParameters, body: jsontext.Value{}},
	{path: "/api/v1/sha512/{sha512}", summary: "The decided releases that have a file, by its SHA-512", parameters: sha512Parameters, body: FileReleases{}},
	{path: "/api/v1/packages", summary: "Packages by name, and what is known of each", parameters: packagesParameters, body: Packages{}},
	{path: "/api/v1/packages/{name}/{file}", summary: "A badge with what is known of the published version", parameters: badgeParameters, contentType: typeSVG},
	{path: "/api/v1/export", summary: "All packages, one JSON value on each line", parameters: packageParameters, body: Package{}, contentType: typeLines},
	{path: "/api/v1/sources/{name}", summary: "The releases of a source, or of the source of a package, and who rebuilt the newest ones", body: PackagePage{}},
	{path: "/api/v1/rebuilders", summary: "What each rebuilder did for the newest releases", body: Rebuilders{}},
	{path: "/api/v1/rebuilders/{rebuilder}", summary: "One rebuilder: its answers, and how often it agrees with others", body: Rebuilder{}},
	{path: "/api/v1/suites/{suite}", summary: "One suite: its rule, its packages by result, and what is open", body: Suite{}},
	{path: "/api/v1/policies", summary: "All policies with the signatures of their admins, oldest first", body: Policies{}},
	{path: "/api/v1/policies/{serial}", summary: "A policy in sentences, and what it changed", body: PolicyPage{}},
	{path: "/api/v1/events", summary: "A stream of the updates of releases, as server-sent events", parameters: parameters{"topic": "release/<id>, suite/<name> or all"}, contentType: response.TypeEvents},
	{path: "/api/v1/indexes", summary: "The newest repository indexes, and the files that are exempt from their rules", body: Indexes{}},
	{path: "/api/v1/indexes/{request}/evidence", summary: "The evidence of a signed index", parameters: evidenceParameters, body: jsontext.Value{}},
	{path: "/api/v1/approvals", summary: "Files and tags that are signed by approval, not rebuilt, newest first", parameters: approvalsParameters, body: Approvals{}},
	{path: "/api/v1/approvals/{approval}", summary: "One approval: what was approved, by whom and why, and its state", body: ApprovalPage{}},
	{path: "/api/v1/approvals/{approval}/evidence", summary: "The evidence of a signature by approval", parameters: evidenceParameters, body: jsontext.Value{}},
	{path: "/api/v1/log", summary: "The newest checkpoint of the log, and its witnesses", body: Log{}},
	{path: "/api/v1/log/{index}", summary: "One entry of the log", body: Entry{}},
	{path: "/api/v1/log/{index}/proof", summary: "The proof that an entry was logged before the next policy", body: jsontext.Value{}},
	{path: "/api/v1/openapi.json", summary: "This description", body: jsontext.Value{}},
	{path: "/reproducible.json", summary: "The newest version of each package, in the format that rebuilding projects share", parameters: verdictParameters, body: []Verdict{}},
}

// pathParameters describes the wildcards in the paths of operations.
var pathParameters = map[string]object{
	"id":        {"description": "id of a release", "schema": object{"type": "string"}},
	"request":   {"description": "digest of the request of an index", "schema": object{"type": "string"}},
	"approval":  {"description": "id of an approval", "schema": object{"type": "string"}},
	"sha256":    {"description": "SHA-256 of a file, in hexadecimal", "schema": object{"type": "string"}},
	"sha512":    {"description": "SHA-512 of a file, in hexadecimal", "schema": object{"type": "string"}},
	"name":      {"description": "name of a package", "schema": object{"type": "string"}},
	"rebuilder": {"description": "name of a rebuilder", "schema": object{"type": "string"}},
	"suite":     {"description": "name of a suite", "schema": object{"type": "string"}},
	"serial":    {"description": "number of a policy", "schema": object{"type": "integer", "minimum": 1}},
	"file":      {"schema": object{"type": "string", "enum": []string{"badge.svg"}}},
	"index":     {"description": "position in the log, from 0", "schema": object{"type": "integer", "minimum": 0}},
}

// object is a JSON object of the description.
type object = map[string]any

// description returns the OpenAPI 3.1 document of the API. It derives the schemas from the
// Go types of the responses.
func (b *Board) description(*http.Request) (any, error) {
	s := schemas{}
	failure := object{"description": "an error", "content": object{response.TypeJSON: object{"schema": s.of(reflect.TypeFor[problemJSON]())}}}
	paths := object{}
	for _, o := range operations {
		var params []object
		for _, part := range regexp.MustCompile(`\{(\w+)\}`).FindAllStringSubmatch(o.path, -1) {
			p := maps.Clone(pathParameters[part[1]])
			p["name"] = part[1]
			p["in"] = "path"
			p["required"] = true
			params = append(params, p)
		}
		for _, name := range slices.Sorted(maps.Keys(o.parameters)) {
			params = append(params, object{"name": name, "in": "query", "description": o.parameters[name], "schema": object{"type": "string"}})
		}
		content := object{}
		if o.body != nil {
			content["schema"] = s.of(reflect.TypeOf(o.body))
		}
		get := object{"summary": o.summary, "responses": object{
			"200": object{"description": o.summary, "content": object{cmp.Or(o.contentType, response.TypeJSON): content}}, "default": failure,
		}}
		if params != nil {
			get["parameters"] = params
		}
		paths[o.path] = object{"get": get}
	}
	return object{
		"openapi": "3.1.0",
		"info": object{
			"title": "reprosign dashboard", "version": "1",
			"description": "Everything is public and read-only. An absent member means \"not yet\" or \"none\". Ignore members that you do not know: new ones may be added.",
		},
		"paths": paths, "components": object{"schemas": s},
	}, nil
}

// schemas are JSON schemas of structs, by name.
type schemas object

// enums lists the allowed values of the enumeration types.
var enums = map[reflect.Type]any{
	reflect.TypeFor[bus.State]():          states,
	reflect.TypeFor[pkgstatus.Rating]():   slices.Concat(pkgstatus.Ratings, []pkgstatus.Rating{pkgstatus.Refused}),
	reflect.TypeFor[coordinator.Result](): []coordinator.Result{coordinator.ResultEqual, coordinator.ResultDiffers, coordinator.ResultUnknown, coordinator.ResultFailed, coordinator.ResultWaiting},
}

// of returns the JSON schema for t. For an ordinary struct it adds the schema to s, and
// returns a reference. Kinds that the responses do not use, such as maps, are not
// supported.
func (s schemas) of(t reflect.Type) object {
	switch t {
	case reflect.TypeFor[jsontext.Value]():
		return object{}
	case reflect.TypeFor[tlog.Hash]():
		return object{"type": "string", "contentEncoding": "base64"}
	case reflect.TypeFor[attest.Digest]():
		return object{"type": "string", "pattern": "^[0-9a-f]{64}$"}
	case reflect.TypeFor[attest.Time]():
		return object{"type": "string", "format": "date-time"}
	}
	if t.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return object{"type": "string"}
	}
	switch t.Kind() {
	case reflect.Pointer:
		return s.of(t.Elem())
	case reflect.Slice:
		return object{"type": "array", "items": s.of(t.Elem())}
	case reflect.Struct:
		if s[t.Name()] == nil {
			s[t.Name()] = object{} // a placeholder, which ends the recursion if t refers to itself
			properties, required := object{}, map[string]bool{}
			s.members(t, properties, required)
			s[t.Name()] = object{"type": "object", "properties": properties, "required": slices.Sorted(maps.Keys(required))}
		}
		return object{"$ref": "#/components/schemas/" + t.Name()}
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.String:
		if all := enums[t]; all != nil {
			return object{"type": "string", "enum": all}
		}
		return object{"type": "string"}
	default:
		return object{"type": "integer"}
	}
}

// members adds the JSON members of the struct t to properties, and to required if their tag
// has no options such as omitzero. It visits the embedded structs first, so that t's own
// members override theirs.
func (s schemas) members(t reflect.Type, properties object, required map[string]bool) {
	for _, embedded := range []bool{true, false} {
		for f := range t.Fields() {
			name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
			switch {
			// Skip a field that belongs to the other pass, or that is not in the JSON.
			case f.Anonymous != embedded || name == "-" || !f.IsExported():
			case embedded:
				s.members(f.Type, properties, required)
			default:
				properties[name] = s.of(f.Type)
				delete(required, name)
				if options == "" {
					required[name] = true
				}
			}
		}
	}
}
