package setup

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
)

// ErrNoDebian means that this machine does not run Debian.
var ErrNoDebian = errors.New("not a Debian system")

// DebianRelease returns the code name of this machine's Debian release, or [ErrNoDebian].
func DebianRelease() (string, error) {
	fields, err := osfile.ReadOSRelease("/etc/os-release")
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrNoDebian, err)
	}
	codename := fields["VERSION_CODENAME"]
	if fields["ID"] != "debian" || attest.CheckName(codename) != nil {
		return "", fmt.Errorf("%w: /etc/os-release names %q", ErrNoDebian, strings.TrimSpace(fields["ID"]+" "+codename))
	}
	return codename, nil
}

// keyrings is where the package debian-archive-keyring puts the keys of the archives.
const keyrings = "/usr/share/keyrings"

// DebianArchives returns a policy's entries for the archives of a Debian release: the
// release itself, its updates and, if their keys are installed, its security updates. It
// returns none if the package debian-archive-keyring has no keys for the release. The
// entries name Debian's public mirror, because operators who join must reach it too.
func DebianArchives(codename string) ([]policy.Archive, error) {
	return debianArchives(keyrings, codename)
}

// ChosenDebianArchives is like [DebianArchives] for the value of the flag --debian. It
// returns a usage error instead of an empty list.
func ChosenDebianArchives(codename string) ([]policy.Archive, error) {
	if attest.CheckName(codename) != nil {
		return nil, failure.Usagef("--debian %q: expected the code name of a release, such as trixie", codename)
	}
	archives, err := DebianArchives(codename)
	if err == nil && len(archives) == 0 {
		err = failure.Advise(failure.Usagef("this machine has no keys for the Debian release %s", codename),
			"install or upgrade the package debian-archive-keyring, or pass --debian with another code name, such as trixie")
	}
	return archives, err
}

func debianArchives(keyrings, codename string) ([]policy.Archive, error) {
	archive := func(name, directory string) (policy.Archive, error) {
		// The updates are signed with the keys of the release itself.
		keys, err := archiveKeys(keyrings, strings.TrimSuffix(name, "-updates"))
		return policy.Archive{
			Name: name, Format: policy.IndexApt, Release: name, Components: []string{"main"},
			URLs: []string{"http://deb.debian.org/" + directory}, Keys: keys,
		}, err
	}
	main, err := archive(codename, "debian")
	if err != nil || main.Keys == nil {
		return nil, err
	}
	updates, err := archive(codename+"-updates", "debian")
	if err != nil {
		return nil, err
	}
	security, err := archive(codename+"-security", "debian-security")
	updates.With = []string{main.Name}
	security.With = []string{main.Name}
	if err != nil || security.Keys == nil {
		return []policy.Archive{main, updates}, err
	}
	return []policy.Archive{main, updates, security}, nil
}

// archiveKeys returns the fingerprints of the keys that sign an archive, such as trixie-security.
func archiveKeys(keyrings, archive string) ([]string, error) {
	var keys []string
	for _, kind := range []string{"automatic", "stable"} {
		files, err := filepath.Glob(filepath.Join(keyrings, "debian-archive-"+archive+"-"+kind+".*"))
		if err != nil {
			return nil, err
		}
		for _, file := range files { // the same keys in several forms
			found, err := fingerprintsIn(file)
			if err != nil {
				return nil, err
			}
			keys = append(keys, found...)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys), nil
}
