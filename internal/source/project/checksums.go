package project

import (
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest"
)

// Checksums returns the name of the checksum file that the rebuilder adds to the release of
// source at version, such as SHA256SUMS, or "" for none. A name such as *.sha256 requests a
// separate checksum file for each file, whose name replaces the *.
func (p *Project) Checksums(source, version string) string {
	if p.checksums == "" {
		return ""
	}
	return expandPattern(p.checksums, source, version)
}

// checkChecksums validates the build file's setting checksums. It tries the name with
// sample values for the variables and the *, and rejects true and false, which suggest that
// the setting was mistaken for a switch.
func checkChecksums(s string) error {
	name := expandPattern(s, "name", "1")
	if strings.HasPrefix(name, "*.") {
		name = "file" + name[1:]
	}
	if attest.CheckArtifactName(name) != nil || strings.ContainsAny(name, "$*?[{") || name == "true" || name == "false" {
		return fmt.Errorf("%.100q is not a file name such as SHA256SUMS or *.sha256; it may contain $REPROSIGN_NAME and $REPROSIGN_VERSION, but no directory", s)
	}
	return nil
}
