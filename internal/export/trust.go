package export

import (
	"bytes"
	"cmp"
	_ "embed" // the README
	"encoding/pem"
	"errors"
	"fmt"
	"text/template"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/verify"
)

//go:embed readme.tmpl
var readmeText string

var readme = template.Must(template.New("README").Parse(readmeText))

// Options supply what a trust file lacks: a policy has only the fingerprints of OpenPGP
// certificates, and not the address of its log.
type Options struct {
	// Bundle is a file with evidence, which must verify. Its certificates are exported, and
	// its policy replaces the pinned one.
	Bundle string
	// Certificates are keyrings. Each must contain a certificate that the policy names.
	Certificates []string
	// LogURL goes into the tlog-policy.
	LogURL string
}

// Missing is a certificate that the policy names, and that was not supplied.
type Missing struct{ Suite, Fingerprint string }

// Trust converts trusted keys into files, and reports which certificates they lack.
func Trust(trust evidence.Trust, o Options) ([]File, []Missing, error) {
	pinned, witnesses, err := trust.Pinned()
	if err != nil {
		return nil, nil, err
	}
	k := &keys{policy: pinned, witnesses: witnesses, found: map[string]*openpgp.Certificate{}}
	if o.Bundle != "" {
		if err := k.readBundle(o.Bundle, trust); err != nil {
			return nil, nil, err
		}
	}
	for _, file := range o.Certificates {
		if err := k.readKeyring(file); err != nil {
			return nil, nil, err
		}
	}
	var c collection
	c.encode("trust.json", trust.Encode)
	c.addTrustedRoot(k.policy)
	var signer string
	for _, s := range k.policy.Signers {
		name := "statement-" + s.Key.Name() + ".pub"
		c.add(name, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: s.Key.SPKI()}))
		signer = cmp.Or(signer, name)
	}
	c.encode("tlog-policy", k.tlogPolicy(o.LogURL).Marshal)
	keyring, missing := k.addKeyrings(&c)
	c.encode("README", func() ([]byte, error) { return k.readme(signer, keyring) })
	if c.err != nil {
		return nil, nil, failure.New(failure.Unverified, c.err)
	}
	return c.files, missing, nil
}

// keys are the keys to export.
type keys struct {
	policy    *policy.Version
	witnesses policy.Witnesses
	found     map[string]*openpgp.Certificate // by fingerprint of the signing key
}

func (k *keys) readBundle(path string, trust evidence.Trust) error {
	e, err := verify.Open(path, trust)
	if err != nil {
		return err
	}
	k.policy = e.Policy
	for _, raw := range e.Certificates {
		c, err := openpgp.ParseCertificate(raw)
		if err != nil {
			return failure.Newf(failure.Unverified, "%s: %w", path, err)
		}
		k.found[c.Fingerprint()] = c
	}
	return nil
}

// readKeyring takes the certificates that the policy names, and ignores others beside them.
func (k *keys) readKeyring(path string) error {
	data, err := config.ReadFile(path, openpgp.MaxKeyring)
	if err != nil {
		return err
	}
	keyring, err := openpgp.SplitKeyring(data)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	var others []error
	for _, raw := range keyring {
		if err := k.take(raw); err != nil {
			others = append(others, fmt.Errorf("%s: %w", path, err))
		}
	}
	if len(others) < len(keyring) {
		return nil
	}
	return failure.Advise(errors.Join(others...), "do not trust a certificate that the policy does not name; if it is newer than the policy, "+
		"give the newer policy with --trust: the admin's command wrote it to policy-SERIAL.json in the directory where it ran")
}

func (k *keys) take(raw []byte) error {
	c, err := openpgp.ParseCertificate(raw)
	if err != nil {
		return err
	}
	if suites, indexes := k.policy.Uses(c.Fingerprint()); suites+indexes == 0 {
		return fmt.Errorf("signing key %s belongs to no suite of policy %d", c.Fingerprint(), k.policy.Serial)
	}
	k.found[c.Fingerprint()] = c
	return nil
}

// addKeyrings adds a keyring for the files of each suite, and returns the name of the first.
// Each index gets a keyring of its own, so that apt does not trust the key of the files.
func (k *keys) addKeyrings(to *collection) (first string, missing []Missing) {
	for i := range k.policy.Suites {
		suite := &k.policy.Suites[i]
		var keyring []byte
		for _, c := range suite.Certificates {
			switch found := k.found[c.Fingerprint]; {
			case found == nil:
				missing = append(missing, Missing{suite.Name, c.Fingerprint})
			case c.Use == policy.UseIndex:
				to.add(suite.Name+"."+c.Index+".pgp", found.Binary())
			default:
				keyring = append(keyring, found.Binary()...)
			}
		}
		if len(keyring) > 0 {
			to.add(suite.Name+".pgp", keyring)
			first = cmp.Or(first, suite.Name+".pgp")
		}
	}
	return first, missing
}

func (k *keys) tlogPolicy(logURL string) translog.TLogPolicy {
	p := translog.TLogPolicy{
		Logs:   []translog.TLogPolicyKey{{Key: k.policy.Log.Key, URL: logURL}},
		Quorum: k.witnesses.Quorum,
	}
	for _, w := range k.witnesses.Keys {
		p.Witnesses = append(p.Witnesses, translog.TLogPolicyKey{Key: w.Key})
	}
	return p
}

// readme uses the names of a signer's file and of a keyring in its examples, if there are any.
func (k *keys) readme(signer, keyring string) ([]byte, error) {
	var out bytes.Buffer
	err := readme.Execute(&out, struct {
		Origin          string
		Serial          uint64
		Digest          attest.Digest
		Expires         attest.Time
		Witnesses       []string
		Quorum          int
		Independent     bool
		OneKey          bool
		Signer, Keyring string
	}{
		Origin: k.policy.Log.Origin, Serial: k.policy.Serial, Digest: k.policy.Digest, Expires: k.policy.Expires,
		Witnesses: k.witnesses.Names(), Quorum: k.witnesses.Quorum,
		Independent: k.witnesses.Independent(k.policy.Log.Operator),
		OneKey:      k.oneKey(),
		Signer:      cmp.Or(signer, "statement-SIGNER.pub"), Keyring: cmp.Or(keyring, "SUITE.pgp"),
	})
	return out.Bytes(), err
}

// oneKey reports whether a certificate signs both files and an index.
func (k *keys) oneKey() bool {
	for i := range k.policy.Suites {
		for _, c := range k.policy.Suites[i].Certificates {
			if suites, indexes := k.policy.Uses(c.Fingerprint); suites > 0 && indexes > 0 {
				return true
			}
		}
	}
	return false
}
