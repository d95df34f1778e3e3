package approve_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/approve"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/test/bustest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// fakeCoordinator returns the responses that a test sets, including responses that a real
// coordinator would not send.
type fakeCoordinator struct {
	bus.Coordinator // nil, because Sign calls no other method

	mu        sync.Mutex
	status    bus.ApprovedStatus // an empty State means that the approval is unknown
	evidence  []byte
	delivered int
	onSubmit  func() // if set, called by SubmitApproved
}

func (c *fakeCoordinator) SubmitApproved(context.Context, bus.ApprovedSubmission) *bus.Error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.delivered++
	if c.onSubmit != nil {
		c.onSubmit()
	}
	return nil
}

func (c *fakeCoordinator) ApprovedStatus(context.Context, attest.Digest, int) (*bus.ApprovedStatus, *bus.Error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.status.State == "" {
		return nil, bus.Errorf(bus.KindNotFound, "no such approval")
	}
	return new(c.status), nil
}

func (c *fakeCoordinator) ApprovedEvidence(context.Context, attest.Digest) ([]byte, *bus.Error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.evidence, nil
}

// busFixture is a fixture with a fakeCoordinator and a publisher client on a real bus.
type busFixture struct {
	*fixture

	coordinator fakeCoordinator
	client      *publisher.Client
}

func newBusFixture(t *testing.T) *busFixture {
	t.Helper()
	b := bustest.Bus{ConnPatience: testkit.Patience}
	server := bus.Identity{Role: bus.RoleCoordinator, Name: "coordinator"}
	client := bus.Identity{Role: bus.RolePublisher, Name: "publisher"}
	o := &busFixture{fixture: newFixture(t, evidencetest.Options{Change: func(p *policy.Policy) {
		p.Coordinators[0].NATS = b.Enrol(t, server.Role, server.Name)
		p.Publishers[0].NATS = b.Enrol(t, client.Role, client.Name)
	}})}
	b.StartBus(t, &o.Policy)
	conn := b.Connect(t, server)
	testkit.Background(t, func(ctx context.Context) error { return conn.ServeAPI(ctx, &o.coordinator) })
	o.client = &publisher.Client{Conn: b.Connect(t, client), Trust: evidence.Trust{Policy: o.Envelope}, Policy: o.Version}
	return o
}

// setResponse sets the status that the coordinator returns and its onSubmit hook, and
// resets its count of deliveries. If signed is not nil, the coordinator serves its evidence
// from now on.
func (o *busFixture) setResponse(state, reason string, signed *evidencetest.Approved, onSubmit func()) {
	o.t.Helper()
	c := &o.coordinator
	c.mu.Lock()
	defer c.mu.Unlock()
	c.status, c.delivered, c.onSubmit = bus.ApprovedStatus{State: state, Reason: reason}, 0, onSubmit
	if signed != nil {
		var err error
		c.evidence, err = signed.Bundle(o.t).Encode()
		testkit.Check(o.t, err)
	}
}

func (o *busFixture) expectNothingDelivered() {
	o.t.Helper()
	o.coordinator.mu.Lock()
	defer o.coordinator.mu.Unlock()
	if o.coordinator.delivered > 0 {
		o.t.Error("the approval was delivered")
	}
}

func (o *busFixture) sign(x *evidencetest.Approved, s approve.Signing) error {
	if x.Approval.Kind == attest.ApprovedFile {
		s.File = o.path(evidencetest.ImageName)
	}
	if s.Timeout == 0 {
		s.Timeout = time.Minute
	}
	_, err := approve.Sign(o.t.Context(), o.client, &approve.Approval{SigningApproval: x.Approval, Envelope: x.Approve(o.t)}, s)
	return err
}

const (
	signatureFile = evidencetest.ImageName + ".asc"
	evidenceFile  = evidencetest.ImageName + ".evidence.json"
)

func TestNothingIsWrittenWithoutVerifiedEvidenceOfTheseBytes(t *testing.T) {
	t.Parallel()
	o := newBusFixture(t)
	x := o.NewApprovedFile().Sign(t)
	other, forged := o.NewApprovedFile(), o.NewApprovedFile()
	other.SetFile([]byte("other bytes"))
	forged.Holder = "stranger"
	for _, wrong := range []*evidencetest.Approved{other, forged, o.NewApprovedTag()} {
		o.setResponse(bus.ApprovedSigned, "", wrong.Sign(t), nil)
		expectError(t, o.sign(x, approve.Signing{}), failure.Unverified, "")
	}
	o.setResponse(bus.ApprovedRefused, "asking the signer: it is withdrawn", nil, nil)
	expectError(t, o.sign(x, approve.Signing{}), failure.Refused, "image.iso is refused: it is withdrawn")
	o.setResponse(bus.ApprovedWaiting, "no witness has answered", nil, nil)
	expectError(t, o.sign(x, approve.Signing{Timeout: time.Nanosecond}), failure.Timeout, "no witness has answered")
	o.setResponse(bus.ApprovedSigned, "", x, func() { o.write(evidencetest.ImageName, "the next image") })
	expectError(t, o.sign(x, approve.Signing{}), failure.Failed, "changed while")
	if written := o.read(signatureFile) + o.read(evidenceFile); written != "" {
		t.Errorf("written: %.100s", written)
	}
}

func TestOnlyWhatWasMadeByApprovalIsReplacedWithoutForce(t *testing.T) {
	t.Parallel()
	o := newBusFixture(t)
	release := o.Release(t, 1)
	reproduced, err := release.Bundle(t).Encode()
	testkit.Check(t, err)
	x := o.NewApprovedFile().Sign(t)
	for name, content := range map[string][]byte{signatureFile: openpgp.Armor(release.Signatures[0]), evidenceFile: reproduced} {
		o.setResponse(bus.ApprovedSigned, "", x, nil)
		o.write(name, string(content))
		expectError(t, o.sign(x, approve.Signing{}), failure.Usage, name+" exists")
		o.expectNothingDelivered()
		testkit.Check(t, o.sign(x, approve.Signing{Force: true}))
	}

	next := o.NewApprovedFile()
	next.SetFile([]byte("the image of the next month"))
	o.write(evidencetest.ImageName, string(next.Content))
	o.setResponse(bus.ApprovedSigned, "", next.Sign(t), nil)
	testkit.Check(t, o.sign(next, approve.Signing{}))
	if a := approve.Find(o.path(evidenceFile)); a.SigningApproval != next.Approval || o.read(signatureFile) != string(openpgp.Armor(next.Signature)) {
		t.Error("signature and evidence are not those of the next image")
	}

	o.setResponse(bus.ApprovedSigned, "", nil, func() { o.write(signatureFile, "written during the wait") })
	expectError(t, o.sign(next, approve.Signing{}), failure.Usage, signatureFile+" exists")
}

func TestAnApprovalThatCannotBeSignedIsNotDelivered(t *testing.T) {
	t.Parallel()
	o := newBusFixture(t)
	x := o.NewApprovedFile()
	x.Approval.At = attest.At(time.Now())
	x.Approval.Until, x.Approvers = x.Approval.At.Add(time.Hour), o.Approvers[:1]
	expectError(t, o.sign(x, approve.Signing{}), failure.Refused, "too few")
	x.Approvers = o.Approvers
	o.write(evidencetest.ImageName, strings.ToUpper(string(x.Content)))
	expectError(t, o.sign(x, approve.Signing{}), failure.Refused, "differs from the approved file")
	o.expectNothingDelivered()
}

func TestATagIsCreatedOnceAndNeverReplaced(t *testing.T) {
	t.Parallel()
	o := newBusFixture(t)
	repository := gitsourcetest.New(t, nil, "--object-format=sha256")
	in := approve.Signing{Dir: repository.Dir}
	x, other := o.NewApprovedTag(), o.NewApprovedTag()
	other.SetTag(repository.Head())
	x.SetTag(repository.Commit(nil))
	o.setResponse(bus.ApprovedSigned, "", other.Sign(t), nil)
	expectError(t, o.sign(x, in), failure.Unverified, "the evidence is about the tag")

	o.setResponse(bus.ApprovedSigned, "", x.Sign(t), nil)
	for range 2 {
		testkit.Check(t, o.sign(x, in))
	}
	o.setResponse(bus.ApprovedSigned, "", other, nil)
	expectError(t, o.sign(other, in), failure.Refused, "exists in "+repository.Dir+" with other content")
	o.expectNothingDelivered()
	if object := repository.Git("cat-file", "tag", evidencetest.TagName); object+"\n" != x.Approval.Text+string(openpgp.Armor(x.Signature)) {
		t.Errorf("the tag is:\n%s", object)
	}

	again := approve.Tag{Name: evidencetest.TagName, Commit: "HEAD", Message: "release"}
	if r, err := o.begin(repository.Dir, approve.Request{Tag: again}); err != nil || r.Text != x.Approval.Text {
		t.Errorf("approving the same tag again: %+v, %v", r, err)
	}
	again.Message = "another message"
	_, err := o.begin(repository.Dir, approve.Request{Tag: again})
	expectError(t, err, failure.Refused, "another tagger, time or message")
}

func TestOnlyAFileWithTheSignedNameGetsSignatureAndEvidence(t *testing.T) {
	t.Parallel()
	o := newBusFixture(t)
	first := o.NewApprovedFile().Sign(t)
	second := o.NewApprovedFile()
	second.Approval.Name = "latest.iso"
	o.setResponse(bus.ApprovedSigned, "", first, nil)
	for _, x := range []*evidencetest.Approved{first, second} {
		dir := t.TempDir()
		approval := &approve.Approval{SigningApproval: x.Approval, Envelope: x.Approve(t)}
		misnamed := filepath.Join(dir, second.Approval.Name)
		testkit.Check(t, os.WriteFile(misnamed, x.Content, 0o600))
		_, err := approve.Sign(t.Context(), o.client, approval, approve.Signing{File: misnamed, Timeout: time.Minute})
		expectError(t, err, failure.Refused, "signed under the name "+evidencetest.ImageName)

		renamed := filepath.Join(dir, evidencetest.ImageName)
		testkit.Check(t, os.Rename(misnamed, renamed))
		testkit.Must(approve.Sign(t.Context(), o.client, approval, approve.Signing{File: renamed, Timeout: time.Minute}))
		testkit.Check(t, testkit.Must(verify.Directory(dir, o.client.Trust, verify.Expected{}, verify.Approvals{Accept: true})).Err())
	}
}
