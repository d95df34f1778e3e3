package export

import (
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/client/enrol"
)

// takeover is the template data for the maintainer scripts of a keyring package for apt,
// which brings new keys to users. It lists the files that users have installed by hand, and
// that the package's postinst takes over and keeps up to date. They are not conffiles,
// because dpkg would prompt about them, and unattended-upgrades would then hold the package
// back.
type takeover struct {
	Package    string
	Maintainer string
	Version    version            // of the keys
	Offers     []Offer            // the repositories whose .sources files and pins are updated
	Keyrings   []enrol.Repository // the repositories whose AptKeyring files are updated
	Provides   []string           // see [keys.providedNames]
}

// addTakeover adds the files of the package NAME-keyring: the maintainer scripts to scriptDir,
// and the .sources files, pins and keyrings that postinst reads to dataDir.
func (p *packages) addTakeover(to *collection, name, scriptDir, dataDir string) takeover {
	t := takeover{Package: name + "-keyring", Maintainer: p.maintainer(), Version: p.leastVersion()}
	for _, o := range p.offers {
		if o.IsApt() && o.Name == name {
			p.addSourcesFile(to, dataDir, o)
			p.addPinFile(to, dataDir, o)
			t.Offers = append(t.Offers, o)
		}
	}
	var delivered []string
	for _, r := range p.repositories {
		isOffered := slices.ContainsFunc(p.offers, func(o Offer) bool { return o.ID == r.ID && o.Name == name })
		// A package that is named after one project has only the keys of that project's
		// repositories. The package with the default name has those of all apt
		// repositories.
		if r.Format == policy.IndexApt && (isOffered || name == p.name) {
			to.add(dataDir+r.ID+".pgp", p.keyringOf(r.Keys).binary())
			t.Keyrings = append(t.Keyrings, r)
			delivered = append(delivered, r.Keys...)
		}
	}
	t.Provides = p.providedNames(delivered)
	for _, script := range []string{"preinst", "postinst", "postrm"} {
		to.render(scriptDir+script, script, t)
	}
	return t
}
