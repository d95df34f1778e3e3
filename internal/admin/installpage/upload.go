// Package installpage uploads an installation page, which gives users a repository's keys,
// trust file and setup instructions, to a bucket or a Git branch. It does the work of
// reprosign trust export --remote.
package installpage

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/repo/remote"
)

// maxAttempts limits the attempts of [Upload], which starts over if another job has changed
// the host meanwhile.
const maxAttempts = 3

// Result describes what [Upload] has changed.
type Result struct {
	remote.Summary

	HasOwnIndex bool // the host's index.html is not from an export, and was kept
	// Unpublished lists the suites that new users may be unable to use until their next
	// publication. It is empty unless the page brings a revocation, or was forced.
	Unpublished []string
}

// UnpublishedError is the refusal of a page with which new users could not use the host's
// repository, because the page's keys or trust file refuse what was last published there.
type UnpublishedError struct {
	Suites []string // the suites that must be published first
}

// Error implements the error interface.
func (e *UnpublishedError) Error() string {
	return "nothing was uploaded: the host's repository (suite " + words.And(e.Suites) + ") is from an earlier policy, so new users of this page could not install from it"
}

// Upload replaces the installation page at address. Unless force is set, it refuses to
// replace a page that is newer or that no export wrote; see [export.Page.CopyTo]. It also
// returns an [UnpublishedError] then, unless the page brings a revocation. It does not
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
	site, err := remote.DownloadPages(ctx, address, dir)
	if err != nil {
		return Result{}, err
	}
	defer site.Close()
	unpublished := unpublishedSuites(site.Dir, page.Newest())
	if len(unpublished) > 0 && !force && !page.BringsRevocation(site.Dir) {
		return Result{}, &UnpublishedError{unpublished}
	}
	hasOwnIndex, err := page.CopyTo(site.Dir, force)
	if err != nil {
		return Result{}, err
	}
	summary, err := site.Upload(ctx)
	return Result{Summary: summary, HasOwnIndex: hasOwnIndex, Unpublished: unpublished}, err
}

// unpublishedSuites returns the suites that were last published in dir under a policy that
// is weaker than newest.
func unpublishedSuites(dir string, newest *policy.Version) []string {
	var names []string
	for _, suite := range newest.Suites {
		served, err := config.LoadPolicy(filepath.Join(dir, evidencelayout.TrustPath(suite.Name)))
		if err != nil {
			continue // The suite is published elsewhere, or not at all.
		}
		if isWeaker(served.Newest(), newest, &suite) {
			names = append(names, suite.Name)
		}
	}
	return names
}

// isWeaker reports whether servedPolicy is weaker for suite than newestPolicy: it requires
// fewer votes for the suite, has only retired keys for an index, or is outdated according to
// [policyedit.OutdatedTrust]. The result is false if servedPolicy is not the older one, or
// lacks the suite.
func isWeaker(servedPolicy, newestPolicy *policy.Version, suite *policy.Suite) bool {
	earlier, err := servedPolicy.Suite(suite.Name)
	if err != nil || servedPolicy.Serial >= newestPolicy.Serial {
		return false
	}
	return earlier.Threshold < suite.Threshold || hasReplacedIndexKeys(earlier, suite) ||
		policyedit.OutdatedTrust(&servedPolicy.Policy, &newestPolicy.Policy) != ""
}

// hasReplacedIndexKeys reports whether an index of both suites has none of its earlier keys left.
func hasReplacedIndexKeys(earlier, suite *policy.Suite) bool {
	return slices.ContainsFunc(suite.Indexes, func(x policy.Index) bool {
		before := earlier.IndexCertificates(x.Name)
		return len(before) > 0 && !slices.ContainsFunc(suite.IndexCertificates(x.Name), func(c policy.Certificate) bool {
			return slices.ContainsFunc(before, func(old policy.Certificate) bool { return old.Fingerprint == c.Fingerprint })
		})
	})
}
