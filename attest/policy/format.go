package policy

import (
	"errors"
	"fmt"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/savedtext"
)

// laterFormats has one function for each policy format after the first. A policy's format
// number tells older programs that they cannot read it. laterFormats[i] reports whether a
// policy uses a feature that format i+2 introduced: a new JSON member, or a new value of an
// existing member.
//
// When you add such a feature, add a format here, in docs/reference/policy.md and in the
// table of CHANGELOG.md. If the newest format has not been released yet, extend that format
// instead.
var laterFormats = []func(*Policy) bool{
	// 2: indexes of a suite, and the certificates that sign them; witnesses' keys of type
	// ML-DSA-44; SLSA's properties in decisions; archives for build environments; the link key.
	func(p *Policy) bool {
		return p.usesIndexes() || p.usesMLDSA() || p.SLSAProperties || p.usesArchives() || !p.LinkKey.IsZero()
	},
	// 3: the name and the architecture that tie a file to an index; shared certificates for artifacts;
	// two certificates for an index; stolen keys; addresses of witnesses; tag rules and images;
	// recorded builds and more keys of an archive; approvers, rules for approvals and their certificates;
	// relations, rpm headers and Secure Boot.
	func(p *Policy) bool {
		return p.usesIndexIdentity() || p.sharesArtifacts() || p.usesSeveralIndexCertificates() || p.Stolen != nil || p.usesWitnessURLs() || p.usesGit() ||
			p.extendsArchives() || p.usesApprovals() || p.usesDerivations()
	},
	// 4: suites that release only signed tags; monitors; no signers or no rebuilders; the interval between checkpoints.
	func(p *Policy) bool {
		return slices.ContainsFunc(p.Suites, func(s Suite) bool { return s.SignedTagsOnly }) || p.incomplete() || p.Monitors != nil || p.CheckpointInterval != 0
	},
	// 5: a settle time that counts from the quorum; indexes that keep exempted files; exemptions by name; confirmed builds.
	func(p *Policy) bool {
		return slices.ContainsFunc(p.Suites, func(s Suite) bool { return s.SettleFromQuorum }) || p.keepsExempted() || p.usesExemptNames() ||
			p.usesConfirmedBuilds()
	},
	// 6: an index for dnf and zypper.
	(*Policy).usesRPMIndex,
}

// KnownFormat returns the newest format of policies that this program reads.
func KnownFormat() uint64 { return 1 + uint64(len(laterFormats)) }

// Format returns the lowest format that a program must know to read the policy.
func (p *Policy) Format() uint64 {
	for i := len(laterFormats) - 1; i >= 0; i-- {
		if laterFormats[i](p) {
			return uint64(i) + 2
		}
	}
	return 1
}

// signedPolicy is the JSON form of a policy that admins sign. It adds the format number,
// which is computed from the policy's content rather than written by hand.
type signedPolicy struct {
	Policy

	Format uint64 `json:"format,omitzero"` // absent for 1
}

// signed returns p in the form that admins sign. Format 1 is left implicit.
func (p Policy) signed() signedPolicy {
	s := signedPolicy{Policy: p}
	if f := p.Format(); f > 1 {
		s.Format = f
	}
	return s
}

// Head holds the members that have the same form in every policy format. It lets a program
// identify a policy that it cannot parse in full.
type Head struct {
	Format   uint64        `json:"format"` // 1 if the policy has no format member
	Previous attest.Digest `json:"previous"`
	Serial   uint64        `json:"serial"`
}

// ReadHead parses the [Head] of a policy's payload and ignores all other members. It
// rejects a payload larger than [attest.MaxPayload], and verifies no signature.
func ReadHead(payload []byte) (Head, error) {
	var h Head
	if len(payload) > attest.MaxPayload {
		return h, fmt.Errorf("head of a policy: %w", malformed("%d bytes, at most %d allowed", len(payload), attest.MaxPayload))
	}
	if err := json.Unmarshal(payload, &h); err != nil {
		return Head{}, fmt.Errorf("head of a policy: %w", malformed("%s", attest.CleanReason(savedtext.PlainJSONError(err).Error())))
	}
	if h.Serial < 1 || h.Serial > maxSerial || h.Format > maxSerial {
		return Head{}, fmt.Errorf("head of a policy: %w", malformed("serial %d, format %d: 1 to %d allowed", h.Serial, h.Format, uint64(maxSerial)))
	}
	h.Format = max(h.Format, 1)
	return h, nil
}

// ErrUnreadable indicates that this program cannot read a policy that the admins of the
// newest known policy signed, or that a known policy names as its predecessor. A newer
// policy may revoke keys that the known policies trust, so the caller must stop acting
// under the known policies. This package returns it as an [*UnreadableError].
var ErrUnreadable = errors.New("the admins signed a policy that this program cannot read")

// UnreadableError identifies a policy that this program cannot read. Its message tells the
// user what to install.
type UnreadableError struct {
	Head

	// Envelope is the signed policy, so that a newer version of the program can examine it.
	Envelope *attest.Envelope

	why string
}

// Error implements error.
func (u *UnreadableError) Error() string {
	return fmt.Sprintf("%v: policy %d %s", ErrUnreadable, u.Serial, u.why)
}

// Unwrap returns [ErrUnreadable].
func (u *UnreadableError) Unwrap() error { return ErrUnreadable }

// whyUnreadable returns a message that explains why this program cannot read a policy, and
// what to install. cause is the parser's error. It may be nil only if h names a later
// format than this program knows.
func whyUnreadable(payload []byte, h Head, cause error) string {
	known := KnownFormat()
	if h.Format > known {
		return fmt.Sprintf("is of format %d, this program reads formats up to %d; install a reprosign that reads policy format %d, CHANGELOG.md says which",
			h.Format, known, h.Format)
	}
	problem := attest.CleanReason(cause.Error())
	// Decode again, to name the unknown member if there is one.
	err := json.Unmarshal(payload, &signedPolicy{}, json.RejectUnknownMembers(true))
	unknown, ok := errors.AsType[*json.SemanticError](err)
	if ok && errors.Is(unknown, json.ErrUnknownName) {
		problem = fmt.Sprintf("this program does not know its member %q", clip(string(unknown.JSONPointer)))
	}
	return fmt.Sprintf("names no later format than %d, which this program reads, and yet %s; install a newer reprosign", h.Format, problem)
}
