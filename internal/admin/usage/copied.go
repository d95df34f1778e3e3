package usage

// This file explains the errors that occur when a party's directory is stored as a secret
// and unpacked in a CI job. Each explain method returns err with advice if it recognizes
// the mistake, and nil otherwise.

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
)

// explainEmptyConfig recognizes a usage error, such as a missing setting, that an empty
// configuration file has caused.
func (c Command) explainEmptyConfig(err error) error {
	if failure.StatusOf(err) != failure.Usage || !isRegular(c.Config) || len(readStart(c.Config, 1)) > 0 {
		return nil
	}
	return failure.Advise(err, "the configuration file %s is empty; put its content back, and in CI check that the job gets the secret that has it", c.Config)
}

// explainMissingTrust recognizes a missing trust file with an absolute path, and advises
// how to get a new one.
func (c Command) explainMissingTrust(err error) error {
	missing, ok := errors.AsType[*fs.PathError](err)
	// A relative path was typed by the user, so it is more likely mistyped than lost.
	if !ok || !errors.Is(missing, fs.ErrNotExist) || missing.Path != c.Trust || !filepath.IsAbs(c.Trust) {
		return nil
	}
	return failure.Advise(err, "the trust file is missing; %s", setup.NewTrustFileAdvice(c.Trust))
}

// explainExposedKeys recognizes that other users can access several keys. It advises one
// command that fixes all of them, because the error names only the first key.
func (c Command) explainExposedKeys(err error) error {
	if c.Config == "" || !errors.Is(err, config.ErrExposed) {
		return nil
	}
	private := filepath.Join(filepath.Dir(c.Config), "private")
	if countExposed(private) < 2 {
		return nil
	}
	return failure.Advise(err, "others can read several keys in %s, as after a copy that does not keep modes; if nobody has read them, run `chmod -R go= %s`",
		private, words.Shell(private))
}

// countExposed counts the keys that other users may access, in a directory with one subdirectory for each role.
func countExposed(private string) int {
	keys, _ := fs.Glob(os.DirFS(private), "*/*") // The pattern is valid.
	exposed := 0
	for _, key := range keys {
		info, err := os.Stat(filepath.Join(private, key))
		if err == nil && info.Mode().IsRegular() && info.Mode().Perm()&0o077 != 0 {
			exposed++
		}
	}
	return exposed
}
