package evidencetest

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
)

// Names that a [World] uses by default, and its times if [Options].Epoch is not set.
const (
	Suite        = "stable"
	Source       = "hello"
	Version      = "2.10-3"
	Architecture = "amd64"
	Origin       = "log.example.org"

	// Issued is the time of the policy; the first release is opened a day later.
	Issued attest.Time = 1_800_000_000
	// Expires is when the policy ends.
	Expires = Issued + 300*day
	// Opened is when the first attempt is opened; each further one follows an
	// hour later.
	Opened = Issued + day

	day, hour = 86400, 3600
)

// Options configures a [World], the fixture that produces evidence for tests. Zero values
// select the defaults.
type Options struct {
	Rebuilders int // each with its own operator; default 3
	Threshold  int // default: more than half of the rebuilders
	Artifacts  int // number of files in each release; default len(Files), or else 2
	// Files, if set, holds the sorted names of the artifacts, which are then of the kind
	// "file" instead of packages.
	Files []string
	// Claimed, if positive, makes the publisher's claim (the digests of its own build)
	// partial: it covers only that many artifacts, and allows others. By default the claim
	// covers the complete set.
	Claimed int
	// Unclaimed leaves the claim out of each request.
	Unclaimed bool
	// Artifact returns the content of artifact i. By default the artifacts contain some
	// text.
	Artifact func(i int) []byte
	// Witnesses is the number of witnesses, each with its own operator. The quorum is two.
	// By default there are none.
	Witnesses int
	// MLDSA44 gives the last witness an ML-DSA-44 key instead of an Ed25519 key.
	MLDSA44 bool
	// Index is the format of the suite's index [IndexName], if it has one.
	Index policy.IndexFormat
	// Approvals gives the suite rules for files and tags: two of three approvers must agree.
	Approvals bool
	// Derived gives each release three files, each with one value that rebuilders compute
	// from it; see [AuthenticodeAt]. It overrides Artifacts and Index.
	Derived bool
	// Epoch is the time at which the policy is issued, by default [Issued]. The times of
	// the world's releases and certificates shift with it. A test of code that reads the
	// real clock sets it to the result of [Recently].
	Epoch attest.Time
	// Recipe is the recipe that [World.Release] requests. The default is a recipe for the
	// back-end "command".
	Recipe attest.Recipe
	// Change is called with the first policy before it is signed.
	Change func(p *policy.Policy)
	// Votes returns the statements on which the decision is based. By default all
	// rebuilders agree.
	Votes func(tb testing.TB, r *Release) []*attest.Envelope
	// Forge is called with each decision of [World.Release] before it is signed and logged.
	Forge func(d *attest.Decision)
}

// Recently returns an epoch for which the world's releases were signed during the day
// before now, and its policy is far from expiring.
func Recently(now time.Time) attest.Time { return attest.At(now) - 2*day }

// World is a test fixture: a set of parties with their private keys, their current policy,
// and a log in memory. [World.Release] makes releases with valid evidence in it.
type World struct {
	Options Options

	Admins      []attest.SigningKey // two, both needed
	Publisher   attest.SigningKey
	Coordinator attest.SigningKey
	Signer      attest.SigningKey
	Rebuilders  []attest.SigningKey // rebuilder-1, rebuilder-2, …
	Witnesses   []attest.SigningKey // witness-1, witness-2, …
	Approvers   []attest.SigningKey // approver-1, approver-2, approver-3; with [Options].Approvals
	// Certificate signs the artifacts. Its holder is [Suite].
	Certificate *openpgp.Certificate

	Policy   policy.Policy
	Envelope *attest.Envelope // the signed Policy
	Version  *policy.Version
	Log      *Log
}

// Certify returns the test certificate for the name holder. Its key is Ed25519("openpgp " +
// holder), so the same name always gives the same key.
func Certify(tb testing.TB, holder string) *openpgp.Certificate {
	tb.Helper()
	return certify(tb, holder, Issued)
}

// Certify is like the function [Certify], but dates the certificate by the world's epoch.
func (w *World) Certify(tb testing.TB, holder string) *openpgp.Certificate {
	tb.Helper()
	return certify(tb, holder, w.at(Issued))
}

// at shifts a fixed time, such as [Opened], to the world's epoch.
func (w *World) at(fixed attest.Time) attest.Time {
	return fixed - Issued + cmp.Or(w.Options.Epoch, Issued)
}

func certify(tb testing.TB, holder string, epoch attest.Time) *openpgp.Certificate {
	tb.Helper()
	return cached(fmt.Sprintf("certificate %s %d", holder, epoch), func() *openpgp.Certificate {
		c, err := openpgp.Certify(openpgp.NewCertificate{
			UserID: holder + " <" + holder + "@example.org>", Created: (epoch - day).Time(), Lifetime: 10 * 365 * 24 * time.Hour,
		}, Ed25519("openpgp "+holder))
		if err != nil {
			tb.Fatal(err)
		}
		return c
	})
}

// New builds a world.
func New(tb testing.TB, o Options) *World {
	tb.Helper()
	if o.Rebuilders == 0 {
		o.Rebuilders = 3
	}
	if o.Threshold == 0 {
		o.Threshold = o.Rebuilders/2 + 1
	}
	if o.Artifacts == 0 {
		o.Artifacts = cmp.Or(len(o.Files), 2)
	}
	if o.Derived {
		o.Artifacts, o.Index = len(attest.Derivations()), policy.IndexApt
	}
	w := &World{
		Options:     o,
		Admins:      []attest.SigningKey{Ed25519Key(tb, "admin", "admin-1"), Ed25519Key(tb, "admin", "admin-2")},
		Publisher:   Ed25519Key(tb, "publisher", "publisher"),
		Coordinator: P256Key(tb, "coordinator", "coordinator"),
		Signer:      P256Key(tb, "signer", "signer"),
		Log:         &Log{Key: Ed25519Key(tb, "log", Origin)},
	}
	w.Certificate = w.Certify(tb, Suite)
	for i := range o.Rebuilders {
		w.Rebuilders = append(w.Rebuilders, Ed25519Key(tb, "rebuilder", fmt.Sprintf("rebuilder-%d", i+1)))
	}
	for i := range o.Witnesses {
		w.Witnesses = append(w.Witnesses, WitnessKey(tb, fmt.Sprintf("witness-%d", i+1)))
	}
	if last := len(w.Witnesses) - 1; o.MLDSA44 {
		w.Witnesses[last] = MLDSA44WitnessKey(tb, w.Witnesses[last].Name())
	}
	w.Log.Witnesses = w.Witnesses
	w.Policy = w.policy()
	if o.Index != "" {
		w.addIndex(tb)
	}
	if o.Approvals {
		w.addApprovals(tb)
	}
	if o.Derived {
		allowDerived(tb, &w.Policy.Suites[0])
	}
	if o.Files != nil {
		w.Policy.Suites[0].Kinds = []string{"file"}
	}
	if o.Change != nil {
		o.Change(&w.Policy)
	}
	w.Use(tb, w.Seal(tb, w.Policy))
	return w
}

// Seal signs a policy with all admins.
func (w *World) Seal(tb testing.TB, p policy.Policy) *attest.Envelope {
	tb.Helper()
	e, err := p.Seal(w.Admins[0])
	if err != nil {
		tb.Fatal(err)
	}
	for _, admin := range w.Admins[1:] {
		if err := e.AddSignature(admin); err != nil {
			tb.Fatal(err)
		}
	}
	return e
}

func (w *World) policy() policy.Policy {
	p := policy.Policy{
		Admins:       policy.Admins{Threshold: len(w.Admins)},
		Coordinators: []policy.Party{{Key: w.Coordinator.VerifierKey, NATS: NATSUser("coordinator")}},
		Expires:      w.at(Expires),
		Issued:       w.at(Issued),
		Log:          policy.Log{Key: w.Log.Key.VerifierKey, Origin: Origin},
		Publishers: []policy.Publisher{{
			Key: w.Publisher.VerifierKey, NATS: NATSUser("publisher"), Quota: 100, Sources: []string{"*"}, Suites: []string{Suite},
		}},
		Serial:  1,
		Signers: []policy.Party{{Key: w.Signer.VerifierKey, NATS: NATSUser("signer")}},
		Suites: []policy.Suite{{
			Backends:     []string{"command"},
			Certificates: []policy.Certificate{{Fingerprint: w.Certificate.Fingerprint(), Use: policy.UseArtifacts}},
			Deadline:     hour,
			Kinds:        []string{"deb"},
			MinIsolation: attest.IsolationUID,
			Mode:         policy.ModeEnforce,
			Name:         Suite,
			Retries:      3,
			Threshold:    w.Options.Threshold,
		}},
	}
	for _, admin := range w.Admins {
		p.Admins.Keys = append(p.Admins.Keys, admin.VerifierKey)
	}
	for i, r := range w.Rebuilders {
		p.Rebuilders = append(p.Rebuilders, policy.Rebuilder{
			Architectures: []string{Architecture}, Key: r.VerifierKey, NATS: NATSUser(r.Name()),
			Operator: fmt.Sprintf("operator-%d", i+1), ValidFrom: w.at(Issued), ValidUntil: w.at(Expires),
		})
		p.Suites[0].Rebuilders = append(p.Suites[0].Rebuilders, r.Name())
	}
	if len(w.Witnesses) > 0 {
		p.Log.Operator, p.Witnesses = "log-operator", WitnessesOf(w.Witnesses...)
	}
	return p
}

// WitnessesOf returns a witness set with the given keys, each with its own operator, and a
// quorum of two.
func WitnessesOf(keys ...attest.SigningKey) policy.Witnesses {
	set := policy.Witnesses{Quorum: 2}
	for _, k := range keys {
		set.Keys = append(set.Keys, policy.Witness{Key: k.VerifierKey, Operator: "operator-of-" + k.Name()})
	}
	return set
}

// Use makes an already signed policy the one under which further releases are
// opened and decided.
func (w *World) Use(tb testing.TB, e *attest.Envelope) {
	tb.Helper()
	chain, err := policy.Pin(e)
	if err != nil {
		tb.Fatal(err)
	}
	w.Envelope, w.Version = e, chain.Newest()
	w.Policy = w.Version.Policy
}
