package setup

import (
	"context"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/config"
)

// The rules of the first suite. Admins change them with `reprosign policy edit`.
const (
	policyLife = 365 * 24 * time.Hour
	quota      = 100
	settle     = policy.Seconds(10 * 60)
	deadline   = policy.Seconds(24 * 60 * 60)
	retries    = 3
)

// policy makes the first policy and signs it.
func (h House) policy(context.Context) ([]byte, error) {
	p, err := h.rules(attest.At(time.Now()))
	if err != nil {
		return nil, err
	}
	if err := p.Check(); err != nil {
		return nil, err
	}
	admin, err := config.LoadKey(h.AdminKey(), h.Operator())
	if err != nil {
		return nil, err
	}
	e, err := p.Seal(admin)
	if err != nil {
		return nil, err
	}
	data, err := e.Encode()
	return append(data, '\n'), err
}

// rules is the policy of an installation with one operator. It cannot be but insecure.
func (h House) rules(now attest.Time) (policy.Policy, error) {
	files, err := ReadCertificate(h.CertificateOf(h.FilesKey().ID))
	if err != nil {
		return policy.Policy{}, err
	}
	parties := publicHalves{place: h.Place}
	end := now.Add(policyLife)
	p := policy.Policy{
		Serial: 1, Issued: now, Expires: end, Insecure: true,
		Admins:       policy.Admins{Keys: []attest.VerifierKey{parties.key("admin", h.Operator()+".pem", h.Operator())}, Threshold: 1},
		Log:          policy.Log{Origin: h.Name, Key: parties.key(coordinatorName, "log.pem", h.Name), Operator: h.Operator()},
		Coordinators: []policy.Party{{Key: parties.key(coordinatorName, "opening.pem", coordinatorName), NATS: parties.seed(coordinatorName)}},
		Signers:      []policy.Party{{Key: parties.key(signerName, "statement.pem", signerName), NATS: parties.seed(signerName)}},
		Publishers: []policy.Publisher{{
			Key: parties.key(publisherName, "publisher.pem", publisherName), NATS: parties.seed(publisherName),
			Quota: quota, Sources: []string{"*"},
		}},
		Rebuilders: []policy.Rebuilder{{
			Key: parties.key(rebuilderName, "attestation.pem", h.Operator()), NATS: parties.seed(rebuilderName),
			Operator: h.Operator(), Architectures: []string{h.Architecture}, ValidFrom: now, ValidUntil: end,
		}},
		Archives: h.Archives,
	}
	suite := policy.Suite{
		Mode: policy.ModeEnforce, Threshold: 1, Rebuilders: []string{h.Operator()},
		Settle: settle, Deadline: deadline, Retries: retries, MinIsolation: attest.IsolationUID,
		Backends: h.backends(), Kinds: h.kinds(),
	}
	for _, a := range h.Archives {
		suite.Archives = append(suite.Archives, a.Name)
	}
	if parties.err != nil {
		return p, parties.err
	}
	if err := AddSuite(&p, h.Suite, suite, []string{publisherName}, Signing{Fingerprint: files.Fingerprint()}); err != nil || h.Repository == "" {
		return p, err
	}
	index, err := ReadCertificate(h.CertificateOf(h.IndexKey().ID))
	if err == nil {
		err = AddIndex(&p, h.Suite, h.Index(), Signing{Fingerprint: index.Fingerprint(), Shared: h.OneKey()})
	}
	return p, err
}

// publicHalves reads the public halves of private keys and keeps the first error.
type publicHalves struct {
	place Place
	err   error
}

func (r *publicHalves) key(of, file, name string) attest.VerifierKey {
	key, err := config.LoadKey(r.place.Private(of, file), name)
	r.keep(err)
	return key.VerifierKey
}

func (r *publicHalves) seed(of string) string {
	public, err := publicSeed(r.place.Private(of, seedFile))
	r.keep(err)
	return public
}

func (r *publicHalves) keep(err error) {
	if err != nil && r.err == nil {
		r.err = fmt.Errorf("reading the keys of the parties: %w", err)
	}
}
