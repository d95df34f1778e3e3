package export

import (
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/client/enrol"
)

// takeover lists the files that users have installed by hand, and that a keyring package
// for apt keeps up to date. They are not conffiles, because dpkg would prompt about them,
// and unattended-upgrades would then hold the package back. The package's postinst replaces
// them.
type takeover struct {
	Package    string
	Maintainer string
	Version    version            // of the keys
	Sources    []string           // the names of the .sources files
	Keyrings   []enrol.Repository // whose lines install a keyring file
}

// addTakeover adds the files of the package NAME-keyring: its scripts to one directory, and the
// files that the scripts install to another directory.
func (p *packages) addTakeover(to *collection, name, scriptDir, dataDir string) takeover {
	t := takeover{Package: name + "-keyring", Maintainer: p.maintainer(), Version: p.leastVersion()}
	for _, o := range p.offers {
		if o.IsApt() && o.Name == name {
			p.addSourcesFile(to, dataDir, o)
			t.Sources = append(t.Sources, o.SourcesFile())
		}
	}
	for _, r := range p.repositories {
		isOffered := slices.ContainsFunc(p.offers, func(o Offer) bool { return o.ID == r.ID && o.Name == name })
		// A project's package leaves the keys of other projects alone. The installation's package has them all.
		if r.Format == policy.IndexApt && (isOffered || name == p.name) {
			to.add(dataDir+r.ID+".pgp", p.keyringOf(r.Keys).binary())
			t.Keyrings = append(t.Keyrings, r)
		}
	}
	to.render(scriptDir+"postinst", "postinst", t)
	to.render(scriptDir+"postrm", "postrm", t)
	return t
}
