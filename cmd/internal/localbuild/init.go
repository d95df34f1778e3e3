package localbuild

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/source/scaffold"
)

// Init writes a build file for the HEAD of a checkout that has none, and returns it with its path.
// kind is as in [scaffold.Options].
func Init(ctx context.Context, o Options, kind string) (file *scaffold.File, path string, err error) {
	defer o.Progress.Idle()
	if _, err := os.Lstat(filepath.Join(o.Target.Dir, ".git")); err != nil || o.Target.Dir == "" {
		return nil, "", failure.Usagef("--init writes into a checkout; clone the repository, and name its directory")
	}
	path = filepath.Join(o.Target.ProjectDir(), project.FileName)
	if _, err := os.Lstat(path); err == nil {
		return nil, "", failure.Advise(failure.Usagef("%s exists already, and is not replaced", path), "move it away, and run the command again to get a new build file")
	}
	packs, err := os.MkdirTemp("", "reprosign-init-")
	if err != nil {
		return nil, "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(packs)) }()
	onlyFiles := func(fs.FS) (gitsource.Selection, error) { return gitsource.Selection{LFS: gitsource.IgnoreLFS}, nil }
	head, err := gitsource.Fetch(ctx, o.Target, packs, gitsource.Options{Untagged: true, Select: onlyFiles, Progress: &lineWriter{line: o.Step}})
	if err != nil {
		return nil, "", err
	}
	defer head.Close()
	if head.Dirty {
		o.Progress.Warnf("the checkout has uncommitted changes or untracked files, which are ignored")
	}
	if file, err = scaffold.Generate(ctx, scaffold.SourceOf(head), scaffold.Options{Kind: kind, Archives: o.archiveConfig}); err != nil {
		return nil, "", err
	}
	if isIgnored(ctx, path) {
		file.Notes = append(file.Notes, "git ignores the file; add it with: git add --force "+project.FileName)
	}
	return file, path, userfile.Write(path, file.Text, false)
}

func (o Options) archiveConfig() (archive.Config, error) {
	if o.Environment.None {
		return archive.Config{}, errors.New("--no-environment is given")
	}
	archives, err := o.Environment.archives()
	if err != nil {
		return archive.Config{}, failure.InlineAdvice(err)
	}
	o.Step("looking up packages of " + archives[0].Name)
	from := publisher.ArchiveOptions{Cache: o.Cache, Keyring: o.Environment.Keyring}
	return from.Config(archives, packaging.Architecture(runtime.GOARCH), o.Progress), nil
}

// isIgnored reports whether the repository's own rules have git ignore a file.
func isIgnored(ctx context.Context, path string) bool {
	git := process.Tool{Program: "git", Args: []string{"-C", filepath.Dir(path), "check-ignore", "--quiet", filepath.Base(path)}}
	return git.Run(ctx) == nil
}
