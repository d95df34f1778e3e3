package submit

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/repodir"
)

// PreviewPublication reports which of the packages at paths reprosign publish would leave
// out or refuse, and which would not reach clients as intended. These are only notes and
// warnings, because the packages may not be meant for a repository. It returns the number
// of warnings.
func PreviewPublication(p publisher.Progress, recipe attest.Recipe, paths []string) (warnings int) {
	preview := repodir.PreviewFiles(paths, recipe.Backend == attest.GitBackend)
	for _, choice := range preview.Choices {
		p.Notef("%v", choice)
	}
	for _, warning := range preview.Warnings {
		p.Warnf("%s", warning)
	}
	return len(preview.Warnings)
}

// AdviseFileName returns err with advice if err is about a built package with a wrong file
// name. For any other error it returns nil.
func AdviseFileName(err error) error {
	c, isContradiction := errors.AsType[*packaging.Contradiction](err)
	if !isContradiction || c.What != "file name" {
		return nil
	}
	return failure.Advise(err, "a package's file must be named after its content; have the build rename %s to %s", words.Plain(c.File), words.Plain(c.Found))
}

// checkClaimed checks the packages among claimed as reprosign build does, and returns the
// number of warnings that it has sent. claimed holds the files of the publisher's own build
// of q. Unless the file has been decided already, checkClaimed refuses an rpm with a
// misspelled dependency, so that the faulty package does not use up its version number.
func (c *Client) checkClaimed(ctx context.Context, q attest.Request, claimed []string) (warnings int, _ error) {
	for _, path := range claimed {
		err := repodir.CheckPackage(path)
		if err == nil {
			continue
		}
		if errors.Is(err, repodir.ErrMisspelled) && !c.isDecided(ctx, q.Suite, path) {
			return 0, failure.Advise(fmt.Errorf("%s: %w", path, err), "nothing was requested")
		}
		c.warnOfRefusal(path, err)
		warnings++
	}
	return warnings + PreviewPublication(c.Progress, q.Recipe, claimed), nil
}

// isDecided reports whether suite has a logged decision to sign the file at path that is
// not withdrawn. Such a file may already be listed, and may need another release, for
// example to get a signature by a new key. isDecided returns false if the lookup fails.
func (c *Client) isDecided(ctx context.Context, suite, path string) bool {
	digest, err := userfile.Digest(path)
	if err != nil {
		return false
	}
	decisions, err := c.Conn.FileDecisions(ctx, []string{suite}, []attest.Digest{digest})
	return err == nil && len(decisions) > 0
}

func (c *Client) warnOfRefusal(path string, refusal error) {
	c.Progress.Warnf("publish would refuse %s, unless the index lists it already: %v", filepath.Base(path), refusal)
}

// ReviewFetched sends the warnings of reprosign build for the packages in results, which
// were saved for the releases of b. A publisher who has not built these files sees them
// here for the first time. It skips the files with the same base name as a path in claimed,
// which [Client.SubmitSource] has already reviewed.
func (c *Client) ReviewFetched(b Batch, results []WaitResult, claimed []string) {
	isClaimed := map[string]bool{}
	for _, path := range claimed {
		isClaimed[filepath.Base(path)] = true
	}
	var fetched []string
	for _, r := range results {
		fetched = append(fetched, r.Files...)
	}
	fetched = slices.DeleteFunc(fetched, func(path string) bool { return isClaimed[filepath.Base(path)] })
	if len(fetched) == 0 {
		return
	}
	for _, path := range fetched {
		if err := repodir.CheckPackage(path); err != nil {
			c.warnOfRefusal(path, err)
		}
	}
	PreviewPublication(c.Progress, b.Releases[0].Statement.Recipe, fetched)
}
