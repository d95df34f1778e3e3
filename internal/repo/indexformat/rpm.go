package indexformat

import (
	"bytes"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// rpm is the format that dnf and zypper read: repomd.xml and the package lists that it
// refers to. The revision in repomd.xml is the date of the index. Clients ignore that date,
// so the index cannot expire.
var rpm = Format{
	Name:                policy.IndexRPM,
	MaxSize:             4 << 10, // rpmindex.MaxRepomd
	Unnamed:             true,
	ManyArchitectures:   true,
	ManyVersions:        true,
	SignerReadsPackages: true,

	// There is only one signature. If the file had two, zypper would need the key of the
	// last, and newer versions of dnf would reject the file.
	Signatures: []Signature{
		{detached, func(index string) string { return index + ".asc" }, func(_, packet []byte) ([]byte, error) { return openpgp.Armor(packet), nil }},
	},

	FilePrefix: repomdFile,
	IsFileName: func(name string) bool { return name == repomdFile },
	ClientPath: func(string) string { return "repodata/" + repomdFile },

	PackageKind:           packaging.RPM,
	PackageEnding:         ".rpm",
	ClientsVerifyPackages: true,
	AnyArchitecture:       "noarch",
	ArchitectureFamily:    pkgname.RPMFamily,
	CompareVersions:       packaging.CompareRPMVersions,
	DowngradeCommands: func(names, versions string) []string {
		return []string{"dnf --refresh distro-sync " + names, "zypper refresh && zypper install --oldpackage " + versions}
	},
	// The signer compares an entry with the package itself, so the file may have any name.
	Identify: func(name, _, _ string) (knownAs, filePrefix string) { return name, "" },

	recognizes: isXML,
	evidenceOf: func(index string) string { return index },
}

const repomdFile = "repomd.xml"

func isXML(content []byte) bool { return isText(content) && bytes.HasPrefix(content, []byte("<")) }
