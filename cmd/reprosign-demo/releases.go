package main

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
)

// release describes one of the demo's releases, and records its progress.
type release struct {
	name      string
	suite     string
	version   string
	story     string    // introduction that is printed before the release
	wantState bus.State // expected final state

	backend string
	kinds   []string // kinds of files that the suite signs, such as deb
	// maxDissent is the number of operators who may build different files without stopping
	// the signature.
	maxDissent int
	programs   []attest.Digest // digests of the commands that the suite's recipes may run
	tagKeys    []policy.TagKey // keys that may sign its tag

	environment bool // each rebuilder installs a build environment from Debian's archive
	compared    bool // the result is compared with the file that Debian published

	// source prepares the source, and returns the arguments that identify it for reprosign
	// submit.
	source   func(context.Context, *release) ([]string, error)
	checkout string // directory of the Git checkout, for a release from a tag
	claim    string // path of the published file that the result should equal

	// These fields are set as the release proceeds. All but id stay empty unless it is
	// signed.
	id          attest.Digest
	evidence    string        // path of the evidence file, including the results directory
	artifact    string        // name of the signed file; of the last file if there are several
	signedAfter time.Duration // since the start of the demo
}

// label returns the base name for the release's files, which includes the version.
func (r *release) label() string { return r.name + "_" + r.version }

// title returns the release's name and version for messages. The version of the Debian
// package is empty until it has been read from the mirror.
func (r *release) title() string { return strings.TrimSpace(r.name + " " + r.version) }

// firstReleasePerSuite returns the first release of each suite.
func (d *demo) firstReleasePerSuite() []*release {
	var first []*release
	for _, r := range d.releases {
		if !slices.ContainsFunc(first, func(other *release) bool { return other.suite == r.suite }) {
			first = append(first, r)
		}
	}
	return first
}

// policySuite returns the policy's suite for r. The suite signs files with the certificate
// that has the given fingerprint.
func (r *release) policySuite(certificate string) policy.Suite {
	suite := policy.Suite{
		Name: r.suite, Mode: policy.ModeEnforce, Threshold: threshold, Rebuilders: rebuilderNames, MaxDissent: r.maxDissent,
		Settle: settleTime, Deadline: deadline, Retries: 1, MinIsolation: attest.IsolationUID,
		Backends: []string{r.backend}, Recipes: r.programs, Kinds: r.kinds,
		Certificates: []policy.Certificate{{Fingerprint: certificate, Use: policy.UseArtifacts}},
	}
	if r.tagKeys != nil {
		suite.Tags = []policy.TagRule{{Source: r.name, Keys: r.tagKeys}}
	}
	return suite
}

// recipeArgs writes a recipe to a file, and returns the arguments that submit it.
func (d *demo) recipeArgs(r *release, recipe attest.Recipe) ([]string, error) {
	data, err := attest.MarshalCanonical(recipe)
	if err != nil {
		return nil, err
	}
	file := d.workspace.partyPath(publisherName, r.label()+".recipe.json")
	return []string{"--source", r.name, "--version", r.version, "--recipe", file}, writePublic(file, data)
}

// findRelease returns the first release of the named source, or nil.
func (d *demo) findRelease(name string) *release {
	for _, r := range d.releases {
		if r.name == name {
			return r
		}
	}
	return nil
}

// architecture returns Debian's name for this machine's architecture.
func architecture() (string, error) {
	debianNames := map[string]string{"amd64": "amd64", "arm64": "arm64", "386": "i386", "arm": "armhf", "ppc64le": "ppc64el", "riscv64": "riscv64", "s390x": "s390x", "loong64": "loong64"}
	if name, ok := debianNames[runtime.GOARCH]; ok {
		return name, nil
	}
	return "", errors.New("this machine's architecture, " + runtime.GOARCH + ", is not supported by the demo")
}
