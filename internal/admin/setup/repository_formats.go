package setup

import (
	"cmp"
	"fmt"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// instructions holds the user-facing texts that depend on the format of an index.
type instructions struct {
	// nameQuestion is the prompt for the name by which clients know the index. It is empty
	// if the format has no such name.
	nameQuestion string
	// clientConfig returns the lines that users add to the configuration of their client.
	clientConfig func(client) []string
}

// client holds the values from which a client's configuration is generated.
type client struct {
	suite         string
	index         policy.Index
	certificate   string // base name of the certificate's file
	fingerprint   string // of the certificate's primary key
	signsPackages bool   // the same key signs the files of the suite
}

// formatInstructions has one entry for each of [policy.IndexFormats].
var formatInstructions = map[policy.IndexFormat]instructions{
	policy.IndexApt:    {"Codename of the repository", aptConfig},
	policy.IndexPacman: {"Name of the database, as in pacman.conf", pacmanConfig},
	// dnf and zypper need the keys of both the index and the packages, which reprosign trust export joins.
	policy.IndexRPM: {"", func(client) []string { return nil }},
}

func instructionsFor(format policy.IndexFormat) (instructions, error) {
	texts, ok := formatInstructions[format]
	if !ok {
		return texts, fmt.Errorf("%w %q, expected %s", indexformat.ErrUnknown, format, indexformat.Names())
	}
	return texts, nil
}

func aptConfig(c client) []string {
	return []string{fmt.Sprintf("deb [signed-by=/etc/apt/keyrings/%s] https://repo.example.org/ %s main", c.certificate, cmp.Or(c.index.PublishedAs, c.suite))}
}

func pacmanConfig(c client) []string {
	// Unless package signatures are turned off, pacman refuses a package that an unknown
	// key has signed.
	packages := "PackageNever"
	why := "pacman needs no other signature"
	if c.signsPackages {
		packages = "PackageOptional"
		why = "a package's own signature is checked if it has one"
	}
	return []string{
		fmt.Sprintf("# as root, once: pacman-key --add %s && pacman-key --lsign-key %s", c.certificate, c.fingerprint),
		"[" + cmp.Or(c.index.PublishedAs, c.index.Name) + "]",
		"# The signed database has the digest of each package; " + why + ".",
		"SigLevel = " + packages + " DatabaseRequired",
		"Server = https://repo.example.org/",
	}
}
