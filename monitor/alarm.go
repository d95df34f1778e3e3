package monitor

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
)

// Kind says what kind of thing happened.
type Kind string

// The kinds of alarms. The comments say how each ends: with its condition, by
// itself, or never, because it happened.
const (
	// Fork: the log's key signed two histories. It stands until a person has looked.
	Fork Kind = "fork"
	// Shrunk: the log serves fewer entries than before. It ends when it serves them again.
	Shrunk Kind = "shrunk-log"
	// NextLog: the admins ended the log, and the next one lacks entries of it. The monitor follows the next one.
	NextLog Kind = "next-log"
	// Damaged: files do not fit the signed checkpoint, or are not there. It ends when they do.
	Damaged Kind = "damaged-log"
	// Unsigned: the checkpoint does not carry the log's signature. It ends when it does.
	Unsigned Kind = "unsigned-checkpoint"
	// Unwitnessed: fewer witnesses than the trust asks for cosigned the checkpoint. It ends when they do.
	Unwitnessed Kind = "unwitnessed-checkpoint"
	// Stale: no new checkpoint for too long. It ends with a new one.
	Stale Kind = "stale-checkpoint"
	// Unreachable: the log does not answer, for too long. It ends with an answer.
	Unreachable Kind = "unreachable-log"
	// MissingBody: an envelope that an entry names is not served. Nothing behind
	// the entry is read until it is.
	MissingBody Kind = "missing-body"
	// OldPolicy: entries are under a policy older than the pinned one, which the
	// log does not serve. Nothing behind them is read until a policy is pinned that is old enough.
	OldPolicy Kind = "old-policy"
	// OtherChain: a policy in the log contradicts the pinned one. Nothing behind it is read until another one is pinned.
	OtherChain Kind = "other-chain"
	// PinMissing: the log has not reached the pinned policy. It ends when it does.
	PinMissing Kind = "pinned-policy-missing"
	// UnreadablePolicy: the admins signed a policy that this program cannot read. It
	// ends with a newer program; until then no entry after it is read.
	UnreadablePolicy Kind = "unreadable-policy"
	// ForeignEntry: an entry that violates the log's rules; coordinators and signers log none.
	ForeignEntry Kind = "foreign-entry"
	// LoneSignature: signatures were made without a decision in the log, on an invalid one, or by a
	// certificate that was not allowed or not valid.
	LoneSignature Kind = "signature-without-decision"
	// SignedAfterStop: signatures were logged after the admins had stopped what they rest on. They may
	// have been made a moment before, so it does not count as a violation.
	SignedAfterStop Kind = "signed-after-stop"
	// LoneDecision: a decision that does not follow from its votes.
	LoneDecision Kind = "decision-without-votes"
	// ForbiddenIndex: the numbers or dates in a decision about an index break the policy's rules.
	ForbiddenIndex Kind = "index-against-rules"
	// Approved: a file or a Git tag may be signed because people approved it; nobody rebuilt it. An announcement.
	Approved Kind = "approved"
	// Unapproved: a decision by approval that its policy does not allow, or about a tag name that is taken.
	Unapproved Kind = "decision-without-approval"
	// Repurposed: a policy lets a certificate sign by approval that had another use before, or the reverse.
	Repurposed Kind = "certificate-repurposed"
	// LateDecision: a decision was logged after its policy had ended. Released coordinators could do
	// that by accident, so it does not count as a violation; no signer signs on it.
	LateDecision Kind = "late-decision"
	// NameTwice: a file name was decided again, with other content or for another source.
	NameTwice Kind = "name-decided-twice"
	// MissingEvidence: the evidence of a logged decision is not served, or lacks
	// signatures that are in the log. It ends when complete evidence is served.
	MissingEvidence Kind = "missing-evidence"
	// Equivocation: a rebuilder's operator voted for two artifact sets in one release.
	Equivocation Kind = "equivocation"
	// Complaint: a rebuilder published proof that a decision omits one of its counted
	// statements, or a complaint whose evidence is not served.
	Complaint Kind = "complaint"
	// UnjustifiedComplaint: a rebuilder's complaint in the log that its evidence does
	// not support. Coordinators must not accept such a complaint.
	UnjustifiedComplaint Kind = "unjustified-complaint"
	// NewPolicy: the admins put another policy into force. An announcement.
	NewPolicy Kind = "new-policy"
	// UnexpectedPolicy: a policy with a serial above the highest expected one.
	UnexpectedPolicy Kind = "unexpected-policy"
	// TwoPolicies: the admins signed two policies with one serial.
	TwoPolicies Kind = "two-policies"
	// PolicyExpires: the newest policy ends soon, or has. It ends with a newer one.
	PolicyExpires Kind = "policy-expires"
	// KeyExpires: a rebuilder's key or a certificate ends soon, or has. It ends with another policy.
	KeyExpires Kind = "key-expires"
	// LooserIndex: a policy permits more for a repository index than the one before.
	LooserIndex Kind = "looser-index"
	// ExemptionEnds: the admins' approval to list files in indexes ends soon. The alarm
	// ends with the approval, or when each of its files has a newer one or is withdrawn.
	// It is not raised for single files if every index has keep_exempted.
	ExemptionEnds Kind = "exemption-ends"
	// IndexDiffers: the packages of a published index differ from its decision, or may
	// not be listed.
	IndexDiffers Kind = "index-differs"
	// IndexUnknown: for too long, a published index is in no decision or cannot be read
	// completely. It ends with one that can be compared.
	IndexUnknown Kind = "index-unknown"
	// DeviceCount: a device counts more signatures than the log explains.
	DeviceCount Kind = "hsm-count"
	// DeviceUnreachable: the device's count cannot be read. It ends with an answer.
	DeviceUnreachable Kind = "hsm-count-unreachable"
	// DeviceUncounted: a certificate's key is in a device that does not count signatures. An announcement.
	DeviceUncounted Kind = "hsm-without-count"
	// DeviceCountLost: a certificate that had a count is now said to be in a device without one.
	DeviceCountLost Kind = "hsm-count-lost"
	// DeviceRestored: the signer has recorded that its device was restored from a backup. An announcement.
	DeviceRestored Kind = "hsm-restored"
	// RestoreUnfinished: a restore of the device began long ago. It ends when the restore does.
	RestoreUnfinished Kind = "hsm-restore-unfinished"
)

// Breaks reports whether alarms of this kind are violations of the log's rules. The
// others are announcements, or about conditions that end.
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

// Next says what to do about it.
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

// Alarm is one thing that happened, in words for a person.
type Alarm struct {
	Kind Kind   `json:"kind"`
	Log  string `json:"log"` // where the log was read
	// Cause names what it is about within its kind: one cause is told once.
	Cause   string        `json:"cause"`
	Release attest.Digest `json:"release,omitzero"`
	// Approval is the digest of the approval of a file or Git tag.
	Approval attest.Digest `json:"approval,omitzero"`
	Entry    *int64        `json:"entry,omitzero"` // index in the log
	What     string        `json:"what"`           // happened, and to which release
	Next     string        `json:"next"`           // what to do
	At       attest.Time   `json:"at"`
}

// String is the alarm in one sentence.
func (a Alarm) String() string { return fmt.Sprintf("%s: %s; %s", a.Kind, a.What, a.Next) }

// alarm makes one of a kind. Its time and log are set where it is raised.
func alarm(kind Kind, cause, format string, args ...any) Alarm {
	return Alarm{Kind: kind, Cause: cause, What: attest.CleanReason(fmt.Sprintf(format, args...)), Next: kind.Next()}
}

// withEntry says which entry and release an alarm is about.
func (a Alarm) withEntry(entry int64, release attest.Digest) Alarm {
	a.Entry, a.Release = &entry, release
	return a
}
