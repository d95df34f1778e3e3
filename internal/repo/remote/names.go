package remote

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/reprosign/reprosign/attest"
)

// All names in this package are slash-separated paths, relative to the top of the
// repository. A host is the bucket or Git branch that serves the repository.

const (
	// maxName is the greatest length of a name, in bytes. S3 has the same limit.
	maxName = 1024
	// maxListing is the greatest size of a host's list of names, and of a copy's [record]
	// of digests, in bytes.
	maxListing = 256 << 20

	// markerName is the marker: a file whose presence in a bucket shows that the other
	// files were uploaded with Cache-Control.
	markerName = ".reprosign-upload.txt"
	markerText = "The files of this repository were uploaded with Cache-Control.\n"

	// installPage is the installation page. The admins may upload it before the first release.
	installPage = "install/index.html"
)

var (
	indexName   = regexp.MustCompile(`(^|/)(InRelease|repodata/repomd\.xml)$|\.db$`)
	signedName  = regexp.MustCompile(`((^|/)(InRelease|Release|repodata/repomd\.xml)|\.db|\.files)(\.gpg|\.asc|\.sig|\.evidence\.json)?$`)
	packageName = regexp.MustCompile(`\.(deb|ddeb|udeb|rpm|pkg\.tar(\.[A-Za-z0-9]+)?)$`)
)

// checkName returns an error unless name is within the package's limits, and stays inside a directory.
func checkName(name string) error {
	if len(name) > maxName || name == "." || !fs.ValidPath(name) || !isPrintable(name) {
		return fmt.Errorf("%.200q is not a plain file name", name)
	}
	return nil
}

func isPrintable(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl)
}

// inHiddenDirectory reports whether one of the directories in name begins with a dot.
func inHiddenDirectory(name string) bool {
	directories := name[:strings.LastIndexByte(name, '/')+1]
	return strings.HasPrefix(directories, ".") || strings.Contains(directories, "/.")
}

// isIndex reports whether name is a file that switches clients to a new state of the
// repository: apt's InRelease, rpm's repomd.xml or pacman's NAME.db.
func isIndex(name string) bool { return indexName.MatchString(name) }

// isSigned reports whether name is an index, apt's Release or pacman's NAME.files, or the
// signature or the evidence of one of these.
func isSigned(name string) bool { return signedName.MatchString(name) }

// digestIn returns the SHA-256 in the name of a list or of an evidence file, in hex. It returns
// "" for other names.
func digestIn(name string) string {
	dir, base := path.Split(name)
	digest := base[:min(len(base), hex.EncodedLen(sha256.Size))]
	isKnownPlace := strings.HasSuffix(dir, "/by-hash/SHA256/") || dir == "repodata/" || strings.HasPrefix(dir, "reprosign/")
	if _, err := attest.ParseDigest(digest); err != nil || !isKnownPlace {
		return ""
	}
	return digest
}

// isEvidence reports whether name is the evidence that reprosign-verify downloads for one file.
func isEvidence(name string) bool {
	return strings.HasPrefix(name, "reprosign/") && digestIn(name) != ""
}

// isPage reports whether name is one of the web pages that the admins upload, such as the
// installation page. Unlike other files, a page is not uploaded again just to give it a
// Cache-Control header.
func isPage(name string) bool { return name == "index.html" || strings.HasPrefix(name, "install/") }

// isPackage reports whether name is a Debian, rpm or pacman package. packageName alone
// would also match the signature NAME.pkg.tar.sig.
func isPackage(name string) bool {
	// The first test is quicker than the pattern, and most files on a host fail it.
	mayBe := strings.HasSuffix(name, "deb") || strings.HasSuffix(name, ".rpm") || strings.Contains(name, ".pkg.tar")
	return mayBe && packageName.MatchString(name) && !strings.HasSuffix(name, ".sig") && !isPage(name)
}

// twinOf returns the twin of the file name: the second name under which a bucket stores it,
// with spaces in place of plus signs. S3 reads + in a URL as a space. apt escapes the +,
// but pacman and wget do not. ok is false if the file needs no twin.
func (a Address) twinOf(name string) (twin string, ok bool) {
	if a.IsBranch() || isPage(name) || !strings.Contains(name, "+") {
		return "", false
	}
	return strings.ReplaceAll(name, "+", " "), true
}

// withTwin returns name, followed by its twin if it has one.
func (a Address) withTwin(name string) []string {
	if twin, ok := a.twinOf(name); ok {
		return []string{name, twin}
	}
	return []string{name}
}

// twinsAmong returns the set of the twins that the named files should have.
func (a Address) twinsAmong(names []string) map[string]bool {
	twins := map[string]bool{}
	for _, name := range names {
		if twin, ok := a.twinOf(name); ok {
			twins[twin] = true
		}
	}
	return twins
}
