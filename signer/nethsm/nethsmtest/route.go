package nethsmtest

import (
	"net/http"
	"strings"
)

// route is one path of the API.
type route struct {
	path string // {x} matches one segment; {prefix}* matches an id prefix and a literal star
	// states is the set of device states in which the route is served.
	states  state
	methods map[string]method
}

// method describes how one HTTP method is handled on a route.
type method struct {
	allow    func(*call) bool // reports whether the caller has access; nil means public
	body     bodyRule
	produces string           // content type of success, "" for none
	exists   func(*call) bool // reports whether the object in the path exists; nil skips the check
	handle   func(*call) reply
}

// bodyRule determines which Content-Type a method accepts.
type bodyRule int

const (
	anyBody       bodyRule = iota // the type is not checked
	jsonBody                      // application/json, nothing else
	importBody                    // any well-formed type; the handler checks for JSON or multipart
	bytesBody                     // application/octet-stream
	noBodyOrBytes                 // a PUT without a body: application/json, application/octet-stream or none
)

// limit returns the maximum size of a request's body, in bytes.
func (r *route) limit() int64 {
	if r.path == "keys/{key}/sign" || r.path == "system/restore" { // the device has no limit for a restore
		return maxSignBodyBytes
	}
	return maxBodyBytes
}

// routes lists the API's paths. The first match wins, so literal segments come before
// placeholders.
var routes = []route{
	{"info", anyState, map[string]method{"GET": {produces: typeJSON, handle: getInfo}}},
	{"health/alive", anyState, map[string]method{"GET": {handle: getAlive}}},
	{"health/ready", anyState, map[string]method{"GET": {handle: getReady}}},
	{"health/state", anyState, map[string]method{"GET": {produces: typeJSON, handle: getState}}},
	{"provision", unprovisioned, map[string]method{"POST": {handle: provision}}},
	{"unlock", locked, map[string]method{"POST": {handle: unlock}}},
	{"lock", operational, map[string]method{"POST": {allow: isRootAdministrator, handle: lock}}},
	{"random", operational, map[string]method{"POST": {allow: isOperator, produces: typeJSON, handle: random}}},
	{"metrics", operational, map[string]method{"GET": {allow: isMetricsReader, produces: typeJSON, handle: getMetrics}}},

	{"config/time", operational, map[string]method{"PUT": {allow: isRootAdministrator, body: jsonBody, handle: putTime}}},
	{"config/unattended-boot", operational, map[string]method{
		"GET": {allow: isRootAdministrator, produces: typeJSON, handle: getUnattendedBoot},
		"PUT": {allow: isRootAdministrator, body: jsonBody, handle: putUnattendedBoot},
	}},
	{"config/unlock-passphrase", operational, map[string]method{"PUT": {allow: isRootAdministrator, body: jsonBody, handle: putUnlockPassphrase}}},
	{"config/backup-passphrase", operational, map[string]method{"PUT": {allow: isRootAdministrator, body: jsonBody, handle: putBackupPassphrase}}},
	{"system/info", operational, map[string]method{"GET": {allow: isRootAdministrator, produces: typeJSON, handle: getSystemInfo}}},
	{"system/backup", operational, map[string]method{"POST": {allow: isRootBackupUser, produces: typeBytes, handle: backup}}},
	{"system/restore", unprovisioned | operational, map[string]method{
		"POST": {allow: isRootAdministrator, body: importBody, produces: typeJSON, handle: restore},
	}},

	{"users", operational, map[string]method{
		"GET":  {allow: isAdministrator, produces: typeJSON, handle: listUsers},
		"POST": {allow: isAdministrator, handle: postUser},
	}},
	{"users/{user}", operational, map[string]method{
		"GET":    {allow: mayReadUser, produces: typeJSON, exists: userExists, handle: getUser},
		"PUT":    {allow: isAdministrator, body: jsonBody, handle: putUser},
		"POST":   {allow: isAdministrator, handle: postUser}, // the path is users/NAMESPACE~, and the device chooses the id
		"DELETE": {allow: administersUser, exists: userExists, handle: deleteUser},
	}},
	{"users/{user}/passphrase", operational, map[string]method{
		"POST": {allow: maySetPassphrase, exists: userExists, handle: postPassphrase},
	}},
	{"users/{user}/tags", operational, map[string]method{
		"GET": {allow: mayReadUser, produces: typeJSON, exists: operatorExists, handle: getUserTags},
	}},
	{"users/{user}/tags/{tag}", operational, map[string]method{
		"PUT":    {allow: administersUser, body: noBodyOrBytes, exists: userExists, handle: putUserTag},
		"DELETE": {allow: administersUser, exists: userExists, handle: deleteUserTag},
	}},

	{"namespaces", operational, map[string]method{
		"GET": {allow: isRootAdministrator, produces: typeJSON, handle: listNamespaces},
	}},
	{"namespaces/{namespace}", operational, map[string]method{
		"PUT":    {allow: isRootAdministrator, body: noBodyOrBytes, handle: putNamespace},
		"DELETE": {allow: isRootAdministrator, exists: namespaceExists, handle: deleteNamespace},
	}},

	{"keys", operational, map[string]method{
		"GET":  {allow: isAdministratorOrOperator, produces: typeJSON, handle: listKeys},
		"POST": {allow: isAdministrator, body: importBody, handle: importKey},
	}},
	{"keys/generate", operational, map[string]method{
		"POST": {allow: isAdministrator, body: jsonBody, handle: generateKey},
	}},
	{"keys/{prefix}*", operational, map[string]method{
		"GET": {allow: isAdministratorOrOperator, produces: typeJSON, handle: listKeys},
	}},
	{"keys/{key}", operational, map[string]method{
		"GET":    {allow: isAdministratorOrOperator, produces: typeJSON, exists: keyExists, handle: getKey},
		"PUT":    {allow: isAdministrator, body: importBody, handle: importKey},
		"DELETE": {allow: isAdministrator, exists: keyExists, handle: deleteKey},
	}},
	{"keys/{key}/public.pem", operational, map[string]method{
		"GET": {allow: isAdministratorOrOperator, produces: typePEM, exists: keyExists, handle: getPublicKey},
	}},
	{"keys/{key}/cert", operational, map[string]method{
		"GET":    {allow: isAdministratorOrOperator, produces: typeBytes, exists: keyExists, handle: getCertificate},
		"PUT":    {allow: isAdministrator, body: bytesBody, exists: keyExists, handle: putCertificate},
		"DELETE": {allow: isAdministrator, exists: keyExists, handle: deleteCertificate},
	}},
	{"keys/{key}/restrictions/tags/{tag}", operational, map[string]method{
		"PUT":    {allow: isAdministrator, body: noBodyOrBytes, exists: keyExists, handle: putKeyTag},
		"DELETE": {allow: isAdministrator, exists: keyExists, handle: deleteKeyTag},
	}},
	{"keys/{key}/sign", operational, map[string]method{
		"POST": {allow: isOperator, produces: typeJSON, exists: keyExists, handle: sign},
	}},
}

// match returns the route for a URL path, and the values of its placeholders by name. It
// returns nil if no route matches.
func match(path string) (*route, map[string]string) {
	path, ok := strings.CutPrefix(path, "/api/v1/")
	if !ok {
		return nil, nil
	}
	segments := strings.Split(path, "/")
	for i := range routes {
		if arguments, ok := routes[i].match(segments); ok {
			return &routes[i], arguments
		}
	}
	return nil, nil
}

func (r *route) match(segments []string) (map[string]string, bool) {
	patterns := strings.Split(r.path, "/")
	if len(patterns) != len(segments) {
		return nil, false
	}
	arguments := make(map[string]string)
	for i, pattern := range patterns {
		segment := segments[i]
		if rest, ok := strings.CutSuffix(pattern, "}*"); ok {
			segment, ok = strings.CutSuffix(segment, "*")
			if !ok {
				return nil, false
			}
			pattern = rest + "}"
		} else if segment == "" {
			return nil, false
		}
		switch {
		case strings.HasPrefix(pattern, "{"):
			arguments[strings.Trim(pattern, "{}")] = segment
		case pattern != segment:
			return nil, false
		}
	}
	return arguments, true
}

// knownMethods are the methods that the device's HTTP library knows. Other methods get
// status 501 instead of 405.
var knownMethods = map[string]bool{
	http.MethodGet: true, http.MethodHead: true, http.MethodPost: true, http.MethodPut: true, http.MethodDelete: true,
	http.MethodOptions: true, http.MethodTrace: true, http.MethodConnect: true,
}
