package roots

import (
	"errors"
	"net/http"
	"os"
	"testing"
	"testing/fstest"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/fetch/fetchtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestOnlyTheListedPackageIsStoredWhateverMirrorsDo(t *testing.T) {
	t.Parallel()
	const name = "pool/libstdc++_1+b1.deb"
	content := []byte("a package")
	file := buildenv.File{SHA256: attest.SHA256(content), Size: int64(len(content))}
	list := buildenv.List{Indexes: []buildenv.Index{{Archive: "stable"}}, Packages: []buildenv.Package{{Path: name, File: file}}}
	fetchtest.Run(t, fstest.MapFS{name: {Data: content}}, name, func(t *testing.T, client *http.Client, mirrors []string) error {
		t.Helper()
		s, err := Open(t.Context(), Config{Dir: t.TempDir(), Client: client})
		testkit.Check(t, err)
		defer s.Close()
		err = s.downloadAll(t.Context(), list, []policy.Archive{{Name: "stable", URLs: mirrors}})
		got, _ := os.ReadFile(s.files.path(file.SHA256))
		left, _ := os.ReadDir(s.files.dir)
		if err == nil && string(got) != string(content) || err != nil && (len(left) > 0 || !errors.Is(err, ErrFetch)) {
			t.Errorf("after %v the store has %v, and the package is %q", err, left, got)
		}
		return err
	})
}
