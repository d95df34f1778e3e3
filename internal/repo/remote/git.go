package remote

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/reprosign/reprosign/internal/base/process"
)

// repositoryVariables would redirect git from the clone to the repository in which the user works.
var repositoryVariables = []string{
	"GIT_DIR", "GIT_COMMON_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_NAMESPACE", "GIT_SHALLOW_FILE",
	"GIT_OBJECT_DIRECTORY", "GIT_ALTERNATE_OBJECT_DIRECTORIES", "GIT_QUARANTINE_PATH",
}

// gitSettings override the user's configuration.
var gitSettings = []string{
	"-c", "core.hooksPath=" + os.DevNull,
	"-c", "gc.auto=0",
	"-c", "maintenance.auto=false",
	// Packages are compressed already. Stream them into one pack, and do not search them for deltas.
	"-c", "core.bigFileThreshold=1m",
	"-c", "fastimport.unpackLimit=0",
}

// clone is a bare, shallow Git repository that fetches blobs only on demand, where the
// server allows that. It has no work tree and no index, so that no symlink is ever
// followed, and no attribute or ignore rule converts or omits a file.
type clone struct {
	git string // the program's path
	dir string
	// timeout limits each call of git, unless it is zero.
	timeout time.Duration
	// isComplete makes each fetch include all blobs.
	isComplete bool
	// isSHA256 selects the object format SHA-256 instead of SHA-1. It must be the origin's format.
	isSHA256 bool
}

// run runs git in the clone. Git prompts for passwords only if standard input is a
// terminal.
func (c clone) run(ctx context.Context, stdin io.Reader, stdout io.Writer, args ...string) error {
	tool := process.Tool{
		Program: c.git,
		Args:    slices.Concat([]string{"--git-dir", c.dir}, gitSettings, args),
		Env: slices.DeleteFunc(os.Environ(), func(setting string) bool {
			name, _, _ := strings.Cut(setting, "=")
			return slices.Contains(repositoryVariables, name)
		}),
		Streams:  process.Streams{Stdin: stdin, Stdout: stdout},
		Detached: !term.IsTerminal(int(os.Stdin.Fd())),
	}
	// gitErrorContains needs English messages. No command here needs a blob that was not fetched on
	// purpose, so git should fail rather than download old packages one by one.
	tool.Env = append(tool.Env, "LC_ALL=C", "GIT_NO_LAZY_FETCH=1")
	if tool.Detached {
		tool.Env = append(tool.Env, "GIT_TERMINAL_PROMPT=0", "GCM_INTERACTIVE=never")
	}
	return runTool(ctx, tool, c.timeout)
}

// output runs git, and returns its standard output without the last line feed.
func (c clone) output(ctx context.Context, args ...string) (string, error) {
	stdout := &cappedBuffer{limit: maxListing}
	if err := c.run(ctx, nil, stdout, args...); err != nil {
		return "", err
	}
	text, err := stdout.whole()
	return strings.TrimSuffix(text, "\n"), err
}

// create creates an empty clone, with url as its origin. It replaces an earlier clone.
func (c clone) create(ctx context.Context, url string) error {
	if err := os.RemoveAll(c.dir); err != nil {
		return err
	}
	// Git's default depends on its version and on the user's configuration.
	format := "sha1"
	if c.isSHA256 {
		format = "sha256"
	}
	if err := c.run(ctx, nil, nil, "init", "--quiet", "--bare", "--template=", "--object-format="+format); err != nil {
		return err
	}
	return c.run(ctx, nil, nil, "config", "--", "remote.origin.url", url)
}

// needsSHA256 reports whether the origin has refused a fetch or a push with err because the
// clone has the object format SHA-1. Only this refusal reveals the format of an empty
// repository to every version of Git.
func (c clone) needsSHA256(err error) bool {
	return !c.isSHA256 && gitErrorContains(err, "mismatched algorithms", "repository's object format", "repository's hash algorithm")
}

// filter returns the option of git fetch that selects the objects.
func (c clone) filter() string {
	if c.isComplete {
		return "--no-filter"
	}
	return "--filter=blob:none"
}

// fetchTip fetches the last commit of ref with its trees, and returns its ID, or "" if the origin has no
// such ref. A server that does not support filters sends the commit's blobs too.
func (c clone) fetchTip(ctx context.Context, ref string) (string, error) {
	const local = "refs/fetched"
	err := c.run(ctx, nil, nil, "fetch", "--quiet", "--no-tags", "--no-recurse-submodules", "--depth=1", c.filter(), "origin", "+"+ref+":"+local)
	if gitErrorContains(err, "couldn't find remote ref") {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return c.output(ctx, "rev-parse", "--verify", local)
}

// fetchBlobs fetches the blobs with these IDs in one request. If the clone has them all, it makes no request.
func (c clone) fetchBlobs(ctx context.Context, ids []string) error {
	// A negotiation would tell the server that the clone has the commit, and thus its blobs.
	return c.run(ctx, asLines(ids), nil, "-c", "fetch.negotiationAlgorithm=noop",
		"fetch", "--quiet", "--no-tags", "--no-recurse-submodules", "--no-write-fetch-head", c.filter(), "--stdin", "origin")
}

// gitErrorContains reports whether err is a failure of git whose error output contains
// one of texts.
func gitErrorContains(err error, texts ...string) bool {
	failed, ok := errors.AsType[*toolError](err)
	return ok && slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(failed.messages, text) })
}

// treeEntry is a file, a symlink or a submodule in a commit.
type treeEntry struct{ mode, id string }

func (e treeEntry) isRegular() bool { return strings.HasPrefix(e.mode, "100") }

// readTree returns the entries of a commit by their paths.
func (c clone) readTree(ctx context.Context, commit string) (map[string]treeEntry, error) {
	text, err := c.output(ctx, "ls-tree", "-r", "-z", "--full-tree", commit)
	if err != nil {
		return nil, err
	}
	tree := make(map[string]treeEntry, strings.Count(text, "\x00"))
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == 0 }) {
		head, path, _ := strings.Cut(line, "\t")
		fields := strings.Fields(head) // mode, type and ID
		if len(fields) != 3 {
			return nil, fmt.Errorf("git ls-tree has printed %.200q", line)
		}
		tree[path] = treeEntry{mode: fields[0], id: fields[2]}
	}
	return tree, nil
}

// readBlobs calls use with the content of each blob, in the order of ids. use must read all of the content.
func (c clone) readBlobs(ctx context.Context, ids []string, use func(i int, content io.Reader) error) error {
	reader, writer := io.Pipe()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		writer.CloseWithError(c.run(ctx, asLines(ids), writer, "cat-file", "--batch=%(objectsize)", "--buffer"))
	}()
	err := splitBlobs(bufio.NewReader(reader), len(ids), use)
	_ = reader.Close() // This ends git if it has more to print.
	<-ended
	return err
}

// splitBlobs parses count blobs from git cat-file. Each has a line with its size, its content, and a line feed.
func splitBlobs(batch *bufio.Reader, count int, use func(i int, content io.Reader) error) error {
	for i := range count {
		line, err := batch.ReadString('\n')
		if err != nil {
			return err
		}
		size, err := strconv.ParseInt(strings.TrimSpace(line), 10, 64)
		if err != nil {
			return fmt.Errorf("git cat-file has printed %.200q", line)
		}
		if err := use(i, io.LimitReader(batch, size)); err != nil {
			return err
		}
		// This also fails if the content was cut off.
		if _, err := batch.Discard(1); err != nil {
			return err
		}
	}
	return nil
}

// draftRef names the draft: the temporary commit that writeDraft has written last. Only its
// tree is used, by [clone.commitDraft].
const draftRef = "refs/draft"

// writeDraft applies edit to the tree of the commit parent, which may be "", and stores the
// result as a commit under draftRef. The names in edit are paths in that tree. It uses git
// fast-import because, unlike git add and git write-tree, that does not need the unchanged
// blobs.
func (c clone) writeDraft(ctx context.Context, parent string, edit change) error {
	reader, writer := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := writeImport(writer, parent, edit)
		writer.CloseWithError(err)
		written <- err
	}()
	gitErr := c.run(ctx, reader, nil, "fast-import", "--quiet", "--force", "--done")
	_ = reader.Close() // This ends the goroutine if git has stopped reading.
	if err := <-written; err != nil && !errors.Is(err, io.ErrClosedPipe) {
		return err
	}
	return gitErr
}

// writeImport writes the input of git fast-import for [clone.writeDraft].
func writeImport(to io.Writer, parent string, edit change) error {
	w := bufio.NewWriter(to) // It keeps the first error for Flush.
	fmt.Fprintf(w, "commit %s\ncommitter draft <> 0 +0000\ndata 0\n", draftRef)
	if parent != "" {
		fmt.Fprintf(w, "from %s\n", parent)
	}
	for _, path := range edit.deleted {
		fmt.Fprintf(w, "D %s\n", quotePath(path))
	}
	for _, path := range slices.Sorted(maps.Keys(edit.files)) {
		fmt.Fprintf(w, "M 100644 inline %s\n", quotePath(path))
		if err := writeData(w, edit.files[path]); err != nil {
			return err
		}
	}
	fmt.Fprintln(w, "done")
	return w.Flush()
}

// writeData writes the content of a local file as a data command of git fast-import.
func writeData(w io.Writer, path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "data %d\n", info.Size())
	_, err = io.CopyN(w, file, info.Size())
	return err
}

var pathEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// quotePath quotes a path without control characters for git fast-import.
func quotePath(path string) string { return `"` + pathEscapes.Replace(path) + `"` }

// commitDraft returns the ID of a new commit with the draft's tree. parent may be "". Like
// git commit, it uses the user's name and email address, and signs if the user's
// configuration says so. Without a configured identity, it commits as reprosign.
func (c clone) commitDraft(ctx context.Context, parent, subject string) (string, error) {
	text, err := c.output(ctx, "config", "--type=bool-or-str", "--get-regexp", `^(user\.name|user\.email|commit\.gpgsign)$`)
	if err != nil && process.ExitStatus(err) != 1 { // 1 means that none is set.
		return "", err
	}
	configured := map[string]string{}
	for line := range strings.SplitSeq(text, "\n") {
		key, value, _ := strings.Cut(line, " ")
		configured[key] = value
	}
	var args []string
	if configured["user.name"] == "" {
		args = append(args, "-c", "user.name=reprosign")
	}
	if configured["user.email"] == "" {
		args = append(args, "-c", "user.email=reprosign@invalid")
	}
	args = append(args, "commit-tree", "-m", subject)
	if configured["commit.gpgsign"] == "true" {
		args = append(args, "--gpg-sign")
	}
	if parent != "" {
		args = append(args, "-p", parent)
	}
	return c.output(ctx, append(args, draftRef+"^{tree}")...)
}

// push sets the origin's ref to commit. Git refuses that unless the ref is at an ancestor of commit.
func (c clone) push(ctx context.Context, commit, ref string) error {
	// A thin pack would need the old blobs as bases for deltas.
	return c.run(ctx, nil, nil, "push", "--quiet", "--no-thin", "--no-recurse-submodules", "origin", commit+":"+ref)
}
