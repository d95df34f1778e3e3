package localbuild

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"

	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/release/submit"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/source/scaffold"
)

// Init generates a build file (.reprosign.yaml) for the HEAD of a checkout that has none,
// writes it, and returns it with its path. It also writes the lock files and scripts that
// the build file needs, unless they exist. kind names the template for the project's build
// system; if it is empty, the build system is detected.
func Init(ctx context.Context, o Options, kind string) (file *scaffold.File, path string, err error) {
	defer o.Progress.Idle()
	if _, err := os.Lstat(filepath.Join(o.Target.Dir, ".git")); err != nil || o.Target.Dir == "" {
		return nil, "", failure.Usagef("--init writes into a checkout; clone the repository, and name its directory")
	}
	path = filepath.Join(o.Target.ProjectDir(), project.FileName)
	if _, err := os.Lstat(path); err == nil {
		return nil, "", failure.Advise(failure.Usagef("%s exists already, and is not replaced", path), "move it away, and run the command again to get a new build file")
	}

	// Read HEAD, from which the build file is generated.
	packsDir, err := os.MkdirTemp("", "reprosign-init-")
	if err != nil {
		return nil, "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(packsDir)) }()
	// Detecting the build system needs no content from Git LFS.
	onlyFiles := func(fs.FS) (gitsource.Selection, error) { return gitsource.Selection{IgnoreLFS: true}, nil }
	head, err := gitsource.Fetch(ctx, o.Target, packsDir, gitsource.Options{Untagged: true, Select: onlyFiles, Progress: &lineWriter{line: o.Step}})
	if err != nil {
		return nil, "", err
	}
	defer head.Close()

	// The keyring is the directory keyring/, with the project's public keys. If the checkout
	// has one, the generated build file packages it too.
	keyring, err := findKeyring(o.Target.ProjectDir())
	if err != nil {
		return nil, "", err
	}
	hasKeyring := keyring != scaffold.Keyring{}
	maintainer, err := findMaintainer(ctx, o.Target.ProjectDir(), keyring)
	if err != nil {
		return nil, "", err
	}
	o.Environment = o.Environment.withKeyringDefault(o.Target)
	choices := scaffold.Options{Kind: kind, Keyring: keyring, Maintainer: maintainer, Archives: o.archiveConfig}
	if file, err = scaffold.Generate(ctx, scaffold.SourceOf(head), choices); err != nil {
		return nil, "", err
	}

	// A keyring that is in the checkout but not in HEAD gets a note of its own, in place of
	// the general warning about uncommitted files.
	if _, err := fs.Stat(head.Project(), scaffold.KeyringScript); hasKeyring && err != nil {
		file.Notes = append(file.Notes, "commit keyring/ before you build, because the command runs keyring/build; other uncommitted files are ignored")
	} else if head.Dirty {
		o.Progress.Warnf("the checkout has uncommitted changes or untracked files, which are ignored")
	}
	if hasKeyring {
		submit.WarnOfMissingTagKey(o.Progress, os.DirFS(o.Target.ProjectDir()), file.Source)
	}
	if err := writeSupportFiles(o.Target.ProjectDir(), file.SupportFiles); err != nil {
		return nil, "", err
	}
	names := slices.Sorted(maps.Keys(file.SupportFiles))
	if len(names) > 0 {
		file.Notes = append(file.Notes, "commit "+words.And(names)+" with the build file; its command cannot run otherwise")
	}
	// Warn if Git ignores one of the files that the user has to commit.
	names = append(names, project.FileName)
	if hasKeyring {
		names = append(names, releaseWorkflow)
	}
	for _, name := range names {
		if isIgnored(ctx, o.Target.ProjectDir(), name) {
			file.Warnings = append(file.Warnings, "git ignores "+name+"; add it with: git add --force "+name)
		}
	}
	return file, path, userfile.Write(path, file.Text, false) // false: do not replace a file
}

// releaseWorkflow is the path at which the quick start guide installs the GitHub Actions
// workflow that submits releases. If Git ignores the file, pushing a tag starts no release.
const releaseWorkflow = ".github/workflows/reprosign.yml"

// keyringControl is the Debian control file of the keyring package, which delivers the
// project's public keys to apt users. Only a project with an apt repository has this file.
const keyringControl = "keyring/control"

// findKeyring reports which keyring packages (deb, rpm) can be built from the directory
// keyring/ in dir, which reprosign trust export writes. It looks in the checkout and not in
// the commit, because users commit the exported keys together with the build file.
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
	return scaffold.Keyring{Deb: isFile(keyringControl), RPM: isFile(scaffold.KeyringSpec)}, nil
}

// maintainerField matches the maintainer in a Debian control file, and gitIdentity matches the name and
// address in the output of git var.
var (
	maintainerField = regexp.MustCompile(`(?m)^Maintainer: (.+ <.+@.+>)`)
	gitIdentity     = regexp.MustCompile(`\A(.+ <.+@.+>)`)
)

// findMaintainer returns the name and address for the packages of the project in dir. It returns the
// maintainer of the keyring's deb, or else the user's identity in Git, or else "".
func findMaintainer(ctx context.Context, dir string, keyring scaffold.Keyring) (string, error) {
	if keyring.Deb {
		control, err := workingFile(dir, keyringControl, scaffold.MaxFile)
		if err != nil {
			return "", err
		}
		if m := maintainerField.FindSubmatch(control); m != nil {
			return string(m[1]), nil
		}
	}
	git := process.Tool{Program: "git", Args: []string{"-C", dir, "-c", "user.useConfigOnly=true", "var", "GIT_AUTHOR_IDENT"}}
	identity, _, _ := git.Output(ctx) // It fails if the user has configured no identity.
	return gitIdentity.FindString(identity), nil
}

// writeSupportFiles writes files into dir, and skips the files that already exist. It does
// not follow symlinks out of dir, because the repository may be untrusted.
func writeSupportFiles(dir string, files map[string]string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for name, text := range files {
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

// archiveConfig returns the package archives in which the generator of the build file looks
// up packages.
func (o Options) archiveConfig() (archive.Config, error) {
	if o.Environment.None {
		return archive.Config{}, errors.New("--no-environment is given")
	}
	archives, err := o.Environment.archives()
	if err != nil {
		return archive.Config{}, failure.InlineAdvice(err)
	}
	o.Step("looking up packages of " + archives[0].Name)
	from := submit.ArchiveOptions{Cache: o.Cache, Keyring: o.Environment.Keyring, Trust: o.Environment.Policy}
	return from.Config(archives, packaging.Architecture(runtime.GOARCH), o.Progress), nil
}

// isIgnored reports whether git ignores the named file in dir.
func isIgnored(ctx context.Context, dir, name string) bool {
	git := process.Tool{Program: "git", Args: []string{"-C", dir, "check-ignore", "--quiet", name}}
	return git.Run(ctx) == nil
}
