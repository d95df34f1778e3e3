package histories_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/format/derive"
	"github.com/reprosign/reprosign/internal/repo/indexfile"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// packages builds and caches the real package files of one history, for both drivers.
type packages struct {
	settings

	t        *testing.T
	dir      string
	contents map[file][]byte
	byDigest map[attest.Digest]file
	// served returns the signed form of an rpm, as index lists it.
	served func(index string, f file) []byte
}

func newPackages(t *testing.T, s settings) *packages {
	t.Helper()
	return &packages{settings: s, t: t, dir: t.TempDir(), contents: map[file][]byte{}, byDigest: map[attest.Digest]file{}}
}

// sourceOf returns the source that a package names. nfpm makes each package of a tag its own source.
func (s settings) sourceOf(f file) string {
	if s.fromGit && f.source() != unbuiltSource {
		return f.name
	}
	return f.source()
}

func (p *packages) content(f file) []byte {
	if p.contents[f] == nil {
		p.contents[f] = p.format.pack(p.t, f, p.sourceOf(f))
		p.byDigest[attest.SHA256(p.contents[f])] = f
	}
	return p.contents[f]
}

func (p *packages) digest(f file) attest.Digest { return attest.SHA256(p.content(f)) }

// store writes files into the directory, and returns their paths.
func (p *packages) store(files ...file) []string {
	var paths []string
	for _, f := range files {
		path := filepath.Join(p.dir, p.format.fileName(f))
		testkit.Check(p.t, os.WriteFile(path, p.content(f), 0o644))
		paths = append(paths, path)
	}
	return paths
}

// request returns the publisher's request for a release.
func (p *packages) request(r release) attest.Request {
	q := attest.Request{
		Publisher: "publisher", Suite: evidencetest.Suite, Architecture: evidencetest.Architecture,
		Source: r.source, Version: p.format.spell(r.version),
		Recipe: attest.Recipe{Backend: "command", Parameters: map[string]string{"executable": "build"}},
	}
	if p.fromGit {
		q.Version = r.version.spell("-rc1")
		q.Recipe = evidencetest.GitRecipe(attest.GitSource{Repository: evidencetest.Git().Repository, Tag: "v" + q.Version, Commit: evidencetest.Git().Commit})
		q.Recipe.Parameters["rules"] = "2"
	}
	q.Recipe.Sources = []attest.Source{{Name: evidencetest.Git().Commit + ".pack", SHA256: attest.SHA256([]byte(r.String())), Size: 1, URLs: []string{"file:///source"}}}
	q.Recipe = q.Recipe.WithDerivations(p.derivation())
	return q
}

func (s settings) derivation() attest.Derivation {
	if s.format.hasSignedPackages() {
		return attest.DeriveRPMHeader
	}
	return attest.DeriveRelations
}

// rebuild returns what rebuilders vote on: the files, and their relations or headers.
func (p *packages) rebuild(files []file) (artifacts attest.Artifacts, states []attest.State) {
	byName := func(a, b file) int { return strings.Compare(p.format.fileName(a), p.format.fileName(b)) }
	for _, f := range slices.SortedFunc(slices.Values(files), byName) {
		content := bytes.NewReader(p.content(f))
		artifact, state, err := attest.HashArtifact(content, p.format.fileName(f), p.format.kind)
		testkit.Check(p.t, err)
		value := testkit.Must(derive.Value(p.derivation(), content, artifact))
		derived, derivedState, err := p.derivation().Hash(value, artifact.Name)
		testkit.Check(p.t, err)
		artifacts = append(artifacts, artifact, derived)
		states = append(states, state, derivedState)
	}
	return artifacts, states
}

func (p *packages) readIndex(content []byte, open func(repoindex.File) (io.ReadCloser, error)) []repoindex.Entry {
	index := testkit.Must(indexfile.Parse(testkit.Must(indexformat.Lookup(p.format.name)), content))
	var entries []repoindex.Entry
	testkit.Check(p.t, index.Read(open, nil, func(e repoindex.Entry) error {
		if !slices.ContainsFunc(entries, func(other repoindex.Entry) bool { return other.SHA256 == e.SHA256 }) {
			entries = append(entries, e)
		}
		return nil
	}))
	return entries
}

func (s settings) suiteOf(index string) string {
	if s.oneSuite {
		return evidencetest.Suite
	}
	return index
}

func (s settings) rulesOf(p *policy.Policy, index string) *policy.Index {
	return testkit.Must(testkit.Must(p.Suite(s.suiteOf(index))).Index(index))
}

// addIndexes gives a policy both indexes. All releases belong to the first suite, and count for both.
// certify returns the fingerprint of a holder's certificate.
func (s settings) addIndexes(p *policy.Policy, certify func(holder string) string) {
	p.Suites[0].Kinds = []string{s.format.kind}
	p.Suites[0].Backends = []string{"command", attest.GitBackend}
	p.Suites[0].RPMHeaders = s.format.hasSignedPackages()
	if !s.oneSuite {
		p.Suites = append(p.Suites, p.Suites[0])
		p.Suites[1].Name = testingIndex
		p.Publishers[0].Suites = indexes
	}
	for i, suite := range p.Suites {
		p.Suites[i].Certificates = []policy.Certificate{{Fingerprint: certify("packages of " + suite.Name), Use: policy.UseArtifacts}}
	}
	for _, name := range indexes {
		suite := testkit.Must(p.Suite(s.suiteOf(name)))
		index := policy.Index{
			Name: name, PublishedAs: name, Format: s.format.name, Publishers: []string{"publisher"},
			Rule: attest.IndexReport, Relations: true, KeepExempted: s.keepExempted,
		}
		if s.format.hasSignedPackages() {
			index.PublishedAs = ""
			index.Relations = false
		}
		if suite.Name != evidencetest.Suite {
			index.Also = []string{evidencetest.Suite}
		}
		suite.Indexes = append(suite.Indexes, index)
		suite.Certificates = append(suite.Certificates, policy.Certificate{Fingerprint: certify(name), Use: policy.UseIndex, Index: name})
		slices.SortFunc(suite.Certificates, func(a, b policy.Certificate) int { return strings.Compare(a.Fingerprint, b.Fingerprint) })
	}
	s.rulesOf(p, stableIndex).Rule = attest.IndexAll
}
