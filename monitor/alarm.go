package monitor

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
)

// Kind is the kind of an [Alarm].
type Kind string

// The kinds of alarms that a monitor raises about a log. Some report a condition, and stand
// until it no longer holds. The others report an event. An announcement reports an event
// that is no fault.
//
// The pinned policy is the policy that the monitor was configured to trust. A checkpoint is
// the log's signed size and root hash, which independent witnesses cosign. The device is
// the HSM that holds the signing keys.
const (
	// Fork: the log's key signed two different histories. The monitor never ends this
	// alarm.
	Fork Kind = "fork"
	// Shrunk: the log serves fewer entries than before. The alarm ends when it serves them
	// again.
	Shrunk Kind = "shrunk-log"
	// NextLog: the admins ended the log, and the next log lacks some of its entries. The
	// monitor follows the next log.
	NextLog Kind = "next-log"
	// Damaged: files of the log are missing or do not match the signed checkpoint. The
	// alarm ends when they match.
	Damaged Kind = "damaged-log"
	// Unsigned: the checkpoint lacks the log's signature. The alarm ends with a signed
	// checkpoint.
	Unsigned Kind = "unsigned-checkpoint"
	// Unwitnessed: fewer witnesses have cosigned the checkpoint than the trust file or the
	// policy requires. The alarm ends when enough have.
	Unwitnessed Kind = "unwitnessed-checkpoint"
	// Stale: the checkpoint is older than [Patience.Stale] allows. The alarm ends with a
	// checkpoint that is recent enough.
	Stale Kind = "stale-checkpoint"
	// Unreachable: the log has been unavailable, fully or in part, for
	// [Patience.Unreachable]. The alarm ends with a pass in which it is available.
	Unreachable Kind = "unreachable-log"
	// MissingBody: an envelope that an entry refers to is not served. Later entries are not
	// read until it is.
	MissingBody Kind = "missing-body"
	// OldPolicy: entries were logged under a policy that is older than the pinned policy,
	// and the log does not serve all policies that link the two. Reading stops at the first
	// such entry. Pinning a sufficiently old policy lets it continue.
	OldPolicy Kind = "old-policy"
	// OtherChain: a policy in the log contradicts the pinned policy. Later entries are not
	// read until another policy is pinned.
	OtherChain Kind = "other-chain"
	// PinMissing: the pinned policy is not in the log yet. The alarm ends when it is.
	PinMissing Kind = "pinned-policy-missing"
	// UnreadablePolicy: the admins signed a policy that this program cannot read. Later
	// entries are not read until the program is upgraded.
	UnreadablePolicy Kind = "unreadable-policy"
	// ForeignEntry: an entry violates the log's rules, and no more specific kind applies.
	ForeignEntry Kind = "foreign-entry"
	// LoneSignature: signatures were made without a decision in the log, for an invalid
	// decision, or by a certificate that was not allowed or not valid.
	LoneSignature Kind = "signature-without-decision"
	// SignedAfterStop: signatures were logged after something that they depend on was
	// withdrawn, revoked, removed from the policy or declared stolen, or after their
	// source's tag rule was tightened. They may have been made just before that, so this
	// does not count as a violation.
	SignedAfterStop Kind = "signed-after-stop"
	// LoneDecision: a decision about a release is invalid, or does not follow from its
	// votes.
	LoneDecision Kind = "decision-without-votes"
	// ForbiddenIndex: the numbers or dates in a decision about an index break the policy's rules.
	ForbiddenIndex Kind = "index-against-rules"
	// Approved: a file or a Git tag may be signed because people approved it; nobody
	// rebuilt it. This is an announcement.
	Approved Kind = "approved"
	// Unapproved: a decision by approval is invalid. For example, its policy does not allow
	// it, its tag name is already taken, or it is logged twice.
	Unapproved Kind = "decision-without-approval"
	// Repurposed: a policy lets a certificate sign by approval that had another use before, or the reverse.
	Repurposed Kind = "certificate-repurposed"
	// LateDecision: a decision was logged after its policy had ended. Earlier versions of
	// the coordinator could do that by accident, so it does not count as a violation.
	// Signers do not sign for such a decision.
	LateDecision Kind = "late-decision"
	// NameTwice: a file name was decided again, with other content or for another source.
	NameTwice Kind = "name-decided-twice"
	// MissingEvidence: the evidence of a logged decision is not served, lacks signatures
	// that are in the log, or, for an index or approval, does not verify. The alarm ends
	// when a later check of the evidence passes. The check is not retried once it has
	// raised another kind of alarm.
	MissingEvidence Kind = "missing-evidence"
	// Equivocation: a rebuilder's operator voted for two artifact sets in one release.
	Equivocation Kind = "equivocation"
	// Complaint: a rebuilder published proof that a decision omits one of its counted
	// statements, or a complaint that cannot be checked.
	Complaint Kind = "complaint"
	// UnjustifiedComplaint: the log has a rebuilder's complaint that the evidence does not
	// support. Coordinators must not accept such a complaint.
	UnjustifiedComplaint Kind = "unjustified-complaint"
	// NewPolicy: the admins put another policy into force. This is an announcement.
	NewPolicy Kind = "new-policy"
	// UnexpectedPolicy: a policy has a serial above [Watched.MaxSerial].
	UnexpectedPolicy Kind = "unexpected-policy"
	// TwoPolicies: the admins signed two policies with one serial.
	TwoPolicies Kind = "two-policies"
	// PolicyExpires: the newest policy expires soon, or has expired. The alarm ends with a
	// newer policy.
	PolicyExpires Kind = "policy-expires"
	// KeyExpires: a rebuilder's key or a certificate expires soon, or has expired. The
	// alarm ends when it is replaced or extended.
	KeyExpires Kind = "key-expires"
	// LooserIndex: a policy permits more for a repository index than the one before.
	LooserIndex Kind = "looser-index"
	// ExemptionEnds: an exemption, the admins' temporary permission for indexes to list
	// files without a decision, ends soon. The alarm ends when the exemption expires, or
	// when each of its files has a newer exemption or is withdrawn. It is not raised for an
	// exemption of single files if every index has the setting keep_exempted.
	ExemptionEnds Kind = "exemption-ends"
	// IndexDiffers: the packages of a published index differ from its decision, or may
	// not be listed.
	IndexDiffers Kind = "index-differs"
	// IndexUnknown: for too long, a published index has matched no decision or could not be
	// read completely. The alarm ends with an index that can be compared, or that is
	// skipped because a later decision has replaced it.
	IndexUnknown Kind = "index-unknown"
	// DeviceCount: a device counts more signatures than the log explains, or its count has
	// fallen further than a power loss explains.
	DeviceCount Kind = "hsm-count"
	// DeviceUnreachable: the device's signature count cannot be read. The alarm ends when
	// it can.
	DeviceUnreachable Kind = "hsm-count-unreachable"
	// DeviceUncounted: a certificate's key is in a device that does not count signatures.
	// This is an announcement.
	DeviceUncounted Kind = "hsm-without-count"
	// DeviceCountLost: the signer reports that a certificate, which had a signature count,
	// is now in a device that does not count.
	DeviceCountLost Kind = "hsm-count-lost"
	// DeviceRestored: the signer has recorded that its device was restored from a backup.
	// This is an announcement.
	DeviceRestored Kind = "hsm-restored"
	// RestoreUnfinished: a restore of the device is taking too long. The alarm ends when
	// the restore finishes.
	RestoreUnfinished Kind = "hsm-restore-unfinished"
)

// Breaks reports whether an alarm of this kind counts as a violation of the log's rules,
// which makes [Verify] fail.
func (k Kind) Breaks() bool {
	switch k {
	case Fork, Damaged, Unsigned, Unwitnessed, MissingBody, OldPolicy, OtherChain, ForeignEntry, LoneSignature, LoneDecision, Unapproved,
		ForbiddenIndex, NameTwice, MissingEvidence, TwoPolicies:
		return true
	default:
		return false
	}
}

// Announces reports whether the kind is only an announcement.
func (k Kind) Announces() bool {
	return k == NewPolicy || k == Approved || k == DeviceUncounted || k == DeviceRestored
}

// Next returns advice on what to do about an alarm of this kind.
func (k Kind) Next() string {
	switch k {
	case Fork:
		return "publish both checkpoints as proof, and do not trust the log until its operator has explained them"
	case Shrunk:
		return "ask the operator whether a stale copy of the log is served; if its database was restored, the log must be ended with reprosign log end"
	case NextLog:
		return "ask the admins whether they restored a backup; if so, they must repeat any withdrawals that were lost"
	case Damaged:
		return "read the log from its operator or another mirror; if it is damaged there too, report it to the operator"
	case Unsigned:
		return "check the address; if the log's key was changed, pin the policy that names the new key, but only after that policy is in force"
	case Unwitnessed:
		return "ask the operator and the witnesses; do not trust timestamps in the log until they cosign again"
	case Stale:
		return "ask the operator whether the coordinators and the witnesses are running"
	case Unreachable:
		return "check the address and the network, then ask the operator"
	case MissingBody:
		return "ask the operator to serve it; the signers stop at the same entry"
	case OldPolicy:
		return "pin the trust.json that reprosign trust export writes, or the first policy of the log"
	case OtherChain:
		return "pin a policy that is in this log; if the admins signed both, ask them why; use another state directory only for another installation"
	case PinMissing:
		return "ask the admins whether they have submitted it; if so, the log is held back or belongs to another installation"
	case UnreadablePolicy:
		return "upgrade reprosign; until then, entries after this policy are not checked"
	case ForeignEntry:
		return "ask the operator who else holds the opening or statement key, and replace it"
	case LoneSignature:
		return "assume that the signing key was used without a decision: stop the signer and check the HSM's audit log"
	case SignedAfterStop:
		return "do not use the files, and tell the admins that these signatures exist; unless they were made just before the stop, upgrade the signer or stop it"
	case LoneDecision:
		return "do not install its artifacts, stop the signer, and ask the admins to withdraw the release"
	case Approved:
		return "if it is unexpected, ask the approvers why, and ask an admin to withdraw it"
	case Unapproved:
		return "do not use the file or tag, stop the signer, and ask the admins to withdraw it"
	case Repurposed:
		return "remove the certificate from keyrings that must accept only reproduced files, and ask the admins to use a new key"
	case LateDecision:
		return "ask the operator whether an older coordinator logged it while the policy changed; if not, ask the admins to withdraw its files"
	case NameTwice:
		return "do not install the later file, and ask the admins to withdraw the release"
	case MissingEvidence:
		return "do not install its artifacts until the evidence is served and verifies"
	case Equivocation:
		return "ask the operator which build is correct; its vote does not count"
	case Complaint:
		return "ask the operators of coordinator and signer who lost the statement; reprosign evidence complaint checks it offline"
	case UnjustifiedComplaint:
		return "ask the operator of the coordinator why it accepted the complaint"
	case NewPolicy:
		return "compare its digest with what the admins announced"
	case UnexpectedPolicy:
		return "ask the admins; if the policy is intended, raise the setting max_serial"
	case TwoPolicies:
		return "sign nothing until the admins have explained both and signed a newer policy"
	case PolicyExpires:
		return "ask the admins to sign the next policy; nothing is signed under an expired policy"
	case KeyExpires:
		return "ask the admins to add a new key to the next policy"
	case LooserIndex:
		return "ask the admins whether this is intended; package managers do not show the change"
	case ExemptionEnds:
		return "rebuild or replace the packages, or ask the admins to renew the exemption; otherwise their new files are refused, and without keep_exempted the files already listed are refused too"
	case IndexDiffers, ForbiddenIndex:
		return "install nothing from the repository, and ask the operator of the signer why it accepted the index"
	case IndexUnknown:
		return "if a file is missing or damaged, repair the server's copy; " +
			"if the index is in no decision, check it with reprosign verify: a valid signature then means that somebody else has the key"
	case DeviceCount:
		return "treat the HSM's operator credential as stolen until its audit log explains the difference; for an OpenPGP card, ask who has used or replaced it"
	case DeviceUnreachable:
		return "check the signer's metrics listener, and its device with reprosign doctor"
	case DeviceUncounted:
		return "limit who can use the device, and watch the published indexes with the setting indexes"
	case DeviceCountLost:
		return "ask the operator whether the key was moved to another device; if not, treat the signer's machine as compromised"
	case DeviceRestored:
		return "ask the holders of the shares whether they agreed to it, and what became of the old device"
	case RestoreUnfinished:
		return "ask the operator to run reprosign hsm restore again, or to restart the signer if that has ended"
	}
	return "inspect the log"
}

// Alarm describes a problem or a noteworthy event in a log, for a person to read.
type Alarm struct {
	Kind Kind   `json:"kind"`
	Log  string `json:"log"` // the source from which the log was read
	// Cause identifies the alarm among those of its kind. It is used to avoid reporting the
	// same alarm twice.
	Cause   string        `json:"cause"`
	Release attest.Digest `json:"release,omitzero"`
	// Approval is the digest of the approval of a file or Git tag.
	Approval attest.Digest `json:"approval,omitzero"`
	Entry    *int64        `json:"entry,omitzero"` // index in the log
	What     string        `json:"what"`           // what happened
	Next     string        `json:"next"`           // what to do
	At       attest.Time   `json:"at"`
}

// String returns the alarm as one sentence.
func (a Alarm) String() string { return fmt.Sprintf("%s: %s; %s", a.Kind, a.What, a.Next) }

// alarm returns an alarm with a formatted description, which is cut at [attest.MaxReason]
// bytes. It leaves At and Log for the caller to set.
func alarm(kind Kind, cause, format string, args ...any) Alarm {
	return Alarm{Kind: kind, Cause: cause, What: attest.CleanReason(fmt.Sprintf(format, args...)), Next: kind.Next()}
}

// withEntry returns a copy of a that refers to the given log entry and release.
func (a Alarm) withEntry(entry int64, release attest.Digest) Alarm {
	a.Entry, a.Release = &entry, release
	return a
}
