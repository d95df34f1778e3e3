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
	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/operate/admin"
	"github.com/reprosign/reprosign/internal/test/bustest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// take takes a step, and returns when the step has its result. The model is in its state before the step.
func (in *installation) take(s step, m *model, want verdict) {
	switch s.kind {
	case submit:
		in.submit(s)
	case vote:
		in.vote(s, m.releases[s.release], want)
	case index:
		in.index(s.files, want)
	case approve:
		in.approve(s.files[0], s.approvers, want)
	case withdrawRelease:
		in.withdraw(in.newestAttempt(s.release).Release, admin.Withdrawal{})
	case withdrawFile:
		in.withdraw(s.files[0].sha256(), admin.Withdrawal{OnlyFile: true})
	case lift:
		in.lift(s.files[0], m)
	case declareStolen:
		in.declareStolen(s.operators[0])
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
}

func (f file) content() string { return "the content of " + f.String() }

func (f file) sha256() attest.Digest { return attest.SHA256([]byte(f.content())) }

func (in *installation) hash(f file, name, kind string) (attest.Artifact, attest.State) {
	artifact, state, err := attest.HashArtifact(strings.NewReader(f.content()), name, kind)
	testkit.Check(in.t, err)
	return artifact, state
}

func versionText(version int) string { return fmt.Sprintf("%d.0", version) }

func (in *installation) submit(s step) {
	q := in.Request(in.t, versionText(s.version), nil)
	r := testkit.Must(attest.ParseRequest(q.Request.Payload))
	if s.files[0].name == toolName {
		from := evidencetest.Git()
		from.Image = ""
		r.Recipe = evidencetest.GitRecipe(from)
		r.Recipe.Sources[0].URLs = []string{"file:///hello.pack"}
		r.Recipe.Parameters["rules"] = "1"
		if s.qualified {
			r.Recipe.Parameters["rules"] = "2"
		}
	}
	r.Recipe.Parameters["comment"] = in.unique("request")
	q.Request = testkit.Must(r.Seal(in.Publisher))
	in.requests[s.release] = in.Submit(in.t, q)
}

func (in *installation) build(r release) (b harness.Built) {
	for _, f := range r.files {
		name := f.name
		if r.qualified {
			name = strings.Join([]string{evidencetest.Source, versionText(r.version), evidencetest.Architecture, name}, "@")
		}
		artifact, state := in.hash(f, name, "deb")
		b.Artifacts = append(b.Artifacts, artifact)
		b.States = append(b.States, state)
	}
	return b
}

func (in *installation) status(release attest.Digest) *harness.Status {
	return in.Await(in.t, release, "to be known", func(*harness.Status) bool { return true })
}

func (in *installation) newestAttempt(number int) *harness.Status {
	return in.status(in.status(in.requests[number]).Newest)
}

func (in *installation) takesVotes(s *harness.Status) bool {
	return s.State == string(coordinator.Building) && s.PolicySerial == in.Policy.Serial
}

// awaitAttempt waits until the coordinator has opened a release under the newest policy.
func (in *installation) awaitAttempt(number int) (attempt *harness.Status) {
	testkit.Await(in.t, fmt.Sprintf("an attempt at release %d under the newest policy", number), func() error {
		attempt = in.newestAttempt(number)
		if in.takesVotes(attempt) {
			return nil
		}
		if attempt.Final && attempt.Newest == attempt.Release {
			in.t.Fatalf("the model has release %d open, but it is %s: %s", number, attempt.State, attempt.Reason)
		}
		return fmt.Errorf("it is %s: %s", attempt.State, attempt.Reason)
	})
	return attempt
}

func (in *installation) vote(s step, r release, want verdict) {
	attempt := in.newestAttempt(s.release)
	if r.isOpen() && !r.paused {
		attempt = in.awaitAttempt(s.release)
	}
	if !in.takesVotes(attempt) {
		return
	}
	id := attempt.Release
	if want == sign {
		in.signatures.allow(id)
	}
	var last bus.Vote
	var rebuilder string
	for _, operator := range s.operators {
		rebuilder = in.Rebuilders[operator].Name()
		last = in.Statement(in.t, id, in.Rebuilders[operator], in.build(r))
		in.Publish(in.t, rebuilder, last)
	}
	if want == wait {
		in.AwaitCounted(in.t, rebuilder, last)
		return
	}

	// The coordinator asks a signer that refuses again, for most of a minute. One refusal is enough here.
	result := in.Await(in.t, id, "to be signed or refused", func(s *harness.Status) bool {
		hasEnded := s.Final || s.State == string(coordinator.Expired)
		return hasEnded || want == refuse && in.signatures.isRefused(id)
	})
	in.compare(want, result.State == string(coordinator.Signed), result.Reason)
	if want == sign {
		in.keepEvidence(id)
	} else if result.State != string(coordinator.Withdrawn) {
		// Otherwise a later step could let the release be signed at a moment that the model cannot know.
		in.withdraw(id, admin.Withdrawal{OnlyRelease: true})
	}
}

func (in *installation) compare(want verdict, isSigned bool, reason string) {
	in.signatures.check(in.t)
	if isSigned && want != sign {
		in.t.Fatalf("the model forbids the last step's signature, but the coordinator says: %s", reason)
	}
	if !isSigned && want == sign {
		in.t.Fatalf("the model allows the last step's signature, but the coordinator says: %s", reason)
	}
}

func (in *installation) keepEvidence(release attest.Digest) {
	testkit.Eventually(in.t, "the evidence of a signed release", func() bool {
		reply, err := in.PublisherConn.Status(in.t.Context(), bus.StatusRequest{Release: release, Evidence: true})
		testkit.Check(in.t, err)
		in.write(in.evidence, release.String()+".evidence.json", reply.Evidence)
		return len(reply.Evidence) > 0
	})
}

func (in *installation) index(files []file, want verdict) {
	var packages []evidencetest.Package
	for _, f := range files {
		parts := strings.Split(f.name, "_")
		packages = append(packages, evidencetest.Package{Name: parts[0], Version: parts[1], Source: evidencetest.Source, Content: f.content()})
	}
	in.made++
	date := in.began - 1000 + attest.Time(in.made) // each index must be newer than the index before
	text, list := evidencetest.Repository(date, packages...)
	x := harness.Index{Release: text, List: list}
	if want == sign {
		in.signatures.allow(in.Submission(in.t, x).Request.Digest())
	}
	ctx, cancel := context.WithTimeout(in.t.Context(), testkit.Patience)
	defer cancel()
	result, err := in.PublisherConn.AwaitIndex(ctx, in.RequestIndex(in.t, x))
	testkit.Check(in.t, err)
	in.compare(want, result.State == bus.IndexSigned, result.Reason)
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

func (in *installation) admins() admin.Client {
	ignore := func(string, ...any) {}
	return admin.Client{
		Connect: func(ctx context.Context) (*bus.Conn, error) {
			return bus.Connect(ctx, in.ConnConfig(bus.Identity{Role: bus.RolePublisher, Name: in.Publisher.Name()}))
		},
		Newest: func(context.Context, *bus.Conn) (*policy.Version, error) { return in.Version, nil },
		Hint:   ignore, Warn: ignore,
	}
}

func (in *installation) withdraw(target attest.Digest, q admin.Withdrawal) {
	q.Role = attest.RoleAdmin
	q.Key = in.adminKeys[0]
	q.Reason = in.unique("withdrawal")
	testkit.Check(in.t, q.SetTarget(target.String()))
	_, err := in.admins().Withdraw(in.t.Context(), q)
	testkit.Check(in.t, err)
}

// lift frees one file.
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

// declareStolen gives the operator's rebuilder a new key. The old key has never counted.
func (in *installation) declareStolen(operator int) {
	old := in.Rebuilders[operator]
	in.Rebuilders[operator] = evidencetest.Ed25519Key(in.t, in.unique("rebuilder"), old.Name())
	in.editPolicy(func(p *policy.Policy) {
		p.Rebuilders[operator].Key = in.Rebuilders[operator].VerifierKey
		p.Stolen = append(p.Stolen, policy.Stolen{Key: old.VerifierKey})
	})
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
