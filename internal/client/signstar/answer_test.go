package signstar_test

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/client/signstar"
	"github.com/reprosign/reprosign/internal/client/signstar/signstartest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// scene is a request, and a dashboard that calls every file signed in the suite that it is asked for.
type scene struct {
	world       *evidencetest.World
	release     *evidencetest.Release
	file        []byte
	suite       string
	certificate []byte
	served      []byte // the dashboard's certificate
	bundle      *evidence.Bundle
	approved    *evidence.ApprovedBundle // if not nil, it is served in place of the bundle
	policies    []*attest.Envelope
	now         time.Time
	hangs       bool
	withdrawn   bool   // the dashboard says so, and still serves the evidence
	name        string // of the file in the request
	building    string // if not empty, no file is decided, and these releases are open, in JSON
}

// newScene has a suite in a rotation, and a second suite that shares the first certificate.
func newScene(t *testing.T) *scene {
	t.Helper()
	w := evidencetest.New(t, evidencetest.Options{Approvals: true, Change: func(p *policy.Policy) {
		p.Suites[0].Certificates[0].Shared = true
		second := p.Suites[0]
		second.Name, second.Certificates, second.Approvals = "testing", slices.Clone(second.Certificates[:1]), nil
		p.Suites[0].Certificates = append(p.Suites[0].Certificates, policy.Certificate{Fingerprint: evidencetest.Certify(t, "next").Fingerprint(), Use: policy.UseArtifacts})
		p.Suites = append(p.Suites, second)
	}})
	r := w.Release(t, 1)
	return &scene{
		world: w, release: r, file: r.Files[1], suite: evidencetest.Suite, certificate: w.Certificate.Armor(), bundle: r.Bundle(t),
		policies: []*attest.Envelope{w.Envelope}, now: evidencetest.Opened.Time(),
	}
}

func (s *scene) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case s.hangs:
		<-r.Context().Done()
	case strings.HasPrefix(r.URL.Path, "/certificates/"):
		_, _ = w.Write(s.served)
	case r.URL.Path == "/api/v1/policies":
		_ = json.MarshalWrite(w, map[string]any{"policies": s.policies})
	case strings.HasSuffix(r.URL.Path, "/evidence") && s.approved != nil:
		_, _ = w.Write(testkit.Must(s.approved.Encode()))
	case strings.HasSuffix(r.URL.Path, "/evidence"):
		_, _ = w.Write(testkit.Must(s.bundle.Encode()))
	case s.building != "" && r.URL.Query().Get("state") == "building" && r.URL.Query().Get("suite") == s.suite:
		fmt.Fprintf(w, `{"releases":[%s]}`, s.building)
	case s.building != "":
		fmt.Fprint(w, "{}")
	case s.withdrawn:
		fmt.Fprintf(w, `{"releases":[{"release":"%v","state":"withdrawn","reason":"withdrawn: it is broken"}]}`, s.release.ID)
	default:
		fmt.Fprintf(w, `{"releases":[{"release":"%v","state":"signed"}]}`, s.release.ID)
	}
}

func (s *scene) answer(t *testing.T) (signstar.Response, error) {
	t.Helper()
	server := httptest.NewServer(s)
	defer server.Close()
	dir := t.TempDir()
	service := signstar.Service{Dashboard: server.URL, Trust: filepath.Join(dir, "trust"), Suite: s.suite, Certificate: filepath.Join(dir, "key"), Timeout: time.Minute}
	if s.hangs {
		service.Timeout = time.Millisecond
	}
	for file, data := range map[string][]byte{service.Trust: testkit.Must(s.world.Envelope.Encode()), service.Certificate: s.certificate} {
		if err := os.WriteFile(file, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	response, _, err := service.Answer(t.Context(), testkit.Must(read(string(signstartest.Request(t, s.name, s.file)))), s.now)
	return response, err
}

// follow adds a second policy.
func (s *scene) follow(t *testing.T, change func(*policy.Policy)) {
	t.Helper()
	p := s.world.Policy
	p.Serial, p.Previous, p.Issued, p.Suites = p.Serial+1, s.world.Version.Digest, p.Issued+1, slices.Clone(p.Suites)
	change(&p)
	s.policies = append(s.policies, s.world.Seal(t, p))
}

func TestInARotationEachCertificateGivesItsOwnSignature(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	next, parts := evidencetest.Certify(t, "next"), s.release.Parts()
	parts.Certificates = append(parts.Certificates, next)
	for i, signature := range s.release.Sign(t, "next", next) {
		parts.Signatures = append(parts.Signatures, evidence.Signature{
			Artifact: s.release.Artifacts[i].Name, Certificate: next.Fingerprint(), Kind: attest.DetachedBinary, Signature: signature,
		})
	}
	s.bundle = testkit.Must(evidence.Build(parts))
	for _, c := range []*openpgp.Certificate{s.world.Certificate, next} {
		s.certificate = append([]byte("Text, as in an export.\n\n"), c.Armor()...)
		response, err := s.answer(t)
		if err == nil {
			_, err = openpgp.Verify(c, testkit.Must(openpgp.Dearmor([]byte(response.Signature))), bytes.NewReader(s.file))
		}
		if err != nil {
			t.Errorf("certificate %s: %v", c.Fingerprint(), err)
		}
	}
}

func TestNoSignatureIsHandedOutOnTheWordOfTheDashboard(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		kind, reason string
		change       func(*scene)
	}{
		{"not verified", "not about this file", func(s *scene) { s.file = []byte("another file") }},
		{"not verified", "about suite stable", func(s *scene) { s.suite = "testing" }},
		{"not verified", "vote", func(s *scene) { s.bundle.Votes = s.bundle.Votes[1:] }},
		{"not verified", "does not verify", func(s *scene) {
			signature := s.bundle.Signatures[1].Signature
			signature[len(signature)-1] ^= 1
		}},
		{"not verified", "policy 2", func(s *scene) {
			s.follow(t, func(p *policy.Policy) {
				p.Signers = slices.Clone(p.Signers)
				p.Signers[0].Key = evidencetest.P256Key(t, "next", p.Signers[0].Key.Name()).VerifierKey
			})
		}},
		{"not verified", "approv", func(s *scene) {
			x := s.world.NewApprovedFile().Sign(t)
			s.file, s.approved = x.Content, x.Bundle(t)
		}},
		{"not signed yet", "decided", func(s *scene) { s.bundle = s.release.UnsignedBundle(t) }},
		{"another key", "not by certificate", func(s *scene) { s.certificate = evidencetest.Certify(t, "next").Armor() }},
		{"service unavailable", "policy 2: certificate", func(s *scene) {
			s.certificate = evidencetest.Certify(t, "next").Armor()
			s.follow(t, func(p *policy.Policy) { p.Suites[0].Certificates = p.Suites[0].Certificates[:2] })
		}},
		{"service unavailable", "is revoked", func(s *scene) {
			next := evidencetest.Certify(t, "next")
			revocation := testkit.Must(openpgp.Revoke(next, evidencetest.Ed25519("openpgp next"), openpgp.Revocation{Created: s.now}))
			s.certificate = testkit.Must(testkit.Must(openpgp.ParsePublished(next.Armor())).Merge(revocation)).Armor()
		}},
		{"service unavailable", "is revoked", func(s *scene) {
			next := evidencetest.Certify(t, "next")
			s.certificate = next.Armor()
			s.served = testkit.Must(openpgp.Revoke(next, evidencetest.Ed25519("openpgp next"), openpgp.Revocation{Created: s.now}))
		}},
		{"service unavailable", "expired", func(s *scene) { s.now = s.now.AddDate(50, 0, 0) }},
		{"service unavailable", "nightly", func(s *scene) { s.suite = "nightly" }},
		{"service unavailable", "do not match the trust file", func(s *scene) { s.policies = []*attest.Envelope{evidencetest.New(t, evidencetest.Options{}).Envelope} }},
		{"service unavailable", "not reachable", func(s *scene) { s.hangs = true }},
	} {
		s := newScene(t)
		c.change(s)
		response, err := s.answer(t)
		if response.Signature != "" || err == nil || !strings.HasPrefix(err.Error(), c.kind+": ") || !strings.Contains(err.Error(), c.reason) {
			t.Errorf("error %v, expected %s: … %s", err, c.kind, c.reason)
		}
	}
}

func TestAWithdrawnFileIsRefusedThoughItsEvidenceVerifies(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.withdrawn = true
	response, err := s.answer(t)
	if response.Signature != "" || err == nil || !strings.HasPrefix(err.Error(), "withdrawn: ") || !strings.HasSuffix(err.Error(), "it is broken") {
		t.Errorf("error %v, expected a refusal with the reason of the withdrawal", err)
	}
}

func TestSplitPackagesAndEpochsWaitForTheirRelease(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.building = `{"source":"other","version":"2.3-1","state":"building"},{"source":"hello","version":"1:2.3-1","state":"building"}`
	for name, expected := range map[string]string{
		"hello_2.3-1_amd64.deb":                 "waiting for votes: judging by its version, the file may belong to hello 1:2.3-1",
		"libhello2_2.3-1_amd64.deb":             "waiting for votes: judging by its version, the file may belong to hello 1:2.3-1",
		"greeting-1:2.3-1-x86_64.pkg.tar.zst":   "waiting for votes: judging by its version, the file may belong to hello 1:2.3-1",
		"hello-docs-2:2.3-1-x86_64.pkg.tar.zst": "unknown file: no decision in the log",
		"hello_2.4-1_amd64.deb":                 "unknown file: no decision in the log",
		"":                                      "unknown file: no decision in the log",
	} {
		s.name = name
		if _, err := s.answer(t); err == nil || !strings.HasPrefix(err.Error(), expected) {
			t.Errorf("%q: error %v, expected %s", name, err, expected)
		}
	}
}
