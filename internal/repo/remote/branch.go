package remote

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

const (
	// maxGitHubFile is the size of the largest file that GitHub accepts, in bytes.
	maxGitHubFile = 100 << 20

	// noJekyll is the file that makes GitHub Pages serve the files of a branch unprocessed.
	noJekyll = ".nojekyll"
)

// branch is a [host] that keeps a package repository in a directory of a Git branch. The
// branch need not exist yet. A name is relative to that directory, and a path is relative
// to the top of the branch.
type branch struct {
	address Address
	clone   clone

	// tip is the last commit that was fetched or pushed, or "" if the branch does not exist.
	tip string
	// tree has all entries of tip, also those outside the address's path. It is nil until the first fetch.
	tree map[string]treeEntry
}

func newBranch(a Address, work string) (host, error) {
	git, err := findTool("git")
	if err != nil {
		return nil, err
	}
	return &branch{address: a, clone: clone{git: git, dir: filepath.Join(work, "clone"), timeout: a.Timeout}}, nil
}

func (b *branch) ref() string { return "refs/heads/" + b.address.branch }

// pathOf returns the path of the file name in the branch.
func (b *branch) pathOf(name string) string { return path.Join(b.address.path, name) }

// open creates the clone and fetches the branch, unless that has been done.
func (b *branch) open(ctx context.Context) error {
	if b.tree != nil {
		return nil
	}
	return b.reopen(ctx)
}

// reopen fetches the branch into a new clone.
func (b *branch) reopen(ctx context.Context) error {
	b.tree = nil
	if err := b.clone.create(ctx, b.address.url); err != nil {
		return fmt.Errorf("creating a clone of %s: %w", b.address, err)
	}
	return b.fetch(ctx)
}

// fetch updates tip and tree from the server.
func (b *branch) fetch(ctx context.Context) error {
	tip, err := b.clone.fetchTip(ctx, b.ref())
	if b.clone.needsSHA256(err) {
		b.clone.isSHA256 = true
		return b.reopen(ctx)
	}
	if err != nil {
		return b.cannotRead(err)
	}
	tree := map[string]treeEntry{}
	if tip != "" {
		tree, err = b.clone.readTree(ctx, tip)
		if err != nil {
			return b.cannotRead(err)
		}
	}
	if err := b.checkTree(tree); err != nil {
		return err
	}
	b.tip = tip
	b.tree = tree
	return nil
}

// nameOf returns the name in the package repository of a path in the branch. ok is false
// for a path outside the address's directory.
func (b *branch) nameOf(path string) (name string, ok bool) {
	if b.address.path == "" {
		return path, true
	}
	return strings.CutPrefix(path, b.address.path+"/")
}

// checkTree returns an error unless the address's path is missing, or is a directory with
// only regular files whose names pass [checkName].
func (b *branch) checkTree(tree map[string]treeEntry) error {
	for path, entry := range tree {
		name, isInside := b.nameOf(path)
		// An entry is in the way if it takes the place of the address's directory or of one
		// of its parents.
		isInTheWay := strings.HasPrefix(b.address.path+"/", path+"/")
		switch {
		case !isInside && !isInTheWay:
			continue
		case !entry.isRegular():
			return failure.Advise(fmt.Errorf("%s contains symbolic links or submodules, such as %.200q", b.address, path),
				"replace each of them in the branch with a copy of its files")
		case isInTheWay:
			return failure.Advise(fmt.Errorf("%s is no directory, because %s is a file", b.address, path), "choose another path in the branch")
		}
		if err := checkName(name); err != nil {
			return failure.Advise(fmt.Errorf("%s: %w", b.address, err), "delete or rename that file in the branch")
		}
	}
	return nil
}

func (b *branch) list(ctx context.Context) (listing, error) {
	if err := b.open(ctx); err != nil {
		return nil, err
	}
	files := make(listing, len(b.tree))
	for path, entry := range b.tree {
		if name, ok := b.nameOf(path); ok && !inHiddenDirectory(name) {
			files[name] = entry.id
		}
	}
	return files, nil
}

func (b *branch) get(ctx context.Context, names []string, dir string) error {
	if err := b.open(ctx); err != nil {
		return err
	}
	var found, ids []string
	for _, name := range names {
		if entry, ok := b.tree[b.pathOf(name)]; ok {
			found = append(found, name)
			ids = append(ids, entry.id)
		}
	}
	if len(found) == 0 {
		return nil
	}
	err := b.clone.fetchBlobs(ctx, ids)
	if gitErrorContains(err, "unadvertised object") && !b.clone.isComplete {
		// With version 0 of Git's protocol, a server may support filters, but refuse
		// requests for single blobs. Start again with a clone that fetches all blobs.
		b.clone.isComplete = true
		b.tree = nil
		return b.get(ctx, names, dir)
	}
	if err != nil {
		return b.cannotRead(err)
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	err = b.clone.readBlobs(ctx, ids, func(i int, content io.Reader) error { return createFile(root, found[i], content) })
	if err != nil {
		return fmt.Errorf("copying the files of %s: %w", b.address, err)
	}
	return nil
}

func (b *branch) apply(ctx context.Context, c change) error {
	if err := b.open(ctx); err != nil {
		return err
	}
	edit := change{subject: c.subject, files: map[string]string{}}
	for name, local := range c.files {
		edit.files[b.pathOf(name)] = local
	}
	for _, name := range c.deleted {
		edit.deleted = append(edit.deleted, b.pathOf(name))
	}
	if b.wantsNoJekyll() {
		// Reading the null device yields an empty file.
		edit.files[noJekyll] = os.DevNull
	}
	tree, err := b.draft(ctx, edit)
	if err != nil {
		return err
	}
	if maps.Equal(tree, b.tree) {
		return nil
	}
	return b.pushDraft(ctx, edit, tree)
}

// wantsNoJekyll reports whether the branch lacks .nojekyll, and shows no sign of a site
// that needs Jekyll: no _config.yml at its top, and no .md file.
func (b *branch) wantsNoJekyll() bool {
	for path := range b.tree {
		if path == noJekyll || path == "_config.yml" || strings.HasSuffix(path, ".md") {
			return false
		}
	}
	return true
}

// probe checks for write access by pushing a commit that changes no file. git push
// --dry-run would not run the server's hooks and rules.
func (b *branch) probe(ctx context.Context) error {
	if err := b.open(ctx); err != nil {
		return err
	}
	edit := change{subject: "Check the right to push"}
	tree, err := b.draft(ctx, edit)
	if err != nil {
		return err
	}
	return b.pushDraft(ctx, edit, tree)
}

// draft applies an edit to the tip's tree, stores the result in the clone as the draft of
// the next commit, and returns the new tree.
func (b *branch) draft(ctx context.Context, edit change) (map[string]treeEntry, error) {
	if err := b.clone.writeDraft(ctx, b.tip, edit); err != nil {
		return nil, fmt.Errorf("preparing a commit for %s: %w", b.address, err)
	}
	return b.clone.readTree(ctx, draftRef)
}

// pushDraft commits and pushes the draft. edit is the change that produced the draft, and
// tree is its content. If the push fails, it fetches the branch, and returns errMoved if
// another job has moved the tip, or if the draft has the wrong object format.
func (b *branch) pushDraft(ctx context.Context, edit change, tree map[string]treeEntry) error {
	parent := b.tip
	commit, err := b.clone.commitDraft(ctx, parent, edit.subject)
	if err != nil {
		return fmt.Errorf("preparing a commit for %s: %w", b.address, err)
	}
	pushErr := b.clone.push(ctx, commit, b.ref())
	if pushErr == nil {
		b.tip = commit
		b.tree = tree
		return nil
	}
	// The fetch of a missing branch has not revealed the server's object format.
	if b.clone.needsSHA256(pushErr) {
		b.clone.isSHA256 = true
		if err := b.reopen(ctx); err != nil {
			return err
		}
		return errMoved
	}
	// Servers word their refusals differently, so only the branch itself shows why the push
	// has failed. If the tip is unchanged or cannot be fetched, report the push error.
	if err := b.fetch(ctx); err != nil || b.tip == parent {
		return adviseOnTool(fmt.Errorf("the push to %s has failed: %w", b.address, pushErr), adviceOnPush(edit))
	}
	if b.tip == commit {
		return nil // Only the server's reply was lost.
	}
	return errMoved
}

// adviceOnPush returns the next step after the server has refused an edit.
func adviceOnPush(edit change) string {
	var large []string
	for _, name := range slices.Sorted(maps.Keys(edit.files)) {
		if info, err := os.Stat(edit.files[name]); err == nil && info.Size() > maxGitHubFile {
			large = append(large, fmt.Sprintf("%s (%.1f MiB)", path.Base(name), float64(info.Size())/(1<<20)))
		}
	}
	if len(large) == 0 && slices.ContainsFunc(slices.Collect(maps.Keys(edit.files)), isPackage) {
		return "if the host refuses a package for its size, publish to a bucket; otherwise check that you may push to the branch; " + repeatAdvice
	}
	if len(large) == 0 {
		return "check that you may push to the branch; " + repeatAdvice
	}
	return fmt.Sprintf("GitHub refuses files above 100 MiB, such as %s; release a smaller package, or publish to a bucket, which has no such limit", words.And(large))
}

func (b *branch) cannotRead(err error) error {
	return adviseOnTool(fmt.Errorf("cannot read %s: %w", b.address, err), "check the URL, and that Git has credentials for it")
}
