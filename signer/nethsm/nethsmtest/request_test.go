package nethsmtest_test

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

// testRequest describes a request to a soft HSM.
type testRequest struct {
	method, path string
	user         string // "" sends no credentials
	passphrase   string // "" selects the default passphrase
	body         string
	header       map[string]string // Content-Type is application/json unless set here
	address      string            // of the client
	length       int64             // Content-Length to claim, if not 0
}

// sendTo sends the request to s. A relative path is resolved against /api/v1/.
func (a testRequest) sendTo(s *nethsmtest.Server) *http.Response {
	path := a.path
	if !strings.HasPrefix(path, "/") {
		path = "/api/v1/" + path
	}
	r := httptest.NewRequest(a.method, path, strings.NewReader(a.body))
	r.Header.Set("Content-Type", "application/json")
	for name, value := range a.header {
		r.Header.Set(name, value)
		if value == "" {
			r.Header.Del(name)
		}
	}
	if a.user != "" {
		passphrase := a.passphrase
		if passphrase == "" {
			passphrase = nethsmtest.DefaultPassphrase
		}
		r.SetBasicAuth(a.user, passphrase)
	}
	if a.address != "" {
		r.RemoteAddr = a.address + ":1234"
	}
	if a.length != 0 {
		r.ContentLength = a.length
	}
	recorder := httptest.NewRecorder()
	s.ServeHTTP(recorder, r)
	return recorder.Result()
}

// want sends the request and checks its status. Unless message is empty, the error body
// must contain exactly that message; "-" stands for an empty body.
func (a testRequest) want(t testing.TB, s *nethsmtest.Server, status int, message string) *http.Response {
	t.Helper()
	response := a.sendTo(s)
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	if response.StatusCode != status {
		t.Fatalf("%s %s as %q: got status %d %s, want %d", a.method, a.path, a.user, response.StatusCode, body, status)
	}
	switch message {
	case "":
	case "-":
		if len(body) != 0 {
			t.Errorf("%s %s as %q: got body %q, want none", a.method, a.path, a.user, body)
		}
	default:
		var refusal struct {
			Message string `json:"message"`
		}
		if err := json.Unmarshal(body, &refusal, json.RejectUnknownMembers(true)); err != nil || refusal.Message != message {
			t.Errorf("%s %s as %q: got body %s, want message %q", a.method, a.path, a.user, body, message)
		}
	}
	return response
}

// decode sends the request, requires status 200, and decodes the JSON response.
func decode[T any](t *testing.T, s *nethsmtest.Server, a testRequest) T {
	t.Helper()
	var value T
	response := a.want(t, s, http.StatusOK, "")
	if err := json.UnmarshalRead(response.Body, &value, json.RejectUnknownMembers(true)); err != nil {
		t.Fatalf("%s %s: %v", a.method, a.path, err)
	}
	return value
}

// device returns a provisioned device with a user of each role and some keys. The namespace
// "ns" has its own administrator, operator and keys.
func device(t testing.TB, options ...nethsmtest.Option) *nethsmtest.Server {
	t.Helper()
	s, err := nethsmtest.Provisioned(nethsmtest.Setup{
		Namespaces: []string{"ns"},
		Users: []nethsmtest.User{
			{ID: "operator", Role: "Operator", Tags: []string{"berlin"}},
			{ID: "metrics", Role: "Metrics"},
			{ID: "backup", Role: "Backup"},
			{ID: "ns~admin", Role: "Administrator"},
			{ID: "ns~operator", Role: "Operator"},
		},
		Keys: []nethsmtest.Key{
			{ID: "ed"},
			{ID: "tagged", Tags: []string{"berlin", "paris"}},
			{ID: "foreign", Tags: []string{"rome"}},
			{Namespace: "ns", ID: "ed"},
			{Namespace: "ns", ID: "only"},
		},
	}, options...)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// clock is a fake clock that advances only when a test sets it.
type clock struct{ at time.Time }

func (c *clock) now() time.Time { return c.at }

func newClock() *clock { return &clock{time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)} }
