package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
)

// release is one of the demo's releases, from its recipe to its end.
type release struct {
	name    string
	suite   string
	version string
	story   string // what is about to be seen
	end     string // the state it should end in

	backend    string
	codename   string   // of Debian's release, if the package is Debian's
	kinds      []string // of its artifacts
	maxDissent int
	programs   []attest.Digest // that a command recipe of the suite may name
	tagKeys    []policy.TagKey // that may sign its tag

	recipe   attest.Recipe
	checkout string // of its Git repository, in place of a recipe
	claim    string // path of the published file that the result should equal

	id       attest.Digest
	evidence string // path of the bundle below the results
	artifact string // name of the signed file
}

// label names the files of the release: two versions of a program have different ones.
func (r *release) label() string { return r.name + "_" + r.version }

// suites returns the first release of each suite.
func (d *demo) suites() []*release {
	var first []*release
	for _, r := range d.releases {
		if !slices.ContainsFunc(first, func(other *release) bool { return other.suite == r.suite }) {
			first = append(first, r)
		}
	}
	return first
}

// rules is the suite of the release; a certificate serves one suite, so each has its own.
func (r *release) rules(certificate string) policy.Suite {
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

// debianName is the package of the first release: small, without
// architecture, and built in seconds.
const debianName = "distro-info-data"

func debianRebuild(codename string) *release {
	return &release{
		name: debianName, suite: repositorySuite, codename: codename, end: "signed", backend: "debian", kinds: []string{packaging.Deb},
		story: "A Debian package. Four rebuilders build it from Debian's source. Only the coordinator gets the .deb that\n" +
			"Debian published, and compares. (Rebuilders could have downloaded this file instead of building it, and the\n" +
			"evidence says so.) In this suite, all rebuilders must get the same result. Each agent first installs its own\n" +
			"build environment from Debian's packages, which takes a few minutes.",
	}
}

// The Go program, in two versions that never change.
const (
	goModule  = "github.com/rogpeppe/go-internal"
	goProgram = "txtar-x"
)

func goRebuilds() []*release {
	rebuild := func(version, story string) *release {
		return &release{
			name: goProgram, suite: "go-programs", version: version, end: "signed", backend: "golang", kinds: []string{packaging.Executable},
			maxDissent: 1, story: story,
		}
	}
	return []*release{
		rebuild("v1.15.0", "A released Go program, compiled by four agents with a cache each. West's agent "+misconfigured+" is\n"+
			"misconfigured: its go command is a wrapper that drops -trimpath. This suite allows one dissent."),
		rebuild("v1.16.0", "The next version, in the same suite. A file name belongs to the first file that was signed under it,\n"+
			"so each version and architecture has a name of its own."),
	}
}

// fillGo pins the module's source: the digest of its zip file, which go has
// checked against the public checksum database.
func (r *release) fillGo(ctx context.Context, goCommand, dir string) error {
	out, err := output(ctx, dir, goCommand, "mod", "download", "-json", goModule+"@"+r.version)
	if err != nil {
		return err
	}
	var module struct {
		Zip string
	}
	if err := json.Unmarshal([]byte(out), &module, json.MatchCaseInsensitiveNames(false)); err != nil {
		return fmt.Errorf("reading the output of go about %s: %w", goModule, err)
	}
	data, err := os.ReadFile(module.Zip)
	if err != nil {
		return fmt.Errorf("reading the source of %s: %w", goModule, err)
	}
	r.recipe = attest.Recipe{
		Backend: r.backend,
		Parameters: map[string]string{
			"module": goModule, "version": r.version, "packages": goModule + "/cmd/" + goProgram, "names": "versioned",
		},
		Sources: []attest.Source{{Name: r.version + ".zip", SHA256: attest.SHA256(data), Size: int64(len(data)), URLs: []string{}}},
	}
	return nil
}

// wrapper is the misconfigured agent's go command.
const wrapper = `#!/bin/sh
# Somebody thought that shorter command lines are better.
for word; do
	shift
	if [ "$word" != -trimpath ]; then set -- "$@" "$word"; fi
done
exec %s "$@"
`

// The program of the last release and how it is built.
const (
	stampedName    = "timestamped"
	stampedCommand = "compile-with-time"

	stampedSource = `#include <stdio.h>

int main(void) {
	puts("built at " BUILT);
	return 0;
}
`
	stampedBuild = `#!/bin/sh
# Compiles the file that it is given, and the time of the build into it.
exec cc -O2 -DBUILT="\"$(date +%s.%N)\"" -o "$REPROSIGN_OUT/timestamped" "$1"
`
)

func stampedRebuild() *release {
	return &release{
		name: stampedName, suite: "experiments", version: "1.0", end: "conflict", backend: "command", kinds: []string{packaging.Executable},
		programs: []attest.Digest{attest.SHA256([]byte(stampedBuild))},
		story: "A program that contains the time of its build, as many do. No two builds are equal, so the rebuilders cannot\n" +
			"agree, and the HSM signs nothing.",
	}
}

// fillStamped installs source and build script in dir.
func (r *release) fillStamped(dir string) error {
	source := filepath.Join(dir, stampedName+".c")
	if err := writePublic(source, []byte(stampedSource)); err != nil {
		return err
	}
	script := filepath.Join(dir, stampedCommand)
	if err := os.WriteFile(script, []byte(stampedBuild), publicDir); err != nil {
		return err
	}
	r.recipe = attest.Recipe{
		Backend:    r.backend,
		Parameters: map[string]string{"command": stampedCommand, "sha256": r.programs[0].String()},
		Sources: []attest.Source{{
			Name: stampedName + ".c", SHA256: attest.SHA256([]byte(stampedSource)), Size: int64(len(stampedSource)),
			URLs: []string{"file://" + source},
		}},
	}
	return nil
}

// architecture is this machine's in Debian's words, or Go's where they are the same.
func architecture() (string, error) {
	words := map[string]string{"amd64": "amd64", "arm64": "arm64", "386": "i386", "arm": "armhf", "ppc64le": "ppc64el", "riscv64": "riscv64", "s390x": "s390x", "loong64": "loong64"}
	if word, ok := words[runtime.GOARCH]; ok {
		return word, nil
	}
	return "", errors.New("this machine's architecture, " + runtime.GOARCH + ", is not supported by the demo")
}
