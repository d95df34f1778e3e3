package coordinator

import (
	"context"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/service/health"
	"github.com/reprosign/reprosign/internal/service/indexhealth"
)

const (
	// searchPatience is how long one examination waits for the searches in indexes. A search that
	// takes longer goes on, and a later examination reports its result.
	searchPatience = time.Second
	// searchTimeout bounds the search in one index.
	searchTimeout = 10 * time.Minute
)

// withdrawnFileStore is the part of the store that tells what was withdrawn since an index was decided.
type withdrawnFileStore interface {
	// WithdrawnSince returns, sorted, the files that were withdrawn after a decision about an index,
	// and that the next version of the index may not list.
	WithdrawnSince(ctx context.Context, decision attest.Digest) ([]attest.Digest, error)
}

// examineIndexes reports on the last signed version of each index: when it expires, and which
// withdrawn packages it lists.
func (e *Examiner) examineIndexes(ctx context.Context) ([]health.Finding, error) {
	indexes, err := currentIndexes(ctx, e.config.Store, e.config.Trust)
	if err != nil {
		return nil, err
	}
	searches := map[attest.Digest]*withdrawnSearch{}
	for _, x := range indexes {
		searches[x.decision], err = e.searchWithdrawn(ctx, x)
		if err != nil {
			return nil, err
		}
	}
	e.searches = searches

	waiting, cancel := context.WithTimeout(ctx, searchPatience)
	defer cancel()
	several := countIndexes(&e.config.Trust.Newest().Policy) > 1
	var findings []health.Finding
	for _, x := range indexes {
		repository := indexhealth.Repository{Suite: x.Suite, Index: x.Index}
		if !x.ValidUntil.IsZero() {
			findings = append(findings, indexhealth.OfExpiry(repository, x.Date, x.ValidUntil, time.Now()))
		}
		listed, err := searches[x.decision].await(waiting)
		if err != nil {
			findings = append(findings, indexhealth.OfUnread(repository, err))
		}
		if len(listed) > 0 {
			findings = append(findings, indexhealth.OfWithdrawnPackages(repository, listed, several))
		}
	}
	return findings, nil
}

func countIndexes(p *policy.Policy) (count int) {
	for i := range p.Suites {
		count += len(p.Suites[i].Indexes)
	}
	return count
}

// withdrawnSearch looks for some withdrawn files in the lists of a signed index.
type withdrawnSearch struct {
	files  []attest.Digest             // sorted
	before []indexhealth.ListedPackage // what the previous search in the same index found
	done   chan struct{}

	// These may be read when done is closed.
	found []indexhealth.ListedPackage
	err   error
}

// searchWithdrawn returns the search for the files that are withdrawn now, and starts it if necessary.
//
// The lists of a distribution are large, so the examiner reads them rarely. The signer signs no index that
// lists a withdrawn file, so only later withdrawals matter. While these stay the same, so does the result.
func (e *Examiner) searchWithdrawn(ctx context.Context, x currentIndex) (*withdrawnSearch, error) {
	files, err := e.config.Store.WithdrawnSince(ctx, x.decision)
	if err != nil {
		return nil, err
	}
	next := &withdrawnSearch{files: files, done: make(chan struct{})}
	if len(files) == 0 {
		close(next.done)
		return next, nil
	}
	if last := e.searches[x.decision]; last != nil {
		if !last.isDone() || last.err == nil && slices.Equal(last.files, files) {
			return last, nil
		}
		next.before = last.found
	}
	go next.run(context.WithoutCancel(ctx), e.config.Store, x)
	return next, nil
}

func (s *withdrawnSearch) run(ctx context.Context, store pieceStore, x currentIndex) {
	defer close(s.done)
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	unseen := make(map[attest.Digest]bool, len(s.files)) // several lists can name one file
	for _, file := range s.files {
		unseen[file] = true
	}
	s.err = readPackages(ctx, store, x.rules, x.File, func(e repoindex.Entry) error {
		if unseen[e.SHA256] {
			delete(unseen, e.SHA256)
			s.found = append(s.found, indexhealth.ListedPackage{
				Name: attest.CleanReason(e.Name), Version: attest.CleanReason(e.Version), File: attest.CleanReason(e.File), Irregular: e.Irregular != "",
			})
		}
		return ctx.Err()
	})
}

func (s *withdrawnSearch) isDone() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

// await returns the packages that the search has found. If ctx ends first, it returns the previous result.
func (s *withdrawnSearch) await(ctx context.Context) ([]indexhealth.ListedPackage, error) {
	select {
	case <-s.done:
	case <-ctx.Done():
	}
	if !s.isDone() {
		return s.before, nil
	}
	return s.found, s.err
}
