package export

import (
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
)

// neverIntroduces is the suffix of a key's line in pacman's -trusted file, and sets GnuPG's
// owner trust to "never". pacman-key signs the key, so its signatures count. But keys that
// it certifies must not become valid through it.
const neverIntroduces = ":3:"

// addPacman adds the sources of the keyring packages for pacman, which bring new keys to
// users as an ordinary upgrade. pacman accepts each key that it trusts for all
// repositories, so each purpose (the files of one suite, or one index) has a package of its
// own.
func (p *packages) addPacman(out *collection, v version) {
	for _, r := range p.history.keyrings() {
		if !p.isForPacman(r.purpose) {
			continue
		}
		name := p.name + "-" + r.name()
		trusted, disabled := p.pacmanTrust(r)
		data := struct {
			Name, Origin string
			Version      version
			Purpose      purpose
			Provides     []string
			Files        []File
		}{name, p.policy.Log.Origin, v, r.purpose, p.providedNames(r.current), []File{
			{name + ".gpg", p.pacmanKeys(r).binary()},
			{name + "-trusted", fingerprintLines(trusted, neverIntroduces)},
			{name + "-revoked", fingerprintLines(disabled, "")},
		}}
		dir := "pacman/" + name + "-keyring/"
		out.render(dir+"PKGBUILD", "PKGBUILD", data)
		out.render(dir+name+"-keyring.install", "install", data)
		for _, f := range data.Files {
			out.add(dir+f.Name, f.Data)
		}
	}
}

// pacmanKeys returns the certificates for the keyring package of r. For a suite's files it
// includes subkeys that no policy names, because packages that were signed before the key
// was imported into reprosign keep their signatures. An index does not need them, because
// it is signed anew with each update.
func (p *packages) pacmanKeys(r keyring) joined {
	named := slices.Concat(r.current, r.retired)
	if r.index == "" {
		return p.keyringWithUnnamed(named)
	}
	return p.keyringOf(named)
}

// isForPacman reports whether any policy has used the purpose for pacman's packages or
// databases. Earlier policies count because the keyring package of a removed index must
// still disable its keys, and the keys of a removed suite's files must stay trusted.
func (p *packages) isForPacman(wanted purpose) bool {
	return slices.ContainsFunc(p.policies, func(v *policy.Version) bool {
		suite, err := v.Suite(wanted.suite)
		if err != nil {
			return false
		}
		if wanted.index == "" {
			return slices.Contains(suite.Kinds, packaging.Pacman)
		}
		return slices.ContainsFunc(suite.Indexes, func(x policy.Index) bool { return x.Name == wanted.index && x.Format == policy.IndexPacman })
	})
}

// pacmanTrust returns the primary keys that pacman must trust, and those that it must disable.
func (p *packages) pacmanTrust(r keyring) (trusted, disabled []string) {
	for _, fingerprint := range slices.Concat(r.current, r.retired) {
		c := p.certificates[fingerprint]
		// A retired key is still needed for the packages that it has signed, but not for an
		// index, which is signed anew.
		stillNeeded := r.index == "" || slices.Contains(r.current, fingerprint)
		switch {
		case c == nil:
			// Without the certificate, the primary key is unknown. Disable the key itself,
			// unless that could disable a subkey in use.
			if !stillNeeded && !p.subkeysInUse() {
				disabled = appendOnce(disabled, fingerprint)
			}
		case stillNeeded && !isRevoked(c):
			trusted = appendOnce(trusted, primaryOf(c))
		// The key is revoked or no longer needed. Disable its certificate, unless an
		// unrevoked key of that certificate is still in use.
		case !p.hasKeyInUse(primaryOf(c)):
			disabled = appendOnce(disabled, primaryOf(c))
		}
	}
	return trusted, disabled
}

// hasKeyInUse reports whether an unrevoked key of the certificate with this primary key
// still signs files or an index. pacman can disable only whole certificates, and only for
// all repositories.
func (p *packages) hasKeyInUse(primary string) bool {
	return slices.ContainsFunc(p.inUse(), func(c *openpgp.Published) bool { return primaryOf(c) == primary && !isRevoked(c) })
}

// subkeysInUse reports whether any current signing key is a subkey. If so, a key whose
// certificate is missing could be the primary key of that subkey.
func (p *packages) subkeysInUse() bool {
	return slices.ContainsFunc(p.inUse(), func(c *openpgp.Published) bool { return primaryOf(c) != c.Certificate().Fingerprint() })
}

func primaryOf(c *openpgp.Published) string { return c.Certificate().PrimaryFingerprint() }

func fingerprintLines(fingerprints []string, suffix string) []byte {
	var b strings.Builder
	for _, f := range fingerprints {
		b.WriteString(f + suffix + "\n")
	}
	return []byte(b.String())
}
