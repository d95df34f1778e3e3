package export

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// rpmKeysDir is where distributions keep the keys that .repo files name.
const rpmKeysDir = "/etc/pki/rpm-gpg/"

// IsRPM reports whether the repository is for dnf and zypper.
func (o Offer) IsRPM() bool { return o.Format == policy.IndexRPM }

// RepoFile returns the name of the file that tells dnf and zypper the repository.
func (o Offer) RepoFile() string { return o.stem + ".repo" }

// InstalledKeyFile returns the path of the keys on a user's machine. The .repo file names this path and no
// URL, because dnf would take each new key that the repository's server offers.
func (o Offer) InstalledKeyFile() string { return rpmKeysDir + o.KeyFile() }

// completeForRPM adds the keys of the packages, and the lines for both clients.
func (p *packages) completeForRPM(o Offer, downloads string) Offer {
	o.Keys = slices.Concat(o.Keys, p.packageKeys(o))
	o.OwnKeys = p.ownRPMKeys.fingerprints
	download := downloadCommand(downloads+o.RepoFile()) + " && " + downloadCommand(downloads+o.KeyFile())
	install := "install -D -m644 " + o.KeyFile() + " " + o.InstalledKeyFile()
	addRepository := "install -D -m644 -t "
	o.Install = []string{download, install + " && " + addRepository + "/etc/yum.repos.d " + o.RepoFile()}
	// zypper would offer to trust the keys, but never does so in a script.
	o.Zypper = []string{download, install + " && rpm --import " + o.KeyFile() + " && " + addRepository + "/etc/zypp/repos.d " + o.RepoFile()}
	if o.Source != "" {
		o.Install = append(o.Install, "dnf install "+o.Source)
		o.Zypper = append(o.Zypper, "zypper install "+o.Source)
	}
	return o
}

// packageKeys returns the keys that have signed the packages of a repository. An rpm keeps its signature when
// its key is retired, so clients need such a key too, unless it is revoked.
func (p *packages) packageKeys(o Offer) (keys []string) {
	suites := []string{o.Suite}
	if suite, err := p.policy.Suite(o.Suite); err == nil {
		for _, x := range suite.Indexes {
			if o.ID == suite.Name+"."+x.Name {
				suites = append(suites, x.Also...)
			}
		}
	}
	for _, r := range p.history.keyrings() {
		if r.use != policy.UseArtifacts || !slices.Contains(suites, r.suite) {
			continue
		}
		for _, c := range p.certificates.of(slices.Concat(r.current, r.retired)) {
			if fingerprint := c.Certificate().Fingerprint(); !isRevoked(c) && !slices.Contains(o.Keys, fingerprint) {
				keys = appendOnce(keys, fingerprint)
			}
		}
	}
	return keys
}

// addRPMFiles adds the .repo file and the keys of a repository to a directory.
func (p *packages) addRPMFiles(to *collection, dir string, o Offer) {
	to.add(dir+o.KeyFile(), append(p.withUnnamed(o.Keys).armored(), p.ownRPMKeys.armored...))
	to.render(dir+o.RepoFile(), "repo", struct {
		Offer

		Section string
	}{o, o.stem})
}

// ownRPMKeysFile is where the admins put the keys with which they have signed packages without reprosign.
const ownRPMKeysFile = "rpm-keys.asc"

// ownRPMKeys are the content of [ownRPMKeysFile]. No policy names them.
type ownRPMKeys struct {
	armored      []byte
	fingerprints []string
}

// readOwnRPMKeys refuses a copy of a known certificate that is revoked, because rpm would trust that key again.
func readOwnRPMKeys(dir string, known certificates) (ownRPMKeys, error) {
	file := filepath.Join(dir, ownRPMKeysFile)
	data, err := userfile.ReadSaved(file, openpgp.MaxKeyring)
	if errors.Is(err, fs.ErrNotExist) {
		return ownRPMKeys{}, nil
	}
	if err != nil {
		return ownRPMKeys{}, err
	}
	keys, err := parseOwnRPMKeys(bytes.TrimSpace(data))
	if err != nil {
		return ownRPMKeys{}, failure.Advise(fmt.Errorf("%s: %w", file, err), "write the file with gpg --export --armor KEY, or delete it")
	}
	for _, c := range known {
		fingerprint := c.Certificate().PrimaryFingerprint()
		if isRevoked(c) && slices.Contains(keys.fingerprints, fingerprint) {
			return ownRPMKeys{}, failure.Advise(fmt.Errorf("%s has the certificate %s, whose signing key is revoked", file, fingerprint),
				"write the file without that certificate, or delete the file")
		}
	}
	return keys, nil
}

func parseOwnRPMKeys(data []byte) (keys ownRPMKeys, err error) {
	// The content becomes public, so this check must find secret keys and any other text.
	if _, err := openpgp.SplitKeyring(data); err != nil {
		return keys, err
	}
	if !bytes.HasPrefix(data, []byte("-----BEGIN")) {
		return keys, errors.New("rpm reads only armored keys")
	}
	keys.armored = append(data, '\n')
	keys.fingerprints, err = openpgp.Fingerprints(data)
	return keys, err
}
