package evidencetest

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

// Names in a world with [Options].Approvals.
const (
	// ApprovedHolder is the name from which the key and certificate that sign by approval
	// are derived.
	ApprovedHolder = "approved"
	// ImageName is the name of the approved file.
	ImageName = "image.iso"
	// TagName is the name of the approved tag.
	TagName = "v1.2"
)

// addApprovals adds three approvers to the policy, rules that require two of them for files
// and for tags, and the certificate that signs by approval.
func (w *World) addApprovals(tb testing.TB) {
	tb.Helper()
	var names []string
	for i := range 3 {
		key := Ed25519Key(tb, "approver", fmt.Sprintf("approver-%d", i+1))
		w.Approvers, w.Policy.Approvers, names = append(w.Approvers, key), append(w.Policy.Approvers, key.VerifierKey), append(names, key.Name())
	}
	s := &w.Policy.Suites[0]
	for _, kind := range attest.ApprovedKinds() {
		s.Approvals = append(s.Approvals, policy.ApprovalRule{Approvers: slices.Clone(names), Kind: kind, Threshold: 2})
	}
	s.Certificates = append(s.Certificates, policy.Certificate{Fingerprint: w.Certify(tb, ApprovedHolder).Fingerprint(), Use: policy.UseApproved})
}

// Approved is a fixture for a file or a Git tag that is signed because people approved it,
// not because it was rebuilt. It has all statements about it. A test may change its fields
// before it calls Sign, which derives the rest.
type Approved struct {
	World   *World
	Content []byte // content of the file, or text of the tag

	Approvers []attest.SigningKey // keys that sign the approval
	Signer    attest.SigningKey
	Holder    string // holder of the signing certificate
	Approval  attest.SigningApproval
	Decision  attest.ApprovedDecision // Sign fills in Approval, Approvers and Certificate if they are unset

	SealedApproval, SealedDecision *attest.Envelope
	LogIndex                       int64 // number of the decision's log entry
	Signature                      []byte
}

// NewApprovedFile returns an unsigned approval and decision for the file [ImageName]. Call
// [Approved.Sign] to complete it.
func (w *World) NewApprovedFile() *Approved {
	x := w.newApproved("monthly image")
	x.SetFile([]byte("an image that does not reproduce\n"))
	return x
}

// SetFile turns x into an approval of a file with the given content.
func (x *Approved) SetFile(content []byte) {
	a, _, err := attest.HashArtifact(bytes.NewReader(content), ImageName, "file")
	if err != nil {
		panic(err) // name and kind are constants
	}
	x.Content, x.Approval.Kind, x.Approval.Name = content, attest.ApprovedFile, a.Name
	x.Approval.Size, x.Approval.SHA256, x.Approval.SHA512 = a.Size, a.SHA256, a.SHA512
}

// NewApprovedTag is like [World.NewApprovedFile], but for the tag [TagName] of [Source].
func (w *World) NewApprovedTag() *Approved {
	x := w.newApproved("release")
	x.SetTag(strings.Repeat("a1", 20))
	return x
}

// SetTag turns x into an approval of a tag of commit. It panics if commit is not a
// well-formed id.
func (x *Approved) SetTag(commit string) {
	text, err := attest.Tag{
		Commit: commit, Name: TagName, Tagger: "Release team", Email: "release@example.org", At: x.World.at(Opened), Zone: "+0000", Message: "release\n",
	}.Text()
	if err == nil {
		err = x.Approval.SetTag(Source, text)
	}
	if err != nil {
		panic(err)
	}
	x.Content = []byte(text)
}

func (w *World) newApproved(reason string) *Approved {
	return &Approved{
		World: w, Approvers: slices.Clone(w.Approvers[:2]), Signer: w.Signer, Holder: ApprovedHolder,
		Approval: attest.SigningApproval{Log: w.Policy.Log.Origin, Suite: Suite, Reason: reason, At: w.at(Opened), Until: w.at(Opened) + 7*day},
		Decision: attest.ApprovedDecision{
			Signer: w.Signer.Name(), Policy: w.Version.Digest, PolicySerial: w.Version.Serial, Threshold: 2, Eligible: len(w.Approvers), Decided: w.at(Opened) + 200,
		},
	}
}

// Approve returns the approval with the signatures of its approvers.
func (x *Approved) Approve(tb testing.TB) *attest.Envelope {
	tb.Helper()
	e := seal(tb, x.Approvers[0], x.Approval)
	for _, key := range x.Approvers[1:] {
		if err := e.AddSignature(key); err != nil {
			tb.Fatal(err)
		}
	}
	return e
}

// Sign seals the approval and the decision, logs the decision, and makes the OpenPGP
// signature. It returns x.
func (x *Approved) Sign(tb testing.TB) *Approved {
	tb.Helper()
	d := &x.Decision
	if d.Approval == nil {
		d.Approval = x.Approve(tb)
	}
	if d.Approvers == nil {
		for _, key := range x.Approvers {
			d.Approvers = append(d.Approvers, key.Name())
		}
		slices.Sort(d.Approvers)
	}
	if d.Certificate == "" {
		d.Certificate = x.World.Certify(tb, x.Holder).Fingerprint()
	}
	x.SealedApproval, x.SealedDecision = d.Approval, seal(tb, x.Signer, *d)
	x.LogIndex = x.World.Log.Append(tb, x.SealedDecision, x.Signer.VerifierKey)
	// Unless the test has set the witnesses' clock, they see the decision a second after it
	// was made.
	if x.World.Log.Now == 0 {
		x.World.Log.Now = d.Decided + 1
	}
	x.Signature = x.signature(tb, func(*openpgp.Options) {})
	return x
}

// signature returns an OpenPGP signature over x.Content. change may modify the options
// first.
func (x *Approved) signature(tb testing.TB, change func(*openpgp.Options)) []byte {
	tb.Helper()
	o := openpgp.Options{
		Created:   x.Decision.Decided.Time(),
		Notations: evidence.ApprovedNotations(x.World.Policy.Log.Origin, x.SealedDecision.Digest(), x.Decision, x.Approval.SHA512),
	}
	change(&o)
	signature, err := openpgp.SignBytes(x.World.Certify(tb, x.Holder), Ed25519("openpgp "+x.Holder), x.Content, o)
	if err != nil {
		tb.Fatal(err)
	}
	return signature
}

// Made appends the signer's [attest.ApprovedSigned] statement to the log.
func (x *Approved) Made(tb testing.TB) {
	tb.Helper()
	x.World.Log.Append(tb, seal(tb, x.Signer, attest.ApprovedSigned{
		Signer: x.Signer.Name(), Decision: x.SealedDecision.Digest(), LogIndex: x.LogIndex,
		Certificate: x.Decision.Certificate, Signature: attest.SHA256(x.Signature),
	}), x.Signer.VerifierKey)
}

// Parts returns the inputs for [evidence.BuildApproved].
func (x *Approved) Parts(tb testing.TB) evidence.ApprovedParts {
	tb.Helper()
	return evidence.ApprovedParts{
		Policies: []*attest.Envelope{x.World.Envelope}, Certificate: x.World.Certify(tb, x.Holder), Signature: x.Signature,
		Decision: evidence.Logged{Envelope: x.SealedDecision, Proof: x.World.Log.Prove(tb, x.LogIndex)},
	}
}

// Bundle returns the evidence of x. It does not verify the bundle as a whole, so the result
// may be invalid. It fails the test if the decision's signature or its inclusion proof is
// invalid.
func (x *Approved) Bundle(tb testing.TB) *evidence.ApprovedBundle {
	tb.Helper()
	p := x.Parts(tb)
	decision, err := evidence.NewSigstore(x.SealedDecision, x.Signer.VerifierKey, x.World.Log.Key.VerifierKey, p.Decision.Proof)
	if err != nil {
		tb.Fatal(err)
	}
	return &evidence.ApprovedBundle{
		Certificate: p.Certificate.Binary(), Decision: decision, MediaType: evidence.ApprovedMediaType, Policies: p.Policies, Signature: p.Signature,
	}
}
