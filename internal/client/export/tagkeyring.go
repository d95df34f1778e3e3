package export

import (
	"cmp"
	"slices"

	"github.com/reprosign/reprosign/internal/source/archive"
)

// keyringSpec is the file from which a tag builds the keyring rpm.
const keyringSpec = "keyring.spec"

// TagKeyring is a directory of the export that a project commits to its Git repository.
// Each signed tag then builds a keyring package from it, which brings new keys to users as
// an ordinary upgrade.
//
// An [Offer] is a package repository on the installation page, and its products are the
// source packages that users can install from it. Offers with the same Name count as one
// project, and their products share the package NAME-keyring.
type TagKeyring struct {
	Dir, Package string
	// Owner is the only product whose tags build the package, so that the versions of two
	// products do not compete. If it is empty, the tags of any project that commits the
	// directory build it.
	Owner string
	// Others are the other products that commit the directory, and whose users get the
	// package too.
	Others []string
	// HasNewOwner reports whether the package is shared with Others, and the previous
	// export had a build script that did not reserve it for Owner. One of Others may then
	// have published a higher version, which would keep users from upgrading to Owner's.
	HasNewOwner bool
	// HasRPM reports whether the directory can build the package as an rpm. The project's
	// build file must ask for that with keyring/build --rpm, because older build files do
	// not install rpmbuild.
	HasRPM bool
	// HasNewRPM reports whether the directory can build the rpm, and the previous export's could not.
	HasNewRPM bool
	// HasChanged reports whether the directory is new, or whether the previous export's
	// copy is outdated: it would give customers different files, or give a build job
	// different package archives.
	HasChanged bool
}

// addTagKeyrings adds a directory for each keyring package of a suite that releases from
// Git. Such a suite accepts no Debian source package (.dsc), so the project commits the
// directory and builds the package with each tag.
func (p *packages) addTagKeyrings(to *collection) []TagKeyring {
	// Only the first project gets the plain directory keyring/. Projects with debs come
	// first, so that adding an rpm index does not move their directory.
	withDeb := p.projects(Offer.IsApt)
	names := slices.Clone(withDeb)
	for _, name := range p.projects(Offer.IsRPM) {
		names = appendOnce(names, name)
	}

	var added []TagKeyring
	for i, name := range names {
		dir := "keyring/"
		if i > 0 {
			dir = "projects/" + name + "/" + dir
		}
		k := TagKeyring{Dir: dir, Package: name + "-keyring"}
		k.Owner, k.Others = p.productsOf(name)
		k.HasRPM = p.addTagKeyring(to, k, name, slices.Contains(withDeb, name))
		added = append(added, k)
	}
	return added
}

// projects returns the distinct names of the offers (the repositories on the installation
// page) that come from Git suites and for which hasFormat is true.
func (p *packages) projects(hasFormat func(Offer) bool) []string {
	var names []string
	for _, o := range p.offers {
		if o.FromGit && hasFormat(o) {
			names = appendOnce(names, o.Name)
		}
	}
	return names
}

// productsOf returns the product whose tags build the package NAME-keyring, and the other
// products that share it. It omits from others a product that has its own keyring package.
// If there is no owner, others is empty.
func (p *packages) productsOf(name string) (owner string, others []string) {
	for _, o := range p.offers {
		if !o.FromGit || o.Name != name {
			continue
		}
		owner = cmp.Or(owner, o.owner())
		for _, product := range o.Products {
			hasOwnKeyring := slices.ContainsFunc(p.offers, func(other Offer) bool { return other.Source == product && other.Name != name })
			if owner != "" && product != owner && !hasOwnKeyring {
				others = appendOnce(others, product)
			}
		}
	}
	return owner, others
}

// addTagKeyring adds the files that build the package NAME-keyring to k.Dir, and reports whether they can build an rpm.
func (p *packages) addTagKeyring(to *collection, k TagKeyring, name string, hasDeb bool) (hasRPM bool) {
	dir := k.Dir
	script := struct {
		TagKeyring
		Deb *takeover
		RPM *keyringRPM
	}{TagKeyring: k}
	if hasDeb {
		// The deb's postinst takes over the keys and .sources files that users have
		// installed by hand, and keeps them up to date.
		script.Deb = new(p.addTakeover(to, name, dir, dir))
		to.render(dir+"control", "tag-control", script.Deb)
	}
	script.RPM = p.addKeyringRPM(to, dir, name)
	to.render(dir+"build", "tag-build", script)
	// The release job reads the repository's address from a .sources file, or else from a .repo file.
	if !hasDeb {
		for _, o := range script.RPM.Offers {
			to.render(dir+o.RepoFile(), "repo", o)
		}
	}

	// CI's build job has no credentials to query the coordinator, so it learns the suite's
	// package archives from these files.
	to.copyInto(dir, trustFile, archive.KeyringFile)
	// Many projects ignore files that are named build, and Git on Windows may change line ends.
	to.add(dir+".gitignore", []byte("!*\n"))
	to.add(dir+".gitattributes", []byte("* -text\n"))
	return script.RPM != nil
}

// keyringRPM is the input of the template for the spec file.
type keyringRPM struct {
	Package  string
	Products []string // the packages whose users also get the keyring package
	Provides []string // see [keys.providedNames]
	Offers   []Offer  // whose key files the package updates
}

// addKeyringRPM adds the spec file and the keys of the rpm NAME-keyring to dir. It returns nil if the
// page offers no rpm repository under that name.
func (p *packages) addKeyringRPM(to *collection, dir, name string) *keyringRPM {
	spec := &keyringRPM{Package: name + "-keyring"}
	var delivered []string
	for _, o := range p.offers {
		if o.IsRPM() && o.FromGit && o.Name == name {
			to.add(dir+o.KeyFile(), p.rpmKeyFile(o))
			for _, product := range o.Products {
				spec.Products = appendOnce(spec.Products, product)
			}
			spec.Offers = append(spec.Offers, o)
			delivered = append(delivered, o.Keys...)
		}
	}
	if spec.Offers == nil {
		return nil
	}
	spec.Provides = p.providedNames(delivered)
	to.render(dir+keyringSpec, "tag-spec", spec)
	// The admins have signed rpms with these keys without reprosign. No policy names them,
	// so reprosign submit needs this file to tell them from a stranger's keys.
	if p.ownRPMKeys.armored != nil {
		to.add(dir+ownRPMKeysFile, p.ownRPMKeys.armored)
	}
	return spec
}

// copyInto adds a copy in dir of each named file that the collection has.
func (c *collection) copyInto(dir string, names ...string) {
	for _, f := range c.files {
		if slices.Contains(names, f.Name) {
			c.add(dir+f.Name, f.Data)
		}
	}
}
