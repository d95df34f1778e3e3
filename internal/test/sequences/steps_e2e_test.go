//go:build e2e

package sequences_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/bustest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// take executes s on the installation, fails the test if the outcome contradicts want, and
// returns the outcome. That is want, unless want is unknown. m is the model in its state
// before the step.
func (in *installation) take(s step, m *model, want verdict) verdict {
	switch s.kind {
	case submit:
		in.submit(s, want)
	case submitAgain:
		in.submitAgain(s.release)
	case vote, voteAgain, dissent:
		in.vote(s, m.releases[s.release], want)
	case voteLate, dissentLate:
		in.voteLate(s, m.releases[s.release])
	case passDeadline:
		in.passDeadline(s.release, want)
	case index:
		return in.index(s.entries, want)
	case exempt, endExemption:
		in.exempt(s)
	case passTime:
		in.clock.skipToShortEnd()
	case approve:
		in.approve(s.file, s.approvers, want)
	case withdrawRelease:
		in.withdraw(in.newestAttempt(s.release).Release, statement.Withdrawal{})
	case withdrawFile:
		in.withdraw(s.file.sha256(), statement.Withdrawal{OnlyFile: true})
	case lift:
		in.lift(s.file, m)
	case stealRebuilderKey:
		in.stealRebuilderKey(s.operators[0])
	case stealAdminKey:
		in.stealAdminKey(s.admin)
	case replacePublisherKey:
		in.replacePublisherKey()
	case switchConfirmedBuilds:
		in.editPolicy(func(p *policy.Policy) { p.Suites[0].ConfirmedBuilds = !m.confirmedBuilds })
	case revoke:
		in.revoke(s.use, in.signers[s.signer])
	case rotate:
		in.rotate(s.use)
	case editPolicy:
		in.editPolicy(func(p *policy.Policy) { p.Expires++ })
	case backUp:
		in.backUp()
	case restore, restoreWithoutSigners:
		in.restore(s.kind == restore)
	case resume:
		in.resume()
	case stopSigner:
		in.signers[s.signer].stop()
	case startSigner:
		in.startSigner(in.signers[s.signer])
	case addSigner:
		in.addSigner(s.signer)
	}
	return want
}

func (f file) content() string { return "the content of " + f.String() }

func (f file) sha256() attest.Digest { return attest.SHA256([]byte(f.content())) }

func (in *installation) hash(f file, name, kind string) (attest.Artifact, attest.State) {
	artifact, state, err := attest.HashArtifact(strings.NewReader(f.content()), name, kind)
	testkit.Check(in.t, err)
	return artifact, state
}

func versionText(version int) string { return fmt.Sprintf("%d.0", version) }

// compare fails the test if a forbidden signature has been made, or if isSigned contradicts
// want. reason is the coordinator's explanation.
func (in *installation) compare(want verdict, isSigned bool, reason string) {
	in.signatures.check(in.t)
	if want == unknown {
		return
	}
	if isSigned && want != sign {
		in.t.Fatalf("the model forbids the last step's signature, but the coordinator says: %s", reason)
	}
	if !isSigned && want == sign {
		in.t.Fatalf("the model allows the last step's signature, but the coordinator says: %s", reason)
	}
}

func (in *installation) approve(image file, approvers int, want verdict) {
	f, state := in.hash(image, image.name, "file")
	now := attest.At(time.Now())
	approval := testkit.Must(attest.SigningApproval{
		Kind: attest.ApprovedFile, Log: in.Policy.Log.Origin, Suite: evidencetest.Suite, Name: f.Name, Size: f.Size, SHA256: f.SHA256, SHA512: f.SHA512,
		Reason: in.unique("approval"), At: now - 60, Until: now.Add(time.Hour),
	}.Seal(in.Approvers[0]))
	for _, key := range in.Approvers[1:approvers] {
		testkit.Check(in.t, approval.AddSignature(key))
	}
	if want == sign {
		in.signatures.allow(attest.SHA256(state))
	}
	err := in.PublisherConn.SubmitApproved(in.t.Context(), bus.ApprovedSubmission{Approval: approval, State: state})
	if bus.KindOf(err) == bus.KindDenied {
		in.compare(want, false, err.Error())
		return
	}
	testkit.Check(in.t, err)
	var result bus.ApprovedStatus
	testkit.Await(in.t, "the approval to be signed or refused", func() error {
		result, err = in.PublisherConn.ApprovedStatus(in.t.Context(), approval.Digest(), 0)
		if err == nil && result.State == bus.ApprovedWaiting {
			return fmt.Errorf("it waits: %s", result.Reason)
		}
		return err
	})
	in.compare(want, result.State == bus.ApprovedSigned, result.Reason)
}

func (in *installation) admins() statement.Client {
	ignore := func(string, ...any) {}
	return statement.Client{
		Connect: func(ctx context.Context) (*bus.Conn, error) {
			return bus.Connect(ctx, in.ConnConfig(bus.Identity{Role: bus.RolePublisher, Name: in.Publisher.Name()}))
		},
		Newest: func(context.Context, *bus.Conn) (*policy.Version, error) { return in.Version, nil },
		Done:   ignore, Note: ignore, Hint: ignore, Warn: ignore,
	}
}

func (in *installation) withdraw(target attest.Digest, q statement.Withdrawal) {
	q.Role = attest.RoleAdmin
	q.Key = in.adminKeys[0]
	q.Reason = in.unique("withdrawal")
	testkit.Check(in.t, q.SetTarget(target.String()))
	_, err := in.admins().Withdraw(in.t.Context(), q)
	testkit.Check(in.t, err)
}

// lift lifts the withdrawal of f. It ignores an error unless the model has f as withdrawn.
func (in *installation) lift(f file, m *model) {
	_, err := in.admins().Lift(in.t.Context(), f.sha256().String(), in.unique("lift"), in.adminKeys)
	if m.files[f] == withdrawn {
		testkit.Check(in.t, err)
	}
}

func (in *installation) editPolicy(change func(*policy.Policy)) {
	next := in.Successor(in.t, change)
	in.SubmitPolicy(in.t, next)
	in.usePolicy(next)
}

func (in *installation) usePolicy(e *attest.Envelope) {
	in.policies = append(in.policies, e)
	in.Use(in.t, e)
}

// stealRebuilderKey gives an operator's rebuilder a new key, and declares that the old key has never counted.
func (in *installation) stealRebuilderKey(operator int) {
	old := in.Rebuilders[operator]
	in.Rebuilders[operator] = evidencetest.Ed25519Key(in.t, in.unique("rebuilder"), old.Name())
	in.editPolicy(func(p *policy.Policy) {
		p.Rebuilders[operator].Key = in.Rebuilders[operator].VerifierKey
		p.Stolen = append(p.Stolen, policy.Stolen{Key: old.VerifierKey})
	})
}

// stealAdminKey is like stealRebuilderKey for an admin.
func (in *installation) stealAdminKey(number int) {
	old := in.Admins[number]
	in.Admins[number], in.adminKeys[number] = in.newAdminKey(in.unique("admin"), old.Name())
	in.editPolicy(func(p *policy.Policy) {
		p.Admins.Keys[number] = in.Admins[number].VerifierKey
		p.Stolen = append(p.Stolen, policy.Stolen{Key: old.VerifierKey})
	})
}

func (in *installation) replacePublisherKey() {
	in.Publisher = evidencetest.Ed25519Key(in.t, in.unique("publisher"), in.Publisher.Name())
	in.editPolicy(func(p *policy.Policy) { p.Publishers[0].Key = in.Publisher.VerifierKey })
}

// revoke gives one signer the revoked certificate, and publishes that certificate beside the evidence.
func (in *installation) revoke(use policy.Use, m *signerMachine) {
	c := in.certificates[use]
	signature := evidencetest.Revoke(in.t, c.Certificate, c.device.Private)
	armored := testkit.Must(openpgp.ParsePublished(c.Binary())).WithRevocations(openpgp.Revocations{signature}).Armor()
	in.write(m.dir, c.fileName(), armored)
	testkit.Check(in.t, os.Chmod(in.write(in.evidence, c.fileName(), armored), 0o644))
	held := c.held()
	held.Revoked = true
	testkit.Check(in.t, m.service.Replace(held))
	testkit.Check(in.t, m.carrier.Carry(in.t.Context()))
}

func (in *installation) rotate(use policy.Use) {
	in.certificates[use] = in.newCertificate()
	for _, m := range in.runningSigners() {
		in.hold(m, in.certificates[use])
	}
	in.editPolicy(in.listCertificates)
}

// addSigner replaces a stopped signer by a new signer, which knows only what the log says.
func (in *installation) addSigner(number int) {
	m := in.newSigner()
	in.signers[number] = m
	in.editPolicy(in.listSigners)
	testkit.Check(in.t, in.NATS.Reload(bustest.ServerConfig(in.t, &in.Policy)))
	in.setUpSigner(m)
	in.startSigner(m)
}
