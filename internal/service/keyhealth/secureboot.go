package keyhealth

import (
	"fmt"
	"path/filepath"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/health"
)

// OfSecureBoot returns health findings about each Secure Boot certificate in p, and about
// the unusable entries of tables, the [[secure_boot]] tables in the signer's configuration.
// check is called for each table whose certificate file can be read, and returns an error
// if the signer cannot use it.
//
// No finding is [health.Stopped], because releases without an EFI program are still signed.
func OfSecureBoot(p *policy.Policy, tables []signingkey.Key, check func(id string, c signingkey.X509) error) []health.Finding {
	var findings []health.Finding
	files := map[string]string{} // by fingerprint
	for _, k := range tables {
		c, err := signingkey.ReadX509(k.File)
		if err == nil {
			err = check(k.ID, c)
		}
		if err != nil {
			f := Unusable(k.File, err)
			f.Advice = "`reprosign-signer check` names the cause; fix it, or remove its table [[secure_boot]] from the signer's configuration"
			findings = append(findings, f)
			continue
		}
		files[c.Fingerprint()] = k.File
	}
	for i := range p.Suites {
		for _, fingerprint := range p.Suites[i].SecureBoot {
			findings = append(findings, ofX509(p.Suites[i].Name, fingerprint, files[fingerprint]))
		}
	}
	return findings
}

// ofX509 returns the finding about one Secure Boot certificate. file is empty if the signer
// lacks the certificate or cannot use it.
func ofX509(suite, fingerprint, file string) health.Finding {
	f := health.Finding{Level: health.OK, Topic: health.Certificate, Name: fingerprint}
	if file != "" {
		f.Text = fmt.Sprintf("the signer has certificate %s for Secure Boot in suite %s", filepath.Base(file), suite)
		return f
	}
	f.Level = health.Problem
	f.Text = fmt.Sprintf("the signer lacks certificate %s for Secure Boot, which the EFI programs of suite %s require", fingerprint, suite)
	f.Advice = "on its machine run `reprosign secure-boot add-key ID --certificate FILE`; or have an admin run `reprosign secure-boot remove " + fingerprint + "`"
	return f
}
