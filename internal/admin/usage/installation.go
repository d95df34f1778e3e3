package usage

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

const (
	configName = "config.toml"
	// defaultDir is the directory that init creates for a user who gives no --dir.
	defaultDir = "reprosign"
)

// NoConfiguration returns the usage error for a command that lacks a setting because no
// configuration file was found. missing completes the sentence "there is …", and flags
// names the flags that can replace the file.
func NoConfiguration(missing, flags string) error {
	err := failure.Usagef("no configuration found, so there is %s", missing)
	err = failure.Advise(err, "without a configuration file, pass %s", flags)
	for _, dir := range []string{defaultDir, "."} {
		path, absErr := filepath.Abs(filepath.Join(dir, configName))
		if absErr == nil && setup.DirOfSettings(path) != "" && osfile.NameExists(path) {
			return failure.Advise(err, "to use the installation that is here, run: export %s=%s", config.FileVariable, words.Shell(path))
		}
	}
	return failure.Advise(err, "set %s to the config.toml of your installation, or put that file at ~/.config/reprosign/config.toml", config.FileVariable)
}

// CreatesConfig reports whether c.Config does not exist yet, and is a file that the command
// may create. systemConfig is the system-wide configuration file, which the command may
// create if it has no --dir.
func (c Command) CreatesConfig(systemConfig string) bool {
	installs := slices.Contains([]string{"reprosign init", "reprosign join", "reprosign restore"}, c.Path)
	if !installs || osfile.NameExists(c.Config) {
		return false
	}
	created := []string{filepath.Join(defaultDir, configName), systemConfig}
	if dir := c.Flags["dir"]; dir != "" {
		created = []string{filepath.Join(dir, configName)}
	}
	return slices.ContainsFunc(created, func(file string) bool { return samePath(file, c.Config) })
}

// samePath reports whether two paths are equal once they are made absolute. The files need
// not exist.
func samePath(first, second string) bool {
	first, firstErr := filepath.Abs(first)
	second, secondErr := filepath.Abs(second)
	return firstErr == nil && secondErr == nil && first == second
}

// StoppedInstallation returns the directory of configFile if it holds an installation that
// init has created for reprosign run, and that is not running. It looks only at the
// processes that have health checks. In all other cases it returns "".
func StoppedInstallation(configFile string) string {
	dir := setup.DirOfSettings(configFile)
	if dir == "" {
		return ""
	}
	processes, err := setup.ReadProcesses(dir)
	// The software HSM has neither health checks nor a settings file, so MayRun cannot
	// detect whether it runs.
	mayRun := func(p setup.Process) bool { return p.Health != "" && p.MayRun(dir) }
	if err != nil || slices.ContainsFunc(processes, mayRun) {
		return ""
	}
	return dir
}

// explainConfig recognizes an installation's directory, or the settings of one of its
// processes, in place of its config.toml. Like the other explain methods, it returns an
// improved error, or nil if it does not recognize the mistake.
func (c Command) explainConfig(err error) error {
	if c.Config == "" || !errors.Is(err, config.ErrFile) {
		return nil
	}
	dir := c.Config
	if !isDir(dir) {
		// The settings of a process show as a file with an unknown setting, in a directory
		// that init has created.
		if !errors.Is(err, config.ErrNoSuchSetting) || setup.DirOfSettings(c.Config) == "" {
			return nil
		}
		dir = filepath.Dir(dir)
	}
	file := filepath.Join(dir, configName)
	if !isRegular(file) || samePath(file, c.Config) {
		return nil
	}
	return failure.Advise(err, "most commands read %s; name this file with --config or %s", words.Shell(file), config.FileVariable)
}

// explainDirectory looks for the installation near the directory that run or doctor was given.
func (c Command) explainDirectory(err error) error {
	if c.Path != "reprosign run" && c.Path != "reprosign doctor" {
		return nil
	}
	if !errors.Is(err, setup.ErrNoInstallation) && !errors.Is(err, syscall.ENOTDIR) {
		return nil
	}
	given := c.Flags["dir"]
	if given == "" && len(c.Args) > 0 {
		given = c.Args[0]
	}
	for _, dir := range []string{filepath.Dir(given), filepath.Join(given, defaultDir), defaultDir} {
		if isRegular(filepath.Join(dir, setup.ProcessesFile)) {
			err = replaceMessage(err, "%s contains no installation", given)
			return failure.Advise(err, "there is an installation nearby; run: %s %s", c.Path, words.Shell(dir))
		}
	}
	return failure.Advise(err, "name the directory that you passed to reprosign init or reprosign join as --dir")
}

// explainPermission adds advice to a file permission error that has none.
func (c Command) explainPermission(err error) error {
	denied, ok := errors.AsType[*fs.PathError](err)
	if !ok || !errors.Is(denied, fs.ErrPermission) || len(failure.Advice(err)) > 0 {
		return nil
	}
	return failure.Advise(err, "run the command as a user who has access, such as the user who created the installation; "+
		"this shows the owners: namei -l %s", words.Shell(denied.Path))
}

// explainReadOnly adds advice to the error of a write to a read-only file system.
func (c Command) explainReadOnly(err error) error {
	denied, ok := errors.AsType[*fs.PathError](err)
	if !ok || !errors.Is(denied, syscall.EROFS) || len(failure.Advice(err)) > 0 {
		return nil
	}
	dir := filepath.Dir(denied.Path)
	for !isDir(dir) && dir != filepath.Dir(dir) { // The command may have failed to create it.
		dir = filepath.Dir(dir)
	}
	return failure.Advise(err, "`findmnt --target %s` shows the mount; make it writable, and run the command again", words.Shell(dir))
}
