package installcheck

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

// errOtherSuite marks the refusal of a genuine index, whose suite (a group of releases,
// such as stable) the user has not enabled. Its text continues the message of
// explainOtherSuite.
var errOtherSuite = errors.New("which is not enabled")

// checkOtherSuites looks for the evidence of an index in the other suites of the policy. It
// returns an error that names the suite if it finds valid evidence there, and otherwise
// nil. The index is refused either way, but a user who has merely switched the package
// manager to another suite must not be warned that the signing key may be stolen.
func (r *repository) checkOtherSuites(ctx context.Context, x *Index, signed *signedIndex) error {
	suites := map[*download]string{}
	var files []*download
	for _, suite := range r.likelySuites(x) {
		if suite != r.Suite {
			file := &download{path: evidencelayout.EvidencePath(suite, signed.digest)}
			suites[file] = suite
			files = append(files, file)
		}
	}
	r.download(ctx, x.Mirror, files...)
	for _, file := range files {
		// A failed download has no data, and so does not verify.
		_, err := r.verifyIndexEvidence(file.data, signed, suites[file])
		if err == nil {
			return r.explainOtherSuite(x, suites[file])
		}
	}
	return nil
}

// likelySuites returns the suites that an index may belong to. The machine's policy may be older than the suite,
// so they include the name under which the package manager knows the index.
func (r *repository) likelySuites(x *Index) []string {
	suites := suitesWithIndex(r.chain.Newest(), r.Manager)
	if attest.CheckName(x.Name) == nil && !slices.Contains(suites, x.Name) {
		suites = append(suites, x.Name)
	}
	return suites
}

func (r *repository) explainOtherSuite(x *Index, suite string) error {
	location := x.Location
	if r.home != nil && r.home.Name == x.Name {
		location = r.Location // the index is from a mirror of the enabled location, so keep that location
	}
	err := fmt.Errorf("it belongs to suite %s, %w", suite, errOtherSuite)
	err = failure.Advise(err, "to use both suites, run that command with another name in place of %s; if you have not changed your sources, tell the repository's admins", r.name)
	return failure.Advise(err, "to move from %s to %s, run this command, and update the package lists: %s", r.Suite, suite, r.enableCommand(location, suite))
}

// enableCommand returns the command that gives the repository another location and suite, and keeps the user's
// requirements.
func (r *repository) enableCommand(location, suite string) string {
	args := []string{"enable", r.name, "--" + string(r.Manager), location, "--suite", suite, "--trust", r.path(trustFile)}
	return r.machine.Command(append(args, r.requirementFlags()...)...)
}

// requirementFlags returns the flags of reprosign-verify enable that repeat the user's
// requirements for packages.
func (r *repository) requirementFlags() (args []string) {
	if r.Operators > 0 {
		args = append(args, "--operators", strconv.Itoa(r.Operators))
	}
	if r.Witnessed {
		args = append(args, "--witnessed")
	}
	if r.RefuseExempt != "" {
		args = append(args, "--refuse-exempt", string(r.RefuseExempt))
	}
	if r.Warn {
		args = append(args, "--warn")
	}
	return args
}
