// Package installpage uploads an exported installation page to a bucket or a Git branch. It does the
// work of reprosign trust export --remote.
package installpage

import (
	"context"
	"errors"
	"os"

	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/publisher/remote"
)

// maxAttempts limits how often [Upload] starts again because a job has changed the host.
const maxAttempts = 3

// Result describes what [Upload] has changed.
type Result struct {
	remote.Summary

	HasOwnIndex bool // the host's index.html is not from an export, and was kept
}

// Upload replaces the installation page at address, by the rules of [export.Page.CopyTo]. It does not
// download packages, and changes neither packages nor indexes.
func Upload(ctx context.Context, page *export.Page, address remote.Address, force bool) (Result, error) {
	for attempt := 1; ; attempt++ {
		result, err := uploadOnce(ctx, page, address, force)
		if !errors.Is(err, remote.ErrChanged) || attempt == maxAttempts {
			return result, err
		}
	}
}

func uploadOnce(ctx context.Context, page *export.Page, address remote.Address, force bool) (Result, error) {
	dir, err := os.MkdirTemp("", "reprosign-page-")
	if err != nil {
		return Result{}, err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // The directory has only copies of public files.
	site, err := remote.DownloadIndexes(ctx, address, dir)
	if err != nil {
		return Result{}, err
	}
	defer site.Close()
	hasOwnIndex, err := page.CopyTo(site.Dir, force)
	if err != nil {
		return Result{}, err
	}
	summary, err := site.Upload(ctx)
	return Result{Summary: summary, HasOwnIndex: hasOwnIndex}, err
}
