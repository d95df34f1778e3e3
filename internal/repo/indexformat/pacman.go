package indexformat

import (
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
)

// pacman is the format of pacman's repository database: a tar archive with an entry for
// each package.
var pacman = Format{
	Name:          policy.IndexPacman,
	MaxSize:       attest.MaxIndex,
	Undated:       true,
	Unnamed:       true,
	SelfContained: true,
	FilesDatabase: true,

	// pacman expects the binary signature packet, without armor, in a file with the suffix
	// .sig.
	Signatures: []Signature{
		{detached, func(index string) string { return index + ".sig" }, func(_, packet []byte) ([]byte, error) { return packet, nil }},
	},
	IsFileName: func(name string) bool { return strings.Contains(name, ".db") },
	ClientPath: func(name string) string { return name + ".db" },

	PackageKind:           packaging.Pacman,
	PackageEnding:         ".pkg.tar.zst",
	Backend:               "archlinux",
	ClientsVerifyPackages: true,
	AnyArchitecture:       "any",
	CompareVersions:       packaging.ComparePacmanVersions,
	DowngradeCommands:     func(_, _ string) []string { return []string{"pacman -Syuu"} },
	Identify: func(name, version, architecture string) (knownAs, filePrefix string) {
		return name, name + "-" + version + "-" + architecture + ".pkg."
	},

	recognizes: func(content []byte) bool { return !isText(content) },
	evidenceOf: func(index string) string { return index },
}
