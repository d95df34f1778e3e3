package signerd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/signertest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestSettingsThatOthersCanReplaceAreNotFound(t *testing.T) {
	t.Parallel()
	in := install(t)
	for name, test := range map[string]struct {
		above, dir, file fs.FileMode
		link, found      bool
	}{
		"private":                    {0o755, 0o755, 0o644, false, true},
		"below a sticky directory":   {0o777 | fs.ModeSticky, 0o755, 0o644, false, true},
		"a link":                     {0o755, 0o755, 0o644, true, false},
		"a writable file":            {0o755, 0o755, 0o666, false, false},
		"a writable directory":       {0o755, 0o775, 0o644, false, false},
		"below a writable directory": {0o777, 0o755, 0o644, false, false},
	} {
		above, err := filepath.EvalSymlinks(t.TempDir())
		dir := filepath.Join(above, "reprosign")
		file, certificate := filepath.Join(dir, "signer.toml"), filepath.Join(dir, "stable.asc")
		testkit.Check(t, errors.Join(err, os.Mkdir(dir, 0o700)))
		signertest.Write(t, certificate, signertest.Content(in.Stable))
		signertest.Write(t, file, signertest.Content(in.Path("signer.toml")))
		if test.link {
			err = errors.Join(os.Rename(file, file+".real"), os.Symlink(file+".real", file))
		}
		testkit.Check(t, errors.Join(err, os.Chmod(file, test.file), os.Chmod(dir, test.dir), os.Chmod(above, test.above)))
		var notes strings.Builder
		m, err := FindMachine(certificate, nil, &notes)
		testkit.Check(t, err)
		if (m.file == file) != test.found || strings.Contains(notes.String(), file) == test.found {
			t.Errorf("%s: found %q, notes %q", name, m.file, notes.String())
		}
	}
}
