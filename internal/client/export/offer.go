package export

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/enrol"
)

const aptSourcesDir = "/etc/apt/sources.list.d/"

// Offer is a repository on the installation page.
type Offer struct {
	enrol.Repository

	URL     string
	Source  string   // the package that users come for; empty if it is unknown
	Name    string   // begins the names of the keyring package and of the downloads
	Keyring string   // the keyring package that the lines install; empty if the suite cannot release it
	Install []string // the lines for a shell of root; for an index of rpm packages, they use dnf
	Zypper  []string // the lines for zypper; nil for other indexes
	OwnKeys []string // the fingerprints from [ownRPMKeysFile]; nil for other indexes
	Check   []string // the further lines that enable the install-time check

	stem string // the name of the downloads without their ending
}

// IsApt reports whether the repository is for apt.
func (o Offer) IsApt() bool { return o.Format == policy.IndexApt }

// SourcesFile returns the name of the file that tells apt the repository and its keys.
func (o Offer) SourcesFile() string { return o.stem + ".sources" }

// KeyFile returns the name of the file that has only the keys.
func (o Offer) KeyFile() string {
	if o.IsRPM() {
		return "RPM-GPG-KEY-" + o.stem
	}
	return o.stem + ".asc"
}

// offersAt returns the repositories that have a location.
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
		if o.IsRPM() {
			offers = append(offers, p.completeForRPM(o, s.downloads()))
			continue
		}
		o.Keyring = p.keyringPackage(o)
		o.Install = o.installLines(s.downloads())
		o.Check = []string{downloadCommand(s.downloads() + trustFile), o.EnableLine(o.URL)}
		offers = append(offers, o)
	}
	return offers
}

func (p *packages) keyringPackage(o Offer) string {
	switch {
	case o.IsApt():
		return o.Name + "-keyring"
	case o.FromGit: // The package for pacman is a PKGBUILD, which no tag builds.
		return ""
	default:
		return p.name + "-" + o.ID + "-keyring"
	}
}

// installLines change the package manager's configuration only after a complete download.
func (o Offer) installLines(downloads string) []string {
	wanted := strings.TrimSpace(o.Source + " " + o.Keyring)
	if o.IsApt() {
		return []string{
			downloadCommand(downloads+o.SourcesFile()) + " && install -m644 " + o.SourcesFile() + " " + aptSourcesDir,
			"apt update && apt install " + wanted,
		}
	}
	// --lsign-key fails if the first line has not added the keys.
	return []string{
		downloadCommand(downloads+o.KeyFile()) + " && pacman-key --add " + o.KeyFile(),
		fmt.Sprintf("pacman-key --lsign-key %s && %s && pacman -Syu %s",
			words.Shell(o.Keys...), enrol.AppendPacmanSection(o.PublishedAs, words.Shell(o.URL)), wanted),
	}
}

func downloadCommand(url string) string { return words.Shell("curl", "-fsSLO", url) }

// addSourcesFile adds apt's entry for a repository to a directory. The entry contains the keys.
func (p *packages) addSourcesFile(to *collection, dir string, o Offer) {
	// In a field of several lines, each line is indented and a dot stands for an empty line.
	var signedBy strings.Builder
	for line := range strings.Lines(string(p.armoredKeys(o))) {
		fmt.Fprintf(&signedBy, "\n %s", cmp.Or(strings.TrimSpace(line), "."))
	}
	to.render(dir+o.SourcesFile(), "sources", struct {
		Offer
		Version  version
		SignedBy string
	}{o, p.leastVersion(), signedBy.String()})
}

// armoredKeys returns all keys of a repository in one block, which is the form that sources.list(5) describes.
func (p *packages) armoredKeys(o Offer) []byte {
	// The armor of keys differs from the armor of a signature only in its label.
	block := openpgp.Armor(p.only(o.Keys).binary())
	return bytes.ReplaceAll(block, []byte("PGP SIGNATURE"), []byte("PGP PUBLIC KEY BLOCK"))
}
