package localbuild

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/source/scaffold"
)

// Init writes a build file for the HEAD of a checkout that has none, and returns it with its path.
// It also writes the locks of that file. kind is as in [scaffold.Options].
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
	keyring, err := findKeyring(o.Target.ProjectDir())
	if err != nil {
		return nil, "", err
	}
	hasKeyring := keyring != scaffold.Keyring{}
	if file, err = scaffold.Generate(ctx, scaffold.SourceOf(head), scaffold.Options{Kind: kind, Keyring: keyring, Archives: o.archiveConfig}); err != nil {
		return nil, "", err
	}
	if _, err := fs.Stat(head.Project(), scaffold.KeyringScript); hasKeyring && err != nil {
		file.Notes = append(file.Notes, "commit keyring/ before you build, because the command makes the keyring package from it; other uncommitted files are ignored")
	} else if head.Dirty {
		o.Progress.Warnf("the checkout has uncommitted changes or untracked files, which are ignored")
	}
	if hasKeyring {
		o.Progress.WarnOfMissingTagKey(os.DirFS(o.Target.ProjectDir()), file.Source)
	}
	if err := writeLocks(o.Target.ProjectDir(), file.Locks); err != nil {
		return nil, "", err
	}
	if len(file.Locks) > 0 {
		names := slices.Sorted(maps.Keys(file.Locks))
		file.Notes = append(file.Notes, "commit "+words.And(names)+" with the build file; they lock the tools of its command")
	}
	if isIgnored(ctx, path) {
		file.Notes = append(file.Notes, "git ignores the file; add it with: git add --force "+project.FileName)
	}
	return file, path, userfile.Write(path, file.Text, false)
}

// findKeyring returns the packages that the exported keyring/ in dir can make. It looks in the checkout
// and not in the commit, because users commit the exported keys together with the build file.
func findKeyring(dir string) (scaffold.Keyring, error) {
	isFile := func(name string) bool {
		info, err := os.Lstat(filepath.Join(dir, name))
		return err == nil && info.Mode().IsRegular()
	}
	if !isFile(scaffold.KeyringScript) {
		return scaffold.Keyring{}, nil
	}
	script, err := workingFile(dir, scaffold.KeyringScript, scaffold.MaxFile)
	if err != nil || !scaffold.IsKeyringScript(string(script)) {
		return scaffold.Keyring{}, err
	}
	return scaffold.Keyring{Deb: isFile("keyring/control"), RPM: isFile(scaffold.KeyringSpec)}, nil
}

// writeLocks writes the files that dir lacks. It follows no link out of dir, since the repository may be a stranger's.
func writeLocks(dir string, locks map[string]string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for name, text := range locks {
		if _, err := root.Lstat(name); err == nil {
			continue
		}
		if err := root.MkdirAll(filepath.Dir(name), 0o777); err != nil {
			return fmt.Errorf("writing %s: %w", name, err)
		}
		if err := userfile.WriteIn(root, name, []byte(text), false); err != nil {
			return err
		}
	}
	return nil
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
