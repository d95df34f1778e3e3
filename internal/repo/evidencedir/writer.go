// Package evidencedir maintains the directory of a repository from which users' machines
// download evidence, the trust file (the policies), and notices (withdrawals and the
// admins' approvals). Package evidencelayout defines these files.
//
// Call [Writer.Add] after an index is signed, and before clients can see it.
// [Writer.Refresh] needs no index. Both can be repeated after an interruption, and wait for
// other writers of the suite.
//
// An error means that the directory is not ready, and that the call should be repeated.
// Evidence that does not exist, does not verify or has too few operators causes only a
// warning, so that one package cannot block a repository.
package evidencedir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

// Progress receives messages for the user. Count reports that done of all items are
// finished, Wait reports why the writer is waiting, and Idle reports that the work has
// ended.
type Progress interface {
	Count(what string, done, all int)
	Idle()
	Wait(reason string)
	Warnf(format string, args ...any)
}

// Writer writes the directories of one repository. It is not safe for concurrent use.
type Writer struct {
	Root  string // the directory at the repository's base URL
	Conn  *bus.Conn
	Trust evidence.Trust // the newest policy must follow from this one
	// Prove calls check on the evidence in data, and returns the evidence that check
	// accepted. If check needs it, Prove adds the proof that the decision was logged before
	// its policy ended.
	Prove func(ctx context.Context, data []byte, check func([]byte) error) ([]byte, error)
	// Fetch, if not nil, is called before stored evidence is read, with its paths below Root.
	// It serves a partial copy of a repository, where that evidence is an empty file at first.
	Fetch    func(ctx context.Context, paths []string) error
	Deadline time.Time // limits all waiting
	Progress Progress
	// Invocation formats the commands that warnings recommend.
	Invocation words.Invocation

	warned        []string
	loss          loss              // as of the last change
	lost          map[string]string // messages for [Writer.WarnOfLostIndexes], by index name
	modesRepaired map[string]set    // files that [Writer.RepairModes] has handled, by suite
}

// Index is a signed index.
type Index struct {
	Suite, Name string
	SHA256      attest.Digest
	Evidence    []byte
	Packages    []attest.Digest // in any order; sorted is quickest
	Entries     Entries         // read only for warnings, which need the names of packages
}

// update holds the state of one change to the directory of a suite. [Writer.change] fills
// it in this order:
//
//   - [update.followPolicies] sets newest, chain and batch.
//   - [update.findLostPolicy] sets a part of loss.
//   - [update.writeNotices] sets notices, and the rest of loss.
//   - [update.load] sets inventory and problems, but only once a step needs them.
type update struct {
	*Writer

	began   time.Time
	dir     *directory
	newest  evidence.Trust
	chain   *policy.Chain   // the verified policies of newest
	batch   *evidence.Batch // verifies releases against newest
	notices evidencelayout.Notices

	withholdsTrust bool // the trust file is held back, because a restore from backup has lost an index or a policy

	// mu guards inventory, problems and dir while [forEachConcurrently] runs. [update.load]
	// sets inventory, the record of earlier runs, and problems.
	mu        sync.Mutex
	inventory *inventory
	problems  map[attest.Digest]error // why files have no valid evidence
}

// Refresh updates the notices and the trust file of suite. If the trust file changes, it
// also updates the existing evidence. It does nothing if the suite has no directory yet.
func (w *Writer) Refresh(ctx context.Context, suite string) error {
	dir := &directory{root: w.Root, suite: suite}
	if !osfile.Exists(dir.path()) {
		return nil
	}
	return w.change(ctx, dir, func(u *update) error { return u.advanceTrust(ctx) })
}

// RefreshAndWarn is like [Writer.Refresh], and also warns about the packages that clients
// refuse, as [Writer.Add] does. It is meant for a run that adds no index.
func (w *Writer) RefreshAndWarn(ctx context.Context, suite string) error {
	dir := &directory{root: w.Root, suite: suite}
	if !osfile.Exists(dir.path()) {
		return nil
	}
	return w.change(ctx, dir, func(u *update) error {
		if err := u.advanceTrust(ctx); err != nil {
			return err
		}
		if u.withholdsTrust {
			return nil // Clients still need the evidence that reconcileEvidence would replace.
		}
		if err := u.reconcileEvidence(ctx); err != nil {
			return err
		}
		if err := u.fetchRefusedAgain(ctx); err != nil {
			return err
		}
		for _, index := range u.checkedIndexes() {
			u.warnOfRefusedIndex(index)
			u.warnOfRefusedPackages(index, nil)
		}
		return u.warnOfOutdatedLifts(ctx)
	})
}

// fetchRefusedAgain looks for new evidence of the listed packages that clients refuse. The publisher
// may have had them rebuilt since the last run, and must not be told to do that again.
func (u *update) fetchRefusedAgain(ctx context.Context) error {
	for name, l := range u.inventory.Indexes {
		// Pass no exemptions, so that only the evidence counts.
		files := slices.Collect(maps.Keys(u.refusedIn(l, nil)))
		if err := u.fetchAgain(ctx, u.suites(name), files); err != nil {
			return err
		}
	}
	return nil
}

// Add does the work of [Writer.Refresh], and also writes the evidence of x and its
// packages. It deletes evidence that no index has needed for [Retention]. If it lacks the
// permission to create the directory, it only warns.
func (w *Writer) Add(ctx context.Context, x Index) error {
	dir := &directory{root: w.Root, suite: x.Suite}
	err := dir.create()
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ENOTDIR) { // no client can depend on it yet
		w.warnf("the repository gets no evidence for reprosign-verify: %v; create the directory %s for this user", err, dir.path())
		return nil
	}
	if err != nil {
		return fmt.Errorf("creating the directory for evidence: %w", err)
	}
	return w.change(ctx, dir, func(u *update) error {
		if err := u.advanceTrust(ctx); err != nil {
			return err
		}
		return u.add(ctx, x)
	})
}

// RepairModes makes the evidence of files in the directory of suite readable for the web
// server, so that a later [Writer.Add] can skip them. It takes no lock, and only the files
// of the last successful call are skipped. If it fails for any file, Add examines all files
// again and sends the warning.
func (w *Writer) RepairModes(suite string, files []attest.Digest) {
	dir := &directory{root: w.Root, suite: suite}
	hasFailed := false
	dir.repairModes(files, func(string, ...any) { hasFailed = true })
	if !hasFailed {
		w.modesRepaired = map[string]set{suite: setOf(files)}
	}
}

// change locks dir, loads the newest policy, writes the notices, and calls do. It then
// saves the inventory, even if do has failed. After a success it repairs file modes.
func (w *Writer) change(ctx context.Context, dir *directory, do func(*update) error) error {
	defer w.Progress.Idle()
	lock, err := w.lock(ctx, dir.path())
	if err != nil {
		return err
	}
	defer lock.Close()
	u := &update{Writer: w, began: time.Now(), dir: dir}
	// Load the policies under the lock, because its previous holder may have seen a later
	// policy than the caller.
	if err := u.followPolicies(ctx); err != nil {
		return err
	}
	w.loss = loss{}
	if err := u.findLostPolicy(ctx); err != nil {
		return err
	}
	err = u.writeNotices(ctx)
	if err == nil {
		err = do(u)
	}
	if err := errors.Join(err, u.save()); err != nil {
		return fmt.Errorf("updating the evidence in %s: %w", dir.path(), err)
	}
	isRepaired := func(file attest.Digest) bool { return w.modesRepaired[dir.suite][file] }
	present := slices.Collect(maps.Keys(dir.present)) // empty unless do has scanned the directory
	dir.repairModes(slices.DeleteFunc(present, isRepaired), w.warnf)
	return nil
}

func (w *Writer) lock(ctx context.Context, dir string) (*durable.Locked, error) {
	lockCtx, cancel := context.WithDeadline(ctx, w.Deadline)
	defer cancel()
	reason := "another process is writing evidence to " + dir
	lock, err := durable.Lock(lockCtx, dir, durable.Directory, func() { w.Progress.Wait(reason) })
	if errors.Is(err, durable.ErrInUse) && ctx.Err() == nil {
		return nil, failure.Advise(failure.Newf(failure.Timeout, "%s", reason), "run the command again; --timeout sets how long it waits")
	}
	return lock, err
}

// warnf sends a warning, unless w has already sent the same text. A command calls the
// writer several times.
func (w *Writer) warnf(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(w.warned, text) {
		w.warned = append(w.warned, text)
		w.Progress.Warnf("%s", text)
	}
}

// reportProgress reports that done of all items are finished. It is silent for the first
// two seconds of the update.
func (u *update) reportProgress(what string, done, all int) {
	if time.Since(u.began) > 2*time.Second {
		u.Progress.Count(what, done, all)
	}
}

// makeReadable calls u.Fetch for the stored evidence of files.
func (u *update) makeReadable(ctx context.Context, files []attest.Digest) error {
	if u.Fetch == nil {
		return nil
	}
	paths := make([]string, len(files))
	for i, file := range files {
		paths[i] = evidencelayout.EvidencePath(u.dir.suite, file)
	}
	return u.Fetch(ctx, paths)
}

// suites returns the suites whose decisions count for index, or for any index of the
// directory's suite if index is "".
func (u *update) suites(index string) []string {
	all := []string{u.dir.suite}
	suite, err := u.chain.Newest().Suite(u.dir.suite)
	if err != nil {
		return all
	}
	for _, x := range suite.Indexes {
		if index == "" || index == x.Name {
			all = append(all, x.Also...)
		}
	}
	return all
}
