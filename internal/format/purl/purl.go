// Package purl parses and formats the package URLs of distributions' packages, such as
// pkg:deb/debian/hello@2.10-5?arch=amd64 (ECMA-427), and compares them with archives, the
// distributions' repositories.
//
// [Parse] rejects qualifiers that it does not understand instead of ignoring them. The
// package performs no I/O.
package purl

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/package-url/packageurl-go"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
)

// The types of package URLs that are supported.
const (
	Deb  = "deb"
	Alpm = "alpm"
)

// MaxLength is the longest package URL, in bytes.
const MaxLength = 1024

// ArchSource is the architecture of a source package.
const ArchSource = "source"

// kind holds the properties of a package URL type.
type kind struct {
	format      policy.IndexFormat
	packageKind string // the package kind in attest/packaging
	// vendors are the well-known namespaces, which [URL.Check] compares more strictly than
	// others. The first is the distribution that the format comes from.
	vendors []string
}

var kinds = map[string]kind{
	Deb:  {policy.IndexApt, packaging.Deb, []string{"debian", "ubuntu"}},
	Alpm: {policy.IndexPacman, packaging.Pacman, []string{"arch", "arch32", "archarm", "manjaro", "msys"}},
}

// URL identifies a package. Type, Namespace and Name are in lower case; the other fields
// may be empty.
type URL struct {
	Type      string // [Deb] or [Alpm]
	Namespace string // the vendor, such as debian
	Name      string
	Version   string // with its epoch

	Arch       string // as the distribution names it, or [ArchSource]
	Distro     string // the distribution's release, such as bookworm or debian-12
	Repository string // URL of the archive
	Source     string // name of the source package, from the qualifier upstream
}

// Is reports whether s has the scheme of a package URL.
func Is(s string) bool {
	scheme, _, found := strings.Cut(s, ":")
	return found && strings.EqualFold(scheme, "pkg")
}

// slashAfterName matches slashes after the package name, which the specification allows but
// the packageurl library does not.
var slashAfterName = regexp.MustCompile(`^([^:]*:/*(?:[^@?#/]+/+){2}[^@?#/]+)/+([@?#]|$)`)

// emptyVersion matches an @ without a version, as a script produces from an unset variable.
var emptyVersion = regexp.MustCompile(`^[^?#]*@([?#]|$)`)

// Parse reads a package URL. Besides the specification's qualifiers arch, distro and
// repository_url, it knows two that SBOM tools write: epoch and upstream. Other qualifiers, a
// subpath and other types are errors.
func Parse(s string) (URL, error) {
	if len(s) > MaxLength {
		return URL{}, errTooLong
	}
	p, err := packageurl.FromString(slashAfterName.ReplaceAllString(s, "$1$2"))
	if err != nil {
		return URL{}, fmt.Errorf("%w; expected a package URL such as pkg:deb/debian/hello@2.10-5", err)
	}
	u := URL{Type: p.Type, Namespace: p.Namespace, Name: p.Name, Version: p.Version}
	k, ok := kinds[u.Type]
	switch {
	case !ok:
		return URL{}, fmt.Errorf("packages of type %q are not supported, only %s and %s", u.Type, Deb, Alpm)
	case u.Namespace == "" || strings.Contains(u.Namespace, "/"):
		// Set a vendor only to show a correct example in the error.
		u.Namespace = k.vendors[0]
		return URL{}, fmt.Errorf("the name must follow one vendor, as in %v", u)
	case strings.Contains(u.Name, "="):
		return URL{}, errors.New("the version of a package URL follows @, not =")
	case u.Version == "" && emptyVersion.MatchString(s):
		return URL{}, errors.New("the version after @ is empty; give one, or remove the @ for the newest")
	case p.Subpath != "":
		return URL{}, fmt.Errorf("the subpath %q is not supported: only whole packages are rebuilt; remove it", p.Subpath)
	}
	for _, q := range p.Qualifiers {
		if err := u.setQualifier(q.Key, q.Value); err != nil {
			return URL{}, err
		}
	}
	return u, u.check()
}

var errTooLong = fmt.Errorf("a package URL may have at most %d bytes", MaxLength)

func (u *URL) setQualifier(key, value string) error {
	switch key {
	case "arch":
		u.Arch = value
	case "distro":
		u.Distro = value
	case "repository_url":
		u.Repository = value
	case "upstream": // the version after @ is dropped, because it follows from the package's version
		u.Source, _, _ = strings.Cut(value, "@")
	case "epoch":
		return u.setEpoch(value)
	default:
		return fmt.Errorf("the qualifier %s is not supported, only arch, distro, epoch, repository_url and upstream; remove it", key)
	}
	return nil
}

func (u *URL) setEpoch(epoch string) error {
	switch own, _, has := strings.Cut(u.Version, ":"); {
	case u.Version == "" || strings.Trim(epoch, "0123456789") != "":
		return errors.New("the qualifier epoch must be a number, and requires a version")
	case has && own != epoch:
		return fmt.Errorf("the qualifier epoch is %s, but the version has epoch %q", epoch, own)
	case !has && epoch != "0":
		u.Version = epoch + ":" + u.Version
	}
	return nil
}

// check rejects spaces and unprintable characters, which percent-encoding can hide, and
// URLs that are too long. The parts are then safe to print and to look up.
func (u URL) check() error {
	for _, part := range []string{u.Namespace, u.Name, u.Version, u.Arch, u.Distro, u.Repository, u.Source} {
		if !utf8.ValidString(part) || strings.ContainsFunc(part, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }) {
			return fmt.Errorf("%q has a space or a character that is not printable", part)
		}
	}
	if len(u.String()) > MaxLength {
		return errTooLong
	}
	return nil
}

// String returns the canonical form.
func (u URL) String() string {
	var qualifiers packageurl.Qualifiers
	for key, value := range map[string]string{"arch": u.Arch, "distro": u.Distro, "repository_url": u.Repository, "upstream": u.Source} {
		if value != "" {
			qualifiers = append(qualifiers, packageurl.Qualifier{Key: key, Value: value})
		}
	}
	return packageurl.NewPackageURL(u.Type, u.Namespace, u.Name, u.Version, qualifiers, "").String()
}

// Format returns the format of the archives that have packages of the URL's type.
func (u URL) Format() policy.IndexFormat { return kinds[u.Type].format }

// Kind returns the attest/packaging kind of packages of the URL's type.
func (u URL) Kind() string { return kinds[u.Type].packageKind }
