package remote

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json"
)

// Before version 1.63, rclone truncates a file in a directory or on SFTP, and then writes the
// new content into it. Clients can then get half a file, and a job that dies leaves it behind.
// So these hosts get their files in a hidden staging directory, from which they are renamed.

// stagingPrefix begins the name of a staging directory. Each upload has its own.
const stagingPrefix = ".reprosign-staging-"

// features holds some of the properties that rclone reports for a remote.
type features struct {
	BucketBased bool `json:"BucketBased"`
	IsLocal     bool `json:"IsLocal"`
	Move        bool `json:"Move"`
	// PartialUploads is nil before rclone 1.63. Later versions rename files by themselves.
	PartialUploads *bool `json:"PartialUploads"`
}

// writesInPlace reports whether an upload needs a staging directory.
func (f *features) writesInPlace() bool { return f.PartialUploads == nil && f.Move && !f.BucketBased }

// open sets b.features, unless that has been done.
func (b *bucket) open(ctx context.Context) error {
	if b.features != nil {
		return nil
	}
	stdout := &cappedBuffer{limit: maxMessages}
	if err := b.run(ctx, nil, stdout, "backend", "features", "--", b.address.text); err != nil {
		return b.cannotRead(err)
	}
	var report struct {
		Features features `json:"Features"`
	}
	if err := json.Unmarshal(stdout.kept.Bytes(), &report); err != nil {
		return fmt.Errorf("parsing rclone's description of %s: %w", b.address, err)
	}
	b.features = &report.Features
	return nil
}

// uploadStaged is like [bucket.upload], but no file is ever incomplete under its final name.
func (b *bucket) uploadStaged(ctx context.Context, files map[string]string) error {
	if len(files) == 0 {
		return nil
	}
	// The staging directory has a subdirectory for each step. rclone refuses to move a
	// directory into one of its parents, so each entry of these is moved separately.
	staged := map[string]string{}
	moves := map[step][]string{}
	for name, local := range files {
		s := stepOf(name)
		staged[path.Join(strconv.Itoa(int(s)), name)] = local
		entry, _, _ := strings.Cut(name, "/")
		moves[s] = append(moves[s], entry)
	}
	staging := b.pathOf(stagingPrefix + rand.Text())
	defer func() { _ = b.run(ctx, nil, nil, "purge", "--", staging) }() // A leftover only takes up space.
	if err := b.send(ctx, staged, staging, stepLast); err != nil {
		return err
	}
	for _, s := range slices.Sorted(maps.Keys(moves)) {
		for _, entry := range slices.Compact(slices.Sorted(slices.Values(moves[s]))) {
			if err := b.move(ctx, fmt.Sprintf("%s/%d/%s", staging, s, entry), b.pathOf(entry)); err != nil {
				return err
			}
		}
	}
	return nil
}

// move renames a file, or the files below a directory, and replaces existing files.
func (b *bucket) move(ctx context.Context, from, to string) error {
	// SFTP cannot rename onto an existing file, so rclone must find that file and delete it first.
	replace := "--ignore-times"
	if b.features.IsLocal {
		replace = "--no-check-dest"
	}
	if err := b.run(ctx, nil, nil, "moveto", replace, "--", from, to); err != nil {
		return b.cannotWrite(err)
	}
	return nil
}

// pathOf returns the rclone path of the file name.
func (b *bucket) pathOf(name string) string {
	if strings.HasSuffix(b.address.text, ":") { // After the name of a remote, a slash would make the path absolute.
		return b.address.text + name
	}
	return b.address.text + "/" + name
}
