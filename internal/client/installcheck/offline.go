package installcheck

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// Limits of the evidence that is downloaded before anybody needs it. A file has about 15 KB.
const (
	// smallIndex is the number of entries up to which the machine gets the evidence of all packages.
	smallIndex = 256
	// maxUpcoming bounds the packages of a larger index.
	maxUpcoming = 4096
)

// prepareNewIndexes stores evidence for the indexes that this run has verified for the first time. A refresh
// normally does that, but pacman runs no hook after it downloads an index.
func (s *survey) prepareNewIndexes(ctx context.Context) {
	for _, x := range s.checked {
		if !x.isNew {
			continue
		}
		if err := s.prepareOffline(ctx, x); err != nil {
			x.owner.machine.Warning(fmt.Errorf("%s: %w", x.owner.name, err))
		}
	}
}

// prepareOffline stores the evidence of the packages that the machine is likely to install from a verified
// index. A package without valid evidence is no error here, because the hook explains its refusal.
func (s *survey) prepareOffline(ctx context.Context, x *source) error {
	// If the index is from an additional mirror, that mirror has not been asked yet. A failure is reported
	// only when the hook needs the mirror.
	answered := x.owner.update(ctx, x.Location, x.Mirror) == nil
	files, err := s.likelyFiles(ctx, x.verified)
	if err != nil {
		return err
	}
	failures := x.owner.obtainEvidence(ctx, x.Index, files, func(file attest.Digest, data []byte) error {
		_, err := x.verifyPackageEvidence(file, data)
		return err
	})
	if !answered {
		return nil
	}
	for _, reason := range failures {
		if failure.StatusOf(reason) == failure.Unavailable {
			return fmt.Errorf("a package of %s cannot be installed offline: %w", x.Title, reason)
		}
	}
	return nil
}

// errLargeIndex ends the reading of an index that has more than smallIndex entries.
var errLargeIndex = errors.New("the index is large")

// likelyFiles returns all files of a small index. Of a large index, it returns the files that are in the
// package manager's cache, or that an upgrade would download.
func (s *survey) likelyFiles(ctx context.Context, x *Index) ([]attest.Digest, error) {
	files := map[attest.Digest]bool{}
	err := s.store.Read(x, nil, func(e repoindex.Entry) error {
		files[e.SHA256] = true
		if len(files) > smallIndex {
			return errLargeIndex
		}
		return nil
	})
	if errors.Is(err, errLargeIndex) {
		return s.upcomingFiles(ctx, x)
	}
	return slices.Collect(maps.Keys(files)), err
}

func (s *survey) upcomingFiles(ctx context.Context, x *Index) ([]attest.Digest, error) {
	if s.upcoming == nil {
		ctx, done := s.waitForManager(ctx)
		defer done()
		s.upcoming = map[string][]string{}
		for _, v := range s.store.Upcoming(ctx) {
			s.upcoming[v.Name] = append(s.upcoming[v.Name], v.Version)
		}
	}
	if len(s.upcoming) == 0 {
		return nil, nil
	}
	files := map[attest.Digest]bool{}
	isUpcoming := func(name string) bool { return s.upcoming[name] != nil }
	err := s.store.Read(x, isUpcoming, func(e repoindex.Entry) error {
		if slices.Contains(s.upcoming[e.Name], e.Version) && len(files) < maxUpcoming {
			files[e.SHA256] = true
		}
		return nil
	})
	return slices.Collect(maps.Keys(files)), err
}
