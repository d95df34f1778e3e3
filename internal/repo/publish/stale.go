package publish

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
	"github.com/reprosign/reprosign/internal/repo/repodir"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// checkKeepsAll checks a run (one publication to one index) whose directory has no index,
// although an index was signed before. It refuses to start a new repository unless the run
// adds or replaces each package that the last signed index lists. A withdrawn package may
// be left out, because no index can list it any more.
func (b *base) checkKeepsAll(ctx context.Context, last *bus.IndexStatus) error {
	if err := b.downloadLast(ctx, last); err != nil {
		return err
	}
	inherited, _ := repodir.ParseFields(b.last.Content) // A database of pacman has no fields.
	dropped, err := repodir.NotReplacedBy(b.target.Index.Format, b.last.Packages, append(inherited, b.request.fields...), b.request.Add)
	if err != nil || len(dropped) == 0 {
		return err
	}
	withdrawn, err := b.findWithdrawals(ctx, b.indexName, dropped)
	if err != nil {
		return err
	}
	dropped = slices.DeleteFunc(dropped, func(e repoindex.Entry) bool {
		_, isWithdrawn := withdrawn[e.SHA256]
		return isWithdrawn
	})
	if len(dropped) == 0 {
		return nil
	}
	return b.wrongPlacef("%s, and a new repository would take %s out of %v: %s", b.describeMissing(), words.Count(len(dropped), "package"), b.indexName, summarizePackages(dropped))
}

func (b *base) describeMissing() string {
	if !osfile.Exists(b.request.Dir) {
		return "there is no such directory"
	}
	return "it has no index at all"
}

// explainOutdated extends refusal, which is about a copy of the repository that lacks the
// last signed index. It names the packages that the copy lacks, and adds advice.
func (b *base) explainOutdated(ctx context.Context, refusal error, last *bus.IndexStatus) error {
	if b.downloadLast(ctx, last) == nil { // If the download fails, the packages are not named.
		listedInCopy := signindex.ReadListed(b.path)
		lacking := slices.DeleteFunc(slices.Clone(b.last.Packages), func(e repoindex.Entry) bool { return listedInCopy[attest.KeyOf(e.SHA256)] != "" })
		if len(lacking) > 0 {
			refusal = fmt.Errorf("%w; this copy lacks %s", refusal, summarizePackages(lacking))
		}
	}
	refusal = failure.Advise(refusal, "to undo the changes of the last signed index on purpose, pass --supersede")
	refusal = failure.Advise(refusal, "if another job has just published, you can instead wait for its upload, download the repository again, and repeat this command")
	return failure.Advise(refusal, "bring this copy up to date from the server: %s", restoreCommand(b.publishRun.Client, b.request))
}

// downloadLast downloads the index with the status last into b.last. It does not verify it.
func (b *base) downloadLast(ctx context.Context, last *bus.IndexStatus) (err error) {
	b.last, err = signindex.DownloadSigned(ctx, b.publishRun.Client, b.target, last.Request)
	return err
}

// summarizePackages returns the names and versions of packages as a sorted, abbreviated
// list.
func summarizePackages(packages []repoindex.Entry) string {
	names := make([]string, len(packages))
	for i, e := range packages {
		names[i] = e.Name + " " + e.Version
	}
	slices.Sort(names)
	return signindex.AbbreviateList(slices.Compact(names))
}

// findWithdrawals returns the verified withdrawals that bar any of packages from the index
// n, keyed by the SHA-256 of the file.
func (run *publishRun) findWithdrawals(ctx context.Context, n signindex.Name, packages []repoindex.Entry) (map[attest.Digest]evidencelayout.Withdrawn, error) {
	files := make([]attest.Digest, len(packages))
	for i, e := range packages {
		files[i] = e.SHA256
	}
	found, err := signindex.NewEvidenceWriter(run.Client, run.request.Dir).Withdrawn(ctx, n.Suite, n.Index, files)
	if err != nil {
		return nil, publisher.AdviseRetry(fmt.Errorf("looking for withdrawn packages: %w", err))
	}
	return found, nil
}
