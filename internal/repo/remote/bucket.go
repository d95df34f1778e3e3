package remote

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/process"
)

const (
	// probeName is the empty file with which a job tests its right to write. If a job dies and leaves the
	// file behind, the next probe deletes it.
	probeName = ".reprosign-probe"

	// manyFiles is the threshold at which listing the whole bucket becomes faster than an
	// extra request for each file.
	manyFiles = 32
)

// rcloneSettings are added to rclone's environment.
var rcloneSettings = []string{
	// By default, rclone tries to create the bucket before an upload, and reads each new
	// object back by its version. An access key that is limited to one bucket may not
	// permit either, and Cloudflare's R2 can fail at that read. The store still checks each
	// upload against its Content-MD5.
	"RCLONE_S3_NO_CHECK_BUCKET=true",
	"RCLONE_S3_NO_HEAD=true",
	// Nobody would see the password prompt for an encrypted configuration.
	"RCLONE_ASK_PASSWORD=false",
	// Otherwise rclone's terminal library builds a table of character widths at each start,
	// which doubles the CPU time of a short call.
	"TCELL_MINIMIZE=1",
}

// bucket is a [host] that rclone reads and writes, such as an S3 bucket or a local
// directory.
type bucket struct {
	address Address
	rclone  string // the program's path
	// work is the directory for temporary files.
	work string
	// features is nil until [bucket.open] has succeeded.
	features *features
}

func newBucket(a Address, work string) (host, error) {
	rclone, err := findTool("rclone")
	if err != nil {
		return nil, err
	}
	return &bucket{address: a, rclone: rclone, work: work}, nil
}

func (b *bucket) list(ctx context.Context) (listing, error) {
	if err := b.open(ctx); err != nil {
		return nil, err
	}
	args := []string{"lsf", "--recursive", "--files-only"}
	if b.features.writesInPlace() {
		// The listing would fail if another job deleted its staging directory meanwhile.
		args = append(args, "--exclude", "/"+stagingPrefix+"*/**")
	}
	stdout := &cappedBuffer{limit: maxListing}
	if err := b.run(ctx, nil, stdout, append(args, "--", b.address.text)...); err != nil {
		return nil, b.cannotRead(err)
	}
	text, err := stdout.whole()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", b.address, err)
	}
	files := listing{}
	for line := range strings.Lines(text) {
		name := strings.TrimSuffix(line, "\n")
		if inHiddenDirectory(name) || name == probeName {
			continue
		}
		if err := checkName(name); err != nil {
			return nil, failure.Advise(fmt.Errorf("%s: %w", b.address, err), "delete or rename that file with rclone")
		}
		// Unlike a Git branch, a bucket has no blob IDs.
		files[name] = ""
	}
	return files, nil
}

func (b *bucket) get(ctx context.Context, names []string, dir string) error {
	if len(names) == 0 {
		return nil
	}
	lookup := "--no-traverse"
	if len(names) >= manyFiles {
		lookup = "--fast-list"
	}
	if err := b.run(ctx, asLines(names), nil, "copy", "--files-from-raw", "-", lookup, "--", b.address.text, dir); err != nil {
		return b.cannotRead(err)
	}
	return nil
}

// apply uploads the files of c in groups (see [step]), so that a file arrives before the
// index that refers to it. It deletes files last.
func (b *bucket) apply(ctx context.Context, c change) error {
	if err := b.open(ctx); err != nil {
		return err
	}
	upload := b.upload
	if b.features.writesInPlace() {
		upload = b.uploadStaged
	}
	if err := upload(ctx, c.files); err != nil {
		return err
	}
	return b.delete(ctx, c.deleted)
}

// upload sends files, which maps names on the host to local paths, one [step] after the other.
func (b *bucket) upload(ctx context.Context, files map[string]string) error {
	var steps [stepCount]map[string]string
	for name, path := range files {
		s := stepOf(name)
		if steps[s] == nil {
			steps[s] = map[string]string{}
		}
		steps[s][name] = path
	}
	for s, files := range steps {
		if err := b.send(ctx, files, b.address.text, step(s)); err != nil {
			return err
		}
	}
	return nil
}

// send uploads files, which maps names below the rclone path to to local paths, with the headers of s.
// It passes rclone a directory of symlinks, so that one call can upload a file under two names.
func (b *bucket) send(ctx context.Context, files map[string]string, to string, s step) error {
	if len(files) == 0 {
		return nil
	}
	links, err := os.MkdirTemp(b.work, "send-")
	if err != nil {
		return err
	}
	for name, path := range files {
		link := filepath.Join(links, name)
		if err := os.MkdirAll(filepath.Dir(link), 0o700); err != nil {
			return err
		}
		if err := os.Symlink(path, link); err != nil {
			return err
		}
	}
	err = b.run(ctx, nil, nil, "copy", "--copy-links", "--no-check-dest", "--header-upload", "Cache-Control: "+s.cacheControl(), "--", links, to)
	if err != nil {
		return b.cannotWrite(err)
	}
	return nil
}

func (b *bucket) delete(ctx context.Context, names []string) error {
	if len(names) == 0 {
		return nil
	}
	if err := b.run(ctx, asLines(names), nil, "delete", "--files-from-raw", "-", "--no-traverse", "--", b.address.text); err != nil {
		return b.cannotWrite(err)
	}
	return nil
}

// probe checks for write access by uploading the empty file probeName and deleting it
// again.
func (b *bucket) probe(ctx context.Context) error {
	if err := createEmpty(b.work, []string{probeName}); err != nil {
		return err
	}
	files := map[string]string{probeName: filepath.Join(b.work, probeName)}
	return b.apply(ctx, change{files: files, deleted: []string{probeName}})
}

// run runs rclone. It sets the umask, because a web server must be able to read a remote that is a directory.
func (b *bucket) run(ctx context.Context, stdin io.Reader, stdout io.Writer, args ...string) error {
	return runTool(ctx, process.Tool{
		Program: "/bin/sh",
		Args:    append([]string{"-c", `umask 022 && exec "$0" "$@"`, b.rclone}, args...),
		Env:     append(os.Environ(), rcloneSettings...),
		Streams: process.Streams{Stdin: stdin, Stdout: stdout},
	}, b.address.Timeout)
}

func (b *bucket) cannotRead(err error) error {
	return adviseOnTool(fmt.Errorf("cannot read %s: %w", b.address, err),
		"check the address and rclone's configuration; the bucket or the directory must exist, and you must be allowed to list and read it")
}

func (b *bucket) cannotWrite(err error) error {
	return adviseOnTool(fmt.Errorf("the upload to %s has failed: %w", b.address, err),
		"check that the remote has room and that you may write and delete its files; "+repeatAdvice)
}
