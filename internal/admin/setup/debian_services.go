package setup

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// DebianServices names the services that are needed to rebuild published Debian packages in
// the environments that their .buildinfo files record. Each field is a URL, "debian" for
// Debian's own service, or "none".
type DebianServices struct {
	// Snapshots is a snapshot service with the directories debian and debian-security.
	// Empty changes nothing.
	Snapshots string `toml:"snapshots,omitempty"`
	// Buildinfo is a pool of .buildinfo files. If it is empty, it takes the value of
	// Snapshots if that is "debian" or "none", and otherwise changes nothing.
	Buildinfo string `toml:"buildinfo,omitempty"`
}

const (
	answerDebian    = "debian"
	debianSnapshots = "https://snapshot.debian.org/archive"
	debianBuildinfo = "https://buildinfos.debian.net/buildinfo-pool"
)

// IsZero reports whether nothing is to change.
func (s DebianServices) IsZero() bool { return s == DebianServices{} }

// withDefaults returns s with the default for a new installation, which is Debian's own
// snapshot service.
func (s DebianServices) withDefaults() DebianServices {
	s.Snapshots = cmp.Or(s.Snapshots, answerDebian)
	return s
}

// resolved returns s with "debian" replaced by the URLs of Debian's services, and with the
// default for Buildinfo applied.
func (s DebianServices) resolved() DebianServices {
	if s.Snapshots == answerDebian || s.Snapshots == answerNone {
		s.Buildinfo = cmp.Or(s.Buildinfo, s.Snapshots)
	}
	url := func(answer, debian string) string {
		if answer == answerDebian {
			return debian
		}
		return strings.TrimRight(answer, "/")
	}
	return DebianServices{Snapshots: url(s.Snapshots, debianSnapshots), Buildinfo: url(s.Buildinfo, debianBuildinfo)}
}

// URLs returns the URLs of the services that s names, with "debian" resolved.
func (s DebianServices) URLs() []string {
	s = s.resolved()
	return slices.DeleteFunc([]string{s.Buildinfo, s.Snapshots}, func(url string) bool { return url == "" || url == answerNone })
}

func (s DebianServices) check() error {
	for _, url := range s.URLs() {
		if err := attest.CheckURL(url + "/"); err != nil {
			return failure.Usagef("the services for snapshots and .buildinfo files are each a URL, %s or %s: %w", answerDebian, answerNone, err)
		}
	}
	return nil
}

// Apply sets the services in each apt archive of p that has one of Debian's keys. With a
// snapshot service, it also sets SnapshotKeys to Debian's older and newer keys that this
// machine knows, which may have signed the snapshots, and BuiltIn to the releases in which
// Debian builds the archive's packages.
func (s DebianServices) Apply(p *policy.Policy) error {
	if s.IsZero() {
		return nil
	}
	if err := s.check(); err != nil {
		return err
	}
	n, err := s.addTo(p.Archives, keyrings)
	if err == nil && n == 0 {
		return failure.Advise(errors.New("the policy has no archive with keys of Debian that this machine knows"),
			"install debian-archive-keyring, or set snapshots and buildinfo in the editor of reprosign policy edit")
	}
	return err
}

// addTo sets the services, in place, in each of archives that has one of Debian's keys, and
// returns how many there are. keyrings is the directory with Debian's keyrings.
func (s DebianServices) addTo(archives []policy.Archive, keyrings string) (n int, err error) {
	knownKeys, err := debianKeys(keyrings)
	if err != nil {
		return 0, err
	}
	s = s.resolved()
	for i := range archives {
		a := &archives[i]
		keyIndex := slices.IndexFunc(knownKeys, func(k debianKey) bool { return slices.Contains(a.Keys, k.fingerprint) })
		if keyIndex < 0 || a.Format != policy.IndexApt {
			continue
		}
		n++
		switch s.Buildinfo {
		case "":
		case answerNone:
			a.Buildinfo = ""
		default:
			a.Buildinfo = s.Buildinfo
		}
		switch s.Snapshots {
		case "":
		case answerNone:
			a.Snapshots = ""
			a.SnapshotKeys = nil
			a.BuiltIn = nil
		default:
			addSnapshots(a, s.Snapshots, knownKeys[keyIndex].directory, knownKeys)
		}
	}
	return n, nil
}

// addSnapshots sets the snapshot service of a. directory is the archive's directory in that
// service, such as debian-security. It also adds the other automatic keys for that
// directory from knownKeys to a.SnapshotKeys, and fills in a.BuiltIn for a release such as
// trixie.
func addSnapshots(a *policy.Archive, service, directory string, knownKeys []debianKey) {
	a.Snapshots = service + "/" + directory
	for _, k := range knownKeys {
		if k.directory == directory && k.automatic && !slices.Contains(a.Keys, k.fingerprint) && !slices.Contains(a.SnapshotKeys, k.fingerprint) {
			a.SnapshotKeys = append(a.SnapshotKeys, k.fingerprint)
		}
	}
	// Packages come to a release such as trixie from unstable, and later from its proposed
	// updates. An archive such as trixie-updates needs no BuiltIn, because it is searched
	// together with its release.
	if a.BuiltIn == nil && !strings.ContainsAny(a.Release, "-/") && !slices.Contains([]string{"sid", "unstable", "experimental"}, a.Release) {
		a.BuiltIn = []string{a.Release + "-proposed-updates", "unstable"}
	}
}

// debianKey is a key of one of Debian's archives.
type debianKey struct {
	fingerprint string
	directory   string // of the archive, on mirrors and in snapshots
	automatic   bool   // it signs every index, not only the indexes of one stable release
}

// retiredKeys lists the archive keys of Debian 8 to 12, of which the oldest signed the
// first builds with a .buildinfo. The list is needed because debian-archive-keyring keeps
// all retired keys in one file, including weak keys.
var retiredKeys = []debianKey{
	{"126C0D24BD8A2942CC7DF8AC7638D0442B90D010", "debian", true}, // 8
	{"D21169141CECD440F2EB8DDA9D6D8F6BC857C906", "debian-security", true},
	{"E1CF20DDFFE4B89E802658F1E0B11894F66AEC98", "debian", true}, // 9
	{"6ED6F5CB5FA6FB2F460AE88EEDA0D2388AE22BA9", "debian-security", true},
	{"80D15823B7FD1561F9F7BCDDDC30D7C23CBBABEE", "debian", true}, // 10
	{"5E61B217265DA9807A23C5FF4DFAB270CAA96DFA", "debian-security", true},
	{"1F89983E0081FDE018F3CC9673A4F27B8DD47936", "debian", true}, // 11
	{"AC530D520F2F3269F5E98313A48449044AAD5C5D", "debian-security", true},
	{"B8B80B5B623EAB6AD8775C45B7C5D7D6350947F8", "debian", true}, // 12
	{"05AB90340C0C5E797F44A8C8254CF3B5AEC0A8F0", "debian-security", true},
}

// debianKeys returns the automatic and stable archive keys that debian-archive-keyring has
// installed in the directory keyrings. Of its removed keys, it returns only those in
// retiredKeys.
func debianKeys(keyrings string) ([]debianKey, error) {
	files, err := filepath.Glob(filepath.Join(keyrings, "debian-archive-*"))
	if err != nil {
		return nil, err
	}
	var keys []debianKey
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), filepath.Ext(file))
		retired := strings.HasSuffix(name, "-removed-keys")
		automatic := strings.HasSuffix(name, "-automatic")
		if !retired && !automatic && !strings.HasSuffix(name, "-stable") {
			continue
		}
		fingerprints, err := fingerprintsIn(file)
		if err != nil {
			return nil, err
		}
		if retired {
			keys = append(keys, slices.DeleteFunc(slices.Clone(retiredKeys), func(k debianKey) bool { return !slices.Contains(fingerprints, k.fingerprint) })...)
			continue
		}
		directory := "debian"
		if strings.Contains(name, "-security-") {
			directory = "debian-security"
		}
		for _, fingerprint := range fingerprints {
			keys = append(keys, debianKey{fingerprint, directory, automatic})
		}
	}
	return keys, nil
}

func fingerprintsIn(file string) ([]string, error) {
	data, err := os.ReadFile(file)
	if err != nil || len(data) == 0 {
		return nil, err
	}
	fingerprints, err := openpgp.Fingerprints(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return fingerprints, nil
}
