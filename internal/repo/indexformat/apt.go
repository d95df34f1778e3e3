package indexformat

import (
	"bytes"
	"path"
	"strings"
	"unicode"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
)

// apt is the format of a Release file and the package lists that it names.
var apt = Format{
	Name:              policy.IndexApt,
	MaxSize:           4 << 20, // the same as repoindex.MaxRelease
	ManyArchitectures: true,
	ManyVersions:      true,

	// Each signature has a scheme, a function for its path, and an encoder for its file.
	Signatures: []Signature{
		{cleartext, besideRelease("InRelease"), openpgp.EncodeCleartext},
		{detached, besideRelease("Release.gpg"), func(_, packet []byte) ([]byte, error) { return openpgp.Armor(packet), nil }},
	},
	SeveralSigners: true,
	FilePrefix:     releaseFile,
	IsFileName:     func(name string) bool { return name == releaseFile },
	ClientPath:     func(name string) string { return "dists/" + name + "/InRelease" },

	PackageKind:     packaging.Deb,
	PackageEnding:   ".deb",
	Backend:         "debian",
	AnyArchitecture: "all",
	CompareVersions: packaging.CompareVersions,
	Identify:        identifyDeb,
	DowngradeCommands: func(_, versions string) []string {
		return []string{"apt-get update && apt-get install --only-upgrade --allow-downgrades " + versions}
	},

	recognizes: func(content []byte) bool { return isText(content) && !isXML(content) },
	// The evidence is named after InRelease, the file that clients download.
	evidenceOf: func(index string) string {
		dir, _ := path.Split(index)
		return dir + "InRelease"
	},
}

const releaseFile = "Release"

// besideRelease returns a function that maps the path of a Release file to the path of the
// signature file called name beside it. A suffix is carried over, so Release.new gives
// InRelease.new: reprepro uses such names while it gets an index signed.
func besideRelease(name string) func(index string) string {
	return func(index string) string {
		dir, base := path.Split(index)
		return dir + name + strings.TrimPrefix(base, releaseFile)
	}
}

// identifyDeb implements [Format.Identify] for apt. The file name of a .deb has the version
// without its epoch.
func identifyDeb(name, version, architecture string) (knownAs, filePrefix string) {
	if _, rest, hasEpoch := strings.Cut(version, ":"); hasEpoch {
		version = rest
	}
	// dpkg reads Foo as foo.
	return strings.ToLower(name), name + "_" + version + "_" + architecture + "."
}

// isText guesses from the first 512 bytes whether content is text rather than a tar
// archive. An archive has a NUL in its first block or, if it is compressed, other non-text
// bytes.
func isText(content []byte) bool {
	head := content[:min(len(content), 512)]
	if len(head) == 0 || head[0] > unicode.MaxASCII {
		return false
	}
	isControl := func(r rune) bool { return r < ' ' && !unicode.IsSpace(r) }
	return !bytes.ContainsFunc(head, isControl)
}
