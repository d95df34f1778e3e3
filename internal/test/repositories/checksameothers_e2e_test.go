//go:build e2e

package repositories_test

import (
	"crypto/md5"
	"crypto/sha512"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
)

// The distribution has libc, and a snapshot with an older version of it.
const (
	distributionSuite = "other"
	snapshotID        = "20250101T000000Z"
)

// snapshotOf returns the directory of the site that has the snapshot of another directory.
func snapshotOf(dir string) string { return path.Join("snapshots", snapshotID, dir) }

// snapshotServer returns the pattern from which apt makes the URL of a snapshot.
func (c *aptComparison) snapshotServer(dir string) string {
	return c.site.URL + "/snapshots/@SNAPSHOTID@/" + dir + "/"
}

// serveDistribution serves a repository that has nothing to do with reprosign, and its snapshot.
func (c *aptComparison) serveDistribution() source {
	c.serveLibraries(snapshotOf("distribution"), c.archive.oldLibcs)
	return c.serveLibraries("distribution", c.archive.libcs)
}

// serveLibraries serves the suite of the distribution, with one package for each architecture.
func (c *aptComparison) serveLibraries(dir string, debs []deb) source {
	x := c.archive.newThief(c.t, c.site, dir, distributionSuite, c.archive.otherKey)
	translation := paragraph([]field{
		{"Package", "libc"},
		{"Description-md5", fmt.Sprintf("%x", md5.Sum([]byte("built for distribution\n")))},
		{"Description-de", "eine Bibliothek"},
	})
	lists := []field{{"main/i18n/Translation-de", translation}}
	var architectures []string
	for _, d := range debs {
		architectures = append(architectures, d.architecture)
		lists = append(lists, field{"main/binary-" + d.architecture + "/Packages", c.servePackage(x, d)})
	}
	release := x.releaseHead(distributionSuite, strings.Join(architectures, " ")) +
		paragraph([]field{{"Origin", "Distribution"}, {"Snapshots", c.snapshotServer("distribution")}}) +
		c.serveLists(x, path.Dir(x.indexPath()), lists)
	c.signOddly(x, release)
	return x.source
}

// serveVendor serves a flat repository without any Release file, which users must trust blindly.
func (c *aptComparison) serveVendor() source {
	x := c.archive.newThief(c.t, c.site, "vendor", flatSuite, c.archive.strangerKey)
	x.source.signed = signedNothing
	c.serveLists(x, ".", []field{{"Packages", c.servePackage(x, c.archive.plugin)}})
	return x.source
}

// serveLists serves some lists and their compressed forms, and returns the digests for the Release file.
func (c *aptComparison) serveLists(x *thief, dir string, lists []field) string {
	var digests strings.Builder
	digests.WriteString("SHA256:\n")
	for _, plain := range lists {
		for _, l := range []field{plain, {plain.name + ".gz", gzipped(c.t, plain.value)}} {
			x.www.Write(c.t, path.Join(dir, l.name), l.value)
			fmt.Fprintf(&digests, " %v %d %s\n", attest.SHA256([]byte(l.value)), len(l.value), l.name)
		}
	}
	return digests.String()
}

// servePackage serves a file, and returns its entry. The entry may be odd in a way that apt accepts.
func (c *aptComparison) servePackage(x *thief, d deb) string {
	content := c.archive.read(d.path)
	x.www.Write(c.t, d.path, string(content))
	digest := field{"SHA256", attest.SHA256(content).String()}
	if c.oneIn(6) {
		digest = field{"SHA512", fmt.Sprintf("%x", sha512.Sum512(content))}
	}
	entry := paragraph(slices.Concat(d.control, []field{{"Filename", d.path}, {"Size", strconv.Itoa(len(content))}, digest}))
	if c.oneIn(2) {
		entry = oneOf(c.dice,
			entry+"Section: libs\nSection: misc\n",
			entry+"\n\n\n",
			strings.Replace(entry, "Filename: ", "filename:./", 1),
			strings.ReplaceAll(entry, "\n", "\r\n"),
			strings.TrimSuffix(entry, "\n"),
		)
		c.note("%s lists %q", x.source.url, entry)
	}
	return entry
}

// signOddly serves a Release file, whose signature may be odd in a way that apt accepts.
func (c *aptComparison) signOddly(x *thief, release string) {
	const begin, end = "-----BEGIN PGP SIGNATURE-----\n", "-----END PGP SIGNATURE-----\n"
	inRelease := filepath.Join(x.www.Dir, path.Dir(x.indexPath()), "InRelease")
	oddity := oneOf(c.dice, "nothing odd", "nothing odd", "no InRelease", "an unknown key first", "an empty line", "a comment")
	if oddity == "no InRelease" && c.site.hidesMissing.Load() {
		oddity = "nothing odd" // after a 403, apt does not ask for Release.gpg
	}
	c.note("the signature of %s has %s", x.source.url, oddity)
	x.signByHand([]byte(release), signatureStyle{onlyDetached: oddity == "no InRelease", afterStranger: oddity == "an unknown key first"})
	switch oddity {
	case "an empty line":
		replaceInFile(c.t, inRelease, end, "\n"+end)
	case "a comment":
		replaceInFile(c.t, inRelease, begin, begin+"Comment: signed by hand\n")
	}
}
