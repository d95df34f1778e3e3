package signingkey

import (
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/words"
)

// ListSigned prints the files, indexes and tags that the key of the certificate in file has
// signed, according to the signer's copy of the log. Each line has the time of the
// decision, the suite, the SHA-256 and the name. For a revoked key, it also prints whether
// the log has the revocation.
func (y Ceremony) ListSigned(file string) error {
	fingerprint, err := Fingerprint(file)
	if err != nil {
		return err
	}
	if err := y.listSigned(fingerprint); err != nil {
		return err
	}
	if c, err := Read(file); err == nil { // A certificate for Secure Boot has no revocation.
		y.reportRevocationStatus(c.With(Revocations(y.Keys, y.State)))
	}
	return nil
}

func (y Ceremony) listSigned(fingerprint string) error {
	if y.State == "" {
		return errors.New("listing what the key signed: the signer's state was not found; run this on the signer's machine, or name its settings with --config")
	}
	// A decision precedes its signatures. With two passes, only this key's decisions stay in memory.
	l := listing{Ceremony: y, certificate: fingerprint, suites: map[attest.Digest]string{}}
	err := y.Facts(l.collect)
	if err == nil {
		err = y.Facts(l.print)
	}
	if err != nil {
		return fmt.Errorf("listing what the key signed: %w", err)
	}
	total := words.Count(l.files, "file") + " and " + words.Count(l.indexes, "index file")
	if l.approved > 0 {
		total += ", and made " + words.Count(l.approved, "signature") + " by approval"
	}
	y.notef("By the signer's copy of the log, key %s signed %s.", l.certificate, total)
	return nil
}

// listing is the state of the two passes over the log that list the signatures of one
// certificate.
type listing struct {
	Ceremony

	// certificate is the fingerprint whose signatures are listed.
	certificate string
	// suites has two uses. The first pass adds a key, with an empty value, for each thing
	// that the certificate has signed: a release ID, or the digest of a decision about an
	// index or an approval. The second pass sets the value of each release ID to its suite.
	suites map[attest.Digest]string
	// These count the printed lines of each kind.
	files, indexes, approved int
}

// collect is the first pass. It adds to l.suites each release and decision for which the
// certificate has signed.
func (l *listing) collect(f translog.Fact) error {
	switch {
	case f.Signatures != nil && f.Signatures.Certificate == l.certificate:
		l.suites[f.Signatures.Release] = ""
	case f.Kind == translog.KindIndexSigned && f.Index != nil:
		signed, err := attest.ParseIndexSigned(f.Index.Payload)
		if err != nil {
			return err
		}
		if signed.Certificate == l.certificate {
			l.suites[signed.Decision] = ""
		}
	case f.Kind == translog.KindApprovedSigned && f.Approved != nil:
		signed, err := attest.ParseApprovedSigned(f.Approved.Payload)
		if err != nil {
			return err
		}
		if signed.Certificate == l.certificate {
			l.suites[signed.Decision] = ""
		}
	}
	return nil
}

// print is the second pass. It prints the decisions that collect has found, and skips
// invalid entries. A release begins with its opening, a statement whose digest is the
// release ID. The opening precedes the decision in the log, and provides the suite.
func (l *listing) print(f translog.Fact) error {
	_, signed := l.suites[f.Statement]
	switch {
	case f.Problem != "":
	case signed && f.Opening != nil:
		l.suites[f.Statement] = f.Opening.Suite
	case signed && f.Index != nil:
		d, err := attest.ParseIndexDecision(f.Index.Payload)
		if err != nil {
			return err
		}
		l.indexes++
		fmt.Fprintf(l.Out, "%v  %s  %v  index %s\n", d.Decided, d.Suite, d.File.SHA256, d.Index)
	case signed && f.Approved != nil:
		d, err := attest.ParseApprovedDecision(f.Approved.Payload)
		if err != nil {
			return err
		}
		l.approved++
		a := d.Approved()
		fmt.Fprintf(l.Out, "%v  %s  %v  approved %s\n", d.Decided, a.Suite, a.SHA256, words.Plain(a.Subject()))
	// A release has a suite in l.suites only if the certificate has signed for it.
	case f.Decision != nil && l.suites[f.Decision.Release] != "":
		l.printFiles(f.Decision)
	}
	return nil
}

// printFiles prints the files of d that this kind of key signs, either directly or through
// a value derived from the file, such as an rpm header. Each is printed once.
func (l *listing) printFiles(d *translog.DecisionFact) {
	signed := map[string]bool{}
	for _, a := range d.Artifacts {
		if file, _ := attest.SplitDerived(a.Name); attest.SignatureKindOf(l.certificate).Signs(a.Name) {
			signed[file] = true
		}
	}
	for _, a := range d.Artifacts {
		if signed[a.Name] {
			l.files++
			fmt.Fprintf(l.Out, "%v  %s  %v  %s\n", d.Decided, l.suites[d.Release], a.SHA256, words.Plain(a.Name))
		}
	}
}
