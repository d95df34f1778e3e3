package setup

import (
	"context"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/config"
)

// The rules of the first suite. Admins change them with `reprosign policy edit`.
const (
	// settle is how long a release waits for further votes after its quorum.
	settle = policy.Seconds(10 * 60)
	// deadline is how long an attempt at a release stays open.
	deadline = policy.Seconds(24 * 60 * 60)
	// retries is the number of further attempts after the first.
	retries = 3
)

// policy returns the first policy, signed with the admin's key and encoded.
func (in Installation) policy(context.Context) ([]byte, error) {
	p, err := in.firstPolicy(attest.At(time.Now()))
	if err != nil {
		return nil, err
	}
	if err := p.Check(); err != nil {
		return nil, err
	}
	admin, err := config.LoadPartyKey(in.AdminKey(), in.Operator())
	if err != nil {
		return nil, err
	}
	e, err := p.Seal(admin)
	if err != nil {
		return nil, err
	}
	return encodePolicy(e)
}

// firstPolicy returns the unsigned first policy of an installation. It is always marked
// insecure, because it has only one operator and one admin.
func (in Installation) firstPolicy(now attest.Time) (policy.Policy, error) {
	parties := publicKeyReader{place: in.Place}
	end := now.Add(policyedit.Validity)
	p := policy.Policy{
		Serial: 1, Issued: now, Expires: end, Insecure: true,
		Admins:       policy.Admins{Keys: []attest.VerifierKey{parties.key("admin", in.Operator()+".pem", in.Operator())}, Threshold: 1},
		Log:          policy.Log{Origin: in.Name, Key: parties.key(coordinatorName, "log.pem", in.Name), Operator: in.Operator()},
		Coordinators: []policy.Party{{Key: parties.key(coordinatorName, "opening.pem", coordinatorName), NATS: parties.seed(coordinatorName)}},
		Publishers: []policy.Publisher{{
			Key: parties.key(publisherName, "publisher.pem", publisherName), NATS: parties.seed(publisherName),
			Quota: policyedit.Quota, Sources: []string{"*"}, Suites: []string{in.Suite},
		}},
		Archives: in.Archives,
	}
	suite := policy.Suite{
		Name: in.Suite, Mode: policy.ModeEnforce, Threshold: 1, ConfirmedBuilds: in.ConfirmedBuilds,
		Settle: settle, SettleFromQuorum: true, Deadline: deadline, Retries: retries, MinIsolation: attest.IsolationUID,
		// The default back-ends and kinds do not depend on this machine's tools, because
		// other operators may have more.
		Backends: []string{"debian", "golang"}, Kinds: []string{packaging.Deb, packaging.Executable},
	}
	for _, a := range in.Archives {
		suite.Archives = append(suite.Archives, a.Name)
	}
	for _, x := range in.Indexes() {
		if err := policyedit.DeclareIndex(&suite, x); err != nil {
			return p, err
		}
	}
	if in.HasSigner() {
		p.Signers = []policy.Party{{Key: parties.key(signerName, statementFile, signerName), NATS: parties.seed(signerName)}}
		p.Rebuilders = []policy.Rebuilder{{
			Key: parties.key(rebuilderName, "attestation.pem", in.Operator()), NATS: parties.seed(rebuilderName),
			Operator: in.Operator(), Architectures: []string{in.Architecture}, ValidFrom: now, ValidUntil: end,
		}}
		suite.Rebuilders = []string{in.Operator()}
		var err error
		if suite.Certificates, err = in.certificates(); err != nil {
			return p, err
		}
	}
	p.Suites = []policy.Suite{suite}
	if in.Git {
		if err := in.releaseFromGit(&p); err != nil {
			return p, err
		}
	}
	return p, parties.err
}

// certificates returns the policy's entries for the certificates that sign the first
// suite's files and indexes.
func (in Installation) certificates() ([]policy.Certificate, error) {
	filesCertificate, err := readCertificate(in.certificateOf(in.FilesKey().ID))
	if err != nil {
		return nil, err
	}
	all := []policy.Certificate{{Fingerprint: filesCertificate.Fingerprint(), Use: policy.UseArtifacts, Shared: in.OneKey()}}
	for _, x := range in.Indexes() {
		indexCertificate, err := readCertificate(in.certificateOf(in.IndexKey(x).ID))
		if err != nil {
			return nil, err
		}
		all = append(all, policy.Certificate{Fingerprint: indexCertificate.Fingerprint(), Use: policy.UseIndex, Index: x.Name, Shared: in.OneKey()})
	}
	return all, nil
}

// publicKeyReader reads the public halves of private keys and keeps the first error.
type publicKeyReader struct {
	place Place
	err   error
}

// key returns the public key for file in the private directory of role, under name.
func (r *publicKeyReader) key(role, file, name string) attest.VerifierKey {
	private, err := config.OpenKey(r.place.Private(role, file))
	if err != nil {
		r.recordErr(err)
		return attest.VerifierKey{}
	}
	key, err := attest.NewVerifierKey(name, private.Public())
	r.recordErr(err)
	return key
}

// seed returns the public key with which role logs in to the NATS bus.
func (r *publicKeyReader) seed(role string) string {
	public, err := publicSeed(r.place.Private(role, seedFile))
	r.recordErr(err)
	return public
}

func (r *publicKeyReader) recordErr(err error) {
	if err != nil && r.err == nil {
		r.err = fmt.Errorf("reading the keys of the parties: %w", err)
	}
}
