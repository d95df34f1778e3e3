package policy_test

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/sha256"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const (
	issued = attest.Time(1_700_000_000)
	opened = issued + 3600
	day    = 24 * time.Hour
)

// edKey returns an Ed25519 key that is derived from seed. Keys are cached, because property
// tests request them thousands of times.
func edKey(name, seed string) attest.SigningKey {
	return cached("ed25519 "+name+" "+seed, func() attest.SigningKey {
		sum := sha256.Sum256([]byte("ed25519 " + seed))
		return testkit.Must(attest.NewSigningKey(name, ed25519.NewKeyFromSeed(sum[:])))
	})
}

// ecKey is like edKey for a P-256 key.
func ecKey(name, seed string) attest.SigningKey {
	return cached("p256 "+name+" "+seed, func() attest.SigningKey {
		sum := sha256.Sum256([]byte("p256 " + seed))
		return testkit.Must(attest.NewSigningKey(name, testkit.Must(ecdsa.ParseRawPrivateKey(elliptic.P256(), sum[:]))))
	})
}

// witness returns a witness whose key is derived from name.
func witness(name, operator string) policy.Witness {
	public := edKey(name, "witness "+name).Public().(ed25519.PublicKey)
	return policy.Witness{Key: testkit.Must(attest.NewCosignatureKey(name, public)), Operator: operator}
}

// nkey returns the public key of a NATS user, derived from seed.
func nkey(seed string) string {
	return cached("nkey "+seed, func() string {
		sum := sha256.Sum256([]byte("nkey " + seed))
		return testkit.Must(testkit.Must(nkeys.FromRawSeed(nkeys.PrefixByteUser, sum[:])).PublicKey())
	})
}

// natsForm encodes the Ed25519 key k as the public key of a NATS user.
func natsForm(k attest.VerifierKey) string {
	return string(testkit.Must(nkeys.Encode(nkeys.PrefixByteUser, k.Public().(ed25519.PublicKey))))
}

var keyCache sync.Map

// cached returns the value that keyCache holds under what, and calls make to create it if
// it is missing.
func cached[T any](what string, make func() T) T {
	if v, ok := keyCache.Load(what); ok {
		return v.(T)
	}
	v, _ := keyCache.LoadOrStore(what, make())
	return v.(T)
}

func admin(name string) attest.SigningKey { return edKey(name, "admin "+name) }

func rebuilder(name, operator string) policy.Rebuilder {
	return policy.Rebuilder{
		Operator: operator, Key: edKey(name, "rebuilder "+name).VerifierKey, NATS: nkey("rebuilder " + name),
		Architectures: []string{"amd64"}, ValidFrom: issued, ValidUntil: issued.Add(300 * day),
	}
}

// newPolicy returns a policy with one suite, stable, that has the given threshold and
// dissent limit. Each of operators runs one rebuilder, which has the operator's name.
func newPolicy(threshold, maxDissent int, operators ...string) policy.Policy {
	p := policy.Policy{
		Serial: 1, Issued: issued, Expires: issued.Add(365 * day),
		Admins: policy.Admins{Threshold: 2, Keys: []attest.VerifierKey{
			admin("ann").VerifierKey, admin("bob").VerifierKey, admin("cem").VerifierKey,
		}},
		Log:          policy.Log{Origin: "log.example.org", Key: edKey("log.example.org", "log").VerifierKey},
		Coordinators: []policy.Party{{Key: ecKey("coordinator", "coordinator").VerifierKey, NATS: nkey("coordinator")}},
		Signers:      []policy.Party{{Key: ecKey("signer", "signer").VerifierKey, NATS: nkey("signer")}},
		Publishers: []policy.Publisher{{
			Key: edKey("builds", "publisher").VerifierKey, NATS: nkey("publisher"), Quota: 100,
			Suites: []string{"stable"}, Sources: []string{"hello", "lib*"},
		}},
		Suites: []policy.Suite{{
			Name: "stable", Mode: policy.ModeEnforce, Threshold: threshold, MaxDissent: maxDissent,
			Settle: 1800, Deadline: 7200, Retries: 2, MinIsolation: attest.IsolationUID,
			Backends: []string{"golang", "command"}, Kinds: []string{"deb"},
			Certificates: []policy.Certificate{{Fingerprint: fmt.Sprintf("%040X", 0xABCDEF), Use: policy.UseArtifacts}},
		}},
	}
	for _, o := range operators {
		p.Rebuilders = append(p.Rebuilders, rebuilder(o, o))
		p.Suites[0].Rebuilders = append(p.Suites[0].Rebuilders, o)
	}
	return p
}

func sign(t testing.TB, p policy.Policy, admins ...string) *attest.Envelope {
	t.Helper()
	e, err := p.Seal(admin(admins[0]))
	testkit.Check(t, err)
	for _, a := range admins[1:] {
		testkit.Check(t, e.AddSignature(admin(a)))
	}
	return e
}

func digest(s string) attest.Digest { return attest.SHA256([]byte(s)) }

// newCase returns a release of hello that was opened under p and has no votes.
func newCase(p policy.Policy) policy.Case {
	version := &policy.Version{Policy: p, Digest: digest("policy")}
	return policy.Case{
		Policy: version,
		Request: attest.Request{
			Publisher: "builds", Suite: "stable", Source: "hello", Version: "2.12-1", Architecture: "amd64",
			Recipe: attest.Recipe{Backend: "golang"},
		},
		RequestDigest: digest("request"),
		Opening: attest.Opening{
			Coordinator: "coordinator", Request: digest("request"), Policy: version.Digest, PolicySerial: p.Serial,
			Attempt: 1, Nonce: digest("nonce"), Opened: opened, Deadline: opened + 7200,
		},
		Release: digest("release"),
	}
}

// built returns a vote of rebuilder for the artifact set whose digest is the hash of set.
func built(rebuilder, set string) policy.Vote {
	return statement(attest.Rebuild{
		Rebuilder: rebuilder, Outcome: attest.Built, Set: digest(set), Isolation: attest.IsolationBwrap,
	})
}

// report returns a failure statement of rebuilder with the given outcome.
func report(rebuilder string, outcome attest.Outcome) policy.Vote {
	return statement(attest.Rebuild{
		Rebuilder: rebuilder, Outcome: outcome, Source: digest("source"), Isolation: attest.IsolationBwrap,
	})
}

// faultReport returns a statement that reports a fault of the rebuilder's machine. again is
// the time of the next retry; zero means that the rebuilder has given up.
func faultReport(rebuilder string, outcome attest.Outcome, cause attest.Cause, remedy string, again attest.Time) policy.Vote {
	environment := map[string]string{attest.EnvironmentCause: string(cause)}
	if remedy != "" {
		environment[attest.EnvironmentRemedy] = remedy
	}
	if !again.IsZero() {
		environment[attest.EnvironmentAgain] = again.String()
	}
	return statement(attest.Rebuild{Rebuilder: rebuilder, Outcome: outcome, Isolation: attest.IsolationBwrap, Environment: environment})
}

// contradiction returns a failure statement that reports that the source has a different
// version than the request names.
func contradiction(rebuilder string) policy.Vote {
	return statement(attest.Rebuild{Rebuilder: rebuilder, Outcome: attest.BuildFailed, Isolation: attest.IsolationBwrap, Environment: map[string]string{
		attest.EnvironmentCause:     string(attest.CauseContradiction),
		attest.EnvironmentRequested: "hello 2.12-1", attest.EnvironmentFound: "hello 2.12-2",
	}})
}

func statement(r attest.Rebuild) policy.Vote {
	r.Release, r.Started, r.Finished = digest("release"), opened, opened+60
	return policy.Vote{Rebuild: r, Statement: digest(fmt.Sprintf("%+v", r))}
}
