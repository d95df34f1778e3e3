package main

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/coordinator/dashboard"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/internal/test/wiretest"
)

// list answers as if one release more than fits into an answer were open.
func (c *fakeCoordinator) list(q bus.ListRequest) bus.StatusReply {
	reply := bus.StatusReply{List: []*bus.ReleaseStatus{}}
	for i := bus.MaxList; i >= 0 && len(reply.List) < bus.MaxList; i-- {
		opened := evidencetest.Opened + attest.Time(i)
		if q.Opened != 0 && opened >= q.Opened || q.Source != "" && q.Source != evidencetest.Source {
			continue
		}
		reply.List = append(reply.List, &bus.ReleaseStatus{
			Release: attest.SHA256(fmt.Append(nil, i)), Suite: evidencetest.Suite, Source: evidencetest.Source, Version: evidencetest.Version,
			Architecture: evidencetest.Architecture, State: "building", Opened: opened, Votes: []bus.VoteStatus{},
		})
	}
	return reply
}

func TestListNamesTheAttemptThatSupersedesAnExpiredOne(t *testing.T) {
	t.Parallel()
	var printed bytes.Buffer
	a := &app{Console: console.Console{Stdout: &printed}}
	next := attest.Digest{2}
	testkit.Check(t, a.printList([]query.Listed{{Release: attest.Digest{1}, Newest: next, State: "expired"}}, "text"))
	if !strings.Contains(printed.String(), "superseded by attempt "+next.Short()) {
		t.Errorf("printed %q", &printed)
	}
}

func TestListUnderstandsTheDashboard(t *testing.T) {
	t.Parallel()
	var asked []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked = append(asked, r.URL.String())
		page := wiretest.Full[dashboard.List]()
		page.Next = ""
		// Only a request that was never opened has the same digest in both members.
		page.Releases[0].Request = attest.SHA256([]byte("request"))
		if len(asked) == 1 {
			page.Next = "?before=1.x"
		}
		if err := json.MarshalWrite(w, page); err != nil {
			t.Error(err)
		}
	}))
	defer server.Close()
	var out bytes.Buffer
	if status := run(t.Context(), []string{"list", "--dashboard", server.URL, "--source", "hello", "--state", "signed"}, nil, &out, &out, nil); status != failure.OK {
		t.Fatalf("exit status %d:\n%s", status, &out)
	}
	if want := strings.Repeat("1970-01-01T00:00:01Z  text       text text text (text) insecure  "+strings.Repeat("01", 32)+"\n", 2); out.String() != want {
		t.Errorf("got\n%s\nwant\n%s", &out, want)
	}
	if want := "/api/v1/releases?source=hello&state=signed&suite= /api/v1/releases?before=1.x"; strings.Join(asked, " ") != want {
		t.Errorf("asked for %s, want %s", asked, want)
	}
}
