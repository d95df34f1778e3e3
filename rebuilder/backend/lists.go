package backend

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/checksums"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/source/project"
)

// checkLists returns a build failure if one of files, which are in dir, is a checksum list
// such as SHA256SUMS with an entry that matches none of files. A signature over that list
// would vouch for bytes that nobody built. If the build leads to a vote, the check applies
// to every back-end, because the publisher chooses the back-end. noVote is true if it does
// not, as in a local build.
//
// For a Git tag, any file with a checksum entry counts as a list. For other recipes, only a
// file that is named like a list or begins with an entry counts, and nothing is checked if
// noVote is true.
func checkLists(ctx context.Context, job Job, files attest.Artifacts, dir string, noVote bool) error {
	scope := checksums.PlainLists
	remedy := "list only the files that are released"
	switch {
	case pkgname.FollowsTag(job.Recipe):
		scope = checksums.AllText
		remedy = "replace the list by checksums: NAME in " + project.FileName
	case noVote: // no vote is cast, and earlier releases must stay rebuildable
		return nil
	}
	err := checksums.Check(files, scope, func(name string) (io.ReadCloser, error) {
		f, err := os.OpenInRoot(dir, name)
		if err != nil {
			return nil, err
		}
		return struct {
			io.Reader
			io.Closer
		}{io.NewSectionReader(cancelableReaderAt(ctx, f), 0, MaxOutputBytes), f}, nil
	})
	if _, refused := errors.AsType[*checksums.Error](err); !refused {
		return err
	}
	// In a failure's message, the text after "; " is shown as advice. The source must not
	// be able to write that.
	return failuref(attest.BuildFailed, "%s; %s, or put the list into an archive if it describes other files",
		strings.ReplaceAll(err.Error(), ";", ","), remedy)
}
