package evidence

import (
	"crypto/sha512"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/format/artifactname"
)

// ErrUnsigned reports that a bundle has no signature over a decided file: the release is
// not signed, or was not yet signed when the bundle was built.
var ErrUnsigned = errors.New("the bundle contains no signature")

// Report is the result of verifying a [Bundle]. Only a report that a verification such as
// [Verify] returned is usable.
type Report struct {
	Steps    []Step // the checks that passed, in order
	Release  attest.Digest
	Request  attest.Request
	Policy   *policy.Version // policy under which the release was opened and decided
	Pinned   *policy.Version // policy that the verifier trusts; may be the same as Policy, older or newer
	Decision attest.Decision
	Verdict  policy.Verdict
	Origin   string // origin of the log
	LogIndex int64  // number of the decision's log entry
	TreeSize int64  // size of the tree that the inclusion proof is for

	// Operators lists the rebuilders' operators whose counted votes are for the decided
	// files. It ignores votes by keys that the pinned policy declares stolen at the
	// decision's entry.
	Operators []string

	OpeningLeaf []byte // log leaf of the opening, the coordinator's start of the release

	Seen      policy.Seen            // when the witnesses saw opening and decision; zero if there are none
	Witnesses []translog.Cosignature // a quorum of cosignatures on the decision's checkpoint, ordered by time

	// Unwitnessed is true if too few independent witnesses, or none, are required to cosign
	// the log. The log's operator, alone or with one other operator, could then have forged
	// the log and its times.
	Unwitnessed bool
	// Insecure is true if a policy that the evidence depends on is marked insecure: the
	// release's policy, the pinned policy, a policy that leads from the pinned one to a
	// later one, or the policy of an earlier decision if the verifier's chain has it.
	Insecure bool
	// TooLate is non-nil if the witnesses saw the decision too late, in which case nobody
	// may rely on it. It wraps [policy.ErrTooLate]. Only [Reevaluate] returns such a
	// report.
	TooLate error

	decision attest.Digest    // digest of Decision
	set      attest.Artifacts // the decided files and the values derived from them
	// claim describes the publisher's own build. It is nil if the publisher made none.
	claim      *attest.Claim
	signing    []string // fingerprints of the signing certificates, in the policy's order
	signatures []signature

	decidedBefore []string // names of the files that an earlier decision in the evidence is about
}

// Step describes one check that passed, in plain words.
type Step struct {
	What   string
	Detail string
}

// signature is a signature whose issuer and reference to a decision were checked against
// the evidence. An OpenPGP signature must still be verified over the file.
type signature struct {
	Signature

	certificate *openpgp.Certificate // nil for Authenticode, which is verified already
	// holder, created and reused become UserID, Created and Reused of a [FileSignature].
	holder  string
	created attest.Time
	reused  bool
}

// File is the result of [Report.CheckFile]: a decided file and its verified signatures.
type File struct {
	Artifact   attest.Artifact
	Signatures []FileSignature // at least one
}

// FileSignature is a signature that was verified over the file.
type FileSignature struct {
	Certificate string // fingerprint of the signing key
	UserID      string // first user ID of the certificate
	Created     time.Time
	Reused      bool // made for an earlier decision about the same bytes
}

// Unsigned reports whether the evidence contains no signatures. Such evidence shows that
// the signer decided correctly, but vouches for no file.
func (r *Report) Unsigned() bool { return len(r.signatures) == 0 }

// Caveats returns warnings in plain words that a user must read before relying on the
// report. Display them together with the verdict.
func (r *Report) Caveats() []string {
	var c []string
	if r.Unsigned() {
		c = append(c, "unsigned: nothing in this evidence is signed, and it vouches for no file; the release may be withdrawn, may have come too late, or may be signed later")
	}
	c = append(c, witnessCaveats(r.Unwitnessed, r.Witnesses, r.Policy, r.Pinned)...)
	if r.Insecure {
		c = append(c, insecureCaveat(policy.LevelOfSuite(&r.Policy.Policy, r.Request.Suite, lacksWitnesses(r.Unwitnessed, r.Policy)), r.Policy, r.Pinned))
	}
	c = append(c, r.builtOnceCaveats()...)
	c = append(c, r.sharedCertificateCaveats()...)
	c = append(c, r.notBlindCaveats()...)
	if git := r.Git(); git != nil && git.ChosenBy == ChosenByPublisher {
		c = append(c, publisherChose)
	}
	if named := NamedByPublisher(r.Request.Recipe.Backend, r.set); named != "" {
		c = append(c, named)
	}
	return c
}

// notBlindCaveats returns the caveat about votes that were not blind: the digests were
// already public, so a rebuilder could have voted without building. It returns nil if the
// evidence shows no such files. The decision's Blind flag only repeats the publisher's
// assertion, so an earlier decision about a file overrides it.
func (r *Report) notBlindCaveats() []string {
	const copied = "not blind: an earlier decision made the digests of %s public, so the votes for them could have been copied"
	switch {
	case !r.Decision.Blind:
		return []string{"not blind: the artifacts were public before the votes, which could have been copied"}
	case len(r.decidedBefore) == 0:
		return nil
	case len(r.decidedBefore) == len(r.set.Files()):
		return []string{fmt.Sprintf(copied, "all files")}
	}
	return []string{fmt.Sprintf(copied, strings.Join(r.decidedBefore, ", "))}
}

// filesAndIndexes is the caveat about a certificate that signs both files and indexes.
const filesAndIndexes = "one key for files and indexes: clients cannot tell from the key whether a signature is for a file or for an index, " +
	"and would accept a signed file as an index if the rebuilders voted for a file that has the format of an index"

// sharedCertificateCaveats returns the caveats about signing certificates that also sign
// for other suites or for indexes.
func (r *Report) sharedCertificateCaveats() (c []string) {
	var otherSuites, indexes bool
	for _, s := range r.signatures {
		suiteCount, indexCount := r.Policy.Uses(s.Certificate)
		otherSuites, indexes = otherSuites || suiteCount > 1, indexes || indexCount > 0
	}
	if otherSuites {
		c = append(c, "shared certificate: it signs the files of other suites too, and clients cannot tell by the key whose rules a file has met")
	}
	if indexes {
		c = append(c, filesAndIndexes)
	}
	return c
}

// witnessCaveats returns the caveat about missing or dependent witnesses, for any kind of
// evidence. It returns nil unless unwitnessed is true. cosignatures are those on the
// decision, own is the decision's policy, and pinned is the one that the verifier trusts.
func witnessCaveats(unwitnessed bool, cosignatures []translog.Cosignature, own, pinned *policy.Version) []string {
	if !unwitnessed {
		return nil
	}
	caveat := "unwitnessed: those who cosigned the log may all be its own operator and one other"
	if len(cosignatures) == 0 {
		caveat = "unwitnessed: only the log's own key vouches for the log, and only the signer's clock for the time"
	}
	// The witnesses of a policy that is newer than the pinned one do not count. Tell the
	// user how to make them count.
	if own.Serial > pinned.Serial && own.Witnessed() {
		caveat += fmt.Sprintf("; policy %d of the evidence has independent witnesses, but they count only if the trust file names them", own.Serial)
	}
	return []string{caveat}
}

// lacksWitnesses reports whether the report's own policy is a reason why the report is unwitnessed.
// If only the trust file is the reason, the policy must not be blamed.
func lacksWitnesses(unwitnessed bool, own *policy.Version) bool {
	return unwitnessed && !own.Witnessed()
}

// insecureCaveat returns the caveat for a report that is marked insecure. own is the
// decision's policy, and l describes the protections that it lacks. The mark may also come
// from pinned, or from another policy on which the report depends.
//
// If the caveat lists protections that only the older of own and pinned lacks, it states
// that it describes that older policy.
func insecureCaveat(l policy.Level, own, pinned *policy.Version) string {
	switch {
	case own.Insecure && own.Serial < pinned.Serial:
		return fmt.Sprintf("%s%v; this describes policy %d of the evidence, not the newer policy %d of the trust file", policy.LevelMark, l, own.Serial, pinned.Serial)
	case own.Insecure:
		return policy.LevelMark + l.String()
	case !pinned.Insecure:
		return fmt.Sprintf("%sthe evidence depends on an earlier policy with this mark; its own policy %d does not have it", policy.LevelMark, own.Serial)
	}
	// The pinned policy has the mark and the own policy does not, so describe what the
	// pinned policy lacks.
	which := fmt.Sprintf("%spolicy %d of the trust file has this mark, policy %d of the evidence does not", policy.LevelMark, pinned.Serial, own.Serial)
	ofPinned := policy.LevelLacks(&pinned.Policy, false)
	if pinned.Serial > own.Serial {
		return which + "; " + ofPinned.String()
	}
	return which + "; " + ofPinned.OfOldTrustFile(pinned.Serial)
}

// NamedByPublisher returns a caveat if only the publisher vouches for the source name and
// version of some artifact, and "" otherwise.
//
// Rebuilders compare the metadata of every package with the request, so only other files
// are in question. The back-ends debian and golang also compare the source with the
// request, whereas a command may build anything. The back-end git compares the version with
// the tag, but a Git tree need not contain a project name. There the name counts as
// confirmed if any of the files is a package.
func NamedByPublisher(backend string, artifacts attest.Artifacts) string {
	artifacts = artifacts.Files()
	firstNonPackage := slices.IndexFunc(artifacts, func(a attest.Artifact) bool { return !describesItself(a) })
	switch {
	case firstNonPackage < 0, backend == "debian", backend == "golang":
		return ""
	case backend != attest.GitBackend:
		return fmt.Sprintf("named by the publisher: only the request says of which source and version %s is, the file itself does not", artifacts[firstNonPackage].Name)
	case slices.ContainsFunc(artifacts, describesItself):
		return ""
	}
	return fmt.Sprintf("named by the publisher: this evidence does not show that the repository has the same project name as %s", artifactname.Short(artifacts[firstNonPackage].Name))
}

// describesItself reports whether a is a kind of package that contains its own name and
// version.
func describesItself(a attest.Artifact) bool {
	return slices.Contains([]string{"deb", "pkg.tar.zst", "rpm", "srpm", "wheel", "sdist"}, a.Kind)
}

// Covers returns an error unless the decision lists a file with the name, size and digests
// of a. The name may be a short name, an empty name matches any name, and a.Kind is
// ignored. Covers checks no signature.
func (r *Report) Covers(a attest.Artifact) error {
	_, err := r.find(a)
	return err
}

// decidedName resolves a short name such as SHA256SUMS to the qualified name in the decided
// set, such as hello@1.2@amd64@SHA256SUMS. It returns name unchanged if the set has that
// name, or has no match.
func (r *Report) decidedName(name string) string {
	if _, ok := r.set.Find(name); ok {
		return name
	}
	for _, a := range r.set {
		if artifactname.Short(a.Name) == name {
			return a.Name
		}
	}
	return name
}

// find returns the decided file that has the bytes and the name of a. a.Name may be a short
// name, or "" to match any name. Errors wrap [ErrNotVerified].
func (r *Report) find(a attest.Artifact) (attest.Artifact, error) {
	a.Name = r.decidedName(a.Name)
	short := artifactname.Short(a.Name)
	if decided, ok := r.set.Find(a.Name); ok && !attest.IsDerived(a.Name) && sameBytes(decided, a) {
		return decided, nil // even if the release also has these bytes under another name
	}
	// No file has both this name and these bytes. Without a name, the bytes are enough.
	// Otherwise the loop only selects the error.
	for _, decided := range r.set.Files() {
		switch same := sameBytes(decided, a); {
		case same && a.Name == "":
			return decided, nil
		case same:
			return attest.Artifact{}, notVerified("file", fmt.Errorf("these bytes were decided under the name %q, not %q", artifactname.Short(decided.Name), short))
		case a.Name == decided.Name:
			return attest.Artifact{}, notVerified("file", fmt.Errorf(
				"%q has %d bytes with SHA-256 %s; the decision has %d bytes with SHA-256 %s", short, a.Size, a.SHA256, decided.Size, decided.SHA256))
		}
	}
	return attest.Artifact{}, notVerified("file", errors.New("it is not an artifact of this release"))
}

func sameBytes(a, b attest.Artifact) bool {
	return a.Size == b.Size && a.SHA256 == b.SHA256 && a.SHA512 == b.SHA512
}

// CheckFile checks that file is one of the decided files, and verifies the signatures over
// it. It reads file once. name is the name under which the file would be installed, or its
// name in the decision, or "" to accept any name. If the file was not decided, or its
// signatures are missing or invalid, the error wraps [ErrNotVerified].
func (r *Report) CheckFile(name string, file io.Reader) (*File, error) {
	// Hash under a placeholder name, because name may be empty or not a valid artifact
	// name.
	found, state, err := attest.HashArtifact(file, "file", "file")
	if err != nil {
		return nil, err
	}
	found.Name = name
	f := &File{}
	if f.Artifact, err = r.find(found); err != nil {
		return nil, err
	}
	verified, err := r.signaturesOver(f.Artifact.Name, state)
	if err != nil {
		return nil, err
	}
	for _, s := range verified {
		f.Signatures = append(f.Signatures, s.FileSignature)
	}
	return f, nil
}

// signaturesOver returns the signatures over the named artifact. It verifies the OpenPGP
// signatures against state, the artifact's unfinished SHA-512 hash; Authenticode signatures
// are verified already. If there is no signature, the error wraps [ErrUnsigned].
func (r *Report) signaturesOver(name string, state attest.State) (verified []EmbeddedSignature, err error) {
	for _, s := range r.signatures {
		if s.Artifact != name {
			continue
		}
		if s.Kind != attest.Authenticode {
			if _, err := openpgp.VerifyState(s.certificate, s.Signature.Signature, state); err != nil {
				return nil, notVerified("signature", err)
			}
		}
		about := FileSignature{Certificate: s.Certificate, UserID: s.holder, Created: s.created.Time(), Reused: s.reused}
		verified = append(verified, EmbeddedSignature{about, s.Signature.Signature})
	}
	if verified == nil {
		return nil, notVerified("signature", fmt.Errorf("%q is decided, but %w over it", name, ErrUnsigned))
	}
	return verified, nil
}

// Reproduced reports whether two builds agree on the named file: the builds of two of
// [Report].Operators, or one operator's build and the publisher's claim (the digests of its
// own build) for this file. name must be spelled as in the decision. A decided file that is
// not reproduced rests on a single build.
func (r *Report) Reproduced(name string) bool {
	_, decided := r.set.Find(name)
	return decided && policy.Reproduced(len(r.Operators), r.claim, name)
}

// builtOnceCaveats returns the caveat about the files that are not reproduced, if there are any.
func (r *Report) builtOnceCaveats() []string {
	var names []string
	for _, a := range r.set.Files() {
		if !r.Reproduced(a.Name) {
			names = append(names, artifactname.Short(a.Name))
		}
	}
	if names == nil {
		return nil
	}
	operator := strings.Join(r.Operators, ", ")
	if r.claim == nil {
		return []string{fmt.Sprintf("%s: only operator %s built this release, and the publisher claimed no build of its own", policy.BuiltOnce, operator)}
	}
	return []string{fmt.Sprintf("%s: only operator %s built %s; the publisher's claim covers only the other files", policy.BuiltOnce, operator, strings.Join(names, ", "))}
}

// Reproduced reports whether the evidence shows that two builds agree on every covered
// package, that is, every package of the index that has its own decision in the log. The
// evidence of an index has no votes, and a package may have been decided under any earlier
// policy. So all these policies must be known, and each must have required a second build
// in the suites that count for the index.
func (r *IndexReport) Reproduced() bool { return r.notReproduced == "" }

// whyNotReproduced returns the reason why [IndexReport.Reproduced] must be false, or "" if
// there is none.
func (v *indexVerifier) whyNotReproduced() string {
	// A package may have been decided in the index's own suite or in one that the policy
	// lists under Also, and under any policy up to the decision's own.
	suites := append([]string{v.suite.Name}, v.rules.Also...)
	for _, p := range slices.Backward(v.chain.Since(0)) {
		if p.Serial > v.own.Serial {
			continue
		}
		for _, s := range p.Suites {
			if slices.Contains(suites, s.Name) && !policy.ReproducedBySuite(s.Threshold, s.ConfirmedBuilds) {
				return fmt.Sprintf("policy %d accepts a single build in suite %s", p.Serial, s.Name)
			}
		}
	}
	if !knowsAllBefore(v.chain, v.own) {
		return "the trust file lacks earlier policies, which may have accepted a single build"
	}
	return ""
}

// knowsAllBefore reports whether chain has every predecessor of p, back to the first
// policy. It follows the digests, because serials can have gaps: after a restore from a
// backup, the next serial is a date.
func knowsAllBefore(chain *policy.Chain, p *policy.Version) bool {
	for !p.Previous.IsZero() {
		previous, known := chain.ByDigest(p.Previous)
		if !known {
			return false
		}
		p = previous
	}
	return true
}

// coveredAs returns the words that describe the covered packages of an index in messages.
func coveredAs(isReproduced bool) string {
	if isReproduced {
		return "reproduced"
	}
	return "built by a rebuilder"
}

// Chooser identifies the party that chose the commit from which a Git release is built.
type Chooser string

// The choosers. Their values appear in machine-readable output.
const (
	ChosenByTagKey    Chooser = "tag-key"   // a maintainer whose key the policy names had to sign the tag
	ChosenByPublisher Chooser = "publisher" // the policy names no keys for the source
)

// Git describes the origin of a release from a Git tag, for verdicts and web pages.
type Git struct {
	attest.GitSource

	ChosenBy Chooser  `json:"chosenBy,omitzero"` // empty if the policy or its suite is not known
	TagKeys  []string `json:"tagKeys,omitzero"`  // descriptions of the keys, one of which must have signed the tag
}

// GitOf describes the Git origin of the request r under p, the policy of its release. p may
// be nil if that policy is not known. GitOf returns nil if r is for another back-end.
func GitOf(p *policy.Policy, r attest.Request) *Git {
	source, ok := r.Recipe.Git()
	if !ok {
		return nil
	}
	g := &Git{GitSource: source}
	if p == nil {
		return g
	}
	suite, err := p.Suite(r.Suite)
	if err != nil {
		return g
	}
	g.ChosenBy = ChosenByPublisher
	for _, key := range suite.TagKeys(r.Source) {
		g.ChosenBy, g.TagKeys = ChosenByTagKey, append(g.TagKeys, key.String())
	}
	return g
}

// Git describes a release from a Git tag. It is nil for other releases.
func (r *Report) Git() *Git { return GitOf(&r.Policy.Policy, r.Request) }

// publisherChose is the caveat about a release whose tag needed no signature.
const publisherChose = "the publisher chose the commit: the policy names no keys for the tags of this source, so nothing shows that the project released it"

// describeChecks returns a sentence that separates the facts which the rebuilders verified
// from those which only the publisher asserts.
func (g *Git) describeChecks() string {
	built := "commit " + g.Commit
	if g.Subdirectory != "" {
		built = "the subdirectory " + g.Subdirectory + " of " + built
	}
	if g.Image != "" {
		built += " in the image " + g.Image
	}
	if g.ChosenBy != ChosenByTagKey {
		return fmt.Sprintf("the rebuilders built %s; the publisher says that it is tag %s of %s", built, g.Tag, g.Repository)
	}
	return fmt.Sprintf("the rebuilders built %s, and checked that its tag %s is signed by %s; the publisher says that it is from %s",
		built, g.Tag, strings.Join(g.TagKeys, " or "), g.Repository)
}

// ErrNotDerived reports that the rebuilders did not vote on the requested derived value of
// a file, so the release has no signature to embed in that file. A derived value is the
// part or digest of a file that an embedded signature covers, such as an rpm header; see
// [attest.Derivation].
var ErrNotDerived = errors.New("the rebuilders did not vote on this derived value")

// Embedded holds the verified signatures that belong inside a file: an EFI program or an
// rpm package.
type Embedded struct {
	File       attest.Artifact     // as it was built, without a signature
	Signatures []EmbeddedSignature // at least one, in the policy's order of certificates
}

// EmbeddedSignature is a signature that was verified over a derived value. For Authenticode, UserID
// is the subject of the certificate, and Created is the time of the decision.
type EmbeddedSignature struct {
	FileSignature

	Data []byte // PKCS #7 in DER, or a binary OpenPGP packet
}

// CheckDerived is like [Report.CheckFile], but checks value, which the caller has derived
// with d from a signed or unsigned file. file is the name of that file, or "" to accept any
// name. Errors about the evidence wrap [ErrNotVerified], and may wrap [ErrNotDerived] or
// [ErrUnsigned].
func (r *Report) CheckDerived(file string, d attest.Derivation, value io.Reader) (*Embedded, error) {
	// "file" is a placeholder, because file may be empty.
	found, state, err := d.Hash(value, "file")
	if err != nil {
		return nil, err
	}
	decided, err := r.findDerived(r.decidedName(file), found)
	if err != nil {
		return nil, notVerified("file", err)
	}
	e := &Embedded{}
	// The caller's name may be empty or short, so take the file's name from the decision.
	file, _ = attest.SplitDerived(decided.Name)
	e.File, _ = r.set.Find(file)
	if e.Signatures, err = r.signaturesOver(decided.Name, state); err != nil {
		return nil, err
	}
	slices.SortFunc(e.Signatures, func(a, b EmbeddedSignature) int {
		return slices.Index(r.signing, a.Certificate) - slices.Index(r.signing, b.Certificate)
	})
	return e, nil
}

// findDerived returns the decided derived value that has the bytes of found and belongs to
// the named file, or to any file if file is "". If there is none, the error describes the
// closest mismatch.
func (r *Report) findDerived(file string, found attest.Artifact) (attest.Artifact, error) {
	d := found.Derivation()
	ofKind := func(a attest.Artifact) bool { return a.Derivation() == d }
	same := func(a attest.Artifact) bool { return ofKind(a) && sameBytes(a, found) }
	named, hasValue := r.set.Find(d.NameFor(file))
	_, hasFile := r.set.Find(file)
	// named is the value that was decided for this file, and sameAt is the position of
	// any decided value with the same bytes.
	switch sameAt := slices.IndexFunc(r.set, same); {
	case same(named):
		return named, nil
	case sameAt >= 0 && file == "":
		return r.set[sameAt], nil
	case sameAt >= 0:
		decidedFile, _ := attest.SplitDerived(r.set[sameAt].Name)
		return attest.Artifact{}, fmt.Errorf("these bytes were decided under the name %q, not %q", artifactname.Short(decidedFile), artifactname.Short(file))
	case hasValue:
		return attest.Artifact{}, fmt.Errorf("%q is not the file that was decided under this name: its derived value %s differs", artifactname.Short(file), d)
	case hasFile, file == "" && !slices.ContainsFunc(r.set, ofKind):
		// The named file was decided without this derived value, or no file is named and
		// the release has no value of this kind.
		return attest.Artifact{}, fmt.Errorf("%s: %w", d, ErrNotDerived)
	}
	return attest.Artifact{}, errors.New("it is not an artifact of this release")
}

// openAuthenticode verifies a signature for Secure Boot. It needs no file, because the signature
// contains its certificate and the digest that the rebuilders voted on.
func (v *verifier) openAuthenticode(s Signature, a attest.Artifact) (signature, error) {
	if err := v.suite.MaySign(s.Certificate); err != nil {
		return signature{}, err
	}
	parsed, err := authenticode.Open(s.Signature)
	if err != nil {
		return signature{}, err
	}
	if by := parsed.Certificate.Fingerprint(); by != s.Certificate {
		return signature{}, fmt.Errorf("it is by certificate %s, listed under %s", by, s.Certificate)
	}
	// The artifact a describes the 32 bytes of the Authenticode digest, so hash these bytes
	// to compare them.
	digest := parsed.Digest[:]
	if !sameBytes(a, attest.Artifact{Size: int64(len(digest)), SHA256: attest.SHA256(digest), SHA512: sha512.Sum512(digest)}) {
		return signature{}, errors.New("it is over another Authenticode digest than the rebuilders voted on")
	}
	d := v.findNamedDecision(a, func(d *decided) bool { return parsed.Description == Reference(d.origin, d.digest) })
	if d == nil {
		return signature{}, fmt.Errorf("the signature's description names no decision in this bundle about the artifact; the description is %q", parsed.Description)
	}
	return signature{Signature: s, holder: parsed.Certificate.Subject(), created: d.Decided, reused: d != &v.decided}, nil
}
