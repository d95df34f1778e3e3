//go:build e2e

package stops_test

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
)

// event is something that happens while a request is being processed.
type event struct {
	name   string
	happen func(s *fixture, j *job)
	// lasts is true if the same thing cannot simply be requested again after the event.
	lasts bool
}

func events() []event {
	all := []event{
		{"withdrawn", func(s *fixture, j *job) { s.withdraw(j.sha256) }, true},
		{"tag withdrawn", withdrawTag, false},
		inPolicy("tag key removed", func(_ *fixture, p *policy.Policy) { p.Suites[0].Tags[0].Keys = p.Suites[0].Tags[0].Keys[1:] }),
	}
	for _, r := range roles() {
		all = append(all, inPolicy(r.name+" stolen", func(s *fixture, p *policy.Policy) {
			for _, key := range r.replace(s, p) {
				p.Stolen = append(p.Stolen, policy.Stolen{Key: key})
			}
		}))
	}
	for _, r := range roles() {
		all = append(all, inPolicy(r.name+" removed", func(s *fixture, p *policy.Policy) { r.replace(s, p) }))
	}
	return append(all,
		atSigner("certificate revoked", func(s *fixture, c *signer.Certificate) {
			s.AppendRevocation(s.t, c.Certificate, evidencetest.Revoke(s.t, c.Certificate, c.Key.(device).private))
		}),
		atSigner("revocation not yet logged", func(_ *fixture, c *signer.Certificate) { c.Revoked = true }),
		atSigner("certificate expired", func(s *fixture, c *signer.Certificate) {
			s.clock += 10
			c.Certificate = recertify(c, c.Certificate.KeyCreated(), s.clock.Time())
		}),
		atSigner("certificate not yet valid", func(s *fixture, c *signer.Certificate) {
			c.Certificate = recertify(c, (s.clock + 1800).Time(), (s.clock + day).Time())
		}),
		inPolicy("certificate removed", func(s *fixture, p *policy.Policy) {
			old, suite := s.certificate(), &p.Suites[0]
			rotate(s, p)
			suite.SecureBoot = slices.DeleteFunc(suite.SecureBoot, func(c string) bool { return c == old })
			suite.Certificates = slices.DeleteFunc(suite.Certificates, func(c policy.Certificate) bool { return c.Fingerprint == old })
		}),
		inPolicy("certificate rotated", rotate),
		inPolicy("policy renewed", func(_ *fixture, p *policy.Policy) { p.Expires += day }),
		event{"policy expired", func(s *fixture, _ *job) {
			s.clock = s.Policy.Expires
			s.Log.Now = s.clock
		}, true},
		inPolicy("restore", func(s *fixture, p *policy.Policy) {
			p.Log.Origin = "restored." + p.Log.Origin
			s.Log.Key = evidencetest.Ed25519Key(s.t, "log", p.Log.Origin)
			p.Log.Key = s.Log.Key.VerifierKey
		}),
	)
}

// inPolicy returns an event that puts a new policy, with change applied, in force.
func inPolicy(name string, change func(*fixture, *policy.Policy)) event {
	return event{name: name, happen: func(s *fixture, _ *job) { s.changePolicy(func(p *policy.Policy) { change(s, p) }) }}
}

// atSigner returns an event that changes the signer's OpenPGP certificate. It does nothing
// to a Secure Boot certificate, which has no revocation and whose dates firmware ignores.
func atSigner(name string, change func(*fixture, *signer.Certificate)) event {
	return event{name: name, lasts: true, happen: func(s *fixture, _ *job) {
		if c, held := s.held[s.certificate()]; held {
			change(s, c)
		}
	}}
}

// recertify returns a certificate for the same key whose only self-signature has other dates.
func recertify(c *signer.Certificate, from, until time.Time) *openpgp.Certificate {
	private := c.Key.(device).private
	first := testkit.Must(openpgp.Certify(openpgp.NewCertificate{UserID: "other dates", Created: c.Certificate.KeyCreated(), Lifetime: from.Sub(c.Certificate.KeyCreated()) + time.Hour}, private))
	extended := testkit.Must(testkit.Must(openpgp.ParsePublished(first.Binary())).Extend(private, from.Add(time.Second), until))
	var out bytes.Buffer
	for packets := packet.NewOpaqueReader(bytes.NewReader(extended.Binary())); ; {
		p, err := packets.Next()
		if err != nil {
			return testkit.Must(openpgp.ParseCertificate(out.Bytes()))
		}
		const signature = 2
		if p.Tag != signature || !bytes.Contains(first.Binary(), p.Contents) {
			_ = p.Serialize(&out) // writing to a buffer cannot fail
		}
	}
}

func (s *fixture) withdraw(sha256 attest.Digest) {
	s.LogWithdrawal(s.t, s.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, File: sha256})
}

func withdrawTag(s *fixture, _ *job) { s.withdraw(cmp.Or(s.tag, s.NewApprovedTag()).Approval.SHA256) }

// rotate adds a successor certificate to p, after the certificate that currently signs.
func rotate(s *fixture, p *policy.Policy) {
	suite := &p.Suites[0]
	i := slices.IndexFunc(suite.Certificates, func(c policy.Certificate) bool { return c.Fingerprint == s.certificate() })
	if i < 0 {
		next, _ := evidencetest.SecureBoot(s.t, 1)
		suite.SecureBoot = append(suite.SecureBoot, next.Fingerprint())
		return
	}
	next := suite.Certificates[i]
	next.Fingerprint = s.Certify(s.t, evidencetest.NextHolder).Fingerprint()
	suite.Certificates = append(suite.Certificates, next)
}

// role is a kind of party whose keys can be replaced. replace returns the old keys.
type role struct {
	name    string
	replace func(s *fixture, p *policy.Policy) []attest.VerifierKey
}

func roles() []role {
	return []role{
		{"needed rebuilder", func(s *fixture, p *policy.Policy) []attest.VerifierKey {
			return append(s.replace(&s.Rebuilders[0], &p.Rebuilders[0].Key), s.replace(&s.Rebuilders[1], &p.Rebuilders[1].Key)...)
		}},
		{"spare rebuilder", func(s *fixture, p *policy.Policy) []attest.VerifierKey {
			return s.replace(&s.Rebuilders[0], &p.Rebuilders[0].Key)
		}},
		{"publisher", func(s *fixture, p *policy.Policy) []attest.VerifierKey {
			return s.replace(&s.Publisher, &p.Publishers[0].Key)
		}},
		{"coordinator", func(s *fixture, p *policy.Policy) []attest.VerifierKey {
			return s.replace(&s.Coordinator, &p.Coordinators[0].Key)
		}},
		{"signer", func(s *fixture, p *policy.Policy) []attest.VerifierKey {
			return s.replace(&s.Signer, &p.Signers[0].Key)
		}},
		{"log key", func(s *fixture, p *policy.Policy) []attest.VerifierKey { return s.replace(&s.Log.Key, &p.Log.Key) }},
		{"witness", func(s *fixture, p *policy.Policy) []attest.VerifierKey {
			old := p.Witnesses.Keys[0].Key
			s.Log.Witnesses = []attest.SigningKey{evidencetest.WitnessKey(s.t, "next"), s.Witnesses[1]}
			p.Witnesses = evidencetest.WitnessesOf(s.Log.Witnesses...)
			return []attest.VerifierKey{old}
		}},
		{"approver", func(s *fixture, p *policy.Policy) []attest.VerifierKey {
			return s.replace(&s.Approvers[0], &p.Approvers[0])
		}},
		{"admin", func(s *fixture, p *policy.Policy) []attest.VerifierKey {
			return s.replace(&s.Admins[0], &p.Admins.Keys[0])
		}},
	}
}

// replace gives a party another key under the same name.
func (s *fixture) replace(private *attest.SigningKey, public *attest.VerifierKey) []attest.VerifierKey {
	old, create := *public, evidencetest.Ed25519Key
	if old.Algorithm() == attest.ECDSAP256 {
		create = evidencetest.P256Key
	}
	*private = create(s.t, "next", old.Name())
	*public = private.VerifierKey
	return []attest.VerifierKey{old}
}
