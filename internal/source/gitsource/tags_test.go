package gitsource_test

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/gitsource/gitsourcetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const armored = "-----BEGIN PGP SIGNATURE-----\n\nAAAA\n-----END PGP SIGNATURE-----\n"

func TestTagIsCreatedOnceInEveryKindOfRepository(t *testing.T) {
	t.Parallel()
	r := gitsourcetest.New(t, hello)
	top := t.TempDir()
	r.Git("clone", "--quiet", "--bare", "--template=", ".", filepath.Join(top, "bare.git"))
	r.Git("worktree", "add", "--quiet", "--detach", filepath.Join(top, "linked"))
	long := gitsourcetest.New(t, hello, "--object-format=sha256")
	long.Git("remote", "add", "origin", "https://example.org/long.git")

	for tag, c := range map[string]struct{ dir, name string }{
		"subdirectory": {filepath.Join(r.Dir, "bin"), filepath.Base(r.Dir)},
		"worktree":     {filepath.Join(top, "linked"), filepath.Base(r.Dir)},
		"bare":         {filepath.Join(top, "bare.git"), "bare"},
		"sha/256":      {long.Dir, "long"},
	} {
		git := gitsourcetest.At(t, c.dir)
		git.Git("config", "user.name", "Tagger")
		git.Git("config", "user.email", "tagger@example.org")
		l, err := gitsource.OpenLocal(t.Context(), c.dir)
		testkit.Check(t, err)
		if name, err := l.Name(t.Context()); name != c.name || l.Bare != (tag == "bare") {
			t.Errorf("%s: name %q, expected %q; bare %v; %v", tag, name, c.name, l.Bare, err)
		}
		commit, subject, err := l.Commit(t.Context(), "HEAD")
		if commit != git.Head() || subject != strings.TrimSpace(git.Git("log", "-1", "--format=%s")) {
			t.Errorf("%s: commit %q with subject %q, %v", tag, commit, subject, err)
		}
		if _, err := l.ReadTag(t.Context(), tag); !errors.Is(err, gitsource.ErrNoTag) {
			t.Errorf("%s: before it is created: %v", tag, err)
		}
		text, err := l.TagText(t.Context(), tag, commit, "One \r\n\n\n# Two")
		if err != nil || !strings.HasSuffix(text, "\n\nOne\n\n# Two\n") {
			t.Fatalf("%s: text %q, %v", tag, text, err)
		}
		testkit.Check(t, l.CreateTag(t.Context(), tag, []byte(text+armored)))
		if err := l.CreateTag(t.Context(), tag, []byte(text)); err == nil {
			t.Errorf("%s: the tag was replaced", tag)
		}
		if object, err := gitsource.ReadTag(t.Context(), c.dir, tag); string(object) != text+armored {
			t.Errorf("%s: read %q, %v", tag, object, err)
		}
	}
}

func TestWhatIsNoTagOrCommitIsNamed(t *testing.T) {
	t.Parallel()
	r := gitsourcetest.New(t, hello)
	r.Git("tag", "light")
	r.Tag("v1/rc")
	l, err := gitsource.OpenLocal(t.Context(), r.Dir)
	testkit.Check(t, err)
	for name, class := range map[string]error{"light": gitsource.ErrLightweight, "v1": gitsource.ErrNoTag, "v*": gitsource.ErrMalformed} {
		_, err := l.ReadTag(t.Context(), name)
		wantError(t, err, class, name)
	}
	for _, revision := range []string{"absent", "--all", "^HEAD", "HEAD^{tree}", strings.Repeat("1", 40)} {
		_, _, err := l.Commit(t.Context(), revision)
		wantError(t, err, nil, "has no commit "+revision)
	}
	_, err = gitsource.OpenLocal(t.Context(), t.TempDir())
	wantError(t, err, nil, "not a git repository")
}

func TestTagIsSplitAtItsLastSignature(t *testing.T) {
	t.Parallel()
	const head = "object 1\n\nquotes " + armored
	for _, c := range [][2]string{{head, ""}, {head, armored}, {head + armored, armored}} {
		if text, signature := gitsource.SplitTag([]byte(c[0] + c[1])); string(text) != c[0] || string(signature) != c[1] {
			t.Errorf("%q is split into %q and %q", c, text, signature)
		}
	}
}
