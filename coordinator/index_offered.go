package coordinator

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

// topicOffered names the loop of [Coordinator.recordOffered]. [TopicIndex] wakes it.
const topicOffered Topic = "offered"

// recordOffered records the package versions of each newly signed index, and deletes the
// records of indexes that are no longer in the policy.
func (c *Coordinator) recordOffered(ctx context.Context) error {
	recorded, err := c.store.OfferedIndexes(ctx)
	if err != nil {
		return err
	}
	current, err := currentIndexes(ctx, c.store, c.trust)
	if err != nil {
		return err
	}
	for _, old := range recorded {
		if slices.ContainsFunc(current, func(x currentIndex) bool { return x.Suite == old.Suite && x.Index == old.Name }) {
			continue
		}
		if err := c.store.ForgetOffered(ctx, old); err != nil {
			return err
		}
	}
	for _, x := range current {
		signed := pkgstatus.Index{Suite: x.Suite, Name: x.Index, Decision: x.decision}
		if slices.Contains(recorded, signed) {
			continue
		}
		files, err := c.readOffered(ctx, x)
		if err != nil {
			return err
		}
		// The decisions of the index's own suite count for it, and so do those of the
		// suites in Also.
		if err := c.store.NoteOffered(ctx, signed, slices.Concat([]string{x.Suite}, x.rules.Also), files); err != nil {
			return err
		}
	}
	return nil
}

// readOffered returns the packages of a signed index. If the index is deleted or invalid,
// it returns no packages and no error, because a retry would not help.
func (c *Coordinator) readOffered(ctx context.Context, x currentIndex) ([]pkgstatus.OfferedFile, error) {
	content, err := c.readContentShared(ctx, x.rules, x.IndexDecision)
	if errors.Is(err, ErrNotFound) || bus.KindOf(err) == bus.KindDenied {
		// Usually a later version has just been signed, and the store has deleted these lists.
		c.log.InfoContext(ctx, "versions in a signed index not noted", slog.String("suite", x.Suite), slog.String("index", x.Index), slog.Any("reason", err))
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	files := make([]pkgstatus.OfferedFile, len(content.listed))
	for i, s := range content.listed {
		// A malformed entry may have no version. It still counts as published, but the
		// store would ignore an empty version.
		files[i] = pkgstatus.OfferedFile{SHA256: s.SHA256, Source: s.Source, Version: cmp.Or(s.SourceVersion, "unknown"), Architecture: s.Architecture}
	}
	return files, nil
}
