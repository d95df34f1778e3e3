package purl

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/reprosign/reprosign/attest/policy"
)

// Archive describes a distribution's repository from which sources come. It holds the
// archive's entry in the policy, together with fields from its signed index. Those fields
// are empty if the index was not read or lacks them.
type Archive struct {
	policy.Archive

	Origin, Suite, Codename, Version string
}

// Check compares the URL's namespace, distro and repository with a. It returns an error if
// one of them contradicts the archive. Otherwise doubt is a warning about parts that could
// not be confirmed, or "".
func (u URL) Check(a Archive) (doubt string, err error) {
	if u.Repository != "" && !slices.ContainsFunc(a.URLs, u.isInRepository) {
		return "", fmt.Errorf("repository_url is not an address of archive %s (%s)", a.Name, strings.Join(a.URLs, ", "))
	}
	vendorDoubt, err := u.checkVendor(a)
	if err != nil {
		return "", err
	}
	distroDoubt, err := u.checkDistro(a)
	if vendorDoubt != "" && distroDoubt != "" {
		vendorDoubt += "; "
	}
	return vendorDoubt + distroDoubt, err
}

// isInRepository reports whether address is the URL's repository, or is below it. It
// ignores the schemes.
func (u URL) isInRepository(address string) bool {
	plain := func(s string) string {
		if _, rest, found := strings.Cut(s, "://"); found {
			s = rest
		}
		return strings.TrimRight(s, "/") + "/"
	}
	return strings.HasPrefix(plain(address), plain(u.Repository))
}

// checkVendor compares the URL's namespace with the vendor of a. A mismatch is an error
// only if either is a well-known distribution, because the Origin of other archives is free
// text, or missing.
func (u URL) checkVendor(a Archive) (doubt string, err error) {
	wellKnown := kinds[u.Type].vendors
	vendor := firstWord(cmp.Or(a.Origin, a.Name))
	switch {
	case vendor == u.Namespace:
		return "", nil
	case slices.Contains(wellKnown, vendor):
		corrected := u
		corrected.Namespace = vendor
		return "", fmt.Errorf("the vendor of archive %s is %s, not %s; its package is %v", a.Name, vendor, u.Namespace, corrected)
	// Assume that an archive without an Origin belongs to the format's own distribution,
	// such as Debian.
	case a.mentions(u.Namespace), u.Namespace == wellKnown[0] && a.Origin == "":
		return "", nil
	// The URL names another well-known distribution, which the archive does not mention.
	case slices.Contains(wellKnown[1:], u.Namespace):
		return "", fmt.Errorf("nothing says that the vendor of archive %s is %s: not its index, its name or its address", a.Name, u.Namespace)
	case a.Origin == "":
		return fmt.Sprintf("the vendor %s was not checked: the vendor of archive %s is unknown", u.Namespace, a.Name), nil
	}
	return fmt.Sprintf("the vendor is %s, but the origin of archive %s is %q", u.Namespace, a.Name, a.Origin), nil
}

func isSeparator(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }

func firstWord(s string) string {
	for word := range strings.FieldsFuncSeq(strings.ToLower(s), isSeparator) {
		return word
	}
	return ""
}

// mentions reports whether a vendor's name is in the archive's origin, name or addresses.
func (a Archive) mentions(vendor string) bool {
	normalize := func(s string) string { // so that archlinuxarm matches the vendor archarm
		return strings.ReplaceAll(strings.Join(strings.FieldsFunc(strings.ToLower(s), isSeparator), ""), "archlinux", "arch")
	}
	vendor = normalize(vendor)
	return vendor != "" && slices.ContainsFunc(append([]string{a.Origin, a.Name}, a.URLs...), func(s string) bool { return strings.Contains(normalize(s), vendor) })
}

// movingAliases are Debian's suite names. Unlike a codename such as bookworm, they do not
// identify one fixed release.
var movingAliases = []string{"oldoldstable", "oldstable", "stable", "testing", "unstable"}

// checkDistro compares the URL's distro with the release of a. It accepts the release's
// name or number, optionally prefixed with the vendor, since SBOM tools write debian-12.5.
// The archive bookworm-security belongs to the release bookworm.
func (u URL) checkDistro(a Archive) (doubt string, err error) {
	distro := strings.ToLower(u.Distro)
	release, afterVendor := strings.CutPrefix(distro, u.Namespace+"-")
	if release == "" || distro == u.Namespace || afterVendor && u.Type == Alpm { // pacman's distributions have no releases
		return "", nil
	}
	for _, name := range []string{a.Release, a.Suite, a.Codename} {
		name = strings.ToLower(name)
		if release == name || release == firstWord(name) {
			return "", nil
		}
	}
	isNumber := strings.Trim(release, "0123456789.") == ""
	switch {
	case isNumber && a.Version != "" && u.majorVersion(release) == u.majorVersion(a.Version):
		return "", nil
	// The archive lacks the data for a comparison: it has no version number, or it has no
	// codename and only one of the two names is an alias such as stable.
	case isNumber && a.Version == "",
		!isNumber && a.Codename == "" && slices.Contains(movingAliases, release) != slices.Contains(movingAliases, firstWord(a.Release)):
		return fmt.Sprintf("distro=%s was not checked: archive %s is known only as %s", u.Distro, a.Name, a.Release), nil
	}
	return "", fmt.Errorf("the release of archive %s is %s, not distro=%s", a.Name, cmp.Or(a.Codename, a.Release), u.Distro)
}

// majorVersion returns version without its point release: 12 for 12.5 and 12-updates, but
// 24.04 for Ubuntu's 24.04.1.
func (u URL) majorVersion(version string) string {
	parts := strings.FieldsFunc(version, isSeparator)
	n := 1
	if u.Namespace == "ubuntu" {
		n = 2
	}
	return strings.Join(parts[:min(n, len(parts))], ".")
}
