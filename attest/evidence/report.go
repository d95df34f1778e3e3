package evidence

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/pure/level"
	"github.com/reprosign/reprosign/internal/pure/outputname"
)

// ErrUnsigned says that a bundle holds no signature over a decided file: the
// release is not signed, or was not when the bundle was made.
var ErrUnsigned = errors.New("the bundle contains no signature")

// Report is what a verified bundle says. Only [Verify] makes one.
type Report struct {
	Steps    []Step // what was checked, in order
	Release  attest.Digest
	Request  attest.Request
	Policy   *policy.Version // that the release was opened and decided under
	Pinned   *policy.Version // the trust file's policy, which may be Policy, or earlier or later
	Decision attest.Decision
	Verdict  policy.Verdict
	Origin   string // of the log
	LogIndex int64  // of the decision
	TreeSize int64  // of the tree in which its inclusion was shown

	// Operators are those whose counted votes are for the decided files, without votes by keys that
	// the pinned policy declares stolen at the decision's entry.
	Operators []string

	OpeningLeaf []byte // the opening's entry, as the log holds it

	Seen      policy.Seen            // when the witnesses saw opening and decision; zero if there are none
	Witnesses []translog.Cosignature // who saw the decision, as many as must, in the order of their times

	// Unwitnessed says that the log's operator, alone or with one other operator, could
	// have made log and times: there are no witnesses, or too few independent ones.
	Unwitnessed bool
	// Insecure says that the release's policy, the pinned one, or one on the way from the
	// pinned one to a later one is marked insecure.
	Insecure bool
	// TooLate says why the decision does not hold by the witnesses' time: nobody may
	// rely on it. Only [Reevaluate] returns such a report; it wraps [policy.ErrTooLate].
	TooLate error

	decision   attest.Digest
	set        attest.Artifacts
	claim      *attest.Claim
	signing    []string // fingerprints, in the policy's order
	signatures []signature

	decidedBefore []string // names of the files that an earlier decision in the evidence is about
}

// Step is one check that passed, in plain words.
type Step struct {
	What   string
	Detail string
}

// signature is a signature whose claims fit the evidence; only the file is missing.
type signature struct {
	Signature

	certificate *openpgp.Certificate // nil for Authenticode, which is verified already
	holder      string
	created     attest.Time
	reused      bool
}

// File is what the evidence says about one file.
type File struct {
	Artifact   attest.Artifact
	Signatures []FileSignature // at least one
}

// FileSignature is a signature that was verified over the file.
type FileSignature struct {
	Certificate string // fingerprint of the signing key
	UserID      string // of the certificate
	Created     time.Time
	Reused      bool // made on an earlier decision about the same bytes
}

// Unsigned reports whether nothing in the evidence is signed: it shows that the
// signer decided as it had to, and vouches for no file.
func (r *Report) Unsigned() bool { return len(r.signatures) == 0 }

// Caveats returns, in plain words, what a reader must know before relying on
// the report. They are to be shown wherever the verdict is.
func (r *Report) Caveats() []string {
	var c []string
	if r.Unsigned() {
		c = append(c, "unsigned: nothing in this evidence is signed, and it vouches for no file; the release may be withdrawn, may have come too late, or may be signed later")
	}
	c = append(c, witnessCaveats(r.Unwitnessed, r.Witnesses, r.Policy, r.Pinned)...)
	if r.Insecure {
		c = append(c, insecureCaveat(level.OfSuite(&r.Policy.Policy, r.Request.Suite, lacksWitnesses(r.Unwitnessed, r.Policy)), r.Policy, r.Pinned))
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

// notBlindCaveats returns the caveat about files that a rebuilder could have voted for without building them, if there
// are any. The decision only repeats what the publisher says, so an earlier decision overrules it.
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

// filesAndIndexes is the caveat about a certificate that signs both.
const filesAndIndexes = "one key for files and indexes: clients cannot tell from the key whether a signature is for a file or for an index, " +
	"and would accept a signed file as an index if the rebuilders voted for a file that has the format of an index"

// sharedCertificateCaveats returns the caveats about certificates that have other uses too.
func (r *Report) sharedCertificateCaveats() (c []string) {
	var otherSuites, indexes bool
	for _, s := range r.signatures {
		n, m := r.Policy.Uses(s.Certificate)
		otherSuites, indexes = otherSuites || n > 1, indexes || m > 0
	}
	if otherSuites {
		c = append(c, "shared certificate: it signs the files of other suites too, and clients cannot tell by the key whose rules a file has met")
	}
	if indexes {
		c = append(c, filesAndIndexes)
	}
	return c
}

// witnessCaveats returns the caveats about the log, whatever the evidence is for.
func witnessCaveats(unwitnessed bool, by []translog.Cosignature, own, pinned *policy.Version) []string {
	if !unwitnessed {
		return nil
	}
	caveat := "unwitnessed: those who cosigned the log may all be its own operator and one other"
	if len(by) == 0 {
		caveat = "unwitnessed: only the log's own key vouches for the log, and only the signer's clock for the time"
	}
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

// insecureCaveat returns the caveat of a report that is marked as insecure. l describes the report's
// own policy. The mark may also come from another policy on which the report depends.
//
// The caveat calls a protection missing only if the newer of the two policies lacks it, or else it
// says that it describes the past.
func insecureCaveat(l level.Level, own, pinned *policy.Version) string {
	switch {
	case own.Insecure && own.Serial < pinned.Serial:
		return fmt.Sprintf("%s%v; this describes policy %d of the evidence, not the newer policy %d of the trust file", level.Mark, l, own.Serial, pinned.Serial)
	case own.Insecure:
		return level.Mark + l.String()
	case !pinned.Insecure:
		return fmt.Sprintf("%sthe evidence depends on an earlier policy with this mark; its own policy %d does not have it", level.Mark, own.Serial)
	}
	which := fmt.Sprintf("%spolicy %d of the trust file has this mark, policy %d of the evidence does not", level.Mark, pinned.Serial, own.Serial)
	ofPinned := level.Lacks(&pinned.Policy, false)
	if pinned.Serial > own.Serial {
		return which + "; " + ofPinned.String()
	}
	return which + "; " + ofPinned.OfOldTrustFile(pinned.Serial)
}

// NamedByPublisher returns a caveat if nobody but the publisher says of which
// source and version some of the artifacts are, and an empty text otherwise. The
// back-ends debian and golang compare the source with the request, and every agent
// compares a package with it; a command may build what it likes. The back-end git compares
// the version with the tag, but a tree need not have a name. A package among its files shows
// that it has the requested one.
func NamedByPublisher(backend string, artifacts attest.Artifacts) string {
	artifacts = artifacts.Files()
	anonymous := slices.IndexFunc(artifacts, func(a attest.Artifact) bool { return !describesItself(a) })
	switch {
	case anonymous < 0, backend == "debian", backend == "golang":
		return ""
	case backend != attest.GitBackend:
		return fmt.Sprintf("named by the publisher: only the request says of which source and version %s is, the file itself does not", artifacts[anonymous].Name)
	case slices.ContainsFunc(artifacts, describesItself):
		return ""
	}
	return fmt.Sprintf("named by the publisher: this evidence does not show that the repository has the same project name as %s", outputname.Short(artifacts[anonymous].Name))
}

func describesItself(a attest.Artifact) bool {
	return slices.Contains([]string{"deb", "pkg.tar.zst", "rpm", "srpm", "wheel", "sdist"}, a.Kind)
}

// Covers reports why the evidence is not about an artifact whose name, size
// and digests the caller has found out. Its kind is not compared.
func (r *Report) Covers(a attest.Artifact) error {
	_, err := r.find(a)
	return err
}

// decidedName returns the name that the set has for a short name, or else that name.
func (r *Report) decidedName(name string) string {
	if _, ok := r.set.Find(name); ok {
		return name
	}
	for _, a := range r.set {
		if outputname.Short(a.Name) == name {
			return a.Name
		}
	}
	return name
}

func (r *Report) find(a attest.Artifact) (attest.Artifact, error) {
	a.Name = r.decidedName(a.Name)
	short := outputname.Short(a.Name)
	if decided, ok := r.set.Find(a.Name); ok && !attest.IsDerived(a.Name) && sameBytes(decided, a) {
		return decided, nil // also if the release has these bytes under another name too
	}
	for _, decided := range r.set.Files() {
		switch same := sameBytes(decided, a); {
		case same && a.Name == "":
			return decided, nil
		case same:
			return attest.Artifact{}, notVerified("file", fmt.Errorf("these bytes were decided under the name %q, not %q", outputname.Short(decided.Name), short))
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

// CheckFile reads a file once and reports what the evidence says about it. The
// name is the one under which the file would be installed, or the qualified one. Empty means that
// any name will do. Without a valid signature over the file there is an error
// that wraps [ErrNotVerified].
func (r *Report) CheckFile(name string, file io.Reader) (*File, error) {
	// The name is the caller's own; only the bytes are hashed.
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

// signaturesOver verifies all signatures over a member of the set, of which there must be one.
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
