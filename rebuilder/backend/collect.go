package backend

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/format/artifactname"
	"github.com/reprosign/reprosign/internal/format/checksums"
	"github.com/reprosign/reprosign/internal/format/derive"
	"github.com/reprosign/reprosign/internal/format/efi"
	"github.com/reprosign/reprosign/internal/format/lookalike"
	"github.com/reprosign/reprosign/internal/format/pkgname"
	"github.com/reprosign/reprosign/internal/source/project"
)

const (
	// MaxOutputBytes is the maximum total size of the artifacts of one build. Debian's
	// largest source produces about 20 GB.
	MaxOutputBytes = 64 << 30

	// These limit the number and total size of the evidence files, which document a build,
	// such as its .buildinfo.
	maxEvidence      = 16
	maxEvidenceBytes = 64 << 20
)

// Collect determines the kind of each file in dir, the output directory of a build, and
// hashes it. It returns the artifacts, sorted by name, and the internal state of SHA-512
// after each, with which the signer can sign a file without having it. Unless keep is
// empty, Collect copies each file to that directory while it hashes it. The build's
// processes must have ended.
//
// Everything in dir must be a regular file with a valid artifact name. A symlink, a device
// or a directory is refused, because rebuilders could interpret it differently.
func Collect(dir, keep string) (attest.Artifacts, []attest.State, error) {
	return collectArtifacts(dir, keep, anyFile)
}

// collectRequested is like Collect, and also checks the outputs against job. It refuses a
// reserved file name, a package whose metadata contradicts the job, and a file whose
// signature could be mistaken for that of something else, such as a repository index.
func collectRequested(ctx context.Context, job Job, dir, keep string) (attest.Artifacts, []attest.State, error) {
	return collectArtifacts(dir, keep, func(f *os.File, size int64, name string) (string, error) {
		file := cancelableReaderAt(ctx, f)
		kind := artifactname.Kind(job.request(), name, file, size)
		return kind, job.admitOutput(ctx, file, size, name, kind)
	})
}

func (j Job) admitOutput(ctx context.Context, f io.ReaderAt, size int64, name, kind string) error {
	if err := j.checkName(name, kind); err != nil {
		return err
	}
	if err := j.checkOutput(f, size, name, kind); err != nil {
		return err
	}
	return checkPurpose(ctx, f, size, name)
}

func collectArtifacts(dir, keep string, check checkFile) (attest.Artifacts, []attest.State, error) {
	set, states, err := collect(dir, keep, attest.MaxArtifacts, MaxOutputBytes, check)
	if err != nil {
		return nil, nil, err
	}
	if len(set) == 0 {
		return nil, nil, failuref(attest.BuildFailed, "%w", attest.ErrNoArtifacts)
	}
	if err := set.Check(); err != nil {
		return nil, nil, failuref(attest.BuildFailed, "%w", err)
	}
	return set, states, nil
}

func collectEvidence(dir, keep string) (attest.Artifacts, error) {
	set, _, err := collect(dir, keep, maxEvidence, maxEvidenceBytes, anyFile)
	if err != nil {
		return nil, fmt.Errorf("collecting evidence: %w", err)
	}
	return set, nil
}

func collect(dir, keep string, maxFiles int, maxBytes int64, check checkFile) (attest.Artifacts, []attest.State, error) {
	info, err := os.Lstat(dir)
	if err != nil {
		return nil, nil, fmt.Errorf("checking the output directory: %w", err)
	}
	// Check the owner's permission bits explicitly. A rebuilder that runs as root could
	// still read the directory, and would then vote where others cannot.
	if info.Mode()&0o500 != 0o500 {
		return nil, nil, failuref(attest.BuildFailed, "the build made its output directory unreadable (%v)", info.Mode())
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, nil, fmt.Errorf("opening the output directory: %w", err)
	}
	defer root.Close()
	names, err := outputNames(root, maxFiles)
	if err != nil {
		return nil, nil, err
	}
	var set attest.Artifacts
	var states []attest.State
	bytesLeft := maxBytes
	for _, name := range names {
		a, state, err := collectFile(root, name, keep, bytesLeft, check)
		if err != nil {
			return nil, nil, err
		}
		bytesLeft -= a.Size
		set, states = append(set, a), append(states, state)
	}
	return set, states, nil
}

// outputNames returns the sorted names in root. It fails if there are more than limit, or
// if an entry has an invalid name or is not a regular file.
func outputNames(root *os.Root, limit int) ([]string, error) {
	d, err := root.Open(".")
	if err != nil {
		return nil, fmt.Errorf("opening the output directory: %w", err)
	}
	defer d.Close()
	entries, err := d.ReadDir(limit + 1)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("listing the output directory: %w", err)
	}
	if len(entries) > limit {
		return nil, failuref(attest.BuildFailed, "more than %d output files", limit)
	}
	names := make([]string, 0, len(entries))
	for _, e := range entries {
		if err := attest.CheckArtifactName(e.Name()); err != nil {
			return nil, failuref(attest.BuildFailed, "output file: %w", err)
		}
		if !e.Type().IsRegular() {
			return nil, failuref(attest.BuildFailed, "output %q is not a regular file but %v", e.Name(), e.Type())
		}
		names = append(names, e.Name())
	}
	slices.Sort(names)
	return names, nil
}

// collectFile checks and hashes the named file, and copies it to the directory keep unless
// that is empty. It fails if the file is larger than bytesLeft.
func collectFile(root *os.Root, name, keep string, bytesLeft int64, check checkFile) (attest.Artifact, attest.State, error) {
	if info, err := root.Lstat(name); err != nil || info.Mode()&0o400 == 0 {
		return attest.Artifact{}, nil, failuref(attest.BuildFailed, "output %q is unreadable", name)
	}
	// O_NONBLOCK keeps a named pipe from blocking the open. The file type is checked again
	// below, on the opened file.
	f, err := root.OpenFile(name, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return attest.Artifact{}, nil, failuref(attest.BuildFailed, "opening output: %w", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return attest.Artifact{}, nil, fmt.Errorf("checking output %q: %w", name, err)
	}
	if !info.Mode().IsRegular() {
		return attest.Artifact{}, nil, failuref(attest.BuildFailed, "output %q is not a regular file", name)
	}
	if info.Size() > bytesLeft {
		return attest.Artifact{}, nil, failuref(attest.BuildFailed, "with %q, the outputs together are larger than the limit", name)
	}
	kind, err := check(f, info.Size(), name)
	if err != nil {
		return attest.Artifact{}, nil, err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return attest.Artifact{}, nil, fmt.Errorf("reading output %q: %w", name, err)
	}
	var r io.Reader = f
	closeCopy := func() error { return nil }
	if keep != "" {
		out, err := os.OpenFile(filepath.Join(keep, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
		if err != nil {
			return attest.Artifact{}, nil, fmt.Errorf("storing output: %w", err)
		}
		r, closeCopy = io.TeeReader(f, out), out.Close
	}
	a, state, err := attest.HashArtifact(r, name, kind)
	if err := errors.Join(err, closeCopy()); err != nil {
		return attest.Artifact{}, nil, fmt.Errorf("reading output: %w", err)
	}
	if a.Size != info.Size() {
		return attest.Artifact{}, nil, fmt.Errorf("output %q changed while it was read: a process of the build is still running", name)
	}
	return a, state, nil
}

// checkName returns a build failure if the output called name has the form of a qualified
// name, or if the name that it gets in the vote is reserved for another source.
//
// A qualified name, such as hello@1.2@amd64@SHA256SUMS, identifies a file whose short name
// (SHA256SUMS) can occur in every release. Only the rebuilder may form one.
func (j Job) checkName(name, kind string) error {
	if artifactname.IsQualified(name) {
		return failuref(attest.BuildFailed, "the name of the output %q has the reserved form SOURCE@VERSION@ARCHITECTURE@NAME; rename the file", name)
	}
	return j.checkReserved(artifactname.Decided(j.request(), name, kind))
}

// qualifyNames renames the artifacts to the names that appear in the vote, see
// [artifactname.DecidedSet]. If keep is not empty, it also renames their copies in that
// directory.
func (r *Report) qualifyNames(job Job, keep string) error {
	var renamed Report
	for i, a := range artifactname.DecidedSet(job.request(), r.Artifacts) {
		renamed.insert(a, r.States[i])
		// Derived values, which the rebuilder computes from an output, have no copy to
		// rename.
		if short := r.Artifacts[i].Name; keep != "" && short != a.Name && !attest.IsDerived(short) {
			if err := os.Rename(filepath.Join(keep, short), filepath.Join(keep, a.Name)); err != nil {
				return fmt.Errorf("storing output: %w", err)
			}
		}
	}
	r.Artifacts = renamed.Artifacts
	r.States = renamed.States
	return nil
}

// insert adds an artifact and its state, in the order of names.
func (r *Report) insert(a attest.Artifact, state attest.State) {
	at, _ := slices.BinarySearchFunc(r.Artifacts, a, func(a, b attest.Artifact) int { return strings.Compare(a.Name, b.Name) })
	r.Artifacts = slices.Insert(r.Artifacts, at, a)
	r.States = slices.Insert(r.States, at, state)
}

// The policy restricts which source names a publisher may request, but it can check only
// the request. So each rebuilder verifies that the source name, version and architecture of
// what it builds are those of the request.

// request returns the parts of the job's request that a source or a package could
// contradict.
func (j Job) request() attest.Request {
	return attest.Request{Source: j.Source, Version: j.Version, Architecture: j.Architecture, Recipe: j.Recipe}
}

// contradicted converts a [packaging.Contradiction] into a failed build, because every
// rebuilder would find the same contradiction. It returns other errors, and nil, unchanged.
func contradicted(err error) error {
	var c *packaging.Contradiction
	if !errors.As(err, &c) {
		return err
	}
	return &Failure{Outcome: attest.BuildFailed, Err: &explained{err, map[string]string{
		attest.EnvironmentCause:     string(attest.CauseContradiction),
		attest.EnvironmentRequested: c.What + " " + c.Requested,
		attest.EnvironmentFound:     c.What + " " + c.Found,
	}}}
}

// checkFile checks an output before it is hashed, and returns its kind.
type checkFile func(f *os.File, size int64, name string) (kind string, err error)

// anyFile is the checkFile that accepts every file.
func anyFile(f *os.File, size int64, _ string) (string, error) { return packaging.KindOf(f, size), nil }

// readerAt adapts a function to [io.ReaderAt].
type readerAt func(p []byte, at int64) (int, error)

func (r readerAt) ReadAt(p []byte, at int64) (int, error) { return r(p, at) }

// cancelableReaderAt returns a reader of f that fails once ctx has ended. A small package
// can decompress to so much data that reading it takes hours.
func cancelableReaderAt(ctx context.Context, f io.ReaderAt) io.ReaderAt {
	return readerAt(func(p []byte, at int64) (int, error) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		return f.ReadAt(p, at)
	})
}

// checkOutput refuses a damaged package, and one whose metadata contradicts the job's
// source, version or architecture.
func (j Job) checkOutput(f io.ReaderAt, size int64, name, kind string) error {
	description, err := packaging.Read(f, size, kind)
	var unreadable *fs.PathError
	switch {
	case errors.As(err, &unreadable):
		return err // the disk's fault, not the package's
	case err != nil:
		return failuref(attest.BuildFailed, "output %q is damaged, or is no valid %s file: %w", name, kind, err)
	}
	if err := description.Check(name, j.request()); err != nil {
		return contradicted(err)
	}
	// The policy reserves file names for a source by patterns. The pattern for hello
	// matches hello_1.0_amd64.deb, but not hello_amd64.deb. So if the file name lacks the
	// version, check the package's own name instead.
	if fits, hasVersion := pkgname.Package(description).FitsName(name); fits && !hasVersion {
		return j.checkReserved(description.Name)
	}
	return nil
}

// checkReserved refuses a name that the suite reserves for another source.
func (j Job) checkReserved(name string) error {
	if j.CheckFileName == nil {
		return nil
	}
	if err := j.CheckFileName(j.Source, name); err != nil {
		return &Failure{Outcome: attest.BuildFailed, Err: err}
	}
	return nil
}

// checkPurpose returns a build failure if a client could mistake a signature over the
// output f for the signature of something else, such as a repository index or a Git tag.
// The signer sees only digests, so rebuilders must make this check.
func checkPurpose(ctx context.Context, f io.ReaderAt, size int64, name string) error {
	err := lookalike.Check(ctx, f, size)
	refusal, refused := errors.AsType[*lookalike.Error](err)
	if !refused {
		return err
	}
	return &Failure{Outcome: attest.BuildFailed, Err: &explained{fmt.Errorf("output %q: %w", name, err), map[string]string{
		attest.EnvironmentCause:     string(attest.CauseLookalike),
		attest.EnvironmentRequested: "files whose signatures serve no other purpose",
		attest.EnvironmentFound:     name + ": " + refusal.Reason,
		attest.EnvironmentRemedy:    "ask the publisher to " + refusal.Remedy,
	}}}
}

// checkLists returns a build failure if one of files, which are in dir, is a checksum list
// such as SHA256SUMS with an entry that matches none of files. A signature over that list
// would vouch for bytes that nobody built. If the build leads to a vote, the check applies
// to every back-end, because the publisher chooses the back-end. noVote is true if it does
// not, as in a local build.
//
// For a Git tag, any file with a checksum entry counts as a list. For other recipes, only a
// file that is named like a list or begins with an entry counts, and nothing is checked if
// noVote is true.
func checkLists(ctx context.Context, job Job, files attest.Artifacts, dir string, noVote bool) error {
	scope := checksums.PlainLists
	remedy := "list only the files that are released"
	switch {
	case pkgname.FollowsTag(job.Recipe):
		scope = checksums.AllText
		remedy = "replace the list by checksums: NAME in " + project.FileName
	case noVote: // no vote is cast, and earlier releases must stay rebuildable
		return nil
	}
	err := checksums.Check(files, scope, func(name string) (io.ReadCloser, error) {
		f, err := os.OpenInRoot(dir, name)
		if err != nil {
			return nil, err
		}
		return struct {
			io.Reader
			io.Closer
		}{io.NewSectionReader(cancelableReaderAt(ctx, f), 0, MaxOutputBytes), f}, nil
	})
	if _, refused := errors.AsType[*checksums.Error](err); !refused {
		return err
	}
	// In a failure's message, the text after "; " is shown as advice. The source must not
	// be able to write that.
	return failuref(attest.BuildFailed, "%s; %s, or put the list into an archive if it describes other files",
		strings.ReplaceAll(err.Error(), ";", ","), remedy)
}

// addDerived computes the derived values that rules select from the artifacts in dir, and
// adds them to r.Artifacts. A derived value is something that signing needs from a built
// file, such as its Authenticode digest or its rpm header. Rebuilders vote on it like on a
// file, because the signer does not see the files.
func (r *Report) addDerived(ctx context.Context, rules derive.Rules, dir string) error {
	for _, file := range r.Artifacts.Files() {
		d, ok := rules.For(file.Kind)
		if !ok {
			continue
		}
		err := r.addValue(ctx, d, dir, file)
		if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
			return err // the disk's fault, not the file's
		}
		if err != nil {
			return &Failure{Outcome: attest.BuildFailed, Err: &explained{fmt.Errorf("deriving %s from output %q: %w", d, file.Name, err), map[string]string{
				attest.EnvironmentCause:  string(attest.CauseSource),
				attest.EnvironmentFound:  file.Name + ": " + err.Error(),
				attest.EnvironmentRemedy: "ask the publisher to fix how this file is built",
			}}}
		}
	}
	if err := r.Artifacts.Check(); err != nil {
		return failuref(attest.BuildFailed, "%w", err)
	}
	return nil
}

// addValue adds the value that d derives from file to r.Artifacts. It does nothing if the
// file has no such value.
func (r *Report) addValue(ctx context.Context, d attest.Derivation, dir string, file attest.Artifact) error {
	f, err := os.OpenInRoot(dir, file.Name)
	if err != nil {
		return err
	}
	defer f.Close()
	value, err := derive.Value(d, cancelableReaderAt(ctx, f), file)
	if err != nil || value == nil {
		return err
	}
	a, state, err := d.Hash(value, file.Name)
	if err != nil {
		return err
	}
	r.insert(a, state)
	return nil
}

// addChecksums adds lists of checksums, such as SHA256SUMS, to the artifacts, if the build
// file of a Git project (.reprosign.yaml) requests them. The rebuilder writes these lists
// itself, and stores them only in the directory keep, which the build cannot have touched.
// If keep is "", the lists are hashed but not stored.
func (r *Report) addChecksums(ctx context.Context, job Job, site *Site, keep string) error {
	if site.checkout == nil {
		return nil
	}
	files := r.Artifacts.Files()
	name := site.checkout.Checksums(job.Source, job.Version)
	if name == "" {
		return nil
	}
	listed, err := listable(files, site.Out)
	if err != nil {
		return err
	}
	// A name such as *.sha256 requests a separate list for each file.
	suffix, perFile := strings.CutPrefix(name, "*")
	if !perFile {
		return r.addList(ctx, job, name, listed, keep)
	}
	for _, a := range listed {
		if err := r.addList(ctx, job, a.Name+suffix, attest.Artifacts{a}, keep); err != nil {
			return err
		}
	}
	return nil
}

// addList adds an artifact called name that has the checksums of listed. The list must pass
// the same checks as an output of the build.
func (r *Report) addList(ctx context.Context, job Job, name string, listed attest.Artifacts, keep string) error {
	if _, built := r.Artifacts.Find(name); built {
		return failuref(attest.BuildFailed, "the output %q has the same name as the list of checksums that the rebuilder writes; remove it from outputs, or remove checksums from %s", name, project.FileName)
	}
	list := checksums.Format(listed)
	a, state, err := attest.HashArtifact(bytes.NewReader(list), name, packaging.File)
	if err == nil {
		r.insert(a, state)
		err = r.Artifacts.Check()
	}
	if err != nil {
		return failuref(attest.BuildFailed, "adding the list of checksums: %w", err)
	}
	if err := job.admitOutput(ctx, bytes.NewReader(list), a.Size, name, a.Kind); err != nil || keep == "" {
		return err
	}
	return os.WriteFile(filepath.Join(keep, name), list, 0o644)
}

// listable returns the files that a list of checksums may name. It omits rpm packages and
// EFI programs, whose bytes change when the command "reprosign attach" embeds their
// signatures. It omits them whether or not the suite signs them, so that the same tag gives
// the same list everywhere.
func listable(files attest.Artifacts, dir string) (attest.Artifacts, error) {
	var listed attest.Artifacts
	for _, a := range files {
		f, err := os.OpenInRoot(dir, a.Name)
		if err != nil {
			return nil, fmt.Errorf("writing the list of checksums: %w", err)
		}
		if a.Kind != packaging.RPM && a.Kind != packaging.SourceRPM && !efi.Is(f, a.Size) {
			listed = append(listed, a)
		}
		_ = f.Close() // it was only read
	}
	if listed == nil {
		return nil, failuref(attest.BuildFailed, "the list of checksums would be empty, since it leaves out rpm packages and EFI programs; remove checksums from %s", project.FileName)
	}
	return listed, nil
}
