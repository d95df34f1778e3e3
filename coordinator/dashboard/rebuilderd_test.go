package dashboard_test

import (
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// ageFile is the file of which the builds of [archive] differ.
const ageFile = "age-2.0-1-x86_64.pkg.tar.zst"

// archive is a fixture with a signed, a differing and an open release.
func archive(t testing.TB) (h *fixture, signed, split, open coordinator.NewRelease) {
	h = newFixture(t)
	signed = h.signed("1:1.0-1", build(t, "x", "hello_1.0-1_amd64.deb", "hello-doc_1.0-1_all.deb", "hello.tar.gz"), nil)
	split = h.open("age", "2.0")
	for i := range rebuilders {
		h.vote(split.ID, i, build(t, fmt.Sprint(i%2), ageFile))
	}
	h.evaluate()
	open = h.open("world", "3.0")
	h.publish()
	h.catalogue()
	return h, signed, split, open
}

// brief writes an answer's members as text, one line for each record. It leaves out the members
// that differ in each run.
func brief(t testing.TB, body string, members ...string) string {
	t.Helper()
	var all []map[string]any
	testkit.Check(t, json.Unmarshal([]byte(body), &all))
	var b strings.Builder
	for _, record := range all {
		for i, name := range members {
			value, ok := record[name]
			if !ok {
				t.Errorf("%s is missing in %v", name, record)
			}
			fmt.Fprintf(&b, "%s%v", strings.Repeat(" ", min(i, 1)), value)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

func TestPackagesAreListedAsRebuilderdDoes(t *testing.T) {
	t.Parallel()
	h, signed, split, _ := archive(t)
	const all = "age 2.0-1 BAD archlinux stable x86_64\nhello 1:1.0-1 GOOD debian stable amd64\nhello-doc 1:1.0-1 GOOD debian stable all\n"
	lines := strings.SplitAfter(all, "\n")
	for query, want := range map[string]string{
		"": all, "?distro=archlinux": lines[0], "?distro=debian": lines[1] + lines[2], "?name=hello": lines[1], "?status=GOOD&architecture=all": lines[2],
		"?status=UNKWN": "", "?suite=stable": all, "?suite=testing": "",
	} {
		if got := brief(t, h.page("/api/v0/pkgs/list"+query), "name", "version", "status", "distro", "suite", "architecture"); got != want {
			t.Errorf("%s: got\n%swant\n%s", query, got, want)
		}
	}
	var ids []struct {
		Build   int    `json:"build_id"`
		BuiltAt string `json:"built_at"`
	}
	testkit.Check(t, json.Unmarshal([]byte(h.page("/api/v0/pkgs/list")), &ids))
	if ids[1].Build == ids[2].Build || ids[0].Build == ids[1].Build || len(ids[0].BuiltAt) != len("2006-01-02T15:04:05") {
		t.Errorf("builds and their times: %+v", ids)
	}
	wantText(t, h.page(fmt.Sprintf("/api/v0/builds/%d/log", ids[1].Build)), "hello 1:1.0-1 for amd64", "Signed:", "rebuilder-1 (operator-1): same files", signed.ID.String())
	wantText(t, h.page(fmt.Sprintf("/api/v1/builds/%d/log", h.binary("age").Build)), "age 2.0 for amd64", "different files", split.ID.String())
	for _, path := range []string{"builds/0/log", "builds/x/log", "builds/1/attestation", "builds/1/diffoscope", "queue/list", "nothing"} {
		if a := h.get("/api/v0/" + path); a.status != http.StatusNotFound || a.body != "Not found\n" {
			t.Errorf("%s: status %d, %q", path, a.status, a.body)
		}
	}
}

func TestTheListOfPackagesIsSentOnlyWhenItChanged(t *testing.T) {
	t.Parallel()
	h, _, _, _ := archive(t)
	const path = "/api/v0/pkgs/list"
	first := h.get(path, "Accept-Encoding", "gzip")
	modified := first.header.Get("Last-Modified")
	unzip, err := gzip.NewReader(strings.NewReader(first.body))
	testkit.Check(t, err)
	plain, err := io.ReadAll(unzip)
	testkit.Check(t, err)
	if string(plain) != h.page(path) || modified == "" {
		t.Errorf("the compressed list is another, or has no time: %v", first.header)
	}
	if a := h.get(path, "If-Modified-Since", modified); a.status != http.StatusNotModified {
		t.Errorf("unchanged: status %d, want 304", a.status)
	}
	h.signed("2.0-1", build(t, "y", "hello_2.0-1_amd64.deb"), nil)
	h.catalogue()
	a := h.get(path, "If-Modified-Since", modified)
	if a.status != http.StatusOK || !strings.Contains(a.body, `"2.0-1"`) || strings.Contains(a.body, "hello_1.0-1_amd64") {
		t.Errorf("after a change: status %d, %s", a.status, a.body)
	}
}

func TestWhatIsWithdrawnIsNoLongerGood(t *testing.T) {
	t.Parallel()
	h, signed, _, _ := archive(t)
	w := attest.Withdrawal{Role: attest.RolePublisher, By: h.world.Publisher.Name(), Release: signed.ID, Reason: "leaks keys", At: attest.At(time.Now())}
	e, err := w.Seal(h.world.Publisher)
	testkit.Check(t, err)
	testkit.Check(t, h.writer.Withdraw(t.Context(), e.Digest(), w, e, h.record(e)))
	h.catalogue()
	if got := brief(t, h.page("/api/v0/pkgs/list?name=hello"), "status"); got != "UNKWN\n" {
		t.Errorf("status %s", got)
	}
}

func TestRecordsOfRebuilderdComeInPages(t *testing.T) {
	t.Parallel()
	h, _, _, _ := archive(t)
	type page struct {
		Total   int `json:"total"`
		Records []struct {
			ID         int32  `json:"id"`
			Name       string `json:"name"`
			BuildID    *int32 `json:"build_id"`
			ArtifactID *int32 `json:"artifact_id"`
		} `json:"records"`
	}
	for sort, want := range map[string][]string{
		"?sort=name&limit=2": {"age", "hello", "hello-doc"}, "?sort=status&limit=1": {"age", "hello-doc", "hello"}, "?distribution=debian&limit=1": {"hello-doc", "hello"},
		"?name=hello&version=1:1.0-1&architecture=amd64": {"hello"}, "?source_name=hello&sort=name": {"hello", "hello-doc"}, "?release=none": nil,
	} {
		var got []string
		for after := ""; ; {
			p := decode[page](h, "/api/v1/packages/binary"+sort+after)
			if p.Total != len(want) {
				t.Errorf("%s: total %d, want %d", sort, p.Total, len(want))
			}
			if len(p.Records) == 0 {
				break // what ends the loop of rebuildctl
			}
			for _, r := range p.Records {
				got = append(got, r.Name)
				if r.BuildID == nil || r.ArtifactID != nil {
					t.Errorf("%s: build %v, artifact %v; want a build alone, since there are no attestations", r.Name, r.BuildID, r.ArtifactID)
				}
				after = fmt.Sprintf("&after=%d", r.ID)
			}
		}
		if !cmp.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", sort, got, want)
		}
	}
	for _, query := range []string{"?limit=0", "?limit=x", "?limit=10001", "?sort=none", "?after=x", "?direction=up", "?sort=name&after=12345"} {
		if a := h.get("/api/v1/packages/binary" + query); a.status != http.StatusBadRequest {
			t.Errorf("%s: status %d, want 400", query, a.status)
		}
	}
	down := decode[page](h, "/api/v1/packages/binary?sort=name&direction=Descending")
	if len(down.Records) != 3 || down.Records[0].Name != "hello-doc" {
		t.Errorf("descending: %+v", down.Records)
	}
}

// The members, and which of them can be null, are those that rebuilderd's own clients demand.
func TestEveryRecordHasWhatClientsOfRebuilderdNeed(t *testing.T) {
	t.Parallel()
	h, _, _, _ := archive(t)
	type records struct {
		Records []map[string]any `json:"records"`
	}
	build := decode[records](h, "/api/v1/builds").Records[0]["id"]
	for path, members := range map[string]string{
		"packages/binary": "id name version distribution architecture url last_seen seen_in_last_sync",
		"packages/source": "id name version distribution last_seen seen_in_last_sync",
		"builds":          "id name version distribution architecture backend retries",
		"queue":           "id name version distribution architecture backend url priority queued_at",
		"workers":         "id name address last_ping is_online",
		fmt.Sprintf("builds/%v/artifacts", build): "id name has_diffoscope has_attestation",
	} {
		body := h.page("/api/v1/" + path)
		var page records
		if strings.HasPrefix(body, "[") {
			body = `{"records":` + body + "}"
		}
		testkit.Check(t, json.Unmarshal([]byte(body), &page))
		if len(page.Records) == 0 {
			t.Errorf("%s is empty", path)
		}
		for _, r := range page.Records {
			for name := range strings.FieldsSeq(members) {
				if r[name] == nil {
					t.Errorf("%s: no %s in %v", path, name, r)
				}
			}
			if path == "workers" && (r["address"] != "" || r["is_online"] != true) {
				t.Errorf("got %v, want a rebuilder that answered lately, without its address", r)
			}
			if id, ok := r["id"].(float64); !ok {
				t.Errorf("%s: id %v", path, r["id"])
			} else if a := h.get(fmt.Sprintf("/api/v1/%s/%.0f", path, id)); a.status != http.StatusOK {
				t.Errorf("%s: record %.0f alone has status %d", path, id, a.status)
			}
		}
		if a := h.get("/api/v1/" + path + "/2000000000"); a.status != http.StatusNotFound {
			t.Errorf("%s: a record that is not there has status %d", path, a.status)
		}
	}
	for path, want := range map[string]string{
		"meta/distributions":                                              `["archlinux","debian"]`,
		"meta/distributions/debian/releases":                              `["stable"]`,
		"meta/distributions/debian/architectures":                         `["all","amd64"]`,
		"meta/distributions/archlinux/releases/stable/architectures":      `["x86_64"]`,
		"meta/distributions/archlinux/releases/elsewhere/architectures":   `[]`,
		"meta/public-keys":                                                `{"current":[]}`,
		"dashboard":                                                       `{"rebuilds":{"good":1,"bad":1,"fail":0,"unknown":0},"jobs":{"running":1,"available":0,"pending":0}}`,
		"dashboard?distribution=debian&architecture=amd64&release=stable": `{"rebuilds":{"good":1,"bad":0,"fail":0,"unknown":0},"jobs":{"running":1,"available":0,"pending":0}}`,
	} {
		got := strings.Join(strings.Fields(h.page("/api/v1/"+path)), "")
		if got != want {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}
}

func TestTheQueueOfRebuilderdIsReadOnly(t *testing.T) {
	t.Parallel()
	h, _, _, open := archive(t)
	post := func(path, body string) httpResponse {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, h.server.URL+path, strings.NewReader(body))
		testkit.Check(t, err)
		response, err := h.server.Client().Do(r)
		testkit.Check(t, err)
		defer response.Body.Close()
		data, err := io.ReadAll(response.Body)
		testkit.Check(t, err)
		return httpResponse{response.StatusCode, response.Header, string(data)}
	}
	if a := post("/api/v0/queue/list", "{}"); a.status != http.StatusOK || !strings.Contains(a.body, open.ID.String()) || !strings.Contains(a.body, `"world"`) {
		t.Errorf("queue: status %d, %s", a.status, a.body)
	}
	if a := post("/api/v0/queue/list", `{"limit":0}`); a.status != http.StatusOK || strings.Contains(a.body, `"world"`) {
		t.Errorf("none of the queue: status %d, %s", a.status, a.body)
	}
	for _, body := range []string{"", "x", `{"limit":-1}`, `{"limit":1` + strings.Repeat(" ", 2000) + "}"} {
		if a := post("/api/v0/queue/list", body); a.status != http.StatusBadRequest {
			t.Errorf("%.20q: status %d, want 400", body, a.status)
		}
	}
	for _, path := range []string{"pkgs/sync", "queue/push", "queue/pop", "queue/drop", "pkg/requeue", "build/ping", "build/report"} {
		if a := post("/api/v0/"+path, "{}"); a.status != http.StatusNotImplemented {
			t.Errorf("%s: status %d, want 501", path, a.status)
		}
	}
	if a := post("/api/v1/queue", "{}"); a.status != http.StatusMethodNotAllowed {
		t.Errorf("version 1: status %d, want 405", a.status)
	}
}

// distribution is a reader of as many packages as Debian has, which counts the questions.
type distribution struct {
	blankReader

	changed atomic.Int64
	read    atomic.Int64
}

func (d *distribution) PackagesChanged(context.Context) (time.Time, error) {
	return time.Unix(d.changed.Load(), 0), nil
}

func (d *distribution) Rebuilds(context.Context) ([]coordinator.Rebuild, error) {
	d.read.Add(1)
	packages := make([]coordinator.Rebuild, 65000)
	for i := range packages {
		packages[i] = coordinator.Rebuild{
			ID: int32(i + 1), Build: int32(i/2 + 1), Suite: "stable", Source: fmt.Sprintf("source-%05d", i/2), SourceVersion: "1.0-1", BuiltFor: "amd64",
			Kind: "deb", Name: fmt.Sprintf("package-%05d", i), Version: "1.0-1", Architecture: "amd64", Result: coordinator.ResultEqual, State: bus.StateSigned,
		}
	}
	return packages, nil
}
