package harness

import (
	"context"
	"crypto/sha512"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
)

// Repository is an installation whose suite has a repository index.
type Repository struct {
	*Installation

	IndexDevice      *Device
	IndexCertificate *openpgp.Certificate
}

// StartRepository is like [Start], and adds the apt index "main" with the given rule. It
// overwrites o.Also and o.Change.
func StartRepository(t *testing.T, rule attest.IndexRule, o Options) *Repository {
	t.Helper()
	certificate, device := AnotherCertificate(t)
	o.Also = []signer.Certificate{certificate}
	o.Change = func(p *policy.Policy) { AddIndex(p, rule, certificate.Certificate) }
	return &Repository{Start(t, o), device, certificate.Certificate}
}

// AddIndex gives p's first suite the apt index "main", with the given rule and the
// certificate c.
func AddIndex(p *policy.Policy, rule attest.IndexRule, c *openpgp.Certificate) {
	suite := &p.Suites[0]
	suite.Indexes = []policy.Index{{Name: "main", Format: policy.IndexApt, Rule: rule, Publishers: []string{p.Publishers[0].Key.Name()}}}
	suite.Certificates = append(suite.Certificates, policy.Certificate{Fingerprint: c.Fingerprint(), Use: policy.UseIndex, Index: "main"})
	slices.SortFunc(suite.Certificates, func(a, b policy.Certificate) int { return strings.Compare(a.Fingerprint, b.Fingerprint) })
}

// PackageNamed returns a fake package with the given name and version 1.0.
func PackageNamed(name string) evidencetest.Package {
	return evidencetest.Package{Name: name, Version: "1.0", Content: "content of " + name}
}

// Index holds the texts of an apt index: the Release file, and the Packages list that it
// names.
type Index struct{ Release, List string }

// RepositoryFile returns the digest and size under which a file is uploaded.
func RepositoryFile(content string) bus.RepositoryFile {
	return bus.RepositoryFile{SHA256: attest.SHA256([]byte(content)), Size: int64(len(content))}
}

// Submission returns the publisher's request to sign an index.
func (a *Repository) Submission(t *testing.T, x Index) bus.IndexSubmission {
	t.Helper()
	sealed, err := attest.IndexRequest{
		Publisher: a.Publisher.Name(), Suite: evidencetest.Suite, Index: "main",
		File: attest.IndexFile{SHA256: attest.SHA256([]byte(x.Release)), SHA512: sha512.Sum512([]byte(x.Release)), Size: int64(len(x.Release))},
	}.Seal(a.Publisher)
	testkit.Check(t, err)
	return bus.IndexSubmission{Request: sealed, Files: []bus.RepositoryFile{RepositoryFile(x.Release), RepositoryFile(x.List)}}
}

// SubmitIndex submits a request without uploading its files.
func (a *Repository) SubmitIndex(t *testing.T, q bus.IndexSubmission) *bus.IndexSubmitted {
	t.Helper()
	return a.Ask(t, bus.SubmitRequest{Index: &q}).Index
}

// Upload sends the contents in files to the coordinator, each as a single piece.
func (a *Repository) Upload(t *testing.T, files ...string) {
	t.Helper()
	for _, f := range files {
		piece := &bus.Piece{PieceOf: bus.PieceOf{File: RepositoryFile(f)}, Data: []byte(f)}
		a.Ask(t, bus.SubmitRequest{Piece: piece})
	}
}

// RequestIndex uploads the files of x, requests its signature, and returns the digest of
// the request.
func (a *Repository) RequestIndex(t *testing.T, x Index) attest.Digest {
	t.Helper()
	a.Upload(t, x.Release, x.List)
	r := a.SubmitIndex(t, a.Submission(t, x))
	if r.Missing != nil {
		// The coordinator may just have dropped a file that only an ended request named.
		// A publisher then uploads the file again.
		a.Upload(t, x.Release, x.List)
		r = a.SubmitIndex(t, a.Submission(t, x))
	}
	if r.Missing != nil {
		t.Fatalf("%v is missing", r.Missing)
	}
	return r.Request
}

// AwaitIndex waits until request has ended, and fails the test unless it ended in state.
func (a *Repository) AwaitIndex(t *testing.T, request attest.Digest, state string) bus.IndexStatus {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	s, err := a.PublisherConn.AwaitIndex(ctx, request)
	if err != nil || s.State != state {
		t.Fatalf("index is %s (%s), %v; want %s", s.State, s.Reason, err, state)
	}
	return s
}

// WantSigned checks that s has two valid signatures over x.Release, the cleartext one and
// the detached one, and that the index's evidence verifies.
func (a *Repository) WantSigned(t *testing.T, x Index, s bus.IndexStatus) {
	t.Helper()
	if len(s.Signatures) != 2 || s.LogIndex == nil {
		t.Fatalf("%d signatures, want two and the decision's place in the log", len(s.Signatures))
	}
	if _, err := openpgp.VerifyText(a.IndexCertificate, s.Signatures[0].Signature, []byte(x.Release)); err != nil {
		t.Error(err)
	}
	if _, err := openpgp.Verify(a.IndexCertificate, s.Signatures[1].Signature, strings.NewReader(x.Release)); err != nil {
		t.Error(err)
	}
	r, err := a.PublisherConn.Status(t.Context(), bus.StatusRequest{Index: s.Request, Evidence: true})
	testkit.Check(t, err)
	bundle, err := evidence.ParseIndex(r.Evidence)
	testkit.Check(t, err)
	if _, err := evidence.VerifyIndex(bundle, evidence.Trust{Policy: a.Envelope}); err != nil {
		t.Error(err)
	}
}

// firstDate is the base of the dates in [WriteIndex]. It is computed once, so that their
// order does not depend on how long a test takes, and lies 1000 seconds back, so that later
// dates are still in the past.
var firstDate = attest.At(time.Now()) - 1000

// WriteIndex returns an index of packages. Its Date is a fixed base time plus after
// seconds.
func WriteIndex(after int, packages ...evidencetest.Package) Index {
	release, list := evidencetest.Repository(firstDate+attest.Time(after), packages...)
	return Index{release, list}
}

// AwaitReason waits until the reason of the index request contains reason. It fails the
// test if the request is not in the waiting state.
func (a *Repository) AwaitReason(t *testing.T, request attest.Digest, reason string) {
	t.Helper()
	testkit.Eventually(t, "an index that waits with "+reason, func() bool {
		r, err := a.PublisherConn.Status(t.Context(), bus.StatusRequest{Index: request, WaitSeconds: 1})
		if err != nil || r.Index.State != bus.IndexWaiting {
			t.Fatalf("%+v, %v", r.Index, err)
		}
		return strings.Contains(r.Index.Reason, reason)
	})
}
