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

// The machine downloads evidence in advance, so that packages can be verified and installed
// without the network. These constants limit how much. The evidence of one file has about
// 15 KB.
const (
	// smallIndex is the number of entries up to which the machine gets the evidence of all packages.
	smallIndex = 256
	// maxUpcoming limits the packages of a larger index whose evidence is downloaded.
	maxUpcoming = 4096
)

// prepareNewIndexes calls [survey.prepareOffline] for the indexes that this run has
// verified for the first time. [Machine.Refresh] normally does that, but pacman runs no
// hook after it downloads an index.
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

// prepareOffline stores the evidence of the packages that the machine is likely to install
// from a verified index. Missing or invalid evidence is no error here, because the hook
// reports it at installation. It is an error if the server served the trust file, but was
// then unavailable for evidence that it must have.
func (s *survey) prepareOffline(ctx context.Context, x *source) error {
	// If the index is from an additional mirror, the trust file has not been fetched from
	// there yet. A failure is reported only when the hook needs the mirror.
	updated := x.owner.update(ctx, x.Location, x.Mirror) == nil
	entries, err := s.likelyEntries(ctx, x.verified)
	if err != nil {
		return err
	}
	failures := x.obtainEvidenceInAdvance(ctx, slices.Collect(maps.Keys(entries)))
	if !updated {
		return nil
	}
	for file, reason := range failures {
		// Some downloaders report a missing file as an unavailable server, so ignore
		// packages that need not have evidence.
		if failure.StatusOf(reason) == failure.Unavailable && x.mustHaveEvidence(entries[file]) {
			return fmt.Errorf("a package of %s cannot be installed offline: %w", x.Title, reason)
		}
	}
	return nil
}

// obtainEvidenceInAdvance is like [repository.obtainEvidence], but skips the verification
// of evidence that has passed before, according to the cache [receipts].
func (x *source) obtainEvidenceInAdvance(ctx context.Context, files []attest.Digest) map[attest.Digest]error {
	earlier := x.readReceipts()
	verified := map[attest.Digest]attest.Digest{}
	failures := x.owner.obtainEvidence(ctx, x.Index, files, func(file attest.Digest, data []byte) error {
		digest := attest.SHA256(data)
		if digest != earlier[file] {
			if _, err := x.verifyPackageEvidence(file, data); err != nil {
				return err
			}
		}
		verified[file] = digest
		return nil
	})
	if !maps.Equal(verified, earlier) {
		_ = x.storeReceipts(verified) // without receipts, the next refresh only takes longer
	}
	return failures
}

// mustHaveEvidence reports whether an honest repository serves evidence for an entry: the
// policy requires it for all packages of the index, and the admins have not exempted this
// one.
func (x *source) mustHaveEvidence(e repoindex.Entry) bool {
	_, err := x.exemptionOf(e)
	return x.rules.Rule == attest.IndexAll && err != nil
}

// errLargeIndex ends the reading of an index that has more than smallIndex entries.
var errLargeIndex = errors.New("the index is large")

// likelyEntries returns all entries of a small index, by the SHA-256 of their files. Of a
// large index, it returns up to maxUpcoming entries that [Store.Upcoming] lists, such as
// pending upgrades.
func (s *survey) likelyEntries(ctx context.Context, x *Index) (map[attest.Digest]repoindex.Entry, error) {
	entries := map[attest.Digest]repoindex.Entry{}
	err := s.store.Read(x, nil, func(e repoindex.Entry) error {
		entries[e.SHA256] = e
		if len(entries) > smallIndex {
			return errLargeIndex
		}
		return nil
	})
	if errors.Is(err, errLargeIndex) {
		return s.upcomingEntries(ctx, x)
	}
	return entries, err
}

func (s *survey) upcomingEntries(ctx context.Context, x *Index) (map[attest.Digest]repoindex.Entry, error) {
	if s.upcoming == nil {
		ctx, done := s.withManagerTimeout(ctx)
		defer done()
		s.upcoming = map[string][]string{}
		for _, v := range s.store.Upcoming(ctx) {
			s.upcoming[v.Name] = append(s.upcoming[v.Name], v.Version)
		}
	}
	if len(s.upcoming) == 0 {
		return nil, nil
	}
	entries := map[attest.Digest]repoindex.Entry{}
	isUpcoming := func(name string) bool { return s.upcoming[name] != nil }
	err := s.store.Read(x, isUpcoming, func(e repoindex.Entry) error {
		if slices.Contains(s.upcoming[e.Name], e.Version) && len(entries) < maxUpcoming {
			entries[e.SHA256] = e
		}
		return nil
	})
	return entries, err
}
