package sandbox

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"os/exec"
	"slices"
	"syscall"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/rebuilder/sandbox/bubblewrap"
)

// These shell scripts run under [runAsRoot]. $1 is the new root directory, and $2 is the
// root directory from which it is derived.
const (
	copyRoot = `exec cp -a --reflink=auto -- "$2/." "$1"`
	linkRoot = `exec cp -a --link -- "$2/." "$1"`
	// listFiles prints two NUL-terminated strings for each regular file: its state and its
	// path. The state includes the inode's ctime, which no program can set. The other
	// fields reveal a change within one tick of the file system's clock.
	listFiles = `exec find "$1" -type f -printf '%i %C@ %T@ %s %m %U %G\0%P\0'`
	// linkFiles reads NUL-terminated paths from standard input, and replaces each file in
	// $1 with a hard link to the file in $2.
	linkFiles = `cd "$2" && exec xargs -0 -r cp --link --no-dereference --remove-destination --parents -t "$1" --`
)

// DeriveRoot fills the empty directory dir with the contents of the root directory base,
// and calls change, which may modify dir, for example by installing packages with
// Spec.Install. Both paths must be absolute and on the same file system.
//
// change works on a copy, so it cannot affect base. Afterwards the regular files that it
// did not modify are replaced by hard links to the files in base, to save space. From then
// on neither directory may be modified, but each can be removed without the other. If
// change is nil, all files are linked and nothing is copied. If copying or linking fills
// the disk, the error wraps [syscall.ENOSPC].
func DeriveRoot(ctx context.Context, dir, base string, change func() error) error {
	run := func(what, script string, input []byte) ([]byte, error) {
		out, err := runAsRoot(ctx, input, "/bin/sh", "-c", script, "sh", dir, base)
		if err != nil {
			return nil, fmt.Errorf("%s the files of a root directory: %w", what, err)
		}
		return out, nil
	}
	if change == nil {
		_, err := run("linking", linkRoot, nil)
		return err
	}
	if _, err := run("copying", copyRoot, nil); err != nil {
		return err
	}
	before, err := run("listing", listFiles, nil)
	if err != nil {
		return err
	}
	if err := change(); err != nil {
		return err
	}
	after, err := run("listing", listFiles, nil)
	if err != nil {
		return err
	}
	// find does not follow symlinks, so these paths pass through no symlink in either
	// directory.
	_, err = run("linking", linkFiles, unchanged(before, after))
	return err
}

// unchanged returns the paths that have the same state in two outputs of listFiles. Each
// path is terminated by a NUL, as linkFiles expects.
func unchanged(before, after []byte) (paths []byte) {
	states := map[string][]byte{}
	for state, path := range parseListing(before) {
		states[string(path)] = state
	}
	for state, path := range parseListing(after) {
		if bytes.Equal(states[string(path)], state) {
			paths = append(append(paths, path...), 0)
		}
	}
	return paths
}

// parseListing yields the state and the path of each file in the output of listFiles.
func parseListing(list []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(state, path []byte) bool) {
		for file := range slices.Chunk(bytes.Split(list, []byte{0}), 2) {
			if len(file) < 2 || !yield(file[0], file[1]) {
				return
			}
		}
	}
}

// runAsRoot runs a program of the host with input as its standard input, and returns its
// standard output. The program can read and change root directories. Their files belong to
// several users, so for an unprivileged user it runs as root of a user namespace.
func runAsRoot(ctx context.Context, input []byte, argv ...string) ([]byte, error) {
	argv = bubblewrap.AsRoot(argv...)
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env, cmd.Dir = []string{"PATH=/usr/bin:/bin", "LC_ALL=C"}, "/"
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), &stderr
	out, err := cmd.Output()
	switch {
	case err == nil:
		return out, nil
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case symptomIn(stderr.Bytes()) == attest.CauseDisk:
		err = syscall.ENOSPC
	}
	first, _, _ := bytes.Cut(stderr.Bytes(), []byte("\n"))
	return nil, fmt.Errorf("%w: %q", err, first)
}
