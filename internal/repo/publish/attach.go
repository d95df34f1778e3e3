package publish

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/format/derive"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/format/rpmfile"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/release/download"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// scratchDirectory is a temporary directory for the signed copies of rpm packages, until
// they are added to the repository. It is created on first use.
type scratchDirectory struct{ path string }

// newSubdirectory creates an empty subdirectory. Each copy gets its own, so that it can
// have the file name from its decision.
func (s *scratchDirectory) newSubdirectory() (dir string, err error) {
	if s.path == "" {
		s.path, err = os.MkdirTemp("", "reprosign-publish-")
		if err != nil {
			return "", err
		}
	}
	return os.MkdirTemp(s.path, "")
}

func (s *scratchDirectory) remove() {
	if s.path != "" {
		_ = os.RemoveAll(s.path) // The repository has its own copies.
	}
}

// attacher holds the state of one call of [Edit.attachSignatures].
type attacher struct {
	*Edit

	signatures headerSignatures

	scratch     *scratchDirectory
	currentKeys []string                           // fingerprints of the certificates that sign files under the newest policy
	listed      map[attest.Digest]*repoindex.Entry // verified entries of the last signed index, by digest of the built file

	signedByOthers []string // the new files that another program has signed
	signedLong     []string // the new files whose signature old versions of rpm cannot read
	signedRetired  []string // the files that no current certificate has signed
}

// attachSignatures replaces the path of each rpm in e.packages with the file that clients
// will download. An rpm carries its signature inside, but rebuilders build it unsigned, and
// the signer's signature over its header comes with the release's evidence.
// attachSignatures embeds that signature in a copy in scratch, unless a suitable file
// exists already. The copy has the file name from the decision, and the signature of a
// current key if the release has one.
func (e *Edit) attachSignatures(ctx context.Context, scratch *scratchDirectory) error {
	progress := e.client.Progress
	defer progress.Idle()
	last, err := e.verifiedRPMs(ctx)
	if err != nil {
		return err
	}
	a := &attacher{
		Edit: e, signatures: headerSignatures{x: e.IndexState}, scratch: scratch,
		currentKeys: signindex.ArtifactCertificates(&e.client.Policy.Policy), listed: make(map[attest.Digest]*repoindex.Entry, len(last)),
	}
	for i := range last {
		a.listed[last[i].SHA256] = &last[i]
	}
	for i := range e.packages {
		progress.Count("reading packages", i, len(e.packages))
		p := &e.packages[i]
		if p.Path, p.isListed, err = a.prepare(ctx, p.given); err != nil {
			return fmt.Errorf("adding %s: %w", p.given, err)
		}
	}

	if len(a.signedByOthers) > 0 {
		progress.Hintf("another program has signed %s; unless you have imported that key, put it into rpm-keys.asc in the directory of "+
			"reprosign trust export, and export again (docs/guides/rpm.md#bring-along-your-packages)", signindex.AbbreviateList(a.signedByOthers))
	}
	if len(a.signedRetired) > 0 {
		progress.Warnf("%s: %v; to get a signature of the current key, submit the source again", signindex.AbbreviateList(a.signedRetired), signindex.ErrRetired)
	}
	if len(a.signedLong) > 0 {
		progress.Warnf("rpm before 4.17.1, such as on RHEL 8 and 9, cannot install %s, because an earlier version of reprosign "+
			"has decided on a long signature; release a new version", signindex.AbbreviateList(a.signedLong))
	}
	return nil
}

// verifiedRPMs returns the entries of the last signed index, which decide what file is added
// for a package. It returns none if that index fails verification, as it does once its
// publisher's key is declared stolen. Each package is then checked against its own evidence.
func (x *IndexState) verifiedRPMs(ctx context.Context) ([]repoindex.Entry, error) {
	last := x.cache.Last
	if last == nil || len(last.Packages) == 0 {
		return nil, nil
	}
	_, err := signindex.VerifySigned(ctx, x.client, last)
	if errors.Is(err, evidence.ErrNotVerified) {
		return nil, nil
	}
	return last.Packages, err
}

// prepare returns the path of the file to add to the repository for the package at
// givenPath. That is givenPath itself, a file that the repository already stores, or a new
// signed copy. isListed reports whether the last signed index has that file.
func (a *attacher) prepare(ctx context.Context, givenPath string) (ready string, isListed bool, _ error) {
	scanned, err := scanRPM(givenPath)
	if err != nil {
		return "", false, err
	}
	if ready, isListed := a.findListed(givenPath, scanned); isListed {
		return ready, true, nil
	}
	ready, err = a.prepareNew(ctx, givenPath, scanned)
	return ready, false, err
}

// prepareNew is like [attacher.prepare] for a package that the last signed index lacks.
func (a *attacher) prepareNew(ctx context.Context, givenPath string, scanned *rpmfile.Scanned) (string, error) {
	if err := a.checkDependencies(scanned); err != nil {
		return "", err
	}
	// Path.Certificate is set only if the signature has the form that reprosign makes.
	isSignedByOther := scanned.IsSigned && scanned.Path.Certificate == ""
	if isSignedByOther {
		a.signedByOthers = append(a.signedByOthers, givenPath)
		return givenPath, nil
	}
	signatures, err := a.awaitSignatures(ctx, givenPath, scanned)
	if err != nil {
		return "", err
	}
	if len(signatures) == 0 && scanned.IsSigned {
		return givenPath, nil // The signer reports why no decision covers the package.
	}
	if len(signatures) == 0 {
		return "", a.explainUnsigned(ctx, givenPath, scanned.Path.Built)
	}
	// Use the chosen signature. Prefer a file that the repository stores with that key,
	// then the given file if it has that key and the decided name, and otherwise write a
	// copy.
	chosen := a.choose(signatures)
	if !evidence.IsShort(chosen.Data) {
		a.signedLong = append(a.signedLong, chosen.fileName)
	}
	if stored, err := a.findStored(ctx, scanned.Path, chosen); err != nil || stored != "" {
		return stored, err
	}
	if chosen.Certificate == scanned.Path.Certificate && chosen.fileName == filepath.Base(givenPath) {
		return givenPath, nil
	}
	dir, err := a.scratch.newSubdirectory()
	if err != nil {
		return "", err
	}
	return writeSigned(givenPath, chosen, dir)
}

// scanRPM reads the rpm package at file. It fails if no index entry can be written for the
// package.
func scanRPM(file string) (*rpmfile.Scanned, error) {
	f, err := userfile.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	scanned, err := rpmfile.Scan(f)
	if err != nil {
		return nil, err
	}
	// Only the error matters, so any file name will do.
	_, err = scanned.LinesAs("any.rpm")
	return scanned, err
}

// findListed returns the local file that the last signed index lists for the scanned
// package, and true. It returns false if the package is not listed, if its listed signature
// is by a key that the policy no longer has, or if no intact copy is at hand. This shortcut
// spares a job that passes all its packages every time from downloading their evidence.
func (a *attacher) findListed(givenPath string, scanned *rpmfile.Scanned) (string, bool) {
	e, isListed := a.listed[scanned.Path.Built]
	if !isListed {
		return "", false
	}
	repoPath, _ := pkgname.ParseRPMPath(e.File) // The index parser has rejected malformed paths.
	if repoPath.Certificate != "" && !slices.Contains(a.currentKeys, repoPath.Certificate) {
		return "", false
	}
	// The given file will do if it has the listed bytes. A file that reprosign has signed
	// must also have the listed name. Otherwise try the repository's own copy.
	if scanned.SHA256 == e.Served && (repoPath.Certificate == "" || filepath.Base(givenPath) == repoPath.FileName) {
		return givenPath, true
	}
	stored := filepath.Join(a.place.Dir, filepath.FromSlash(e.File))
	isIntact, _ := signindex.FileMatches(stored, bus.RepositoryFile{SHA256: e.Served, Size: e.Size}) // An unreadable file is not intact.
	return stored, isIntact
}

// findStored returns the file that the repository already stores for the package at
// repoPath, signed by the same key as chosen. It returns "" if there is none, or if the
// package is listed.
//
// The stored file must be reused because the bytes at a repository path must never change,
// and a release that was lost in a restore from backup gets different signatures when it is
// submitted again. The signer verifies the stored file's signature.
func (a *attacher) findStored(ctx context.Context, repoPath pkgname.RPMPath, chosen headerSignature) (string, error) {
	repoPath.Certificate = chosen.Certificate
	repoPath.FileName = chosen.fileName
	if _, isListed := a.listed[repoPath.Built]; isListed {
		return "", nil // The stored file is damaged, or has the signature of another key.
	}
	if err := a.site.Fetch(ctx, []string{repoPath.String()}); err != nil {
		return "", err
	}
	stored := filepath.Join(a.place.Dir, filepath.FromSlash(repoPath.String()))
	p, err := a.ReadPackage(stored)
	if err != nil || p.Entry.File != repoPath.String() {
		return "", nil //nolint:nilerr // The file is missing or damaged.
	}
	return stored, nil
}

// headerSignature is a verified signature over the header of a built package.
type headerSignature struct {
	evidence.EmbeddedSignature

	fileName string // the file name in the decision
}

// choose returns the signature by the certificate that comes first in the policy, because
// that is the key that clients are most likely to have. If no current certificate has
// signed, it returns the first signature and records the file in a.signedRetired.
func (a *attacher) choose(signatures []headerSignature) headerSignature {
	for _, fingerprint := range a.currentKeys {
		if i := slices.IndexFunc(signatures, func(s headerSignature) bool { return s.Certificate == fingerprint }); i >= 0 {
			return signatures[i]
		}
	}
	a.signedRetired = append(a.signedRetired, signatures[0].fileName)
	return signatures[0]
}

// awaitSignatures returns the header signatures for the package at file. If the package is
// unsigned and its release may still be signed, it waits until the deadline.
func (a *attacher) awaitSignatures(ctx context.Context, file string, scanned *rpmfile.Scanned) (found []headerSignature, err error) {
	err = a.client.Poll(ctx, func() (reason string, err error) {
		var isWaiting bool
		found, isWaiting, err = a.signatures.find(ctx, file, scanned.Path.Built)
		// An empty reason ends the poll. Go on only for an unsigned package whose signature
		// may still arrive.
		if err != nil || len(found) > 0 || scanned.IsSigned || !isWaiting {
			return "", err
		}
		return "the release of " + filepath.Base(file) + " is not signed yet", nil
	})
	return found, err
}

// headerSignatures looks up the signatures for the rpms of the index x.
type headerSignatures struct {
	x        *IndexState
	verified map[attest.Digest]*evidence.Report // by release ID
}

// find returns the header signatures for the package at file, from the releases
// in the suites whose packages the index accepts. built is the digest of the package as it
// was built. isWaiting is true if a release's evidence is not ready yet, or if there is no
// decision yet and the client awaits packages.
func (h *headerSignatures) find(ctx context.Context, file string, built attest.Digest) (found []headerSignature, isWaiting bool, _ error) {
	decisions, err := h.x.findDecisions(ctx, built)
	if err != nil {
		return nil, false, publisher.AdviseRetry(err)
	}
	isWaiting = len(decisions) == 0 && h.x.client.AwaitPackages
	for _, d := range decisions {
		isWaiting = isWaiting || d.Evidence == bus.EvidenceWaiting
		if d.Evidence != bus.EvidenceReady {
			continue
		}
		signatures, err := h.read(ctx, d.Release, file, built)
		// A stolen key invalidates a release's evidence, but another release of the same
		// file may still verify.
		if errors.Is(err, evidence.ErrNotVerified) && len(decisions) > 1 {
			continue
		}
		if err != nil {
			return nil, false, err
		}
		found = append(found, signatures...)
	}
	return found, isWaiting, nil
}

// read verifies the evidence of release, and returns its signatures over the
// header of the package at file.
func (h *headerSignatures) read(ctx context.Context, release attest.Digest, file string, built attest.Digest) ([]headerSignature, error) {
	report, err := h.verifyOnce(ctx, release, built)
	if err != nil {
		return nil, publisher.AdviseRetry(err)
	}
	files := report.Decision.Files()
	i := slices.IndexFunc(files, func(a attest.Agreed) bool { return a.SHA256 == built })
	if i < 0 || !derive.HasSignatureFor(report, files[i].Name) {
		return nil, nil
	}
	var signatures []headerSignature
	err = withRPM(file, func(p *rpmfile.Package) error {
		embedded, err := report.CheckDerived(files[i].Name, attest.DeriveRPMHeader, p.Header())
		if err != nil {
			return err
		}
		for _, s := range embedded.Signatures {
			signatures = append(signatures, headerSignature{s, artifactname.Short(files[i].Name)})
		}
		return nil
	})
	return signatures, err
}

// maxVerified is the maximum number of reports that [headerSignatures.verifyOnce] caches.
const maxVerified = 256

// verifyOnce is like [publisher.Client.VerifyReleaseOf], but caches the report, because a job usually
// adds several packages of each release.
func (h *headerSignatures) verifyOnce(ctx context.Context, release, file attest.Digest) (*evidence.Report, error) {
	if report := h.verified[release]; report != nil {
		return report, nil
	}
	report, _, err := h.x.client.VerifyReleaseOf(ctx, release, file)
	if err != nil {
		return nil, err
	}
	if h.verified == nil || len(h.verified) == maxVerified {
		h.verified = map[attest.Digest]*evidence.Report{}
	}
	h.verified[release] = report
	return report, nil
}

func withRPM(file string, use func(*rpmfile.Package) error) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	p, err := rpmfile.Read(f, info.Size())
	if err != nil {
		return err
	}
	return use(p)
}

// writeSigned copies the package at file into dir, with signature in place of any existing
// signature. It returns the path of the copy.
func writeSigned(file string, signature headerSignature, dir string) (string, error) {
	signed := filepath.Join(dir, signature.fileName)
	return signed, withRPM(file, func(p *rpmfile.Package) error {
		content, err := p.Resigned(signature.Data)
		if err != nil {
			return err
		}
		fill := func(to *os.File) error {
			_, err := io.Copy(to, content)
			return err
		}
		return durable.File{Path: signed, Fill: fill, Mode: userfile.Mode}.Write()
	})
}

// explainUnsigned returns the error, with advice, for an unsigned package for which no
// signature was found. Clients would refuse to install such a package. The error tells
// three causes apart: the package was withdrawn, its release has no header signature, or no
// signed release has it.
func (a *attacher) explainUnsigned(ctx context.Context, file string, built attest.Digest) error {
	const refusalFormat = "dnf and zypper install only signed packages, and %s; nothing was published"
	isWithdrawn, err := a.wasWithdrawn(ctx, built)
	if err != nil {
		return publisher.AdviseRetry(err)
	}
	if isWithdrawn {
		return failure.Advise(publisher.Refusedf("it was withdrawn; nothing was published"),
			"leave out the files of that release; `%s` shows the reason", a.client.Invocation.Here("status", file))
	}
	decisions, err := a.findDecisions(ctx, built)
	if err != nil {
		return publisher.AdviseRetry(err)
	}
	if len(decisions) > 0 && decisions[0].Evidence == bus.EvidenceReady {
		report, _, err := a.client.VerifyReleaseOf(ctx, decisions[0].Release, built)
		if err != nil {
			return err
		}
		return failure.Advise(publisher.Refusedf(refusalFormat, "its release has no signature over its header"), "%s", a.adviseHeaderSignature(report))
	}
	if err := query.WarnIfContradicted(ctx, a.client.Conn, built, file, a.client.Progress.Warnf); err != nil {
		return publisher.AdviseRetry(err)
	}
	err = publisher.Refusedf(refusalFormat, "no signed release of suite "+words.Or(a.CountedSuites())+" has this file")
	err = failure.Advise(err, "to offer a package that nobody has rebuilt, sign it with a key of your own (docs/guides/rpm.md#bring-along-your-packages)")
	return failure.Advise(err, "submit its source with --wait --out DIR, and publish the packages in DIR")
}

// wasWithdrawn reports whether a file was withdrawn, alone or with its release.
func (a *attacher) wasWithdrawn(ctx context.Context, built attest.Digest) (bool, error) {
	reply, err := a.client.Conn.Status(ctx, bus.StatusRequest{Artifact: built})
	switch {
	// The coordinator reports a conflict for a withdrawn file that is in no decided
	// release.
	case bus.KindOf(err) == bus.KindConflict:
		return true, nil
	case bus.KindOf(err) == bus.KindNotFound:
		return false, nil
	case err != nil:
		return false, err
	}
	return reply.Release != nil && reply.Release.State == bus.StateWithdrawn, nil
}

// adviseHeaderSignature returns advice on how the release of report can get rpm header
// signatures. It also consults the newest policy, because the admins have often enabled
// these signatures after the release, together with the index.
func (a *attacher) adviseHeaderSignature(report *evidence.Report) string {
	suite, err := a.client.Policy.Suite(report.Request.Suite)
	isEnabledNow := err == nil && suite.RPMHeaders
	if isEnabledNow && !derive.Allowed(report, attest.DeriveRPMHeader) {
		return "the suite did not sign rpm headers at that time, but does now; submit the source again, and repeat this command"
	}
	return export.SignatureAdvice(attest.DeriveRPMHeader, report)
}

// signAsListed embeds in the downloaded package the signature with which the entry e lists
// it, and returns the path of the signed file. It returns [download.ErrNoCopy] if no release has
// that signature. If e names no certificate of reprosign, it returns downloaded itself.
func (h *headerSignatures) signAsListed(ctx context.Context, e repoindex.Entry, downloaded string) (string, error) {
	repoPath, _ := pkgname.ParseRPMPath(e.File) // The index parser has rejected malformed paths.
	if repoPath.Certificate == "" {
		return downloaded, nil // The build itself has signed the package.
	}
	signatures, _, err := h.find(ctx, downloaded, e.SHA256)
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(signatures, func(s headerSignature) bool { return s.Certificate == repoPath.Certificate })
	if i < 0 {
		return "", failure.Mark(fmt.Errorf("no release has its signature by %s", repoPath.Certificate), download.ErrNoCopy)
	}
	signatures[i].fileName = "signed-" + path.Base(e.File)
	return writeSigned(downloaded, signatures[i], filepath.Dir(downloaded))
}

// checkDependencies refuses an rpm with a misspelled dependency, and warns of a doubtful
// dependency. It skips a file that the index already lists, and all files in a rollback,
// because a refusal would hold back a fix.
func (a *attacher) checkDependencies(scanned *rpmfile.Scanned) error {
	if _, isListed := a.listed[scanned.Path.Built]; isListed || a.change.IsRollback {
		return nil
	}
	warnings, err := repodir.CheckDependencies(&scanned.Package)
	for _, warning := range warnings {
		a.client.Progress.Warnf("%s", warning)
	}
	return err
}
