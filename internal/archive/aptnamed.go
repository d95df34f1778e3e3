package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
)

// ErrNotInstallable is wrapped by errors about named packages that the archives lack, or that conflict.
var ErrNotInstallable = errors.New("the required packages cannot be installed")

// PackageEnvironment returns the environment with the essential packages, the named ones and all
// that these depend on, each in the newest version of the archives for apt. Recommended packages
// and build-essential are not installed unless they are named. [CheckPackages] has the syntax.
func PackageEnvironment(ctx context.Context, c Config, packages []string) (*Environment, error) {
	if err := CheckPackages(packages); err != nil {
		return nil, err
	}
	a, err := openApt(ctx, c, true)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	p, err := a.poolFor(nil, false)
	if err != nil {
		return nil, err
	}
	wanted := askingFor(packages)
	var chosen []*binary
	if err = p.lacks(wanted); err == nil {
		chosen, err = p.forSource(wanted)
	}
	if err != nil {
		return nil, fmt.Errorf("%w from %s for %s: %w", ErrNotInstallable, a, a.config.Architecture, err)
	}
	return a.environmentOf(chosen)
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

// asRelation rewrites NAME=VERSION.
func asRelation(entry string) string {
	if name, version, ok := strings.Cut(entry, "="); ok && !strings.ContainsAny(entry, "(|") {
		return name + " (= " + version + ")"
	}
	return entry
}

// askingFor returns a package that depends on a checked list of packages.
func askingFor(packages []string) *binary {
	relations := make([]string, len(packages))
	for i, entry := range packages {
		relations[i] = asRelation(entry)
	}
	return &binary{name: "the build", version: "environment", depends: strings.Join(relations, ", ")}
}

// lacks names all unknown packages that b depends on, so that one try shows every misspelt name.
func (p *pool) lacks(b *binary) error {
	relations, err := p.relationsOf(b)
	if err != nil {
		return err
	}
	var unknown []string
	for _, some := range relations.needs {
		if !slices.ContainsFunc(some, func(r relation) bool { return p.packages[r.name] != nil || p.providers[r.name] != nil }) {
			unknown = append(unknown, some.String())
		}
	}
	if unknown != nil {
		return fmt.Errorf("no package is named %s", strings.Join(unknown, ", "))
	}
	return nil
}

// CheckEnvironment returns nil if a list has the named packages and their dependencies, and beyond
// these only essential packages and their dependencies. So whoever made the list has added nothing.
//
// It trusts the archives' lists, which open opens: [buildenv.List.Vouch] must accept l too. Errors
// of open are returned wrapped.
func CheckEnvironment(l buildenv.List, packages []string, open func(buildenv.File) (io.ReadCloser, error)) error {
	if l.Format != policy.IndexApt {
		return fmt.Errorf("the build environment has packages for %s, expected %s", l.Format, policy.IndexApt)
	}
	if err := CheckPackages(packages); err != nil {
		return err
	}
	installed, err := describePackages(l, open)
	if err != nil {
		return err
	}
	p, err := newPool(l.Architecture, []*list{{binaries: installed}})
	if err != nil {
		return err
	}
	roots := slices.DeleteFunc(slices.Clone(installed), func(b *binary) bool { return !b.essential })
	required, err := p.closure(append(roots, askingFor(packages)))
	if err != nil {
		return err
	}
	for _, b := range installed {
		if !required[b] {
			return fmt.Errorf("the build environment has the package %s, which the build does not require", b)
		}
	}
	return nil
}

// describePackages returns what the archives' lists say about each package of an environment.
func describePackages(l buildenv.List, open func(buildenv.File) (io.ReadCloser, error)) ([]*binary, error) {
	listed := make([]map[attest.Digest]*binary, len(l.Indexes))
	for i, x := range l.Indexes {
		listed[i] = map[attest.Digest]*binary{}
		for _, named := range x.Lists {
			all, err := readPinned(named, open)
			if err != nil {
				return nil, fmt.Errorf("archive %s: list %s: %w", x.Archive, named.Name, err)
			}
			for _, b := range all {
				listed[i][b.sha256] = b
			}
		}
	}
	installed := make([]*binary, len(l.Packages))
	for i, p := range l.Packages {
		if installed[i] = listed[p.Index][p.SHA256]; installed[i] == nil {
			return nil, fmt.Errorf("no list of the build environment names the package %s", p)
		}
	}
	return installed, nil
}

func readPinned(named buildenv.PackageList, open func(buildenv.File) (io.ReadCloser, error)) ([]*binary, error) {
	f, err := open(named.File)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	plain, err := repoindex.Unpack(named.Name, f)
	if err != nil {
		return nil, err
	}
	all, err := readBinaries(plain, nil)
	return all, errors.Join(err, plain.Close())
}

// closure returns some packages and all of the pool that they depend on. It fails if the pool lacks one.
func (p *pool) closure(queue []*binary) (map[*binary]bool, error) {
	reached := map[*binary]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		b := queue[0]
		if reached[b] {
			continue
		}
		reached[b] = true
		relations, err := p.relationsOf(b)
		if err != nil {
			return nil, err
		}
		for _, some := range relations.needs {
			found := p.satisfyingAny(some)
			if found == nil {
				return nil, fmt.Errorf("%s requires %s, which is not among its packages", b, some)
			}
			queue = append(queue, found...)
		}
	}
	return reached, nil
}
