package coordinator

import (
	"context"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/repo/indexhealth"
)

// searchTimeout bounds the search in one index.
const searchTimeout = 10 * time.Minute

// LoggedWithdrawal is a withdrawal with the index of its log entry.
type LoggedWithdrawal struct {
	Statement *attest.Envelope
	Entry     int64
}

// stoppedPackages are the packages of a signed index that the next index may not list,
// because they were withdrawn or their signing key was revoked.
type stoppedPackages struct {
	withdrawn      []indexhealth.ListedPackage
	withdrawnFiles []attest.Digest             // the digests of the packages in withdrawn
	revoked        []indexhealth.ListedPackage // rpms that contain the signature of a revoked key
}

// stoppedSearch looks for withdrawn files and revoked certificates in the lists of a signed index.
type stoppedSearch struct {
	files        []attest.Digest // sorted
	certificates []string        // sorted
	previous     stoppedPackages // the result of the search that this one replaces
	done         chan struct{}

	// These may be read when done is closed.
	found stoppedPackages
	err   error
}

// searchStopped returns a search for the withdrawn or revoked packages in x. If there is
// nothing to look for, the search is already done. Otherwise it reuses the previous search
// if that is still running or still valid, or starts a new one in the background.
//
// A distribution's package lists are large, so the examiner avoids reading them. The signer
// signs no index that lists a stopped package, so only later withdrawals and revocations
// matter. While these stay the same, so does the result.
func (e *Examiner) searchStopped(ctx context.Context, x currentIndex) (*stoppedSearch, error) {
	files, err := e.config.Store.WithdrawnSince(ctx, x.decision)
	if err != nil {
		return nil, err
	}
	next := &stoppedSearch{files: files, done: make(chan struct{})}
	// Only an rpm index records which key has signed a package.
	if x.rules.Format == policy.IndexRPM {
		next.certificates, err = e.config.Store.RevokedSince(ctx, x.decision)
		if err != nil {
			return nil, err
		}
	}
	if len(next.files) == 0 && len(next.certificates) == 0 {
		close(next.done)
		return next, nil
	}
	if last := e.searches[x.decision]; last != nil {
		if !last.isDone() || last.hasResultOf(next) {
			return last, nil
		}
		next.previous = last.found
	}
	go next.run(context.WithoutCancel(ctx), e.config.Store, x)
	return next, nil
}

// hasResultOf reports whether the finished search s succeeded with the same inputs as next,
// so that next need not run.
func (s *stoppedSearch) hasResultOf(next *stoppedSearch) bool {
	return s.err == nil && slices.Equal(s.files, next.files) && slices.Equal(s.certificates, next.certificates)
}

func (s *stoppedSearch) run(ctx context.Context, store Store, x currentIndex) {
	defer close(s.done)
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	unseen := make(map[attest.Digest]bool, len(s.files)) // several lists can name one file
	for _, file := range s.files {
		unseen[file] = true
	}
	s.err = readPackages(ctx, store, x.rules, x.File, func(e repoindex.Entry) error {
		switch {
		case unseen[e.SHA256]:
			delete(unseen, e.SHA256)
			s.found.withdrawn = append(s.found.withdrawn, printablePackage(e))
			s.found.withdrawnFiles = append(s.found.withdrawnFiles, e.SHA256)
		case s.hasRevokedSignature(e):
			s.found.revoked = append(s.found.revoked, printablePackage(e))
		}
		return ctx.Err()
	})
}

func (s *stoppedSearch) hasRevokedSignature(e repoindex.Entry) bool {
	if len(s.certificates) == 0 {
		return false
	}
	location, _ := pkgname.ParseRPMPath(e.File) // readPackages has already rejected invalid paths
	return slices.Contains(s.certificates, location.Certificate)
}

func printablePackage(e repoindex.Entry) indexhealth.ListedPackage {
	return indexhealth.ListedPackage{
		Name: attest.CleanReason(e.Name), Version: attest.CleanReason(e.Version), File: attest.CleanReason(e.File), Irregular: e.Irregular != "",
	}
}

func (s *stoppedSearch) isDone() bool { return isClosed(s.done) }

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

// await returns the packages that the search has found. If ctx ends first, it returns the previous result.
func (s *stoppedSearch) await(ctx context.Context) (stoppedPackages, error) {
	select {
	case <-s.done:
	case <-ctx.Done():
	}
	if !s.isDone() {
		return s.previous, nil
	}
	return s.found, s.err
}
