package indexformat

import (
	"bytes"
	"io"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
)

// pacman is a database: a tar archive with an entry for each package.
var pacman = Format{
	Name:          policy.IndexPacman,
	MaxSize:       attest.MaxIndex,
	Undated:       true,
	Unnamed:       true,
	SelfContained: true,
	FilesDatabase: true,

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
	Identify: func(e repoindex.Entry) (name, filePrefix string) {
		return e.Name, e.Name + "-" + e.Version + "-" + e.Architecture + ".pkg."
	},

	recognizes: func(content []byte) bool { return !isText(content) },
	parse:      parseDatabase,
	renew:      renewDatabase,
	evidenceOf: func(index string) string { return index },
}

func parseDatabase(content []byte) (*Index, error) {
	return &Index{read: func(_ func(repoindex.File) (io.ReadCloser, error), _ func(string) bool, each func(repoindex.Entry) error) error {
		return repoindex.ReadPacman(bytes.NewReader(content), each)
	}}, nil
}
