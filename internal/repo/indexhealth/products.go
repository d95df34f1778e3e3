package indexhealth

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/retention"
	"github.com/reprosign/reprosign/internal/service/health"
)

// keyringSuffix ends the name of the package that brings new keys to customers.
const keyringSuffix = "-keyring"

// A pageFormat is an index format for which the installation page, which tells customers
// how to set up the repository, has install commands.
type pageFormat struct {
	name policy.IndexFormat
	kind string // of its packages
	// the package managers that read it, for messages
	clients string
}

var pageFormats = []pageFormat{
	{policy.IndexApt, "deb", "apt"},
	{policy.IndexRPM, "rpm", "dnf and zypper"},
}

// HasProducts reports whether [FindGaps] needs the packages of an index of suite with the
// given format. A product is the software that one tag rule of the suite covers. A tag rule
// permits releases from the Git tags of one source, or of the sources that match a pattern
// such as hello*.
func HasProducts(suite *policy.Suite, format policy.IndexFormat) bool {
	return len(suite.Tags) > 0 && (format == policy.IndexApt || format == policy.IndexRPM)
}

// Package is a package in an index, with its source and version as the index names them.
type Package struct{ Name, Source, Version string }

// releaseNumbers captures the numbers of a version without its epoch and trailing zeros. A deb and an
// rpm of one tag have the same numbers, although the rest of their versions may differ.
var releaseNumbers = regexp.MustCompile(`\A(?:\d+:)?(\d+(?:\.\d+)*?)(?:\.0)*(?:\z|[^.\d]|\.\D)`)

// isNewerThan reports whether p comes from a later release than q. It ignores pre-releases and revisions.
func (p Package) isNewerThan(q Package) bool {
	a := releaseNumbers.FindStringSubmatch(p.Version)
	b := releaseNumbers.FindStringSubmatch(q.Version)
	return a != nil && b != nil && packaging.CompareVersions(a[1], b[1]) > 0
}

// Product returns the source or the pattern of the tag rule that covers p, or "" if suite has no such rule.
func (p Package) Product(suite *policy.Suite) string {
	// If a package is its own source, its name may extend that of the real source, as
	// hello-server extends hello. So try ever shorter prefixes.
	for source := p.Source; ; {
		if rule := suite.TagRule(source); rule != nil && !isPattern(rule.Source) {
			return rule.Source
		}
		end := strings.LastIndex(source, "-")
		if end < 0 || p.Source != p.Name {
			break
		}
		source = source[:end]
	}
	if rule := suite.TagRule(p.Source); rule != nil {
		return rule.Source
	}
	return ""
}

// isKeyringOf reports whether p is the keyring package of product, and not the product itself.
func (p Package) isKeyringOf(product string) bool {
	return strings.HasSuffix(p.Name, keyringSuffix) && p.Name != product
}

// major returns p's major version without the epoch, which may differ between formats.
func (p Package) major() string {
	_, version, _ := packaging.SplitVersion(p.Version)
	return retention.Major(version)
}

// FindLeftBehind returns the positions in listed, the packages of one index, whose users do
// not get the release of published: the older packages of its product. It returns nil if the
// index has that release, or a later release of its major version. The keyring package does
// not count as a release in listed.
func FindLeftBehind(suite *policy.Suite, listed []Package, published Package) []int {
	product := published.Product(suite)
	if product == "" {
		return nil
	}
	var older []int
	for i, p := range listed {
		// A pattern can cover several sources, each with its own versions.
		isOtherSource := isPattern(product) && p.Source != published.Source && p.Name != published.Name
		switch {
		case isOtherSource || p.isKeyringOf(product) || p.Product(suite) != product:
		case published.isNewerThan(p):
			older = append(older, i)
		case p.major() == published.major() || !p.isNewerThan(published):
			return nil
		}
	}
	return older
}

// IsProductFile reports whether the file of a release with the given name is a package of
// product, other than its keyring package. ending is the extension of the format's packages.
func IsProductFile(name, product, ending string) bool {
	isKeyring := strings.Contains(name, keyringSuffix) && !strings.HasSuffix(product, keyringSuffix)
	return strings.HasSuffix(name, ending) && !strings.HasSuffix(name, ".src.rpm") && !isKeyring
}

func isPattern(source string) bool { return strings.HasSuffix(source, "*") }

// A Gap means that a released product is missing from one format, or is older there than in
// another format. The keyring package does not count.
type Gap struct {
	Product string // as [Package.Product] returns it

	suite      string
	format     pageFormat
	hasKeyring bool // the product has the keyring package in this format
	isUsed     bool // this format has any package besides keyring packages
	// offered and newest are the product's latest versions in this format and in any
	// format. Both are empty if this format has no package of the product besides the
	// keyring package.
	offered, newest string
}

// FindGaps returns the gaps of the products in suite. listed has the packages of the
// suite's last signed indexes by format, and an empty value for a format that was never
// signed. A format that is not in listed is not checked. A product counts as released once
// any index lists one of its packages.
func FindGaps(suite *policy.Suite, listed map[policy.IndexFormat][]Package) []Gap {
	isReleased := map[string]bool{}
	for _, packages := range listed {
		for _, p := range packages {
			isReleased[p.Product(suite)] = true
		}
	}
	var everywhere []Package
	for _, format := range pageFormats {
		everywhere = append(everywhere, listed[format.name]...)
	}
	newest, _ := groupByProduct(suite, everywhere)

	var gaps []Gap
	for _, format := range pageFormats {
		packages, isChecked := listed[format.name]
		if !isChecked {
			continue
		}
		offered, hasKeyring := groupByProduct(suite, packages)
		for _, rule := range suite.Tags {
			product := rule.Source
			gap := Gap{Product: product, suite: suite.Name, format: format, hasKeyring: hasKeyring[product], isUsed: len(offered) > 0}
			p, hasPackage := offered[product]
			switch {
			// The product is missing from this format.
			case isReleased[product] && !hasPackage:
				gaps = append(gaps, gap)
			// Another format has a later release. This is not checked for a pattern, which
			// can cover several sources.
			case hasPackage && !isPattern(product) && newest[product].isNewerThan(p):
				gap.offered = p.Version
				gap.newest = newest[product].Version
				gaps = append(gaps, gap)
			}
		}
	}
	return gaps
}

// groupByProduct returns the newest ordinary package of each product in packages, and the products that have a keyring package.
func groupByProduct(suite *policy.Suite, packages []Package) (newest map[string]Package, hasKeyring map[string]bool) {
	newest = map[string]Package{}
	hasKeyring = map[string]bool{}
	for _, p := range packages {
		product := p.Product(suite)
		if p.isKeyringOf(product) {
			hasKeyring[product] = true
			continue
		}
		if known, ok := newest[product]; !ok || p.isNewerThan(known) {
			newest[product] = p
		}
	}
	return newest, hasKeyring
}

// Finding returns the health finding about g. It is a warning if the format has no packages
// besides keyring packages, so that the vendor can stop offering it. Otherwise it is a
// note, because the index must stay, and the vendor may have no way to close the gap.
func (g Gap) Finding() health.Finding {
	missing := g.format.kind + " of " + g.Product
	if isPattern(g.Product) {
		missing = g.format.kind + " of the sources " + g.Product
	}
	if g.hasKeyring {
		missing += " other than the keyring package"
	}
	f := health.Finding{
		Level: health.Note, Topic: health.Index, Name: g.suite + "/" + g.format.kind + "/of/" + g.Product,
		Text:   fmt.Sprintf("suite %s has no %s, so the installation page's lines for %s cannot install it", g.suite, missing, g.format.clients),
		Advice: fmt.Sprintf("add the %s to the build file (docs/reference/build-file.md#a-deb-of-your-own), and release another version", g.format.kind),
	}
	if g.offered != "" {
		f.Text = fmt.Sprintf("suite %s has no %s of %s %s, so customers with %s stay on %s",
			g.suite, g.format.kind, g.Product, g.newest, g.format.clients, g.offered)
	}
	if !g.isUsed {
		f.Level = health.Warning
		f.Advice += fmt.Sprintf("; or stop offering %ss (docs/operate/troubleshooting.md#a-product-has-no-deb-or-no-rpm)", g.format.kind)
	}
	return f
}

// OfUnlisted returns the finding that the gaps of a suite are unknown, because its indexes
// cannot be read.
func OfUnlisted(suite string, cause error) health.Finding {
	return health.Finding{
		Level: health.Note, Topic: health.Index, Name: suite + "/products/unread", Detail: cause.Error(),
		Text: fmt.Sprintf("cannot tell whether each product of suite %s has a package in every format", suite),
	}
}
