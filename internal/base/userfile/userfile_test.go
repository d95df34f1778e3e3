package userfile_test

import (
	"os"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

func TestAFileIsReplacedOnlyByForce(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, step := range []struct {
		data, want     string
		force, refused bool
	}{{"first", "first", false, false}, {"second", "first", false, true}, {"3", "3", true, false}} {
		err := userfile.Write("file", []byte(step.data), step.force)
		if (err != nil) != step.refused || (failure.Advice(err) != nil) != step.refused {
			t.Errorf("writing %q: %v", step.data, err)
		}
		if got, err := userfile.Digest("file"); err != nil || got != attest.SHA256([]byte(step.want)) {
			t.Errorf("after writing %q, the file does not hold %q: %v", step.data, step.want, err)
		}
	}
}

func TestANameCannotLeadOutOfItsDirectory(t *testing.T) {
	root, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	if err := userfile.WriteIn(root, "../file", nil, true); err == nil {
		t.Error("the file was written")
	}
}

func TestAPatternIsExpandedUnlessAFileHasItsName(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"a.deb", "b.deb", "[a].deb"} {
		if err := userfile.Write(name, nil, false); err != nil {
			t.Fatal(err)
		}
	}
	got, err := userfile.Expand([]string{"?.deb", "[a].deb", "missing.deb"})
	if want := []string{"a.deb", "b.deb", "[a].deb", "missing.deb"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
	for _, pattern := range []string{"*.rpm", "[.deb"} {
		if _, err := userfile.Expand([]string{pattern}); failure.StatusOf(err) != failure.Usage {
			t.Errorf("%s: %v", pattern, err)
		}
	}
}

func TestOnlyPipesAndDevicesHaveNoName(t *testing.T) {
	t.Parallel()
	for path, want := range map[string]bool{
		"-": true, "/dev/stdin": true, "/dev/fd/63": true,
		"hello.deb": false, "/dev/shm/hello.deb": false, "/dev/../tmp/hello.deb": false, "/dev/fd/3/hello.deb": false,
	} {
		if got := userfile.IsPiped(path); got != want {
			t.Errorf("IsPiped(%q) = %v, want %v", path, got, want)
		}
	}
}
