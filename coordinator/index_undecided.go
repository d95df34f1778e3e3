package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/search"
)

// filesAtOnce bounds one page of [Coordinator.filesBroughtIn].
const filesAtOnce = 2000

// filesBroughtIn returns a page of the undecided files that entered a repository through
// one of the signed indexes or exemptions in origins. It first records the last signed
// version of each index, unless that is already recorded.
func (c *Coordinator) filesBroughtIn(ctx context.Context, origins bus.BroughtBy, after []byte) (*bus.Items, error) {
	if len(origins.IDs) > bus.MaxListed {
		return nil, bus.Errorf(bus.KindInvalid, "%d indexes and exemptions, at most %d allowed", len(origins.IDs), bus.MaxListed)
	}
	unread, err := c.store.UnreadIndexes(ctx)
	if err != nil {
		return nil, err
	}
	for _, decision := range unread {
		if err := c.recordListedFiles(ctx, decision); err != nil {
			return nil, err
		}
	}
	rows, err := c.store.FilesBroughtIn(ctx, origins, after, filesAtOnce)
	if err != nil {
		return nil, err
	}
	page := &bus.Items{}
	for i := range rows {
		page.List = append(page.List, rows[i].Item)
	}
	if len(rows) == filesAtOnce {
		page.Next = rows[len(rows)-1].Position
	}
	return page, nil
}

// processLastSigned takes the last signed version of j's index, adds it to the history from
// which rollbacks are chosen, and records its undecided files. It skips a step that is
// already done.
//
// This must happen before the next version is signed, because the store then deletes the
// package lists. It is also called right after each signature, so that the next publisher
// rarely has to wait.
func (c *Coordinator) processLastSigned(ctx context.Context, j IndexJob) error {
	request, err := attest.ParseIndexRequest(j.Envelope.Payload)
	if err != nil {
		return err
	}
	name := bus.IndexName{Suite: request.Suite, Index: request.Index}
	// The two steps run concurrently, so that they share one read of the lists.
	var recording sync.WaitGroup
	defer recording.Wait()
	recording.Go(func() {
		// The history is only advice, so a failure leaves a gap in it and does not block
		// the repository.
		if err := c.recordLastSigned(ctx, name); err != nil {
			c.warnUnrecorded(ctx, name, err)
		}
	})
	return c.recordUndecided(ctx, name)
}

// recordUndecided records the undecided files of the last signed version of an index,
// unless they are already recorded.
func (c *Coordinator) recordUndecided(ctx context.Context, name bus.IndexName) error {
	unread, err := c.store.UnreadIndexes(ctx)
	if err != nil {
		return err
	}
	for _, decision := range unread {
		d, err := attest.ParseIndexDecision(decision.Payload)
		if err != nil {
			return err
		}
		if d.Suite != name.Suite || d.Index != name.Index {
			continue
		}
		err = c.recordListedFiles(ctx, decision)
		if errors.Is(err, ErrNotFound) || bus.KindOf(err) == bus.KindDenied {
			// An unreadable index must not block the repository. The files that stay listed
			// are recorded with the next version, and are then attributed to this version
			// too.
			c.log.WarnContext(ctx, "files of a signed index not noted", slog.Any("reason", err))
			return nil
		}
		return err
	}
	return nil
}

// recordListedFiles reads the signed index of decision, and records its undecided files.
// Concurrent calls share the work.
func (c *Coordinator) recordListedFiles(ctx context.Context, decision *attest.Envelope) error {
	d, err := attest.ParseIndexDecision(decision.Payload)
	if err != nil {
		return err
	}
	_, err, _ = c.listedFilesGroup.Do(decision.Digest().String(), func() (any, error) {
		suites, files, err := c.readListedFiles(ctx, d)
		if err != nil {
			return nil, err
		}
		return nil, c.store.NoteListedFiles(ctx, decision.Digest(), suites, files)
	})
	if err != nil {
		return fmt.Errorf("noting the files of the last signed index %s of %s: %w", d.Index, d.Suite, err)
	}
	return nil
}

// readListedFiles returns the files of a decided index, and the suites whose decisions
// count for it. It returns nothing if the signer found a decision for each of the files.
func (c *Coordinator) readListedFiles(ctx context.Context, d attest.IndexDecision) (suites []string, files []search.ListedFile, err error) {
	if d.Counts.Covered == d.Counts.Packages {
		return nil, nil, nil
	}
	rules, err := c.decidedRules(ctx, d)
	if err != nil {
		return nil, nil, err
	}
	content, err := c.readContentShared(ctx, rules, d)
	if err != nil {
		return nil, nil, err
	}
	seen := map[attest.Digest]bool{} // several lists can name one file
	for _, s := range content.listed {
		if !seen[s.SHA256] {
			seen[s.SHA256] = true
			files = append(files, search.ListedFile{SHA256: s.SHA256, Name: s.FileName, Package: s.Name})
		}
	}
	return append([]string{d.Suite}, rules.Also...), files, nil
}
