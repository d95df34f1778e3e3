package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
)

// differing is why the builds of a release differ, with words that attack a terminal.
func differing() *bus.Differences {
	return &bus.Differences{
		Builds: []bus.BuildOf{
			{Rebuilder: "rebuilder-1", Operator: "operator-1", View: "agrees", Outcome: attest.Built},
			{Rebuilder: "rebuilder-2", Operator: "operator-2", View: "differs", Outcome: attest.Built, Log: &bus.LogOf{Size: 7, URL: "/releases/x/logs/rebuilder-2"}},
		},
		Files: []bus.DifferingFile{{
			Name: "hello.deb\x1b[2J",
			Versions: []bus.FileVersion{
				{Letter: "A", SHA256: attest.SHA256([]byte("a")), Size: 1, Rebuilders: []string{"rebuilder-1"}},
				{Letter: "B", SHA256: attest.SHA256([]byte("b")), Size: 1, Rebuilders: []string{"rebuilder-2"}},
				{Letter: "C", SHA256: attest.SHA256([]byte("c")), Size: 1, Published: true},
			},
			Comparisons: []bus.ComparisonOf{
				{Number: 1, First: "A", Second: "B", Outcome: bus.Compared, MadeBy: "rebuilder-1", Head: "-noon\n+night\x1b]0;owned\a\u202e\n", URL: "/releases/x/comparisons/1"},
			},
		}},
		NotCompared: "The publisher's files are not compared.\x1b[2J",
		Environment: []bus.EnvironmentRow{
			{Name: "kernel", Differs: true, Values: []string{"6.1", "6.12\x1b[2J"}},
			{Name: "gcc", Values: []string{"12", "12"}},
		},
	}
}

// comparedWithPublished is why a build differs from the published file, before or after the comparison.
func comparedWithPublished(made bool) *bus.Differences {
	if !made {
		return &bus.Differences{Pending: true, NotCompared: "The comparison is not made yet."}
	}
	stored := &bus.LogOf{SHA256: attest.SHA256([]byte("info"))}
	return &bus.Differences{
		Cause: "Only a date differs.\x1b[2J", Advice: "use `SOURCE_DATE_EPOCH`", RetryUseless: true, Packages: &bus.LogOf{},
		Builds: []bus.BuildOf{{Rebuilder: "rebuilder-1", Outcome: attest.Built, Log: &bus.LogOf{}, BuildInfo: stored}},
		Files: []bus.DifferingFile{{Name: "hello.deb", Versions: []bus.FileVersion{
			{Letter: "A", SHA256: attest.SHA256([]byte("a")), Rebuilders: []string{"rebuilder-1"}, Stored: true},
			{Letter: "B", SHA256: attest.SHA256([]byte("b")), Published: true, Stored: true},
		}}},
	}
}

// startDashboard serves the differences of one release, and returns its URL.
func startDashboard(t *testing.T, release attest.Digest) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/api/v1/releases/"+release.String()+"/differences" {
			http.NotFound(w, r)
			return
		}
		shown := struct {
			Release attest.Digest `json:"release"`
			Source  string        `json:"source"`
			Version string        `json:"version"`
			State   string        `json:"state"`
			*bus.Differences
		}{release, evidencetest.Source, evidencetest.Version, "conflict", differing()}
		if err := json.MarshalWrite(w, shown); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestExplainSaysFirstThatABuildFailedAndWhyFilesHaveNoLinks(t *testing.T) {
	t.Parallel()
	failed := policy.ReasonCode{Kind: policy.ReasonOutOfReach, Failure: attest.BuildFailed}
	for want, x := range map[string]query.Explanation{
		": the build failed; its state is conflict\n": {Release: &query.Release{State: "conflict", Code: failed}},
		"can be downloaded only if": {
			Release: &query.Release{State: "conflict"}, Differences: &bus.Differences{Files: []bus.DifferingFile{{Name: "hello.deb"}}},
		},
	} {
		var out strings.Builder
		(&app{Console: console.Console{Stdout: &out, Stderr: &out}}).printExplanation(x)
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in:\n%s", want, &out)
		}
	}
}
