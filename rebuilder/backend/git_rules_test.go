package backend_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-json-experiment/json"
	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// The directory testdata/rules2 has the recipe and the packs that 35ac18e54 made for a tag,
// and the artifacts that it built from them. Never record it again with later code.
//
// The tag has a submodule, an earlier tag and a file with eol=crlf. Its build file has a
// byte-order mark, CRLF and "checksums: no". The command unzips the source tarball, so that
// the result does not depend on the host's gzip, and prints its variables and the history.
func TestARecordedReleaseOfRules2IsRebuiltToTheSameBytes(t *testing.T) {
	t.Parallel()
	g := tagged{uploads: filepath.Join("testdata", "rules2")}
	var recorded struct {
		Recipe    attest.Recipe    `json:"recipe"`
		Artifacts attest.Artifacts `json:"artifacts"`
	}
	testkit.Check(t, json.Unmarshal(testkit.Must(os.ReadFile(filepath.Join(g.uploads, "release.json"))), &recorded))
	s := newFixture(t)
	s.votes = true
	report := s.run(g.backend(), backend.Job{Source: "hello", Version: "1.2", Architecture: "all", Recipe: recorded.Recipe})
	if diff := cmp.Diff(recorded.Artifacts, report.Artifacts); diff != "" {
		t.Errorf("%s: %v\n%s(-recorded +rebuilt):\n%s", report.Outcome, report.Err, s.log.String(), diff)
	}
}

func TestRefusingRules1DoesNotBlameTheSource(t *testing.T) {
	t.Parallel()
	g := hello(t, map[string]string{"README": ""})
	job := g.job()
	job.Recipe.Parameters[project.ParamRules] = "1"
	report := newFixture(t).run(g.backend(), job)
	if cause := attest.Cause(report.Environment[attest.EnvironmentCause]); report.Outcome != attest.InfraError || cause != attest.CauseConfiguration {
		t.Errorf("got %s with the cause %s: %v", report.Outcome, cause, report.Err)
	}
	for _, want := range []string{"nothing on the rebuilder", "no new votes", "a new version", "reprosign index exempt"} {
		if remedy := report.Environment[attest.EnvironmentRemedy]; !strings.Contains(remedy, want) {
			t.Errorf("no %q in the remedy %q", want, remedy)
		}
	}
}
