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

// apt is a Release file with the lists of packages that it names.
var apt = Format{
	Name:              policy.IndexApt,
	MaxSize:           4 << 20, // repoindex.MaxRelease
	ManyArchitectures: true,
	ManyVersions:      true,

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
	evidenceOf: func(index string) string {
		dir, _ := path.Split(index)
		return dir + "InRelease"
	},
}

const releaseFile = "Release"

// besideRelease returns a function that gives the path of a signature beside a Release file. The
// signature gets the ending of the Release file: while reprepro has an index signed, all names end in .new.
func besideRelease(name string) func(index string) string {
	return func(index string) string {
		dir, base := path.Split(index)
		return dir + name + strings.TrimPrefix(base, releaseFile)
	}
}

// identifyDeb is [Format.Identify] for apt. The name of a file has the version without its epoch.
func identifyDeb(name, version, architecture string) (knownAs, filePrefix string) {
	if _, rest, hasEpoch := strings.Cut(version, ":"); hasEpoch {
		version = rest
	}
	// dpkg reads Foo as foo.
	return strings.ToLower(name), name + "_" + version + "_" + architecture + "."
}

// isText tells a text from a tar archive. An archive has a NUL in its first block or, if it is
// compressed, other bytes that are not text.
func isText(content []byte) bool {
	head := content[:min(len(content), 512)]
	if len(head) == 0 || head[0] > unicode.MaxASCII {
		return false
	}
	isControl := func(r rune) bool { return r < ' ' && !unicode.IsSpace(r) }
	return !bytes.ContainsFunc(head, isControl)
}
