package backend_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/go-json-experiment/json"
	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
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
