//go:build e2e

package evidence_test

import (
	"bytes"
	_ "embed" // the driver
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// More changes, and of bundles of all kinds: without signatures, and with older
// policies behind it, both as the newest policy sees it and as the oldest does.
func TestE2EIndependentVerifierAgreesOnChangedEvidence(t *testing.T) {
	t.Parallel()
	p := startPython(t)
	r := evidencetest.New(t, evidencetest.Options{Witnesses: 3, Artifacts: 1}).Release(t, 1)
	own := evidence.Trust{Policy: r.World.Envelope}
	agreeOnChangedEvidence(t, p, "signed", r.Bundle(t), own, 4)
	agreeOnChangedEvidence(t, p, "unsigned", r.UnsignedBundle(t), own, 16)
	agreeOnChangedIndexEvidence(t, p, evidencetest.New(t, everyIndexMember(policy.IndexApt)).NewIndex().Sign(t), 4)
	aged := agedCase(t, "two inclusions, the newest policy pinned")
	agreeOnChangedEvidence(t, p, aged.Name, aged.Bundle, aged.Trust, 8)
	found := 0
	for _, s := range evidencetest.Sounds() {
		switch s.Name {
		case "signer, origin and the log's key changed, the newest policy pinned", // the older ones are passed over
			"signatures made before signer, origin and the log's key changed, the newest policy pinned":
			found++
			bundle, trust, _, _ := s.Case(t)
			agreeOnChangedEvidence(t, p, s.Name, bundle, trust, 16)
		}
	}
	if found != 2 {
		t.Fatalf("%d bundles with older policies to change", found)
	}
}

// The package cryptography has ML-DSA since version 47, with an OpenSSL that has it.
func TestE2EIndependentVerifierCountsWitnessesWithMLDSA44(t *testing.T) {
	t.Parallel()
	for _, python := range []string{"/usr/bin/python3", "python3"} {
		out, err := verifyWithMLDSA44(t, python, "print('can:', bool(keys.mldsa44(bytes(1312))))")
		can := strings.Contains(out, "can: True\n")
		if (err == nil) != can || strings.Contains(out, "\nverified; no file was given\n") != can {
			t.Errorf("%s: %v:\n%s", python, err, out)
		}
	}
}

// Every value in every document is changed a little, and signed again where it
// is a policy: both readers must agree on what is still well-formed and valid.
func TestE2EIndependentReaderAgreesOnEveryChangedValue(t *testing.T) {
	t.Parallel()
	p := startPython(t)
	w := evidencetest.New(t, evidencetest.Options{Witnesses: 3, MLDSA44: true, Derived: true, Change: func(p *policy.Policy) {
		p.SLSAProperties, p.LinkKey = true, evidencetest.Ed25519Key(t, "link", "quorum").VerifierKey
		p.Archives = []policy.Archive{
			{
				Name: "trixie", Format: policy.IndexApt, Release: "trixie/updates", Components: []string{"main"},
				Keys: []string{strings.Repeat("A1", 20)}, URLs: []string{"https://deb.example.org/debian"}, Snapshots: "file:///srv/old",
				Buildinfo: "https://example.org/pool", BuiltIn: []string{"unstable"}, SnapshotKeys: []string{strings.Repeat("C3", 20)},
			},
			{Name: "core", Format: policy.IndexPacman, Release: "core", Keys: []string{strings.Repeat("B2", 20)}, URLs: []string{"http://example.org"}, With: []string{"trixie"}},
		}
		p.Suites[0].Archives, p.Suites[0].KeepPackages = []string{"core"}, 86400
		p.Suites[0].Recipes = []attest.Digest{attest.SHA256([]byte("build"))}
		p.Suites[0].MaxCheckpointAge, p.Suites[0].MaxDissent, p.Insecure = 600, 1, true
		p.Stolen = []policy.Stolen{{Key: evidencetest.Ed25519Key(t, "rebuilder", "gone").VerifierKey, Since: 17}}
		p.Witnesses.Keys[0].URL = "https://witness.example.org/log"
		p.Serial, p.Previous = 2, attest.SHA256([]byte("policy 1"))
	}})
	r := w.Release(t, 3) // one file for each derivation
	artifacts, err := r.Artifacts.Encode()
	testkit.Check(t, err)
	trust := encodeTrust(t, evidence.Trust{Policy: w.Envelope, Witnesses: evidencetest.WitnessesOf(evidencetest.WitnessKey(t, "mine"), w.Witnesses[0])})
	agreed, both := 0, 0
	for _, c := range []struct {
		what string
		data []byte
		read func(data []byte) error
	}{
		{"policy", w.Envelope.Payload, func(data []byte) error { _, err := policy.Parse(data); return err }},
		{"trust", trust, func(data []byte) error { _, err := evidence.ParseTrust(data); return err }},
		{"request", r.Request.Payload, func(data []byte) error { _, err := attest.ParseRequest(data); return err }},
		{"opening", r.Opening.Payload, func(data []byte) error { _, err := attest.ParseOpening(data); return err }},
		{"rebuild", r.Votes[0].Payload, func(data []byte) error { _, err := attest.ParseRebuild(data); return err }},
		{"rebuild", r.Report(t, w.Rebuilders[0], attest.TimedOut).Payload, func(data []byte) error { _, err := attest.ParseRebuild(data); return err }},
		{"decision", r.Decision.Payload, func(data []byte) error { _, err := attest.ParseDecision(data); return err }},
		{"artifacts", artifacts, func(data []byte) error { _, err := attest.ParseArtifacts(data); return err }},
	} {
		for _, changed := range append(mutations(t, c.data, 1), c.data) {
			want, got := c.read(changed), p.ask(t, question{What: c.what, Data: changed})
			if (want == nil) != (got == nil) {
				t.Errorf("%s: %v, but independently %v:\n%s", c.what, want, got, changed)
			}
			both++
			if want == nil {
				agreed++
			}
		}
	}
	if agreed < 8 || both < 1000 {
		t.Errorf("%d of %d changed documents are well-formed: too few to compare", agreed, both)
	}
}

func TestE2EIndependentReaderAgreesOnEveryChangedValueOfAnIndex(t *testing.T) {
	t.Parallel()
	p := startPython(t)
	x := evidencetest.New(t, everyIndexMember(policy.IndexApt)).NewIndex()
	x.Decision.Previous = attest.Digest{1}
	x.Decision.Removed, x.Decision.Barred = []attest.Removed{{Package: attest.Key{1}}, {Package: attest.Key{2}}}, []attest.Key{{3}, {4}}
	x.Sign(t)
	bare := testkit.Must(policy.Parse(x.World.Envelope.Payload)) // before any signer or rebuilder has joined
	bare.Insecure = true
	bare.Signers = nil
	bare.Rebuilders = nil
	for i := range bare.Suites {
		s := &bare.Suites[i]
		s.Certificates = nil
		s.Rebuilders = nil
		s.Threshold = 1
		s.MaxDissent = 0
	}
	for _, c := range []struct {
		what string
		data []byte
		read func(data []byte) error
	}{
		{"policy", x.World.Envelope.Payload, func(data []byte) error { _, err := policy.Parse(data); return err }},
		{"policy", evidencetest.New(t, everyIndexMember(policy.IndexPacman)).Envelope.Payload, func(data []byte) error { _, err := policy.Parse(data); return err }},
		{"policy", testkit.Must(bare.Encode()), func(data []byte) error { _, err := policy.Parse(data); return err }},
		{"index request", x.SealedRequest.Payload, func(data []byte) error { _, err := attest.ParseIndexRequest(data); return err }},
		{"index decision", x.SealedDecision.Payload, func(data []byte) error { _, err := attest.ParseIndexDecision(data); return err }},
	} {
		agreed := 0
		for _, changed := range append(mutations(t, c.data, 1), c.data) {
			want, got := c.read(changed), p.ask(t, question{What: c.what, Data: changed})
			if (want == nil) != (got == nil) {
				t.Errorf("%s: %v, but independently %v:\n%s", c.what, want, got, changed)
			}
			if want == nil {
				agreed++
			}
		}
		if agreed < 2 {
			t.Errorf("%d changed documents of kind %s are well-formed: too few to compare", agreed, c.what)
		}
	}
	for _, pattern := range []string{"[]", "[^]", "[^^]", "[[]", "[]a]", "[-a]", "[a-]", "[a-b-c]", "[a", "a]", `a\`, `[\]]`, `[a\]`, "[*]", "**", "?[^a-z]"} {
		next := x.World.Policy
		next.Suites = slices.Clone(next.Suites)
		next.Suites[0].Indexes = slices.Clone(next.Suites[0].Indexes)
		next.Suites[0].Indexes[0].Unchecked = []string{pattern}
		_, want := next.Encode()
		quoted, err := attest.MarshalCanonical([]string{pattern})
		testkit.Check(t, err)
		own, err := attest.MarshalCanonical(x.World.Policy.Suites[0].Indexes[0].Unchecked)
		testkit.Check(t, err)
		got := p.ask(t, question{What: "policy", Data: bytes.Replace(x.World.Envelope.Payload, own, quoted, 1)})
		if (want == nil) != (got == nil) {
			t.Errorf("pattern %q: %v, but independently %v", pattern, want, got)
		}
	}
	agreeOnChangedIndexEvidence(t, p, x, 16) // the test of changed evidence tries more
}

func TestE2EIndependentVerifierReachesTheSameVerdicts(t *testing.T) {
	t.Parallel()
	p := startPython(t)
	for _, c := range evidencetest.Spoils() {
		_, spoiled, trust := c.Make(t) // TestSpoiledEvidenceIsRefusedWithTheReason says that Verify refuses it
		q := question{What: "evidence", Data: encode(t, spoiled), Trust: encodeTrust(t, trust)}
		if err := p.ask(t, q); err == nil {
			t.Errorf("%s: the independent verifier accepts", c.Name)
		}
	}
	for _, c := range evidencetest.Sounds() {
		b, trust, name, file := c.Case(t)
		q := question{What: "evidence", Data: encode(t, b), Trust: encodeTrust(t, trust), Name: name, File: file}
		if err := p.ask(t, q); err != nil {
			t.Errorf("%s: %v", c.Name, err)
		}
		q.File = append(bytes.Clone(file), 'x')
		if err := p.ask(t, q); err == nil {
			t.Errorf("%s: the independent verifier accepts another file", c.Name)
		}
		q.Name, q.File = "other.deb", file
		if err := p.ask(t, q); err == nil {
			t.Errorf("%s: the independent verifier accepts another name", c.Name)
		}
	}
}

func TestE2EIndependentVerifierRunsAsACommand(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	r := evidencetest.New(t, evidencetest.Options{Witnesses: 3, Approvals: true}).Release(t, 1)
	write := func(name string, data []byte) string {
		path := filepath.Join(dir, name)
		testkit.Check(t, os.WriteFile(path, data, 0o600))
		return path
	}
	trust := write("trust.json", append(encodeTrust(t, evidence.Trust{Policy: r.World.Envelope}), '\n'))
	laterPolicy, err := r.World.SealLater(t, r.World.Policy, evidencetest.LaterFormat()).Encode()
	testkit.Check(t, err)
	later := write("later.json", laterPolicy)
	bundle := write("bundle.json", encode(t, r.Bundle(t)))
	unsigned := write("unsigned.json", encode(t, r.UnsignedBundle(t)))
	file := write(r.Artifacts[0].Name, r.Files[0])
	image, tag := r.World.NewApprovedFile().Sign(t), r.World.NewApprovedTag().Sign(t)
	ofImage, ofTag := write("image.json", encodeApproved(t, image)), write("tag.json", encodeApproved(t, tag))
	imageFile, tagFile := write(evidencetest.ImageName, image.Content), write("tag", approvedReport(t, tag).Tag())
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"--trust", trust, bundle, file}, 0, "\nverified\n"},
		{[]string{"--trust", trust, bundle}, 0, "\nverified; no file was given\n"},
		{[]string{"--trust", trust, unsigned}, 0, "\nthe decision follows from its votes; nothing is signed, and no file verifies against it\n"},
		{[]string{"--trust", trust, unsigned, file}, 1, "is decided, but the bundle contains no signature over it"},
		{[]string{"--trust", trust, bundle, bundle}, 1, "not verified: bundle.json is not an artifact"},
		{[]string{"--trust", trust, bundle, bundle, "--name", r.Artifacts[0].Name}, 1, "has other bytes than were decided"},
		{[]string{"--trust", bundle, trust}, 1, "not verified: "},
		{[]string{"--trust", later, bundle}, 1, fmt.Sprintf("a reprosign that reads policy format %d, CHANGELOG.md says which", evidencetest.LaterFormat())},
		{[]string{"--trust", trust, ofImage, imageFile}, 1, "not verified: the file was approved by 2 of 3, not rebuilt; to accept that, pass --accept-approved"},
		{[]string{"--trust", trust, "--accept-approved", ofImage, imageFile}, 0, "\nverified: file image.iso in suite stable, approved by 2 of 3, not rebuilt"},
		{[]string{"--trust", trust, "--accept-approved", "--tag", "v1.2", ofTag, tagFile}, 0, "\nverified: tag v1.2 of "},
		{[]string{bundle}, 2, "usage: "},
		{[]string{"--trust", filepath.Join(dir, "absent"), bundle}, 2, "error: "},
	} {
		cmd := exec.CommandContext(t.Context(), pythonInterpreter(t), append([]string{filepath.Join(pythonExample, "verify.py")}, c.args...)...)
		cmd.Env = append(os.Environ(), "PYTHONDONTWRITEBYTECODE=1")
		out, _ := cmd.CombinedOutput()
		if got := cmd.ProcessState.ExitCode(); got != c.code || !strings.Contains("\n"+string(out), c.want) {
			t.Errorf("%q: exit status %d, want %d and %q:\n%s", c.args, got, c.code, c.want, out)
		}
	}
}
