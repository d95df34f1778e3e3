package export

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/enrol"
)

// Offer is a repository on the installation page, the web page with the shell commands
// ("lines") that add the repository to a user's machine. The lines can also install a
// keyring package, which later brings new keys as an ordinary upgrade.
//
// Install, Zypper and OldApt, if set, end with one line for each of Products.
type Offer struct {
	enrol.Repository

	URL string
	// Source is the source package from which Name is derived. If it is empty, Name is the
	// installation's default prefix.
	Source   string
	Products []string // the project's packages that users can install; empty if unknown
	Name     string   // the prefix of the names of the keyring package and the downloads
	Keyring  string   // the keyring package that the lines install; empty if the suite cannot release it
	Install  []string // the lines that root runs; for an rpm index, they use dnf
	Zypper   []string // the lines for zypper; nil for other indexes
	// OwnKeys are the fingerprints of the keys with which the admins have signed rpm
	// packages without reprosign. It is nil for other indexes.
	OwnKeys []string
	Check   []string // the lines that enable reprosign-verify; nil for an rpm index

	OldApt     []string // the lines for an apt that cannot read a key in a .sources file; nil for other indexes
	Unattended string   // the line that lets unattended-upgrades use the repository; empty for other indexes
	ForgetKeys []string // the lines that make dnf and zypper forget the repository's keys; nil for other indexes

	stem string // the name of the downloads without their ending
}

// KeyFile returns the name of the file that has only the keys.
func (o Offer) KeyFile() string {
	if o.IsRPM() {
		return "RPM-GPG-KEY-" + o.stem
	}
	return o.stem + ".asc"
}

// offersAt returns an offer for each location of s whose index is in p.repositories.
func (p *packages) offersAt(s *site) (offers []Offer) {
	// If two offers would have downloads of the same name, the later one gets its index as
	// a suffix. Downloads for rpm cannot collide with those of other formats, because their
	// file names have another form.
	type download struct {
		name  string
		isRPM bool
	}
	taken := map[download]bool{}
	for _, l := range s.Locations {
		// dpkg-deb builds no package with an underscore in its name.
		o := Offer{URL: l.URL, Source: l.Source, Name: cmp.Or(strings.ReplaceAll(l.Source, "_", "-"), p.name)}
		o.stem = o.Name
		name := download{o.Name, l.IsRPM}
		if taken[name] {
			o.stem += "-" + l.Index
		}
		// Reserve the name even if the index is no longer offered, so that no other index
		// inherits its users.
		taken[name] = true
		i := slices.IndexFunc(p.repositories, func(r enrol.Repository) bool { return r.ID == l.Index })
		if i < 0 {
			continue
		}
		o.Repository = p.repositories[i]
		if suite, err := p.policy.Suite(o.Suite); err == nil {
			o.Products = s.productsAt(l, suite)
		}
		o.Keyring = p.keyringPackage(o)
		switch {
		case o.IsRPM():
			o = p.completeForRPM(o, s.downloads())
		case o.IsApt():
			o = p.completeForApt(o, s.downloads())
		default: // pacman
			o.Install = o.pacmanLines(s.downloads())
		}
		if !o.IsRPM() {
			o.Check = []string{downloadCommand(s.downloads() + trustFile), o.EnableLine(o.URL)}
		}
		offers = append(offers, o)
	}
	return offers
}

// keyringPackage returns the name of the package that updates the keys of o, or "" if the
// suite cannot release such a package. Any suite can release the deb. The rpm is built only
// from a Git tag, and the pacman package only from a PKGBUILD, which a Git suite does not
// build.
func (p *packages) keyringPackage(o Offer) string {
	switch {
	case o.IsApt(), o.IsRPM() && o.FromGit:
		return o.Name + "-keyring"
	case o.IsRPM(), o.FromGit: // an rpm without Git, or pacman with Git
		return ""
	default: // pacman without Git
		return p.name + "-" + o.ID + "-keyring"
	}
}

// pacmanLines returns lines that change pacman's configuration only after a complete download.
func (o Offer) pacmanLines(downloads string) []string {
	addKeys := allOf(downloadCommand(downloads+o.KeyFile()), "pacman-key --add "+o.KeyFile())
	// --lsign-key fails if the first line has not added the keys.
	upgrade := allOf("pacman-key --lsign-key "+words.Shell(o.Keys...), enrol.AppendPacmanSection(o.PublishedAs, words.Shell(o.URL)), "pacman -Syu")
	if lines := o.installLines(upgrade); lines != nil {
		return slices.Insert(lines, 0, addKeys)
	}
	return []string{addKeys, upgrade}
}

// allOf returns a line that runs commands in order, and stops at the first failure.
func allOf(commands ...string) string { return strings.Join(commands, " && ") }

func downloadCommand(url string) string { return words.Shell("curl", "-fsSLO", url) }

// armoredKeys returns all keys of a repository in one block, which is the form that sources.list(5) describes.
func (p *packages) armoredKeys(o Offer) []byte { return armorKeys(p.keyringOf(o.Keys).binary()) }

// armorKeys returns binary certificates as one armored block.
func armorKeys(certificates []byte) []byte {
	// The armor of keys differs from the armor of a signature only in its label.
	block := openpgp.Armor(certificates)
	return bytes.ReplaceAll(block, []byte("PGP SIGNATURE"), []byte("PGP PUBLIC KEY BLOCK"))
}
