package main

import (
	"bytes"
	"context"
	_ "embed" // the README
	"encoding/pem"
	"errors"
	"fmt"
	"text/template"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/program"
)

//go:embed trust-readme.tmpl
var trustReadme string

// export is what the flags of trust export say, and what follows from them.
type export struct {
	dir, bundle, logURL, output string
	certificates                []string
	force                       bool

	trust     evidence.Trust
	policy    *policy.Version // whose keys are exported
	witnesses policy.Witnesses
	found     map[string]*openpgp.Certificate // by fingerprint of the signing key
}

func (a *app) trustExportCommand() *cobra.Command {
	var x export
	cmd := &cobra.Command{
		Use:   "export --trust FILE --dir DIR",
		Short: "Write the keys that you trust to files for other tools",
		Long: `Write the keys that you trust to files that other tools read, and print the names of the files:

  trust.json             for reprosign verify
  trusted_root.json      the log's key, for cosign
  statement-SIGNER.pub   a signer's key, for cosign
  tlog-policy            the log and its witnesses (C2SP tlog-policy), for tools that check tlog-proofs
  SUITE.pgp              the OpenPGP certificates that sign the files of a suite, for gpg, sqv and pacman
  SUITE.INDEX.pgp        the OpenPGP certificate that signs an index, for apt and pacman
  README                 what a check with each tool proves, and what it does not

All of this comes from the trust file, except for the OpenPGP certificates: a policy contains only their
fingerprints. Give them as files (--certificate), or as evidence of a release or an index (--bundle). The
evidence is verified first, and the keys are then those of the newest policy in it.

Distribute these files in a way that people trust already, and never together with the evidence.`,
		Example: `  reprosign trust export --trust policy.json --certificate stable.pgp --dir trust
  reprosign trust export --trust policy.json --bundle hello.evidence.json --dir trust`,
		Args: cobra.NoArgs,
		RunE: a.do(func(context.Context, []string) error { return a.exportTrust(x) }),
	}
	cmd.Flags().StringVar(&x.dir, "dir", "", "directory for the files; created if it does not exist")
	cmd.Flags().StringArrayVar(&x.certificates, "certificate", nil, "file with an OpenPGP certificate; may be given several times")
	cmd.Flags().StringVar(&x.bundle, "bundle", "", "evidence to take the OpenPGP certificates from")
	cmd.Flags().StringVar(&x.logURL, "log-url", "", "URL of the log, for the tlog-policy (default none)")
	cmd.Flags().BoolVar(&x.force, "force", false, "replace existing files")
	outputFlag(cmd, &x.output, "text", "json")
	a.takes(cmd, "trust")
	program.Require(cmd, "dir")
	return cmd
}

func (a *app) exportTrust(x export) error {
	err := oneOf("output", x.output, "text", "json")
	if err != nil {
		return err
	}
	if x.trust, err = a.trust(); err != nil {
		return err
	}
	if x.policy, x.witnesses, err = x.trust.Pinned(); err != nil {
		return err
	}
	x.found = map[string]*openpgp.Certificate{}
	if err := x.fromBundle(); err != nil {
		return err
	}
	if err := x.fromFiles(); err != nil {
		return err
	}
	files, err := x.files()
	if err != nil {
		return err
	}
	for i := range x.policy.Suites {
		for _, c := range x.policy.Suites[i].Certificates {
			if x.found[c.Fingerprint] == nil {
				a.warn("suite %s: no certificate with signing key %s at hand; name it with --certificate", x.policy.Suites[i].Name, c.Fingerprint)
			}
		}
	}
	return a.writeParts(x.dir, files, x.force, x.output)
}

// fromBundle takes certificates, and the policy that is in force by then, from
// evidence that verifies.
func (x *export) fromBundle() error {
	if x.bundle == "" {
		return nil
	}
	data, err := readEvidence(x.bundle)
	if err != nil {
		return err
	}
	verify := x.verifyRelease
	if evidence.IsIndex(data) {
		verify = x.verifyIndex
	}
	var certificates [][]byte
	if x.policy, certificates, err = verify(data); err != nil {
		return err
	}
	for _, raw := range certificates {
		c, err := openpgp.ParseCertificate(raw)
		if err != nil {
			return unreadable(err)
		}
		x.found[c.Fingerprint()] = c
	}
	return nil
}

func (x *export) verifyRelease(data []byte) (*policy.Version, [][]byte, error) {
	b, err := parseBundle(x.bundle, data)
	if err != nil {
		return nil, nil, err
	}
	report, err := evidence.Verify(b, x.trust)
	if err != nil {
		return nil, nil, err
	}
	return report.Policy, b.Certificates, nil
}

func (x *export) verifyIndex(data []byte) (*policy.Version, [][]byte, error) {
	b, err := evidence.ParseIndex(data)
	if err != nil {
		return nil, nil, unverified("%s: %w", x.bundle, err)
	}
	report, err := evidence.VerifyIndex(b, x.trust)
	if err != nil {
		return nil, nil, err
	}
	return report.Policy, [][]byte{b.Certificate}, nil
}

// fromFiles takes certificates that the policy names.
func (x *export) fromFiles() error {
	for _, file := range x.certificates {
		data, err := config.ReadFile(file, openpgp.MaxKeyring)
		if err != nil {
			return err
		}
		keyring, err := openpgp.SplitKeyring(data)
		if err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		// Certificates of others may stand beside the right one.
		var others []error
		for _, raw := range keyring {
			if err := x.take(raw); err != nil {
				others = append(others, fmt.Errorf("%s: %w", file, err))
			}
		}
		if len(others) == len(keyring) {
			return failure.Advise(errors.Join(others...), "what a policy does not name is not to be trusted; if the certificate is newer than the policy, "+
				"give the newer policy with --trust: the admin's command wrote it to policy-SERIAL.json in the directory where it ran")
		}
	}
	return nil
}

// take takes a certificate if the policy names it.
func (x *export) take(raw []byte) error {
	c, err := openpgp.ParseCertificate(raw)
	if err != nil {
		return err
	}
	if suites, indexes := x.policy.Uses(c.Fingerprint()); suites+indexes == 0 {
		return fmt.Errorf("signing key %s is of no suite of policy %d", c.Fingerprint(), x.policy.Serial)
	}
	x.found[c.Fingerprint()] = c
	return nil
}

// files makes all files.
func (x *export) files() ([]part, error) {
	p := &parts{}
	p.add("trust.json", x.trust.Encode)
	p.add("trusted_root.json", func() ([]byte, error) { return evidence.TrustedRoot(x.policy.Log.Key, x.policy.Issued) })
	var signers []string
	for _, s := range x.policy.Signers {
		name := "statement-" + s.Key.Name() + ".pub"
		p.raw(name, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: s.Key.SPKI()}))
		signers = append(signers, name)
	}
	p.add("tlog-policy", x.tlogPolicy().Marshal)
	var suites []string
	for i := range x.policy.Suites {
		var keyring []byte
		for _, c := range x.policy.Suites[i].Certificates {
			switch found := x.found[c.Fingerprint]; {
			case found == nil:
			case c.Use == policy.UseIndex: // apart, so that apt does not trust the key of the files
				p.raw(x.policy.Suites[i].Name+"."+c.Index+".pgp", found.Binary())
			default:
				keyring = append(keyring, found.Binary()...)
			}
		}
		if len(keyring) > 0 {
			name := x.policy.Suites[i].Name + ".pgp"
			p.raw(name, keyring)
			suites = append(suites, name)
		}
	}
	readme, err := x.readme(signers, suites)
	if err != nil {
		return nil, err
	}
	p.raw("README", readme)
	return p.list, p.err
}

func (x *export) tlogPolicy() translog.TLogPolicy {
	p := translog.TLogPolicy{
		Logs:   []translog.TLogPolicyKey{{Key: x.policy.Log.Key, URL: x.logURL}},
		Quorum: x.witnesses.Quorum,
	}
	for _, w := range x.witnesses.Keys {
		p.Witnesses = append(p.Witnesses, translog.TLogPolicyKey{Key: w.Key})
	}
	return p
}

func (x *export) readme(signers, suites []string) ([]byte, error) {
	t, err := template.New("README").Parse(trustReadme)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	err = t.Execute(&out, struct {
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
		Origin: x.policy.Log.Origin, Serial: x.policy.Serial, Digest: x.policy.Digest, Expires: x.policy.Expires,
		Witnesses: x.witnesses.Names(), Quorum: x.witnesses.Quorum,
		Independent: x.witnesses.Independent(x.policy.Log.Operator),
		OneKey:      x.oneKey(),
		Signer:      first(signers, "statement-SIGNER.pub"), Keyring: first(suites, "SUITE.pgp"),
	})
	return out.Bytes(), err
}

// oneKey reports whether a certificate signs both files and an index.
func (x *export) oneKey() bool {
	for i := range x.policy.Suites {
		for _, c := range x.policy.Suites[i].Certificates {
			if suites, indexes := x.policy.Uses(c.Fingerprint); suites > 0 && indexes > 0 {
				return true
			}
		}
	}
	return false
}

// first returns the first of some names, or a word in their place.
func first(names []string, none string) string {
	if len(names) == 0 {
		return none
	}
	return names[0]
}
