package project

import (
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest"
)

// Checksums returns the name of the checksum file that the rebuilder writes, or "" for
// none. A leading * stands for the name of each released file, which then gets its own
// checksum file.
func (p *Project) Checksums(source, version string) string {
	if p.checksums == "" {
		return ""
	}
	return expandPattern(p.checksums, source, version)
}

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
