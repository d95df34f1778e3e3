package backup

import (
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
)

// warnOfLostKeys warns of each OpenPGP certificate that newest names for a suite, and that
// is not among the configured keys of this machine's signer. Such a key may have been
// created after the backup. It does nothing on a machine without a signer.
func (o RestoreOptions) warnOfLostKeys(in setup.Existing, newest *policy.Version) {
	if !in.RunsSigner() {
		return
	}
	var heldOrReported []string
	for _, c := range signingkey.Certificates(in.SigningKeys(), "") {
		heldOrReported = append(heldOrReported, c.Fingerprint())
	}
	for i := range newest.Suites {
		suite := &newest.Suites[i]
		for _, c := range suite.Certificates {
			if attest.IsX509(c.Fingerprint) || slices.Contains(heldOrReported, c.Fingerprint) {
				continue
			}
			heldOrReported = append(heldOrReported, c.Fingerprint)
			o.Warn("policy %d names certificate %s for suite %s, and the restored signer lacks it; a key that the software HSM created after the backup is lost; "+
				"if no device has the key, start the installation and %s", newest.Serial, c.Fingerprint, suite.Name, signingkey.AfterLoss(c.Fingerprint))
		}
	}
}

// warnOfRetiredRebuilder warns if the backup has brought back a rebuilder's key that the admins have
// since removed from the policy.
func (o RestoreOptions) warnOfRetiredRebuilder(in setup.Existing, chain *policy.Chain) {
	key, err := config.LoadKey(in.RebuilderKey(), string(setup.RebuilderParty))
	if err != nil { // The machine has no rebuilder, or the rebuilder itself reports the fault.
		return
	}
	isOwn := func(b policy.Rebuilder) bool { return b.Key.Fingerprint() == key.Fingerprint() }
	hasKey := func(v *policy.Version) bool { return slices.ContainsFunc(v.Rebuilders, isOwn) }
	if hasKey(chain.Newest()) || !slices.ContainsFunc(chain.Since(0), hasKey) {
		return
	}
	o.Warn("the restored rebuilder has a key that policy %d no longer names, so its votes do not count; if the admins have replaced its keys, "+
		"copy the newer keys to %s, or replace them again (docs/operate/stolen-key.md#the-only-rebuilder)", chain.Newest().Serial, filepath.Dir(in.RebuilderKey()))
}
