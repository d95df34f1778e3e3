package export

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/client/enrol"
)

// rpmKeysDir is where distributions keep the keys that .repo files name.
const rpmKeysDir = "/etc/pki/rpm-gpg/"

// IsRPM reports whether the offer, a repository on the installation page, is for dnf and
// zypper.
func (o Offer) IsRPM() bool { return o.Format == policy.IndexRPM }

// indexForDNF matches the ID of an index whose name shows that it is for Fedora or RHEL,
// such as rpms.fc41 or rpms.el9.
var indexForDNF = regexp.MustCompile(`\.(el|epel|rhel|fc|fedora)-?\d*$`)

// IsForSUSE reports whether the page offers the repository to the users of zypper.
func (o Offer) IsForSUSE() bool { return o.IsRPM() && !indexForDNF.MatchString(o.ID) }

// RepoID returns the name by which dnf and zypper know the repository.
func (o Offer) RepoID() string { return o.stem }

// RepoFile returns the name of the repository's .repo file for dnf and zypper.
func (o Offer) RepoFile() string { return o.stem + ".repo" }

// InstalledKeyFile returns the path of the keys on a user's machine. The .repo file names this path and no
// URL, because dnf would take each new key that the repository's server offers.
func (o Offer) InstalledKeyFile() string { return rpmKeysDir + o.KeyFile() }

// completeForRPM returns o with the shell commands for dnf and zypper, and adds the keys
// that sign packages to o.Keys. downloads is the URL of the page's files.
func (p *packages) completeForRPM(o Offer, downloads string) Offer {
	indexKeys, packageKeys := p.rpmKeyrings(o.Repository)
	o.Keys = p.keysForRPM(o.Keys, packageKeys)
	// OwnKeys are the keys with which the admins have signed packages without reprosign.
	o.OwnKeys = p.ownRPMKeys.fingerprints
	everUsed := slices.Concat(p.primaryKeys(append(packageKeys, indexKeys)), p.ownRPMKeys.fingerprints, p.ownRPMKeys.revoked)
	o.ForgetKeys = o.removeKeysLines(everUsed)

	download := allOf(downloadCommand(downloads+o.RepoFile()), downloadCommand(downloads+o.KeyFile()))
	installKeys := "install -D -m644 " + o.KeyFile() + " " + o.InstalledKeyFile()
	o.Install = []string{download, allOf(installKeys, "install -D -m644 -t /etc/yum.repos.d "+o.RepoFile())}
	// Import the keys explicitly, because zypper does not accept new keys when it runs in a
	// script.
	o.Zypper = []string{download, allOf(installKeys, "rpm --import "+o.KeyFile(), "install -D -m644 -t /etc/zypp/repos.d "+o.RepoFile())}
	o.Install = append(o.Install, o.installLines("dnf install")...)
	o.Zypper = append(o.Zypper, o.installLines("zypper install")...)
	return o
}

// rpmKeyrings returns the keyring of a repository's index, and the keyrings of the suites whose packages it may list.
func (k *keys) rpmKeyrings(r enrol.Repository) (ofIndex keyring, ofPackages []keyring) {
	suites := []string{r.Suite}
	if suite, err := k.policy.Suite(r.Suite); err == nil {
		for _, x := range suite.Indexes {
			if r.ID == suite.Name+"."+x.Name {
				suites = append(suites, x.Also...)
			}
		}
	}
	for _, ring := range k.history.keyrings() {
		switch {
		case ring.use == policy.UseIndex && ring.name() == r.ID:
			ofIndex = ring
		case ring.use == policy.UseArtifacts && slices.Contains(suites, ring.suite):
			ofPackages = append(ofPackages, ring)
		}
	}
	return ofIndex, ofPackages
}

// keysForRPM returns the fingerprints of the keys that dnf and zypper must trust. An rpm
// keeps its signature when its key is retired, so the result has the retired keys of
// packages too. It omits keys whose certificate is missing, and revoked keys, because rpm
// can ignore a revocation.
func (k *keys) keysForRPM(ofIndex []string, ofPackages []keyring) []string {
	candidates := slices.Clone(ofIndex)
	for _, ring := range ofPackages {
		candidates = slices.Concat(candidates, ring.current, ring.retired)
	}
	var trusted []string
	for _, c := range k.certificates.of(candidates) {
		if !isRevoked(c) {
			trusted = appendOnce(trusted, c.Certificate().Fingerprint())
		}
	}
	return trusted
}

// primaryKeys returns the fingerprints of the primary keys of the current and retired keys
// in rings. It skips keys whose certificate is missing.
func (k *keys) primaryKeys(rings []keyring) []string {
	var primaries []string
	for _, ring := range rings {
		for _, c := range k.certificates.of(slices.Concat(ring.current, ring.retired)) {
			primaries = appendOnce(primaries, primaryOf(c))
		}
	}
	return primaries
}

// removeKeysLines returns the lines that remove the given primary keys from a machine. A
// machine has them in three places: the key file, rpm's database, and a keyring in dnf's cache of the
// repository. The lines also remove the cached index, which a thief may have signed.
func (o Offer) removeKeysLines(primaries []string) []string {
	// dnf appends 16 hexadecimal digits to the name of a repository. The command "dnf clean
	// all" would leave the keyring in that directory.
	dnfCache := o.stem + "-" + strings.Repeat("?", 16)
	files := []string{
		o.InstalledKeyFile(),
		"/var/cache/dnf/" + dnfCache,
		"/var/cache/libdnf5/" + dnfCache,
		"/var/cache/zypp/raw/" + o.stem,
		"/var/cache/zypp/solv/" + o.stem,
	}
	// The version of a key in rpm's database is the fingerprint, or before rpm 6 its last eight digits.
	var shortIDs []string
	for _, fingerprint := range primaries {
		shortIDs = appendOnce(shortIDs, strings.ToLower(fingerprint[len(fingerprint)-8:]))
	}
	imported := fmt.Sprintf("$(rpm -q gpg-pubkey | grep -E '(%s)-')", strings.Join(shortIDs, "|"))
	return []string{
		"rm -rf " + strings.Join(files, " "),
		"for key in " + imported + `; do rpm -e --allmatches "$key"; done`,
	}
}

// addRPMFiles adds the .repo file and the keys of a repository to a directory.
func (p *packages) addRPMFiles(to *collection, dir string, o Offer) {
	to.add(dir+o.KeyFile(), p.rpmKeyFile(o))
	to.render(dir+o.RepoFile(), "repo", o)
}

// rpmKeyFile returns the content of [Offer.KeyFile]. It includes the subkeys that no policy
// names. An armor header in its first block states the version of the keys, so that an
// older keyring package does not replace the file.
func (p *packages) rpmKeyFile(o Offer) []byte {
	blocks := append(p.keyringWithUnnamed(o.Keys).armored(), p.ownRPMKeys.armored...)
	header := "\nComment: Keys: " + p.version.String() + "\n"
	return bytes.Replace(blocks, []byte("\n"), []byte(header), 1)
}
