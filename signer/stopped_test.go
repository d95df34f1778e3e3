package signer_test

import (
	"bytes"
	"crypto"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	gocrypto "github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/lostnames"
	"github.com/reprosign/reprosign/internal/release/blocked"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/ledger"
)

// internal/test/stops has every event for every kind of signature. These are the cases between them.

// stealRebuilders replaces the keys of two rebuilders, and declares them stolen since an entry.
func stealRebuilders(t *testing.T, since int64) func(*policy.Policy) {
	t.Helper()
	return func(p *policy.Policy) {
		p.Rebuilders = slices.Clone(p.Rebuilders)
		for i, r := range p.Rebuilders[:2] {
			p.Stolen = append(p.Stolen, policy.Stolen{Key: r.Key, Since: since})
			p.Rebuilders[i].Key = evidencetest.Ed25519Key(t, "next rebuilder", r.Key.Name()).VerifierKey
		}
	}
}

func TestAStolenKeyStopsDecisionsFromItsEntryOn(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	b.publishNextPolicy(t, stealRebuilders(t, b.release.DecisionIndex))
	wantRefusal(t, b.signer.Sign(t.Context(), b.signRequest(t)).Error, bus.KindDenied, "without it, 1 of the 2 required operators agree")

	b = newBench(t, evidencetest.Options{})
	b.publishNextPolicy(t, stealRebuilders(t, b.release.DecisionIndex+1))
	b.sign(t)
}

func TestASignatureThatIsStoppedWhileTheDeviceHangsDoesNotLeaveTheSigner(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	b.device.beforeSign = sync.OnceFunc(func() { b.publishNextPolicy(t, stealRebuilders(t, 0)) })
	wantRefusal(t, b.signer.Sign(t.Context(), b.signRequest(t)).Error, bus.KindDenied, "declares stolen")
	if told, made := b.repeated(t), b.device.signCalls.Load(); told != float64(made) || made == 0 {
		t.Errorf("monitors are told of %v of the device's %d signatures", told, made)
	}
}

func TestAReleaseThatMayBeStoppedCoversNoPackageUntilItIsSigned(t *testing.T) {
	b := newVotingBench(t, attest.IndexAll)
	p := evidencetest.Package{Name: "hello-0000", Source: evidencetest.Source, Version: evidencetest.Version, Content: string(b.release.Files[0])}
	b.Use(t, b.publishNextPolicy(t, func(p *policy.Policy) {
		stealRebuilders(t, 0)(p)
		p.Stolen = p.Stolen[:1] // which leaves a quorum
	}))
	b.wantRefused(t, b.archive.release(b.clock, p), p.FileName(), "is not signed, and may depend on the stolen key of rebuilder-1")
	b.Log.Append(t, b.signer.Sign(t.Context(), b.signRequest(t)).Made, b.Signer.VerifierKey)
	b.publish(t)
	b.publishIndex(t, b.archive.release(b.clock, p))
}

func TestANameThatIsReservedLaterLosesItsCoverUnlessItIsSigned(t *testing.T) {
	for _, signed := range []bool{false, true} {
		b := newBench(t, evidencetest.FromGit())
		if signed {
			b.Log.Append(t, b.signer.Sign(t.Context(), b.signRequest(t)).Made, b.Signer.VerifierKey)
		}
		b.publishNextPolicy(t, func(p *policy.Policy) {
			p.Suites = slices.Clone(p.Suites)
			p.Suites[0].Tags = []policy.TagRule{evidencetest.TagRule(evidencetest.Source+"-0*", "bob")}
		})
		err := b.ledger.Ask(t.Context(), 0, nil, func(v ledger.View) error {
			return blocked.History{Follower: v.Follower}.Stopped(evidencetest.Suite, b.release.Artifacts[0].Name)
		})
		if (err == nil) != signed {
			t.Errorf("signed: %t; got %v", signed, err)
		}
	}
}

func TestASignedReleaseThatNeededAStolenKeyCoversNoPackageUntilItIsDecidedAgain(t *testing.T) {
	b := newVotingBench(t, attest.IndexAll)
	p := evidencetest.Package{Name: "hello-0000", Source: evidencetest.Source, Version: evidencetest.Version, Content: string(b.release.Files[0])}
	b.Log.Append(t, b.signer.Sign(t.Context(), b.signRequest(t)).Made, b.Signer.VerifierKey)
	b.Use(t, b.publishNextPolicy(t, stealRebuilders(t, 0)))
	b.wantRefused(t, b.archive.release(b.clock, p), p.FileName(), "which is declared stolen")
	b.Open(t, evidencetest.Suite, evidencetest.Source, 1).Decide(t, b.World, b.release.Artifacts...)
	b.publish(t)
	b.publishIndex(t, b.archive.release(b.clock, p))
}

func TestOfTwoSignersTheStolenKeyStopsOnlyWhatItDecided(t *testing.T) {
	second := policy.Party{Key: evidencetest.P256Key(t, "signer", "second").VerifierKey, NATS: evidencetest.NATSUser("second")}
	for stolen, stopped := range []bool{true, false} {
		b := newBench(t, evidencetest.Options{Change: func(p *policy.Policy) { p.Signers = append(p.Signers, second) }})
		b.Log.Append(t, b.signer.Sign(t.Context(), b.signRequest(t)).Made, b.Signer.VerifierKey)
		b.publishNextPolicy(t, func(p *policy.Policy) {
			p.Stolen = []policy.Stolen{{Key: p.Signers[stolen].Key}}
			p.Signers = []policy.Party{p.Signers[1-stolen]}
		})
		err := b.ledger.Ask(t.Context(), 0, func(ledger.View) bool { return true }, func(v ledger.View) error {
			return blocked.History{Follower: v.Follower}.Stopped(evidencetest.Suite, b.release.Artifacts[0].Name)
		})
		if (err != nil) != stopped {
			t.Errorf("the key of signer %d is stolen: got %v", stolen, err)
		}
	}
}

func TestADecisionFromBeforeTheKeyWasMadeDoesNotBlockItsFiles(t *testing.T) {
	hsm := &device{private: evidencetest.Ed25519("ahead")}
	ahead := testkit.Must(openpgp.Certify(openpgp.NewCertificate{UserID: "ahead", Created: (evidencetest.Opened + 1800).Time(), Lifetime: 48 * time.Hour}, hsm.private))
	b := newBench(t, evidencetest.Options{Change: func(p *policy.Policy) { p.Suites[0].Certificates[0].Fingerprint = ahead.Fingerprint() }})
	testkit.Check(t, b.signer.Hold(signer.Certificate{Certificate: ahead, Key: hsm}))
	sign := func() *bus.Error {
		request := b.signRequest(t)
		request.Certificate = ahead.Fingerprint()
		return b.signer.Sign(t.Context(), request).Error
	}
	wantRefusal(t, sign(), bus.KindDenied, "decided again")
	b.Options.Claimed = 1 // another request for the same files
	b.release = b.Release(t, 2)
	b.clock = b.release.Decided().Decided
	if err := sign(); err != nil {
		t.Error(err)
	}
}

// publicOnly is the key of a certificate that is never asked to sign.
type publicOnly struct {
	key.Key

	certificate *openpgp.Certificate
}

func (k publicOnly) Public() crypto.PublicKey { return k.certificate.SigningKey() }

func TestOnlyAValidityThatCannotBeFixedLaterDelaysADecision(t *testing.T) {
	primary := func(created attest.Time) *openpgp.Certificate {
		return testkit.Must(openpgp.Certify(openpgp.NewCertificate{UserID: "short", Created: created.Time(), Lifetime: time.Hour}, evidencetest.Ed25519("short")))
	}
	config := &packet.Config{Algorithm: packet.PubKeyAlgoEdDSA, DefaultHash: crypto.SHA512, Time: evidencetest.Issued.Time, KeyLifetimeSecs: 3600}
	entity := testkit.Must(gocrypto.NewEntity("offline", "", "", config))
	entity.Subkeys = nil
	testkit.Check(t, entity.AddSigningSubkey(config))
	var withSubkey bytes.Buffer
	testkit.Check(t, entity.Serialize(&withSubkey))
	for name, test := range map[string]struct {
		certificate *openpgp.Certificate
		decided     bool
	}{
		"an expired primary key": {primary(evidencetest.Issued), true},
		"an expired subkey":      {testkit.Must(openpgp.ParseCertificate(withSubkey.Bytes())), false},
		"a key of the future":    {primary(evidencetest.Opened + 1800), false},
	} {
		c := test.certificate
		b := newBench(t, evidencetest.Options{Change: func(p *policy.Policy) { p.Suites[0].Certificates[0].Fingerprint = c.Fingerprint() }})
		testkit.Check(t, b.signer.Hold(signer.Certificate{Certificate: c, Key: publicOnly{certificate: c}}))
		if result := b.decide(t, b.decideCase()); (result.Decision != nil) != test.decided {
			t.Errorf("%s: got %+v", name, result)
		}
	}
}

func TestATagKeyStopsAReleaseIfItIsRevokedButNotIfItIsRenewed(t *testing.T) {
	private, now := evidencetest.Ed25519("openpgp ann"), evidencetest.Opened.Time()
	old := testkit.Must(openpgp.ParsePublished(evidencetest.Certify(t, "ann").Binary()))
	renewed := testkit.Must(old.Extend(private, now, now.AddDate(10, 0, 0)))
	revocation := testkit.Must(openpgp.Revoke(old.Certificate(), private, openpgp.Revocation{Created: now, Reason: openpgp.Compromised}))
	revoked := testkit.Must(old.Merge(revocation))
	rules := func(versions ...*openpgp.Published) []policy.TagRule {
		rule := policy.TagRule{Source: evidencetest.Source}
		for _, v := range versions {
			rule.Keys = append(rule.Keys, policy.TagKey{OpenPGP: v.Binary()})
		}
		return []policy.TagRule{rule}
	}
	for name, test := range map[string]struct {
		before, after []policy.TagRule
		refusal       string
	}{
		"renewed":                {rules(old), rules(renewed), ""},
		"shortened":              {rules(renewed), rules(old), "removed or revoked"},
		"revoked":                {rules(old), rules(revoked), "removed or revoked"},
		"revoked in a next copy": {rules(old), rules(old, revoked), "removed or revoked"},
		"the last one removed":   {rules(old), nil, "removed or revoked"},
		"the first one added":    {nil, rules(old), "now requires a signed tag"},
		"a file name reserved":   {nil, []policy.TagRule{evidencetest.TagRule(evidencetest.Source+"-0*", "bob")}, "reserved by tag rule"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, evidencetest.FromGit(test.before...))
			b.publishNextPolicy(t, func(p *policy.Policy) {
				p.Suites = slices.Clone(p.Suites)
				p.Suites[0].Tags = test.after
			})
			if test.refusal == "" {
				b.sign(t)
				return
			}
			wantRefusal(t, b.signer.Sign(t.Context(), b.signRequest(t)).Error, bus.KindDenied, test.refusal)
		})
	}
}

func TestClosingASuiteStopsASourceWithoutATagKey(t *testing.T) {
	b := newBench(t, evidencetest.FromGit(evidencetest.TagRule("other", "ann")))
	b.publishNextPolicy(t, func(p *policy.Policy) {
		p.Suites = slices.Clone(p.Suites)
		p.Suites[0].SignedTagsOnly = true
	})
	wantRefusal(t, b.signer.Sign(t.Context(), b.signRequest(t)).Error, bus.KindDenied, "now requires a signed tag")
}

func TestAWithdrawnTagIsNotReleasedAsAnySourceUntilItIsApprovedAnew(t *testing.T) {
	from := evidencetest.Git()
	from.Tag = evidencetest.TagName
	o := evidencetest.FromGit()
	o.Recipe = evidencetest.GitRecipe(from)
	b := newApprovedBench(t, o)
	tag := b.NewApprovedTag()
	tag.SetTag(from.Commit)
	tag.Approval.Source = "other"
	b.finish(t, tag)
	b.withdraw(t, tag)
	wantRefusal(t, b.signer.Sign(t.Context(), b.signRequest(t)).Error, bus.KindDenied, "was withdrawn")

	testkit.Check(t, tag.Approval.SetTag("other", tag.Approval.Text+"corrected\n"))
	b.finish(t, tag)
	b.sign(t)
	testkit.Check(t, b.signer.Replace(signer.Certificate{Certificate: b.certificates[0].Certificate, Revoked: true}))
	wantRefusal(t, b.signer.Sign(t.Context(), b.signRequest(t)).Error, bus.KindDenied, "which is revoked")
}

func TestANewApprovalGetsNoSignatureThatNamesAStolenOne(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	file := b.NewApprovedFile()
	b.decideApproved(t, file)
	b.approving.fault = key.ErrUnavailable
	wantRefusal(t, b.askToSign(t, file).Error, bus.KindUnavailable, "")
	b.publishNextPolicy(t, func(p *policy.Policy) {
		p.Stolen = []policy.Stolen{{Key: p.Approvers[0]}}
		removeApprover(p)
	})
	file.Approvers = b.Approvers[1:]
	wantRefusal(t, b.submit(t, file).Error, bus.KindDenied, "approve other bytes")
}

func TestNamesThatARestoreHasLostGetNoSecondContent(t *testing.T) {
	b := newApprovedBench(t, evidencetest.Options{})
	lost := evidencetest.File(t, "lost_1_all.deb", "signed before")
	tag := b.NewApprovedTag()
	testkit.Check(t, lostnames.Add(b.state, []lostnames.Name{
		{Suite: evidencetest.Suite, Name: lost.Name, SHA256: lost.SHA256},
		{Suite: evidencetest.Suite, Source: evidencetest.Source, Name: evidencetest.TagName, Tag: true, SHA256: tag.Approval.SHA256},
	}))
	b.restart(t)
	release := b.Open(t, evidencetest.Suite, "lost", 1)
	b.publish(t)
	wantRefusal(t, b.decide(t, b.caseOf(t, release, evidencetest.File(t, lost.Name, "other"))).Error, bus.KindDenied, "before a restore")
	if err := b.decide(t, b.caseOf(t, release, lost)).Error; err != nil {
		t.Errorf("the same content: %v", err)
	}
	moved := b.NewApprovedTag()
	moved.SetTag(strings.Repeat("b2", 20))
	wantRefusal(t, b.submit(t, moved).Error, bus.KindDenied, "before a restore")
	b.withdraw(t, tag)
	b.finish(t, moved)
}
