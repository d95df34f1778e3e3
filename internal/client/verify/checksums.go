package verify

import (
	"bytes"
	"fmt"
	"io"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/format/checksums"
	"github.com/reprosign/reprosign/internal/format/pkgname"
)

// addUncheckedListCaveat adds a warning to r if f, the content of the artifact a, is a
// checksum list such as SHA256SUMS, and has an entry for a file that is not in the decision
// (the signer's list of agreed files). A signature on such a list would vouch for a file
// that nobody rebuilt.
//
// It skips releases from Git tags under version 2 or later of the build rules, because
// their rebuilders reject such lists. For any other recipe, a vote may come from an older
// rebuilder that does not check them.
func (r *Result) addUncheckedListCaveat(report *evidence.Report, f io.ReaderAt, a attest.Artifact) error {
	if a.Kind != packaging.File || pkgname.FollowsTag(report.Request.Recipe) {
		return nil
	}
	files := report.Decision.Files()
	for e, err := range checksums.Entries(a.Name, io.NewSectionReader(f, 0, a.Size)) {
		if err != nil {
			return err
		}
		// An entry that is only a digest has no name, and may match any file.
		listed := func(b attest.Agreed) bool {
			return (e.Name == "" || e.Name == b.Name) && (bytes.Equal(e.Digest, b.SHA256[:]) || bytes.Equal(e.Digest, b.SHA512[:]))
		}
		if !slices.ContainsFunc(files, listed) {
			r.Caveats = append(r.Caveats, fmt.Sprintf("unchecked list: line %d of %s has a checksum that is not in the decision; it may name a file that nobody built", e.Line, a.Name))
			break
		}
	}
	return nil
}
