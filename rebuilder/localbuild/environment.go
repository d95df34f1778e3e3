package localbuild

import (
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/release/keyring"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// Environment selects the source of the build environment's packages, if the build file
// names no image. The zero value selects the archives from the checkout's
// keyring/trust.json, or else this machine's Debian release.
type Environment struct {
	// None builds with the tools of this machine.
	None bool
	// Debian is the code name of a Debian release to use instead of this machine's.
	Debian string
	// Suite names the suite whose archives are used. Policy is the path of the policy or
	// trust file that defines it.
	Suite, Policy string
	// Keyring is a file with the archives' certificates. If it is empty, apt's certificates
	// are used.
	Keyring string
}

// withKeyringDefault returns e with Suite and Policy set from the checkout's
// keyring/trust.json, so that a local build has the tools of the release. It chooses the
// first suite that builds from Git and has package archives. It returns e unchanged if e
// already names an environment, or if no such suite is found.
func (e Environment) withKeyringDefault(checkout gitsource.Target) Environment {
	if e.None || e.Debian != "" || e.Suite != "" || checkout.Dir == "" {
		return e
	}
	file := filepath.Join(checkout.ProjectDir(), keyring.TrustFile)
	p, err := policyedit.Read(file)
	if err != nil {
		return e // The project may have an unrelated directory called keyring.
	}
	for _, suite := range p.Suites {
		if slices.Contains(suite.Backends, attest.GitBackend) && len(p.SuiteArchives(&suite)) > 0 {
			e.Suite = suite.Name
			e.Policy = file
			break
		}
	}
	return e
}

// archives returns the package archives that e selects. On success there is at least one.
func (e Environment) archives() ([]policy.Archive, error) {
	if e.Suite != "" {
		return e.suiteArchives()
	}
	const otherwise = "to build without Debian's packages, pass --no-environment, or name an image in .reprosign.yaml"
	codename := e.Debian
	if codename == "" {
		var err error
		if codename, err = setup.DebianRelease(); err != nil {
			err = failure.Usagef("no archives to make a build environment from: %w", err)
			return nil, failure.Advise(failure.Advise(err, otherwise),
				"install the package debian-archive-keyring, and name the rebuilders' release: --debian trixie, or --suite SUITE --trust policy-N.json")
		}
	}
	archives, err := setup.ChosenDebianArchives(codename)
	return archives, failure.Advise(err, otherwise)
}

func (e Environment) suiteArchives() ([]policy.Archive, error) {
	if e.Policy == "" {
		return nil, failure.Advise(failure.Usagef("--suite requires a policy"), "pass --trust with the newest policy-N.json or trust.json")
	}
	p, err := policyedit.Read(e.Policy)
	if err != nil {
		return nil, err
	}
	suite, err := p.Suite(e.Suite)
	if err != nil {
		return nil, failure.Advise(failure.Usagef("%s has policy %d: %w", e.Policy, p.Serial, err),
			"if the suite was added later, pass --trust with the newest policy-N.json, or a trust.json from reprosign trust export")
	}
	archives := p.SuiteArchives(suite)
	if len(archives) == 0 {
		return nil, failure.Advise(failure.Usagef("suite %s has no package archives in the policy", e.Suite), "pass --no-environment in place of --suite")
	}
	return archives, nil
}
