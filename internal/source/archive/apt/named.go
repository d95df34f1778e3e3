package apt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/source/archive"
)

// ErrNotInstallable is wrapped by errors about named packages that the archives lack, or that conflict.
var ErrNotInstallable = errors.New("the required packages cannot be installed")

// PackageEnvironment returns the build environment with the essential packages, the named
// ones and their dependencies, in the versions that apt would prefer. It does not add
// recommended packages or build-essential on its own. See [CheckPackages] for the syntax of
// packages.
func PackageEnvironment(ctx context.Context, c archive.Config, packages []string) (*Environment, error) {
	if err := CheckPackages(packages); err != nil {
		return nil, err
	}
	// No source package is built, so read only the Packages lists.
	a, err := open(ctx, c, true)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	var lists []*list
	for _, x := range a.current {
		lists = append(lists, x.lists...)
	}
	// An environment pins only the lists that supply a package, and rebuilders repeat the
	// choice with just those lists. So drop the unused lists and choose again, until every
	// list is used.
	for {
		chosen, err := choose(a.config.Architecture, lists, packages)
		if err != nil {
			return nil, fmt.Errorf("%w from %s for %s: %w", ErrNotInstallable, a, a.config.Architecture, err)
		}
		offered := len(lists)
		lists = slices.DeleteFunc(lists, func(l *list) bool {
			return !slices.ContainsFunc(chosen, func(b *binary) bool { return b.list == l })
		})
		if len(lists) == offered {
			return a.environmentOf(chosen)
		}
	}
}

// choose returns the essential packages, the named ones and their dependencies. The order of the
// lists does not matter.
//
// Rebuilders refuse an environment that differs from their own choice. So a change of the result for
// the same lists requires a new version of the built-in rules (project.Rules).
func choose(architecture string, lists []*list, packages []string) ([]*binary, error) {
	p, err := newPool(architecture, slices.SortedStableFunc(slices.Values(lists), func(a, b *list) int {
		return cmp.Or(cmp.Compare(a.index.archive.Name, b.index.archive.Name), cmp.Compare(a.Name, b.Name))
	}))
	if err != nil {
		return nil, err
	}
	wanted := metapackage(packages)
	if err := p.checkKnown(wanted); err != nil {
		return nil, err
	}
	if err := p.install(p.withEssential()); err != nil {
		return nil, err
	}
	return p.forSource(wanted)
}

// packageName is the syntax of Debian's policy, section 5.6.7.
var packageName = regexp.MustCompile(`^[a-z0-9][a-z0-9+.-]+$`)

// CheckPackages checks the syntax of a list of packages. An entry is a name, NAME=VERSION as for
// apt-get install, or a relation as in the field Depends, such as "gcc (>= 12) | clang".
func CheckPackages(packages []string) error {
	for _, entry := range packages {
		for text := range strings.SplitSeq(asRelation(entry), "|") {
			r, _, err := parseRelation(text, "")
			if err != nil || !packageName.MatchString(r.name) || strings.Contains(text, ",") {
				return fmt.Errorf("%.80q is not a package; expected one such as make, make=4.4.1-2, make (>= 4.3) or gcc | clang", entry)
			}
		}
	}
	return nil
}

// asRelation rewrites NAME=VERSION as a relation, and returns other entries unchanged.
func asRelation(entry string) string {
	if name, version, ok := strings.Cut(entry, "="); ok && !strings.ContainsAny(entry, "(|") {
		return name + " (= " + version + ")"
	}
	return entry
}

// metapackage returns a dummy package that depends on packages, which must have passed
// [CheckPackages].
func metapackage(packages []string) *binary {
	relations := make([]string, len(packages))
	for i, entry := range packages {
		relations[i] = asRelation(entry)
	}
	return &binary{name: "the build", version: "environment", depends: strings.Join(relations, ", ")}
}

// checkKnown returns an error if b depends on unknown packages. The error lists all of
// them, so that one run shows every misspelled name.
func (p *pool) checkKnown(b *binary) error {
	relations, err := p.relationsOf(b)
	if err != nil {
		return err
	}
	var unknown []string
	for _, alternatives := range relations.needs {
		if !slices.ContainsFunc(alternatives, func(r relation) bool { return p.packages[r.name] != nil || p.providers[r.name] != nil }) {
			unknown = append(unknown, alternatives.String())
		}
	}
	if unknown != nil {
		return fmt.Errorf("no package is named %s", strings.Join(unknown, ", "))
	}
	return nil
}

// CheckEnvironment returns an error unless l has exactly the packages that
// [PackageEnvironment] would choose for packages, given the package lists that l pins by
// digest. That leaves the author of l only one choice: which of the permitted archives to
// use, as of which date. CheckEnvironment also rejects lists from snapshots.
//
// It reads the pinned files with open, and wraps the errors of open. It does not
// authenticate the lists, so [buildenv.List.Vouch] must accept l too.
func CheckEnvironment(l buildenv.List, packages []string, open func(buildenv.File) (io.ReadCloser, error)) error {
	if l.Format != policy.IndexApt {
		return fmt.Errorf("the build environment has packages for %s, expected %s", l.Format, policy.IndexApt)
	}
	if err := CheckPackages(packages); err != nil {
		return err
	}
	var lists []*list
	for _, x := range l.Indexes {
		// For a snapshot, Vouch may also accept the archive's former keys and other
		// releases.
		if x.Snapshot != "" {
			return fmt.Errorf("the build environment has packages of a snapshot of archive %s, which is only for published packages", x.Archive)
		}
		release, err := pinnedRelease(l.Keyring, x.Release, open)
		if err != nil {
			return fmt.Errorf("archive %s: InRelease: %w", x.Archive, err)
		}
		for _, named := range x.Lists {
			pinned := &list{PackageList: named, index: &index{archive: policy.Archive{Name: x.Archive}, demotion: demotionOf(release)}}
			if err := pinned.parse(open); err != nil {
				return fmt.Errorf("archive %s: list %s: %w", x.Archive, named.Name, err)
			}
			lists = append(lists, pinned)
		}
	}
	chosen, err := choose(l.Architecture, lists, packages)
	if err != nil {
		return fmt.Errorf("%w from the lists of the build environment: %w", ErrNotInstallable, err)
	}
	slices.SortFunc(chosen, func(a, b *binary) int { return cmp.Compare(a.name, b.name) })
	for _, b := range chosen {
		if !slices.ContainsFunc(l.Packages, func(p buildenv.Package) bool { return p.SHA256 == b.sha256 }) {
			return fmt.Errorf("the build environment lacks the package %s, which the build requires", b)
		}
	}
	for _, p := range l.Packages {
		if !slices.ContainsFunc(chosen, func(b *binary) bool { return p.SHA256 == b.sha256 }) {
			return fmt.Errorf("the build environment has the package %s %s, which the build does not require", p.Name, p.Version)
		}
	}
	return nil
}

// pinnedRelease parses the InRelease file that an environment pins. It accepts a signature
// by any key in keyring, so it does not authenticate the file.
func pinnedRelease(keyring []byte, file buildenv.File, open func(buildenv.File) (io.ReadCloser, error)) (*repoindex.Release, error) {
	fingerprints, err := openpgp.Fingerprints(keyring)
	if err != nil {
		return nil, err
	}
	keys, err := openpgp.ReadKeyring(keyring, fingerprints)
	if err != nil {
		return nil, err
	}
	f, err := open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	message, err := io.ReadAll(io.LimitReader(f, 2*repoindex.MaxRelease))
	if err != nil {
		return nil, err
	}
	text, err := keys.VerifyMessage(message)
	if err != nil {
		return nil, err
	}
	return repoindex.ParseRelease(text)
}
