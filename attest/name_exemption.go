package attest

import (
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest/canonical"
)

// NameExemptionType is the predicate type of a [NameExemption].
const NameExemptionType = specBase + "name-exemption/v1"

// MaxExemptNames is the largest number of packages in one [NameExemption].
const MaxExemptNames = 2048

// NameExemption lets the repository indexes of a suite list the named packages until a
// given time, although the log has no decision to sign their files. It applies to indexes
// whose policy enables exemptions by name. The publisher alone then chooses the bytes and
// dependencies of these packages.
//
// The exemption must be signed by as many admins as the policy in force at its log entry
// requires. If several exemptions name the same package, the newest applies; see
// [Period.Supersedes].
//
// Unlike an [ApprovalListing], it permits neither a downgrade nor the return of a file that
// another version has replaced.
type NameExemption struct {
	Period // Until is at most [MaxExemption] after At

	Log      string // origin of the log, so that no other installation accepts it
	Suite    string
	Packages []string // package names, sorted bytewise, 1 to [MaxExemptNames]
	Reason   string   // public explanation for human readers
}

// CheckPackageName returns an error unless s has 1 to [MaxText] letters, digits and
// characters of "@._+-", and begins with neither a hyphen nor a dot. The error wraps
// [ErrMalformed].
func CheckPackageName(s string) error {
	if s == "" || len(s) > MaxText {
		return malformed("package name %q has %d bytes, 1 to %d allowed", clip(s), len(s), MaxText)
	}
	if strings.ContainsAny(s, "*?[") {
		return malformed("%q is a pattern; give the exact name of each package", clip(s))
	}
	if strings.ContainsFunc(s, isInvalidInPackageName) || s[0] == '-' || s[0] == '.' {
		return malformed("%q is not a package name, which has only letters, digits and @._+- and begins with no hyphen or dot", clip(s))
	}
	return nil
}

func isInvalidInPackageName(r rune) bool {
	return !isAlphanumeric(r) && !strings.ContainsRune("@._+-", r)
}

// Check returns nil if the exemption is well-formed, else an error that wraps [ErrMalformed].
func (x NameExemption) Check() error {
	if err := x.check(); err != nil {
		return fmt.Errorf("exemption by name: %w", err)
	}
	return nil
}

func (x NameExemption) check() error {
	if !isOrigin(x.Log) {
		return malformed("log %q is not a host name", clip(x.Log))
	}
	if err := CheckName(x.Suite); err != nil {
		return fmt.Errorf("suite: %w", err)
	}
	if len(x.Packages) == 0 || len(x.Packages) > MaxExemptNames {
		return malformed("%d packages, 1 to %d allowed", len(x.Packages), MaxExemptNames)
	}
	for i, name := range x.Packages {
		if err := CheckPackageName(name); err != nil {
			return err
		}
		if i > 0 && x.Packages[i-1] >= name {
			return malformed("package %q is out of order, or named twice", name)
		}
	}
	if x.At.IsZero() || x.Reason == "" {
		return malformed("time or reason missing")
	}
	if !endsWithin(x.At, x.Until, MaxExemption) {
		return malformed("from %v until %v: an exemption must end, at most 90 days later", x.At, x.Until)
	}
	return checkReason(x.Reason)
}

// Encode returns the exemption in canonical JSON: the payload of its envelope. It fails if [NameExemption.Check] does.
func (x NameExemption) Encode() ([]byte, error) {
	if err := x.Check(); err != nil {
		return nil, err
	}
	return writeStatement(x.walk)
}

// walk reads or writes x as an in-toto statement in canonical JSON.
func (x *NameExemption) walk(w *canonical.Walk) {
	walkTime(w, beginStatement+`{"at":`, &x.At)
	canonical.Word(w, `,"log":`, &x.Log)
	canonical.List(w, `,"packages":`, &x.Packages, func(name *string) { canonical.Word(w, "", name) })
	canonical.Word(w, `,"reason":`, &x.Reason)
	canonical.Word(w, `,"suite":`, &x.Suite)
	walkTime(w, `,"until":`, &x.Until)
	// in-toto requires a subject with a digest. The digest is computed from the names, so
	// parsing only compares it.
	list := SHA256([]byte(strings.Join(x.Packages, "\n") + "\n"))
	w.Text(`},"predicateType":"` + NameExemptionType + oneSubject + `"` + list.String() + `"},"name":"packages"}]}`)
}

// Seal signs the exemption as the first admin. Others add their signatures with [Envelope.AddSignature].
func (x NameExemption) Seal(key SigningKey) (*Envelope, error) {
	return sealStatement("exemption by name", key.Name(), key, x.Encode)
}

// ParseNameExemption reads a payload and verifies no signature; [OpenNameExemption] does both.
func ParseNameExemption(payload []byte) (NameExemption, error) {
	return parseStatement[NameExemption]("exemption by name", payload)
}

// OpenNameExemption parses the exemption in e and verifies the admins' signatures as
// [OpenApproval] does.
func OpenNameExemption(e *Envelope, admins []VerifierKey, threshold int) (NameExemption, error) {
	return openByAdmins("exemption by name", e, ParseNameExemption, admins, threshold)
}
