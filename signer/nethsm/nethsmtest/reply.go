package nethsmtest

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"

	"github.com/go-json-experiment/json"
)

const (
	typeJSON  = "application/json"
	typeBytes = "application/octet-stream"
	typePEM   = "application/x-pem-file"
)

// reply is an HTTP response of the device.
type reply struct {
	status      int
	contentType string
	header      map[string]string
	body        []byte
}

func empty(status int) reply { return reply{status: status} }

// message returns an error reply with the device's JSON error body. For errors to which the
// device sends no body, such as a missing role or a failed login, use [empty].
func message(status int, format string, arguments ...any) reply {
	return encoded(status, struct {
		Message string `json:"message"`
	}{fmt.Sprintf(format, arguments...)})
}

func encoded(status int, value any) reply {
	body, err := json.Marshal(value, json.Deterministic(true))
	if err != nil {
		return reply{status: http.StatusServiceUnavailable, contentType: "text/plain", body: []byte(err.Error())}
	}
	return reply{status: status, contentType: typeJSON, body: body}
}

// created returns a 201 reply with the location of the new object. If withBody is true, as
// for POST, the body repeats the id.
func created(collection, id string, withBody bool) reply {
	answer := empty(http.StatusCreated)
	if withBody {
		answer = encoded(http.StatusCreated, identified{id})
	}
	answer.header = map[string]string{"Location": "/api/v1/" + collection + "/" + id}
	return answer
}

// identified is the JSON object by which the API names a key, a user or a namespace.
type identified struct {
	ID string `json:"id"`
}

// withETag adds an ETag to answer. It returns a 304 reply instead if the client already has
// this version.
func (c *call) withETag(answer reply) reply {
	sum := sha256.Sum256(answer.body)
	tag := `"` + hex.EncodeToString(sum[:16]) + `"`
	if c.r.Header.Get("If-None-Match") == tag {
		answer = empty(http.StatusNotModified)
	}
	answer.header = map[string]string{"ETag": tag, "Cache-Control": "no-cache"}
	return answer
}
