package blocked_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/coverage"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/release/blocked"
	"github.com/reprosign/reprosign/internal/repo/verdict"
)

var paths = map[string]string{
	"deb": "pool/main/hello_1.0_amd64.deb",
	"rpm": pkgname.RPMPath{Built: attest.Digest{1}, Header: attest.Digest{2}, FileName: "hello-1.0-1.x86_64.rpm"}.String(),
}

// refuseTwice adds a stolen package to a result as the signer does, and then as the coordinator does.
func refuseTwice(path string, result coverage.Result) *verdict.Verdict {
	stolen := blocked.StolenPackages{path: blocked.Theft{Role: "rebuilder"}}
	v := verdict.Of(attest.IndexNew, result)
	stolen.RefuseIn(v)
	message := v.Message()
	v = verdict.Parse(&message)
	stolen.RefuseIn(v)
	return v
}

func TestAStolenPackageIsCountedOnceWhateverElseTheVerdictSaysOfIt(t *testing.T) {
	t.Parallel()
	for format, path := range paths {
		problem := []coverage.Problem{{File: path, Why: "no decision in the log names it; ask the admins to exempt this file"}}
		for was, result := range map[string]coverage.Result{
			"covered":   {Counts: attest.Counts{Packages: 3, Covered: 3}},
			"uncovered": {Counts: attest.Counts{Packages: 3, Covered: 2}, Uncovered: problem},
			"refused":   {Counts: attest.Counts{Packages: 3, Covered: 2}, Problems: problem, Refused: 1},
		} {
			t.Run(format+"/"+was, func(t *testing.T) {
				t.Parallel()
				v := refuseTwice(path, result)
				if v.Refused != 1 {
					t.Errorf("%d packages are refused, want 1", v.Refused)
				}
				if v.Covered != 2 {
					t.Errorf("%d packages are covered, want 2", v.Covered)
				}
				if len(v.Uncovered) != 0 {
					t.Errorf("the package is also called uncovered: %v", v.Uncovered)
				}
				if len(v.Problems) != 1 {
					t.Fatalf("the problems are %v, want one", v.Problems)
				}
				if !strings.Contains(v.Problems[0].String(), "stolen") {
					t.Errorf("the problem does not name the theft: %v", v.Problems[0])
				}
			})
		}
	}
}
