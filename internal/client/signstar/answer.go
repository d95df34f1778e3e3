package signstar

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/monitor"
)

// DefaultTimeout is the default time limit for [Service.Answer]. Signstar's client gives up
// after 5 seconds.
const DefaultTimeout = 4 * time.Second

// Service answers requests of Signstar, Arch Linux's signing service, with signatures that
// reprosign has already made. Its fields are the configuration that the operator sets in
// the SSH forced command. A request cannot change them.
type Service struct {
	Dashboard string // URL
	Trust     string // path of the trust file
	Suite     string
	// Certificate is the path of the certificate as it is distributed to users. It is a
	// local file because a dashboard could withhold a revocation.
	Certificate string
	Timeout     time.Duration
}

// Answer returns the stored signature for a request, and the caveats of its evidence. The text of
// an error begins with the kind of refusal.
func (s Service) Answer(ctx context.Context, r Request, now time.Time) (_ Response, caveats []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	a := exchange{Request: r, suite: s.Suite}
	if err := a.open(ctx, s, now); err != nil {
		return Response{}, nil, fmt.Errorf("%s: %w", unavailable, err)
	}
	signature, caveats, err := a.findSignature(ctx)
	if _, refused := errors.AsType[*refusal](err); err != nil && !refused {
		err = fmt.Errorf("%s: %w", unavailable, err)
	}
	if err != nil {
		return Response{}, nil, err
	}
	return Response{Version: "1.0.0", Signature: string(openpgp.Armor(signature))}, caveats, nil
}

// exchange holds the state for answering one request.
type exchange struct {
	Request

	suite       string
	dashboard   query.Dashboard
	certificate *openpgp.Certificate
	trusts      []evidence.Trust // the trust file extended to the newest policy, and the file as it is
}

// open loads the certificate, the trust file and the dashboard's policies. It checks that
// the newest policy lets the certificate sign for the suite, and that the certificate is
// not revoked.
func (e *exchange) open(ctx context.Context, s Service, now time.Time) error {
	published, err := readCertificate(s.Certificate, now)
	if err != nil {
		return err
	}
	e.certificate = published.Certificate()
	trust, err := verify.ReadTrust(s.Trust)
	if err != nil {
		return err
	}
	if e.dashboard, err = query.OpenDashboard(s.Dashboard); err != nil {
		return err
	}
	if e.trusts, err = query.DownloadTrusts(ctx, e.dashboard, trust); err != nil {
		return err
	}
	chain, err := e.trusts[0].Chain()
	if err != nil {
		return err
	}
	suite, err := chain.Newest().Suite(s.Suite)
	if err == nil {
		err = suite.MaySign(e.certificate.Fingerprint())
	}
	if err != nil {
		return failure.Advise(fmt.Errorf("policy %d: %w", chain.Newest().Serial, err),
			"the operator must correct --suite or --certificate in the forced command, as after a rotation")
	}
	// The dashboard may know a revocation that the local file lacks. It does not know a
	// certificate that has signed nothing yet.
	served, err := e.dashboard.Certificate(ctx, e.certificate.Fingerprint())
	if err != nil && !errors.Is(err, monitor.ErrMissing) {
		return err
	}
	var revocations openpgp.Revocations
	revocations.Collect(served)
	return checkNotRevoked(published.WithRevocations(revocations))
}

func checkNotRevoked(p *openpgp.Published) error {
	if _, revoked := p.Revocation(); revoked {
		return failure.Advise(fmt.Errorf("certificate %s is revoked", p.Certificate().Fingerprint()), "the operator must name the next certificate in the forced command")
	}
	return nil
}

// readCertificate reads a certificate from file. It fails if the certificate is revoked, or
// has expired at the time now.
func readCertificate(file string, now time.Time) (*openpgp.Published, error) {
	data, err := userfile.ReadDecoded(file, openpgp.MaxPublishedFile)
	if err != nil {
		return nil, err
	}
	var revocations openpgp.Revocations
	revocations.Collect(data)
	// The files of reprosign trust export have human-readable text before the armor, which
	// is cut off here. Without armor, the index is -1 and nothing is cut.
	armorIndex := bytes.Index(data, []byte("\n-----BEGIN PGP PUBLIC KEY BLOCK-----"))
	if !bytes.HasPrefix(data, []byte("-----BEGIN")) && utf8.Valid(data) {
		data = data[armorIndex+1:]
	}
	published, err := openpgp.ParsePublished(data)
	if err != nil {
		return nil, failure.Advise(fmt.Errorf("%s: %w", file, err), "the operator must name a file with one certificate, such as keys/FINGERPRINT.txt of reprosign trust export")
	}
	c := published.Certificate()
	if err := checkNotRevoked(published.WithRevocations(revocations)); err != nil {
		return nil, err
	}
	if end, ends := c.Expires(); ends && !now.Before(end) {
		return nil, failure.Advise(fmt.Errorf("certificate %s expired at %v", c.Fingerprint(), attest.At(end)), "the operator must replace %s by the extended certificate", file)
	}
	return published, nil
}

// findSignature searches the suite's releases that contain the file, newest first, and
// returns the first verified signature. If there is none, it returns the error for the
// newest release. It stops early if the dashboard is unreachable.
func (e *exchange) findSignature(ctx context.Context) (signature []byte, caveats []string, err error) {
	releases, err := e.dashboard.ReleasesWith(ctx, e.SHA512, e.suite)
	if err != nil {
		return nil, nil, err
	}
	if len(releases) == 0 {
		return nil, nil, e.explainUndecided(ctx)
	}
	var errs []error
	for _, release := range releases {
		if release.State != bus.StateSigned {
			errs = append(errs, explainUnsigned(release))
			continue
		}
		signature, caveats, err := e.storedSignature(ctx, release)
		if err == nil || errors.Is(err, monitor.ErrUnreachable) {
			return signature, caveats, err
		}
		errs = append(errs, err)
	}
	return nil, nil, errs[0]
}

// storedSignature downloads the evidence of release and returns its signature over the
// requested file. It verifies the evidence and the signature, because the dashboard is not
// trusted.
func (e *exchange) storedSignature(ctx context.Context, release query.Listed) (signature []byte, caveats []string, err error) {
	data, err := e.dashboard.Evidence(ctx, release.Release)
	if errors.Is(err, monitor.ErrMissing) {
		return nil, nil, explainUnsigned(release)
	}
	if err != nil {
		return nil, nil, err
	}
	bundle, err := evidence.Parse(data)
	if err != nil {
		return nil, nil, notVerified(release, err)
	}
	var report *evidence.Report
	for _, trust := range e.trusts {
		if report, err = evidence.Verify(bundle, trust); err != nil {
			return nil, nil, notVerified(release, verify.Explain(err))
		}
	}
	if report.Request.Suite != e.suite {
		return nil, nil, notVerified(release, fmt.Errorf("it is about suite %s", report.Request.Suite))
	}
	// Find the artifact that matches the request's SHA-512 state. Derived values, such as
	// rpm headers, are listed as artifacts too, but are not files.
	fileIndex := slices.IndexFunc(bundle.Artifacts, func(f attest.Artifact) bool { return !attest.IsDerived(f.Name) && e.State.Check(f) == nil })
	if fileIndex < 0 {
		return nil, nil, notVerified(release, errors.New("it is not about this file"))
	}
	signatureIndex := slices.IndexFunc(bundle.Signatures, func(s evidence.Signature) bool {
		return s.Artifact == bundle.Artifacts[fileIndex].Name && s.Certificate == e.certificate.Fingerprint()
	})
	switch {
	case signatureIndex < 0 && report.Unsigned():
		return nil, nil, explainUnsigned(release)
	case signatureIndex < 0:
		return nil, nil, failure.Advise(refusef(otherKey, "%s was signed, but not by certificate %s", releaseTitle(release), e.certificate.Fingerprint()),
			"a new key signs only later releases; use the account of the earlier key, or submit a new version")
	}
	signature = bundle.Signatures[signatureIndex].Signature
	if _, err := openpgp.VerifyState(e.certificate, signature, e.State); err != nil {
		return nil, nil, notVerified(release, err)
	}
	return signature, report.Caveats(), nil
}
