package export

import (
	"path/filepath"
	"time"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/keyhealth"
)

// A retired key, which the newest policy no longer names, is still needed to install older
// rpm packages. It must not expire while the installation page offers it, and that page may
// stay on the web for years without another export.
const (
	retiredKeyNotice    = 10 // years before the key's expiry at which the export warns
	retiredKeyExtension = 25 // years from now to which the warning advises extending the key
)

// isUsedByDNF reports whether, under the newest policy, the key signs an rpm index or
// packages that such an index may list.
func (k *keys) isUsedByDNF(fingerprint string) bool {
	_, found := keyhealth.FindDNFKey(&k.policy.Policy, fingerprint)
	return found
}

// warnOfRetiredRPMKeys warns of each retired key in a key file for rpm that has expired, or
// expires within retiredKeyNotice years. rpm warns of an expired key, and Fedora's rpm
// refuses to import it.
func (p *packages) warnOfRetiredRPMKeys(o Options) {
	var retired []string
	for _, offer := range p.offers {
		for _, fingerprint := range offer.Keys {
			if offer.IsRPM() && !p.isUsedByDNF(fingerprint) {
				retired = appendOnce(retired, fingerprint)
			}
		}
	}
	for _, fingerprint := range retired {
		ends, expires := p.certificates[fingerprint].Certificate().Expires()
		if !expires || ends.After(o.Now.AddDate(retiredKeyNotice, 0, 0)) {
			continue
		}
		until := o.Now.UTC().AddDate(retiredKeyExtension, 0, 0).Format(time.DateOnly)
		extend := words.Shell("reprosign-signer", "key", "extend", certificateFile(o.Installation, fingerprint), "--until", until)
		o.Warn("new customers need the retired key %s for older rpm packages, but some versions of rpm refuse to import it after %s; "+
			"on the signer's machine run `%s`, and export again", fingerprint, ends.UTC().Format(time.DateOnly), extend)
	}
}

// certificateFile returns the path of the installation's certificate with the fingerprint, or a placeholder
// if the installation has no such file.
func certificateFile(installation, fingerprint string) string {
	for _, file := range filesIn(filepath.Join(installation, "certificates"), "", ".asc") {
		c, err := signingkey.Read(file)
		if err == nil && c.Fingerprint() == fingerprint {
			return file
		}
	}
	return "CERTIFICATE"
}
