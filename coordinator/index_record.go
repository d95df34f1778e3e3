package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
	"github.com/reprosign/reprosign/internal/release/search"
	"github.com/reprosign/reprosign/internal/repo/indexrecord"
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

// IndexRecord implements [bus.RecordAPI].
func (c api) IndexRecord(ctx context.Context, q bus.RecordRequest) (bus.RecordPage, *bus.Error) {
	if err := c.recordLastSigned(ctx, q.Index); err != nil {
		// Usually the database is unavailable, or a later version has just replaced the
		// lists.
		c.warnUnrecorded(ctx, q.Index, err)
		return bus.RecordPage{}, bus.Errorf(bus.KindUnavailable, "the last signed index is not recorded yet; try again, or see the coordinator's log")
	}
	page, err := c.store.IndexRecord(ctx, q)
	return page, toBusError(err)
}

// FileOrigins implements [bus.RecordAPI].
func (c api) FileOrigins(ctx context.Context, suites []string, files []attest.Digest) ([]bus.FileOrigin, *bus.Error) {
	origins, err := c.store.FileOrigins(ctx, suites, files)
	return origins, toBusError(err)
}

// recordLastSigned adds the last signed version of an index to the record, unless it is
// already recorded. Concurrent calls share the work.
func (c *Coordinator) recordLastSigned(ctx context.Context, name bus.IndexName) error {
	decision, err := c.store.UnrecordedIndex(ctx, name)
	if err != nil || decision == nil {
		return err
	}
	_, err, _ = c.recordGroup.Do(decision.Digest().String(), func() (any, error) { return nil, c.recordIndex(ctx, decision) })
	return err
}

func (c *Coordinator) recordIndex(ctx context.Context, decision *attest.Envelope) error {
	d, err := attest.ParseIndexDecision(decision.Payload)
	if err != nil {
		return err
	}
	rules, err := c.decidedRules(ctx, d)
	if err != nil {
		return err
	}
	content, err := c.readContentShared(ctx, rules, d)
	if err != nil {
		return err
	}
	// In some formats the request also uploaded the packages, which are no longer needed.
	if content.needed != nil {
		if err := c.store.ReleaseIndexFiles(ctx, d.Request, content.needed); err != nil {
			return err
		}
	}
	return c.store.RecordIndex(ctx, decision.Digest(), content.listed, content.keep)
}

func (c *Coordinator) warnUnrecorded(ctx context.Context, name bus.IndexName, err error) {
	if !errors.Is(err, context.Canceled) {
		c.log.WarnContext(ctx, "signed index not recorded for rollbacks", slog.String("suite", name.Suite), slog.String("index", name.Index), slog.Any("reason", err))
	}
}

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

// indexContent is the content of a signed repository index, as far as the coordinator
// records it.
type indexContent struct {
	// listed has one element for each entry of the package lists, so a file can occur more
	// than once. Only File and Component are set in each Span.
	listed []*indexrecord.Span
	keep   int // how many versions of a package the index is set to list
	// needed lists the uploads that must stay stored: the index file and its package lists.
	// It is set only for formats whose requests also upload the packages themselves. The
	// packages can be deleted, because the signer does not read a package whose entry is
	// unchanged from the last signed index.
	needed []bus.RepositoryFile
}

// readContentShared reads the signed index of d. After each signature, three tasks need its
// content: the history from which rollbacks are chosen, the dashboard's statistics, and the
// list of files that no decision covers. Concurrent calls therefore share one read, and
// callers must not modify the result.
func (c *Coordinator) readContentShared(ctx context.Context, rules *policy.Index, d attest.IndexDecision) (indexContent, error) {
	shared, err, _ := c.contentGroup.Do(d.Request.String(), func() (any, error) { return readContent(ctx, c.store, rules, d.File) })
	content, _ := shared.(indexContent)
	return content, err
}

func readContent(ctx context.Context, store Store, rules *policy.Index, file attest.IndexFile) (indexContent, error) {
	index, err := parseUploadedIndex(ctx, store, rules, file)
	if err != nil {
		return indexContent{}, err
	}
	content := indexContent{keep: indexrecord.VersionsKept(index.Keep)}
	if index.Format.SignerReadsPackages {
		content.needed = []bus.RepositoryFile{{SHA256: file.SHA256, Size: file.Size}}
		for _, list := range index.Lists {
			content.needed = append(content.needed, bus.RepositoryFile{SHA256: list.SHA256, Size: list.Size})
		}
	}
	err = readUploadedLists(ctx, store, rules, index, func(e repoindex.Entry) error {
		s := &indexrecord.Span{File: indexrecord.FileOf(e), Component: indexrecord.ComponentOf(e)}
		for _, text := range []*string{&s.Component, &s.Name, &s.Version, &s.Architecture, &s.Source, &s.SourceVersion, &s.FileName} {
			*text = bus.RecordedText(*text)
		}
		content.listed = append(content.listed, s)
		return ctx.Err()
	})
	return content, err
}

// decidedRules returns the rules under which an index was decided.
func (c *Coordinator) decidedRules(ctx context.Context, d attest.IndexDecision) (*policy.Index, error) {
	decidedUnder, err := c.storedPolicy(ctx, d.Policy)
	if err != nil {
		return nil, err
	}
	suite, err := decidedUnder.Suite(d.Suite)
	if err != nil {
		return nil, err
	}
	return suite.Index(d.Index)
}

// currentIndex is the last signed version of an index that is still in the newest policy.
type currentIndex struct {
	attest.IndexDecision

	// decision is the digest of the decision's envelope.
	decision attest.Digest
	rules    *policy.Index // the rules with which to read its files
}

// currentIndexes returns the last signed version of each index. It leaves out the indexes that the
// newest policy no longer has, because nobody can sign another version of them.
func currentIndexes(ctx context.Context, store Store, trust *policy.Chain) ([]currentIndex, error) {
	decisions, err := store.LastSignedIndexes(ctx)
	if err != nil {
		return nil, err
	}
	var current []currentIndex
	for _, envelope := range decisions {
		d, err := attest.ParseIndexDecision(envelope.Payload)
		if err != nil {
			return nil, err
		}
		rules := indexRules(&trust.Newest().Policy, d)
		if rules == nil {
			continue
		}
		// Prefer the rules under which the index was decided. They may have let the
		// publisher leave out package lists that are required now.
		if decidedUnder, known := trust.ByDigest(d.Policy); known {
			rules = cmp.Or(indexRules(&decidedUnder.Policy, d), rules)
		}
		current = append(current, currentIndex{d, envelope.Digest(), rules})
	}
	return current, nil
}

// indexRules returns the rules of p for the index that d is about, or nil if p has no such
// index.
func indexRules(p *policy.Policy, d attest.IndexDecision) *policy.Index {
	suite, err := p.Suite(d.Suite)
	if err != nil {
		return nil
	}
	rules, err := suite.Index(d.Index)
	if err != nil {
		return nil
	}
	return rules
}
