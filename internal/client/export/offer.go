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

// Offer is a repository on the installation page. Install, Zypper and OldApt end with one line for
// each of Products.
type Offer struct {
	enrol.Repository

	URL      string
	Source   string   // the product after which Name was chosen; empty if it is the log's name
	Products []string // the project's own packages; empty if they are unknown
	Name     string   // the prefix of the names of the keyring package and the downloads
	Keyring  string   // the keyring package that the lines install; empty if the suite cannot release it
	Install  []string // the lines for a shell of root; for an index of rpm packages, they use dnf
	Zypper   []string // the lines for zypper; nil for other indexes
	OwnKeys  []string // the fingerprints from [ownRPMKeysFile]; nil for other indexes
	Check    []string // the further lines that enable the install-time check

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

// offersAt returns an offer for each location of s whose index is in the policy.
func (p *packages) offersAt(s *site) (offers []Offer) {
	// The downloads for rpm have other endings than the downloads of all other formats, so they can have the same name.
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
		// An index that has left the policy keeps its name, so that no other index gets its users.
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
		default:
			o.Install = o.pacmanLines(s.downloads())
		}
		if !o.IsRPM() {
			o.Check = []string{downloadCommand(s.downloads() + trustFile), o.EnableLine(o.URL)}
		}
		offers = append(offers, o)
	}
	return offers
}

// keyringPackage returns the name of the package that updates the keys of o, or "" if the suite cannot
// release such a package. Only a tag builds the rpm, and no tag builds the PKGBUILD for pacman.
func (p *packages) keyringPackage(o Offer) string {
	switch {
	case o.IsApt(), o.IsRPM() && o.FromGit:
		return o.Name + "-keyring"
	case o.IsRPM(), o.FromGit:
		return ""
	default:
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
