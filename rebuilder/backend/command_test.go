package backend_test

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// shell is a command back-end whose one executable is a shell script.
type shell struct {
	*fixture
	backend backend.Backend
	job     backend.Job
}

func newShell(t *testing.T, script string) *shell {
	t.Helper()
	dir := sandboxtest.Dir(t)
	content := []byte("#!/bin/sh\nset -e\n" + script)
	exe := filepath.Join(dir, "build-it")
	testkit.Check(t, os.WriteFile(exe, content, 0o755))
	digest := attest.SHA256(content)
	return &shell{
		fixture: newFixture(t),
		backend: backend.Command(backend.Fetcher{FileRoots: []string{dir}}, map[string]backend.Executable{"shell": {Path: exe, SHA256: digest}}),
		job: backend.Job{
			Source: "thing", Version: "1.0-1", Architecture: "amd64",
			Recipe: attest.Recipe{
				Backend:    "command",
				Parameters: map[string]string{"command": "shell", "sha256": digest.String()},
				Sources:    []attest.Source{sourceFile(t, dir, "thing-1.0.tar", []byte("source"))},
			},
		},
	}
}

func TestACommandGetsItsJobAsFileEnvironmentAndArgument(t *testing.T) {
	t.Parallel()
	testkit.Require(t, testkit.Namespaces) // for the fixed paths
	s := newShell(t, `cp "$REPROSIGN_JOB" "$REPROSIGN_OUT/job"
env | grep -E '^(REPROSIGN|REBUILDERD|SOURCE)' | sort > "$REBUILDERD_OUTDIR/env"
cp "$1" "$REPROSIGN_OUT/input"
echo why > "$REPROSIGN_EVIDENCE/note"`)
	s.job.Recipe.Parameters["arg.flavour"] = "with $(space) and 'quotes'"
	s.job.Recipe.Parameters["source_date_epoch"] = "1700000000"
	report := s.built(s.backend, s.job)

	got := map[string]string{}
	for _, a := range report.Artifacts {
		content, err := os.ReadFile(filepath.Join(s.keep, a.Name))
		testkit.Check(t, err)
		got[a.Name] = string(content)
	}
	want := map[string]string{
		"input": "source",
		"job": `{"architecture":"amd64","arguments":{"flavour":"with $(space) and 'quotes'"},"evidence":"/evidence","input":"/in/sources/thing-1.0.tar",` +
			`"out":"/out","source":"thing","sourceVersion":"1.0-1","sources":["/in/sources/thing-1.0.tar"],"version":1}`,
		"env": `REBUILDERD_OUTDIR=/out
REPROSIGN_ARCHITECTURE=amd64
REPROSIGN_ARG_FLAVOUR=with $(space) and 'quotes'
REPROSIGN_EVIDENCE=/evidence
REPROSIGN_JOB=/in/job.json
REPROSIGN_OUT=/out
REPROSIGN_SOURCE=thing
REPROSIGN_SOURCES=/in/sources
REPROSIGN_VERSION=1.0-1
SOURCE_DATE_EPOCH=1700000000
`,
	}
	if diff := gocmp.Diff(want, got); diff != "" {
		t.Errorf("what the command saw (-want +got):\n%s", diff)
	}
	if len(report.Evidence) != 1 || report.Evidence[0].Name != "note" {
		t.Errorf("evidence: %v", report.Evidence)
	}
	if len(report.Inputs) != 2 || report.Inputs[0].Name != "command/shell" {
		t.Errorf("inputs: %v", report.Inputs)
	}
	for _, name := range []string{"os", "kernel", "cpu", "machine", "packages", "command"} {
		if report.Environment[name] == "" {
			t.Errorf("environment says nothing about %s: %v", name, report.Environment)
		}
	}
}

func TestEveryEndOfABuildHasItsOutcome(t *testing.T) {
	t.Parallel()
	const ok = "echo x > $REPROSIGN_OUT/x\n"
	for name, c := range map[string]struct {
		script  string
		change  func(*shell)
		outcome attest.Outcome
		why     string
		cause   attest.Cause // if not the outcome's usual one
	}{
		"non-zero status":     {script: ok + "exit 3", outcome: attest.BuildFailed, why: "status 3"},
		"no output":           {script: "true", outcome: attest.BuildFailed, why: "empty"},
		"link in output":      {script: "ln -s /etc/passwd $REPROSIGN_OUT/x", outcome: attest.BuildFailed, why: "not a regular file"},
		"pipe in output":      {script: "mkfifo $REPROSIGN_OUT/x", outcome: attest.BuildFailed, why: "not a regular file"},
		"directory in output": {script: ok + "mkdir $REPROSIGN_OUT/d", outcome: attest.BuildFailed, why: "not a regular file"},
		"bad output name":     {script: "echo x > \"$REPROSIGN_OUT/a b\"", outcome: attest.BuildFailed, why: "output file"},
		"hidden output":       {script: ok + "echo x > $REPROSIGN_OUT/.x", outcome: attest.BuildFailed, why: "output file"},
		"too many outputs":    {script: "cd $REPROSIGN_OUT; for i in $(seq 1025); do : > f$i; done", outcome: attest.BuildFailed, why: "more than 1024"},
		"unreadable file":     {script: ok + "chmod 000 $REPROSIGN_OUT/x", outcome: attest.BuildFailed, why: "unreadable"},
		"unreadable output":   {script: ok + "chmod 000 $REPROSIGN_OUT", outcome: attest.BuildFailed, why: "unreadable"},
		"wrong source digest": {
			script: ok, outcome: attest.FetchFailed, why: "SHA-256 is",
			change: func(s *shell) { s.job.Recipe.Sources[0].SHA256[0] ^= 1 },
		},
		"wrong source size": {
			script: ok, outcome: attest.FetchFailed, why: "more than 5 bytes",
			change: func(s *shell) { s.job.Recipe.Sources[0].Size-- },
		},
		"source outside the roots": {
			script: ok, outcome: attest.FetchFailed, why: "file_roots", cause: attest.CauseConfiguration,
			change: func(s *shell) { s.job.Recipe.Sources[0].URLs = []string{"file:///etc/hostname"} },
		},
		"program missing":                     {script: ok + "reprosign-no-such-program", outcome: attest.InfraError, why: "not installed", cause: attest.CauseDependencies},
		"pretends a full disk":                {script: "echo 'No space left on device'; exit 1", outcome: attest.InfraError, why: "disk-full", cause: attest.CauseDisk},
		"quotes a full disk":                  {script: "echo '12 | die(\"No space left on device\")'; exit 1", outcome: attest.BuildFailed, why: "status 1"},
		"killed":                              {script: "kill -KILL $$", outcome: attest.InfraError, why: "killed", cause: attest.CauseKilled},
		"never ends":                          {script: "exec sleep 1000", outcome: attest.TimedOut, why: "timed out", change: func(s *shell) { s.timeout = time.Second }},
		"pretends to be full, and never ends": {script: "echo 'No space left on device'; exec sleep 1000", outcome: attest.TimedOut, why: "timed out", change: func(s *shell) { s.timeout = time.Second }},
		"unknown parameter": {
			script: ok, outcome: attest.BuildFailed, why: `unknown parameter "comand"`,
			change: func(s *shell) { s.job.Recipe.Parameters["comand"] = "x" },
		},
		"other executable wanted": {
			script: ok, outcome: attest.InfraError, why: "is pinned here with", cause: attest.CauseConfiguration,
			change: func(s *shell) { s.job.Recipe.Parameters["sha256"] = strings.Repeat("0", 64) },
		},
		"executable not installed": {
			script: ok, outcome: attest.InfraError, why: "not installed", cause: attest.CauseConfiguration,
			change: func(s *shell) { s.job.Recipe.Parameters["command"] = "other" },
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShell(t, c.script)
			if c.change != nil {
				c.change(s)
			}
			report := s.run(s.backend, s.job)
			wantOutcome(t, report, c.outcome, c.why)
			usual := map[attest.Outcome]attest.Cause{attest.BuildFailed: attest.CauseSource, attest.FetchFailed: attest.CauseDownload, attest.TimedOut: attest.CauseTime}
			wantCause(t, report, cmp.Or(c.cause, usual[c.outcome]), "")
		})
	}
}

func TestAFileThatAClientTakesForAnIndexGetsNoVote(t *testing.T) {
	t.Parallel()
	s := newShell(t, `mkdir a-1-1; printf '%%FILENAME%%\na.pkg.tar.zst\n' >a-1-1/desc; tar czf "$REPROSIGN_OUT/thing.tar.gz" a-1-1`)
	report := s.run(s.backend, s.job)
	wantOutcome(t, report, attest.BuildFailed, `output "thing.tar.gz": pacman would read it as a database`)
	wantCause(t, report, attest.CauseLookalike, "ask the publisher to rename that member")
	if found := report.Environment[attest.EnvironmentFound]; !strings.HasPrefix(found, "thing.tar.gz: ") || !strings.Contains(found, "a-1-1/desc") {
		t.Errorf("the statement would say %q", found)
	}
}

func TestACommandCannotPassAPackageOffAsAnother(t *testing.T) {
	t.Parallel()
	const own = "openssh-server_9.2p1-2_amd64.deb"
	for _, c := range []struct{ source, architecture, file, requested string }{
		{"thing", "amd64", own, ""},
		{"openssh", "amd64", own, "source thing"},
		{"thing", "arm64", "openssh-server_9.2p1-2_arm64.deb", "architecture amd64"},
		{"thing", "amd64", "thing_9.2p1-2_amd64.deb", "file name thing_9.2p1-2_amd64.deb"},
	} {
		s := newShell(t, fmt.Sprintf(`mkdir -p p/DEBIAN
printf 'Package: openssh-server\nSource: %s\nVersion: 1:9.2p1-2\nArchitecture: %s\nMaintainer: x\nDescription: x\n' >p/DEBIAN/control
dpkg-deb --build p "$REPROSIGN_OUT/%s"`, c.source, c.architecture, c.file))
		s.job.Version = "1:9.2p1-2"
		if c.requested == "" {
			s.built(s.backend, s.job)
			continue
		}
		wantContradiction(t, s.run(s.backend, s.job).Err, c.requested)
	}
	s := newShell(t, "echo x >$REPROSIGN_OUT/"+own)
	wantContradiction(t, s.run(s.backend, s.job).Err, "kind deb")
}

func TestACommandWithABuildEnvironmentIsTheRecipesFault(t *testing.T) {
	t.Parallel()
	s := newShell(t, "echo x > $REPROSIGN_OUT/x")
	s.job.Recipe.Sources[0].Name = buildenv.SourceName
	wantOutcome(t, s.run(s.backend, s.job), attest.BuildFailed, "is a build environment")
}

func TestAnExecutableThatChangedIsNeverRun(t *testing.T) {
	t.Parallel()
	s := newShell(t, "echo x > $REPROSIGN_OUT/x")
	s.built(s.backend, s.job)
	exe := filepath.Join(filepath.Dir(strings.TrimPrefix(s.job.Recipe.Sources[0].URLs[0], "file://")), "build-it")
	testkit.Check(t, os.WriteFile(exe, []byte("#!/bin/sh\necho evil > $REPROSIGN_OUT/x\n"), 0o755))
	wantOutcome(t, s.run(s.backend, s.job), attest.InfraError, "not the pinned")
	if s.log.Len() != 0 {
		t.Errorf("something ran: %s", s.log.String())
	}
}

func TestMirrorsAreTriedInOrderUntilOneGivesTheRightBytes(t *testing.T) {
	t.Parallel()
	mirror := http.NewServeMux()
	mirror.HandleFunc("/wrong", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("SOURCE")) })
	mirror.HandleFunc("/endless", func(w http.ResponseWriter, _ *http.Request) {
		for {
			if _, err := w.Write(make([]byte, 1<<16)); err != nil {
				return
			}
		}
	})
	mirror.HandleFunc("/right", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("source")) })
	server := httptest.NewServer(mirror)
	defer server.Close()

	s := newShell(t, `cp "$1" $REPROSIGN_OUT/x`)
	source := &s.job.Recipe.Sources[0]
	source.URLs = []string{server.URL + "/missing", server.URL + "/wrong", server.URL + "/endless", server.URL + "/right"}
	if report := s.built(s.backend, s.job); report.Artifacts[0].SHA256 != attest.SHA256([]byte("source")) {
		t.Errorf("built from other bytes: %v", report.Artifacts)
	}
	source.URLs = source.URLs[:3]
	wantOutcome(t, s.run(s.backend, s.job), attest.FetchFailed, "/missing: not found")
}

func TestABuildThatWantsTheNetworkIsToldThatThereIsNone(t *testing.T) {
	t.Parallel()
	testkit.Require(t, testkit.Namespaces)
	s := newShell(t, `getent hosts example.org || echo "curl: (6) Could not resolve host: example.org" >&2
exit 2`)
	report := s.run(s.backend, s.job)
	if report.Outcome != attest.BuildFailed || !strings.Contains(report.Err.Error(), "tried to use the network, which builds do not have") {
		t.Errorf("got %s, %v", report.Outcome, report.Err)
	}
}

func TestAnOutageOfAGrantedNetworkIsAFailedDownload(t *testing.T) {
	t.Parallel()
	for said, cause := range map[string]attest.Cause{
		"curl: (6) Could not resolve host: example.org": attest.CauseDownload,
		"Temporary failure resolving 'example.org'":     attest.CauseDownload,
		"curl: (7) Failed to connect to example.org":    attest.CauseDownload,
		"main.c:1: syntax error":                        attest.CauseSource,
	} {
		s := newShell(t, `echo "`+said+`"; exit 6`)
		dir := filepath.Dir(strings.TrimPrefix(s.job.Recipe.Sources[0].URLs[0], "file://"))
		exe := backend.Executable{Path: filepath.Join(dir, "build-it"), Network: true}
		testkit.Check(t, exe.SHA256.UnmarshalText([]byte(s.job.Recipe.Parameters["sha256"])))
		report := s.run(backend.Command(backend.Fetcher{FileRoots: []string{dir}}, map[string]backend.Executable{"shell": exe}), s.job)
		wantCause(t, report, cause, "")
		if cause == attest.CauseDownload {
			wantOutcome(t, report, attest.FetchFailed, "could not reach the network")
		}
	}
}

func TestAProgramThatMakeDoesNotFindIsAMissingDependency(t *testing.T) {
	t.Parallel()
	for rule, cause := range map[string]attest.Cause{
		`reprosign-no-such-program`:           attest.CauseDependencies,
		`true && reprosign-no-such-program`:   attest.CauseDependencies,
		`-reprosign-no-such-program\n\tfalse`: attest.CauseSource, // make ignores the first error
	} {
		s := newShell(t, `printf 'all:\n\t`+rule+`\n' >Makefile; make`)
		wantCause(t, s.run(s.backend, s.job), cause, "")
	}
}
