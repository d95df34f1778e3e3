package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
)

// The parties, by the names that are in the policy.
const (
	coordinatorName = "coordinator"
	signerName      = "signer"
	publisherName   = "publisher"
	dashboardName   = "dashboard"
	hsmName         = "softhsm"

	logOrigin   = "log.demo.reprosign.example"
	logOperator = "demo"
	// misconfigured is the rebuilder whose go command strips programs.
	misconfigured = "delta"
)

var (
	adminNames = []string{"admin-1", "admin-2"}
	// rebuilderNames lists the rebuilders, and operatorOf maps each to its operator.
	rebuilderNames = []string{"alpha", "beta", "gamma", misconfigured}
	operatorOf     = map[string]string{"alpha": "north", "beta": "south", "gamma": "east", misconfigured: "west"}
)

// The rules of the demo's suites.
const (
	threshold = 3 // of the four operators
	deadline  = policy.Seconds(30 * 60)
	// settleTime is how long after its opening a release waits for the remaining operators,
	// even if enough agree.
	settleTime = policy.Seconds(60)
	policyLife = 365 * 24 * time.Hour
	// quota is how many releases the publisher may have open at one time.
	quota = 10
)

// keyFile is the name of the private key of an admin, the publisher or a witness.
const keyFile = "key.pem"

// keyMaker creates private key files. It records the first error in err, so that callers
// can build a whole policy before they check for one.
type keyMaker struct {
	count int
	seeds map[string]string // path of each party's private key for the bus
	err   error
}

// create writes a new private key to file, and returns the public key. A zero k means a key
// for the bus.
func (m *keyMaker) create(k setup.PartyKey, file string) string {
	m.count++
	m.keepFirst(os.MkdirAll(filepath.Dir(file), privateDir))
	public, err := k.Create(file)
	m.keepFirst(err)
	return public
}

func (m *keyMaker) key(role, name, file string) attest.VerifierKey {
	public, err := attest.ParseVerifierKey(m.create(setup.PartyKey{Role: role, Name: name}, file))
	m.keepFirst(err)
	return public
}

// keepFirst records an error, which may be nil, unless there was an earlier error.
func (m *keyMaker) keepFirst(err error) {
	if m.err == nil {
		m.err = err
	}
}

// party creates a party's signing key in the file key, and its key for the bus in the file
// seed.
func (m *keyMaker) party(role, name, key, seed string) policy.Party {
	m.seeds[name] = seed
	return policy.Party{Key: m.key(role, name, key), NATS: m.create(setup.PartyKey{}, seed)}
}

// signPolicy generates the parties' keys, writes the policy, and signs it with the keys of
// both admins.
func (d *demo) signPolicy(ctx context.Context) error {
	p, err := d.generateKeys(attest.At(time.Now()))
	if err != nil {
		return fmt.Errorf("generating keys: %w", err)
	}
	d.screen.event("everybody", "generated their own keys, %d in total", d.keys.count)
	d.addSuites(&p)
	text, err := p.YAML()
	if err != nil {
		return err
	}
	draft := d.workspace.partyPath(adminNames[0], "policy.yaml")
	if err := writePublic(draft, text); err != nil {
		return fmt.Errorf("writing the policy: %w", err)
	}
	if err := d.adminsSign(ctx, draft); err != nil {
		return fmt.Errorf("signing the policy: %w", err)
	}
	chain, err := config.LoadPolicy(d.policyPath())
	if err != nil {
		return fmt.Errorf("reading the signed policy: %w", err)
	}
	d.policy = chain.Newest()
	if err := writePublic(d.workspace.resultPath(trustDir, logKeyFile), []byte(d.policy.Log.Key.String()+"\n")); err != nil {
		return fmt.Errorf("writing the log's verifier key: %w", err)
	}
	d.screen.event("admins", "%s signed the policy: it lists these keys, and %d of %d rebuilders must agree",
		strings.Join(adminNames, " and "), threshold, len(rebuilderNames))
	return nil
}

func (d *demo) policyPath() string { return d.workspace.resultPath(trustDir, policyFile) }

// generateKeys creates each party's keys in the files that its settings name. It returns a
// policy without suites that lists the keys, and is issued at the time at.
func (d *demo) generateKeys(at attest.Time) (policy.Policy, error) {
	d.keys = keyMaker{seeds: map[string]string{}}
	coordinator := d.installation.CoordinatorSettings()
	signer := d.installation.SignerSettings()
	publisher := d.keys.party("publisher", publisherName, d.workspace.partyPath(publisherName, keyFile), d.workspace.partyPath(publisherName, "nats.seed"))
	p := policy.Policy{
		Serial: 1, Issued: at, Expires: at.Add(policyLife),
		Admins:       policy.Admins{Threshold: len(adminNames)},
		Log:          policy.Log{Origin: logOrigin, Key: d.keys.key("log", logOrigin, coordinator.LogKey), Operator: logOperator},
		Witnesses:    policy.Witnesses{Quorum: len(witnessNames)},
		Coordinators: []policy.Party{d.keys.party("coordinator", coordinator.Name, coordinator.OpeningKey, coordinator.NATS.Seed)},
		Signers:      []policy.Party{d.keys.party("signer", signer.Name, signer.Key, signer.NATS.Seed)},
		Publishers:   []policy.Publisher{{Key: publisher.Key, NATS: publisher.NATS, Quota: quota}},
	}
	for _, name := range adminNames {
		p.Admins.Keys = append(p.Admins.Keys, d.keys.key("admin", name, d.workspace.partyPath(name, keyFile)))
	}
	for _, name := range witnessNames {
		p.Witnesses.Keys = append(p.Witnesses.Keys, policy.Witness{Key: d.keys.key("witness", witnessKey(name), d.workspace.partyPath(name, keyFile)), Operator: name})
	}
	for _, name := range rebuilderNames {
		r := d.rebuilderSettings(name)
		keys := d.keys.party("rebuilder", name, r.Key, r.NATS.Seed)
		p.Rebuilders = append(p.Rebuilders, policy.Rebuilder{
			Operator: operatorOf[name], Key: keys.Key, NATS: keys.NATS,
			Architectures: []string{d.architecture}, ValidFrom: at, ValidUntil: at.Add(policyLife),
		})
	}
	return p, d.keys.err
}

// addSuites adds the suites of the demo's releases to p, and lets the publisher request
// those releases.
func (d *demo) addSuites(p *policy.Policy) {
	p.Archives = d.archives
	publisher := &p.Publishers[0]
	for _, r := range d.firstReleasePerSuite() {
		publisher.Sources = append(publisher.Sources, r.name)
		publisher.Suites = append(publisher.Suites, r.suite)
		suite := r.policySuite(d.certificates[r.suite].Fingerprint())
		if r.suite == repositorySuite {
			d.addIndex(&suite)
		}
		if r.environment {
			for _, a := range d.archives {
				suite.Archives = append(suite.Archives, a.Name)
			}
		}
		p.Suites = append(p.Suites, suite)
	}
}
