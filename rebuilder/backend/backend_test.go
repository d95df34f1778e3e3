package backend_test

import (
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

func TestMain(m *testing.M) { os.Exit(sandboxtest.Run(m)) }

// fixture runs build jobs in a sandbox, one at a time, as an agent does.
type fixture struct {
	t    *testing.T
	box  *sandbox.Sandbox
	keep string
	log  bytes.Buffer

	votes   bool // the artifacts get the names of a vote
	timeout time.Duration
	prepare func(*sandbox.Slot) // before each build, if not nil
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	return &fixture{t: t, box: sandboxtest.Shared(t)}
}

// run builds job and returns its report, with the outputs in s.keep.
func (s *fixture) run(b backend.Backend, job backend.Job) backend.Report {
	s.t.Helper()
	slot, err := s.box.Acquire(s.t.Context())
	testkit.Check(s.t, err)
	defer func() {
		if err := slot.Close(); err != nil {
			s.t.Error(err)
		}
	}()
	if s.prepare != nil {
		s.prepare(slot)
	}
	s.log.Reset()
	s.keep = s.t.TempDir()
	return backend.Run(s.t.Context(), b, job, slot, backend.Options{Log: &s.log, Keep: s.keep, Timeout: s.timeout, NoVote: !s.votes})
}

// built is like run for a job that must succeed. It also checks the hash states and the
// kept copies of the artifacts.
func (s *fixture) built(b backend.Backend, job backend.Job) backend.Report {
	s.t.Helper()
	report := s.run(b, job)
	if report.Outcome != attest.Built {
		s.t.Fatalf("%s: %v\n%s", report.Outcome, report.Err, s.log.String())
	}
	if err := attest.CheckStates(report.Artifacts, report.States); err != nil {
		s.t.Error(err)
	}
	for _, a := range report.Artifacts {
		kept, err := os.ReadFile(filepath.Join(s.keep, a.Name))
		if err != nil {
			s.t.Error(err)
		}
		if attest.SHA256(kept) != a.SHA256 {
			s.t.Errorf("kept copy of %s is not what was hashed", a.Name)
		}
	}
	return report
}

// wantOutcome checks that r has the given outcome, an error that contains why, and no
// artifacts.
func wantOutcome(t *testing.T, r backend.Report, outcome attest.Outcome, why string) {
	t.Helper()
	if r.Outcome != outcome || r.Err == nil || !strings.Contains(r.Err.Error(), why) {
		t.Errorf("got %s: %v, want %s: …%s…", r.Outcome, r.Err, outcome, why)
	}
	if r.Artifacts != nil || r.States != nil {
		t.Errorf("an outcome of %s carries artifacts", r.Outcome)
	}
}

// wantCause checks the cause and the remedy that the statement for r will report.
func wantCause(t *testing.T, r backend.Report, cause attest.Cause, remedy string) {
	t.Helper()
	if got := r.Environment[attest.EnvironmentCause]; got != string(cause) {
		t.Errorf("cause: got %q, want %q", got, cause)
	}
	if got := r.Environment[attest.EnvironmentRemedy]; !strings.Contains(got, remedy) || (got == "") != (cause == attest.CauseSource) {
		t.Errorf("remedy: got %q, want …%s…", got, remedy)
	}
}

// wantContradiction checks that err is a build failure that reports requested and a
// different value that was found.
func wantContradiction(t *testing.T, err error, requested string) {
	t.Helper()
	var f *backend.Failure
	if !errors.As(err, &f) || f.Outcome != attest.BuildFailed {
		t.Errorf("got %v, want a contradiction of %s", err, requested)
		return
	}
	e := backend.Report{}.Explain(err).Environment
	if e[attest.EnvironmentCause] != string(attest.CauseContradiction) || e[attest.EnvironmentRequested] != requested ||
		e[attest.EnvironmentFound] == "" || e[attest.EnvironmentFound] == requested {
		t.Errorf("%v: the statement would say %v, want a contradiction of %s", err, e, requested)
	}
}

// sourceFile puts content under dir and returns the recipe's source for it.
func sourceFile(t *testing.T, dir, name string, content []byte) attest.Source {
	t.Helper()
	file := filepath.Join(dir, name)
	testkit.Check(t, os.WriteFile(file, content, 0o644))
	return attest.Source{Name: name, SHA256: attest.SHA256(content), Size: int64(len(content)), URLs: []string{"file://" + file}}
}

func TestAReportNamesTheFileAndTheStatusButNoAddress(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/missing":
			w.WriteHeader(http.StatusNotFound)
		case "/forbidden":
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer server.Close()
	for path, want := range map[string]struct{ found, remedy string }{
		"/missing":   {"a.tar: HTTP status 404", "the publisher must put the file at its URL"},
		"/forbidden": {"a.tar: HTTP status 403", "the server answers but does not send the right file"},
		"/empty":     {"a.tar: wrong size or digest", "the server answers but does not send the right file"},
	} {
		url := strings.Replace(server.URL, "//", "//user:secret@", 1) + path + "?token=secret"
		_, err := backend.Fetcher{}.Sources(t.Context(), []attest.Source{{Name: "a.tar", Size: 1, URLs: []string{url}}}, t.TempDir())
		said := backend.Report{}.Explain(err).Environment
		if said[attest.EnvironmentFound] != want.found || !strings.HasPrefix(said[attest.EnvironmentRemedy], want.remedy) {
			t.Errorf("%s: the report says %q, want %q", path, said, want)
		}
	}
}

func TestAReportSaysWhyARecipeWasRefused(t *testing.T) {
	t.Parallel()
	recipe := attest.Recipe{Backend: "debian", Sources: []attest.Source{{Name: "a.tar", SHA256: attest.SHA256(nil)}}}
	report := newFixture(t).run(backend.Debian(backend.Fetcher{}), backend.Job{Source: "a", Version: "1", Architecture: "amd64", Recipe: recipe})
	if found := report.Environment[attest.EnvironmentFound]; report.Outcome != attest.BuildFailed || found != "no source is a .dsc" {
		t.Errorf("%s because of %q: %v", report.Outcome, found, report.Err)
	}
}
