// Package derivetest makes a signed release with an EFI program and an rpm package, for tests.
package derivetest

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/derive"
	"github.com/reprosign/reprosign/internal/format/efi/efitest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// The names of the two files. The release has one other file.
const (
	Package = "hello-2.10-3.noarch.rpm"
	Program = "loader.efi"
)

// Release is a signed release with its evidence. Unless it has no derivations, its suite
// has two certificates for Secure Boot.
type Release struct {
	Bundle       *evidence.Bundle
	Trust        evidence.Trust
	Files        map[string][]byte           // as they were built
	Certificates []*authenticode.Certificate // in the policy's order
	Signatures   [][]byte                    // over the program, one per certificate
}

// New returns a release with signatures for both files.
func New(tb testing.TB) *Release {
	tb.Helper()
	return With(tb, attest.DeriveAuthenticode, attest.DeriveRPMHeader)
}

// With returns a release whose recipe asks for these derivations, the kinds of values that
// are computed from a file so that a signature can be embedded in it. Without any, its
// policy allows none.
func With(tb testing.TB, derivations ...attest.Derivation) *Release {
	tb.Helper()
	rpm, _ := rpmtest.Build(tb, evidencetest.Source, evidencetest.Version)
	r := &Release{Files: map[string][]byte{Package: rpm, Program: efitest.Program("loader")}}
	recipe := attest.Recipe{Backend: "command", Sources: []attest.Source{{Name: "source", SHA256: attest.Digest{1}, Size: 1}}}
	world := evidencetest.New(tb, evidencetest.Options{
		Artifacts: 1, Claimed: 1, Recipe: recipe.WithDerivations(derivations...),
		Change: func(p *policy.Policy) {
			p.Suites[0].Kinds = []string{packaging.Deb, packaging.Executable, packaging.RPM}
			if len(derivations) > 0 {
				r.allow(tb, &p.Suites[0])
			}
		},
		Votes: func(tb testing.TB, made *evidencetest.Release) (votes []*attest.Envelope) {
			r.Files[made.Artifacts[0].Name] = made.Files[0]
			r.add(tb, made, Package, packaging.RPM, derivations)
			r.add(tb, made, Program, packaging.Executable, derivations)
			for _, key := range made.World.Rebuilders {
				votes = append(votes, made.Vote(tb, key, made.Artifacts))
			}
			return votes
		},
	})
	var err error
	r.Trust = evidence.Trust{Policy: world.Envelope}
	r.Bundle, err = evidence.Build(r.sign(tb, world.Release(tb, 1)))
	testkit.Check(tb, err)
	return r
}

// allow enables signatures over rpm headers and for Secure Boot in s, and records the
// certificates.
func (r *Release) allow(tb testing.TB, s *policy.Suite) {
	s.RPMHeaders = true
	for n := range 2 {
		c, _ := evidencetest.SecureBoot(tb, n)
		r.Certificates, s.SecureBoot = append(r.Certificates, c), append(s.SecureBoot, c.Fingerprint())
	}
}

// add adds the file called name to the artifacts of release. If one of derivations applies
// to its kind, it adds the derived value too.
func (r *Release) add(tb testing.TB, release *evidencetest.Release, name, kind string, derivations []attest.Derivation) {
	content := bytes.NewReader(r.Files[name])
	file, state, err := attest.HashArtifact(content, name, kind)
	testkit.Check(tb, err)
	release.Files, release.Artifacts, release.States = append(release.Files, r.Files[name]), append(release.Artifacts, file), append(release.States, state)
	rules := derive.Rules{Derivations: derivations}
	if d, ok := rules.For(kind); ok {
		value, err := derive.Value(d, content, file)
		testkit.Check(tb, err)
		var kept bytes.Buffer
		a, state, err := d.Hash(io.TeeReader(value, &kept), name)
		testkit.Check(tb, err)
		release.Files, release.Artifacts, release.States = append(release.Files, kept.Bytes()), append(release.Artifacts, a), append(release.States, state)
	}
}

// sign returns the parts of the evidence with the signatures for Secure Boot.
func (r *Release) sign(tb testing.TB, made *evidencetest.Release) evidence.Parts {
	parts, last := made.Parts(), len(made.Artifacts)-1
	// With adds the program last, so its Authenticode digest, if there is one, is the last
	// artifact.
	if made.Artifacts[last].Derivation() != attest.DeriveAuthenticode {
		return parts
	}
	for n := range r.Certificates {
		c, key := evidencetest.SecureBoot(tb, n)
		s, err := authenticode.Sign(c, key, attest.Digest(made.Files[last]), evidence.Reference(evidencetest.Origin, made.Decision.Digest()))
		testkit.Check(tb, err)
		r.Signatures = append(r.Signatures, s)
		parts.Signatures = append(parts.Signatures, evidence.Signature{Artifact: made.Artifacts[last].Name, Certificate: c.Fingerprint(), Kind: attest.Authenticode, Signature: s})
	}
	return parts
}

// Dist returns a new directory as reprosign fetch writes it, and the path of the evidence in it.
func (r *Release) Dist(tb testing.TB) (dir, bundle string) {
	tb.Helper()
	dir = tb.TempDir()
	for _, s := range r.Bundle.Signatures {
		if path := filepath.Join(dir, s.Artifact); !attest.IsDerived(s.Artifact) {
			testkit.Check(tb, os.WriteFile(path, r.Files[s.Artifact], 0o644))
			testkit.Check(tb, os.WriteFile(path+".asc", openpgp.Armor(s.Signature), 0o644))
		}
	}
	data, err := r.Bundle.Encode()
	testkit.Check(tb, err)
	bundle = filepath.Join(dir, r.Bundle.Opening.Digest().String()+".evidence.json")
	testkit.Check(tb, os.WriteFile(bundle, data, 0o644))
	return dir, bundle
}
