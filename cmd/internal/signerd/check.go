package signerd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/ledger"
)

// checkRequired returns an error if s lacks a setting that the signer needs to start.
func checkRequired(s settings.Signer) error {
	certificate := ""
	if len(s.Certificates) > 0 {
		certificate = s.Certificates[0].File
	}
	return daemon.CheckRequired(
		daemon.Required{Setting: "name", Value: s.Name, What: "the signer's statement key in the policy"},
		daemon.Required{Setting: "policy", Value: s.Policy, What: "the file with the pinned, signed policy"},
		daemon.Required{Setting: "key", Value: s.Key, What: "the file with the statement key"},
		daemon.Required{Setting: "state", Value: s.State, What: "the directory for the signer's state"},
		daemon.Required{Setting: "nats.url", Value: s.NATS.URL, What: "the address of the message bus"},
		daemon.Required{Setting: "nats.seed", Value: s.NATS.Seed, What: "the file with the nkey seed"},
		daemon.Required{Setting: "nethsm.url", Value: deviceLocation(s), What: "the address of the NetHSM; for development, set softkey.directory"},
		daemon.Required{Setting: "certificate.file", Value: certificate, What: "the OpenPGP certificate to sign with, in a table [[certificate]]; reprosign-signer certify creates one"},
	)
}

// Check checks whether a signer could start with the settings s, and reports each result to
// c.
func Check(ctx context.Context, c *daemon.Checkup, s settings.Signer) {
	if !c.Report("settings", "complete", checkRequired(s)) {
		return
	}
	var newest *policy.Version
	if trust := c.Policy(s.Policy, func(trust *policy.Chain) error { return ledger.RecallPolicies(s.State, trust) }); trust != nil {
		newest = trust.Newest()
		c.Key("statement key", s.Key, s.Name, newest.SignerKey)
		if s.LinkKey != "" || !newest.LinkKey.IsZero() {
			c.Report("link key", s.LinkKey, checkLinkKey(s, newest))
		}
	}
	c.Directory("state", s.State)
	device, err := openDevice(s, slog.New(slog.DiscardHandler))
	if c.Report("device", deviceLocation(s), err) {
		defer device.Close()
		for _, configured := range s.Certificates {
			found, err := checkCertificate(ctx, device, configured, s, newest)
			c.Report("certificate "+configured.File, found, err)
		}
		for _, configured := range keyUses(s).SecureBoot {
			found, err := checkSecureBoot(ctx, device, keyUses(s), configured, newest)
			c.Report("certificate "+configured.File, found, err)
		}
	}
	c.Bus(ctx, bus.RoleSigner, s.Name, s.NATS)
}

// checkLinkKey checks that the settings and the policy name the same link key, with which
// the signer signs in-toto links for clients of rebuilderd.
func checkLinkKey(s settings.Signer, version *policy.Version) error {
	if s.LinkKey == "" {
		return fmt.Errorf("policy %d names a link key; set link_key to its file", version.Serial)
	}
	linkKey, err := config.LoadKey(s.LinkKey, s.Name)
	if err == nil && linkKey.Fingerprint() != version.LinkKey.Fingerprint() {
		return fmt.Errorf("it is not the link_key of policy %d; ask the admins to add it", version.Serial)
	}
	return err
}

// checkCertificate checks that the device has the key of a certificate, and that a suite of
// the policy version names the certificate. On success it returns a description for the
// report. version is nil if the policy could not be read, which is an error too.
func checkCertificate(ctx context.Context, device key.Device, configured settings.Certificate, s settings.Signer, version *policy.Version) (string, error) {
	c, err := readCertificate(configured.File, s)
	if err != nil {
		return "", err
	}
	checkCtx, cancel := context.WithTimeout(ctx, daemon.CheckTime)
	defer cancel()
	k, err := device.Open(checkCtx, configured.Key)
	if err != nil {
		return "", err
	}
	if !key.SamePublic(k.Public(), c.SigningKey()) {
		return "", fmt.Errorf("key %q in the device is not the key of this certificate", configured.Key)
	}
	if version != nil && !slices.ContainsFunc(version.Suites, func(s policy.Suite) bool { return suiteHasCertificate(s, c) }) {
		return "", fmt.Errorf("no suite of policy %d names its signing key %s; ask the admins to add it, or remove its table if it is retired", version.Serial, c.Fingerprint())
	}
	if version == nil {
		return "", errors.New("not compared with the policy, which cannot be read")
	}
	return fmt.Sprintf("%s is key %q in the device", c.Fingerprint(), configured.Key), nil
}

func suiteHasCertificate(s policy.Suite, c *openpgp.Certificate) bool {
	return slices.ContainsFunc(s.Certificates, func(n policy.Certificate) bool { return n.Fingerprint == c.Fingerprint() })
}
