package verify

import (
	"io"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// ArchiveName returns the name that a package has in an archive. apt saves it with the epoch of
// the version, and escapes some characters as in a URL: hello_1%3a2.0-1_all.deb.
func ArchiveName(base string) string {
	name, err := url.PathUnescape(base)
	if err != nil {
		return base
	}
	source, rest, _ := strings.Cut(name, "_")
	epoch, rest, ok := strings.Cut(rest, ":")
	if _, err := strconv.ParseUint(epoch, 10, 32); ok && err == nil {
		return source + "_" + rest
	}
	return name
}

// decidedName returns the name to verify a file under: its own, or its [ArchiveName] if only
// that was decided. A pipe has no name.
func decidedName(report *evidence.Report, path string) string {
	if userfile.IsPiped(path) {
		return ""
	}
	base := filepath.Base(path)
	if name := ArchiveName(base); !hasArtifact(report, base) && hasArtifact(report, name) {
		return name
	}
	return base
}

// renamedFrom returns the decided name of a file that fails only because of its name, or "".
// If it has the name of another file of the release, somebody may have swapped the two, and
// the result is "" too.
func renamedFrom(report *evidence.Report, name string, f *os.File) string {
	if hasArtifact(report, name) {
		return ""
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return ""
	}
	file, err := matchFile(report, "", f)
	if err != nil {
		return ""
	}
	return file.Artifact.Name
}

func hasArtifact(report *evidence.Report, name string) bool {
	return !attest.IsDerived(name) && slices.ContainsFunc(report.Decision.Artifacts, func(a attest.Agreed) bool { return a.Name == name })
}
