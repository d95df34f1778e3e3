package repodir

import (
	"bufio"
	"errors"
	"fmt"
	"os"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/format/rpmfile"
	"github.com/reprosign/reprosign/internal/repo/lint"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
)

// ErrMisspelled is wrapped by the error for an rpm with a dependency that rpmbuild would reject.
var ErrMisspelled = errors.New("dnf and zypper would misread a dependency")

// CheckDependencies returns an error if rpmbuild would reject a dependency of p, and
// otherwise warnings about dependencies that clients may misread.
//
// Clients can still read an index with such a dependency, so [Repository.Add] does not
// check it. That lets publish accept a file that the index already lists.
func CheckDependencies(p *rpmindex.Package) (warnings []string, _ error) {
	faults, doubts := lint.InRPM(p)
	if len(faults) > 0 {
		err := failure.Newf(failure.Refused, "%w of the package %.80q: %s", ErrMisspelled, p.Name, joinFaults(faults))
		return nil, failure.Advise(err, "fix the dependency and build the package again, or leave the file out; with nfpm, set the dependencies of the rpm under `overrides`")
	}
	for _, doubt := range doubts {
		warnings = append(warnings, fmt.Sprintf("in the package %.80q, %v", p.Name, doubt))
	}
	return warnings, nil
}

// describeRPM reads the header of the rpm at path.
func describeRPM(path string) (*rpmindex.Package, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	p, err := rpmfile.Describe(bufio.NewReader(f))
	return &p, err
}

// reviewRPM adds the warnings that follow from the header of the rpm at path. It leaves errors to [CheckPackage].
func (p *Preview) reviewRPM(path string) {
	header, err := describeRPM(path)
	if err != nil {
		return
	}
	warnings, _ := CheckDependencies(header)
	for _, warning := range warnings {
		p.warnf("%s", warning)
	}
}
