package export

import (
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/client/enrol"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// takeover lists the files that users have installed by hand, and that a keyring package for apt
// keeps up to date. They are no conffiles, because dpkg would ask about them, and unattended-upgrades
// would then hold the package back. The package's postinst replaces them.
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
			to.add(dataDir+r.ID+".pgp", p.only(r.Keys).binary())
			t.Keyrings = append(t.Keyrings, r)
		}
	}
	to.render(scriptDir+"postinst", "postinst", t)
	to.render(scriptDir+"postrm", "postrm", t)
	return t
}

// TagKeyring is a directory of the export from which a project's signed tags build a keyring package.
type TagKeyring struct {
	Dir, Package string
}

// addTagKeyrings adds a directory for each keyring package of a Git suite. Such a suite
// accepts no .dsc, so the project commits the directory and builds the package with each tag.
func (p *packages) addTagKeyrings(to *collection) (added []TagKeyring) {
	for _, o := range p.offers {
		isAdded := slices.ContainsFunc(added, func(k TagKeyring) bool { return k.Package == o.Keyring })
		if !o.IsApt() || !o.FromGit || isAdded {
			continue
		}
		dir := "keyring/"
		if len(added) > 0 {
			dir = "projects/" + o.Name + "/" + dir
		}
		t := p.addTakeover(to, o.Name, dir, dir)
		to.render(dir+"control", "tag-control", t)
		to.render(dir+"build", "tag-build", t)
		// CI's build job has no secret, so it learns the suite's package archives from these files.
		to.copyInto(dir, trustFile, archive.KeyringFile)
		// Many projects ignore files that are named build, and Git on Windows may change line ends.
		to.add(dir+".gitignore", []byte("!*\n"))
		to.add(dir+".gitattributes", []byte("* -text\n"))
		added = append(added, TagKeyring{Dir: dir, Package: t.Package})
	}
	return added
}

// copyInto adds a copy in dir of each named file that the collection has.
func (c *collection) copyInto(dir string, names ...string) {
	for _, f := range c.files {
		if slices.Contains(names, f.Name) {
			c.add(dir+f.Name, f.Data)
		}
	}
}
