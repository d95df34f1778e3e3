package sealed_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/keys/sealed"
	"github.com/reprosign/reprosign/internal/keys/sealed/sealedtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const secret = "the secret\x00\xff\r\n"

// expectError fails unless the error or its advice contains all parts.
func expectError(t *testing.T, err error, parts ...string) {
	t.Helper()
	if err == nil {
		t.Fatalf("no error, expected %q", parts)
	}
	text := strings.Join(append(failure.Advice(err), err.Error()), "\n")
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("the error is %q, expected %q in it", text, part)
		}
	}
}

func three(t *testing.T) *sealedtest.Holders {
	t.Helper()
	return sealedtest.NewHolders(t, 2, "first", "second", "third")
}

// seal returns the path of a new sealed file.
func seal(t *testing.T, content string, g sealed.Group) string {
	t.Helper()
	o, err := sealed.Seal("a test", []byte(content), g)
	testkit.Check(t, err)
	defer o.Close()
	path := filepath.Join(t.TempDir(), "file.sealed")
	testkit.Check(t, o.Save(path))
	return path
}

func open(t *testing.T, path string, shares sealed.Shares) (*sealed.Opened, error) {
	t.Helper()
	f, err := sealed.Read(path)
	testkit.Check(t, err)
	return f.Open(t.Context(), shares)
}

func expectContent(t *testing.T, path string, shares sealed.Shares, content string) *sealed.Opened {
	t.Helper()
	o, err := open(t, path, shares)
	testkit.Check(t, err)
	if string(o.Content) != content {
		t.Fatalf("the content is %.80q, expected %.80q", o.Content, content)
	}
	return o
}

func read(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	testkit.Check(t, err)
	return string(data)
}

// write returns the path of a new file that only its owner can read.
func write(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	testkit.Check(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestExactlyTheSetsThatReachTheThresholdOpenAFile(t *testing.T) {
	names := []string{"first", "second", "third", "fourth"}
	for threshold := 1; threshold <= len(names); threshold++ {
		h := sealedtest.NewHolders(t, threshold, names...)
		path := seal(t, secret, h.Group)
		all := h.Shares(t, path, names...).Files
		for set := range 1 << len(names) {
			var given sealed.Shares
			for i, file := range all {
				if set>>i&1 == 1 {
					given.Files = append(given.Files, file)
				}
			}
			if len(given.Files) >= threshold {
				expectContent(t, path, given, secret)
			} else if _, err := open(t, path, given); !errors.Is(err, sealed.ErrTooFewShares) {
				t.Errorf("%d of %d shares: %v, expected too few shares", len(given.Files), threshold, err)
			}
		}
	}
}

func TestContentOfAnySizeUpToTheLimitIsKept(t *testing.T) {
	h := three(t)
	for _, size := range []int{0, 1, 64 << 10, 64<<10 + 1} { // age encrypts 64 KiB at a time
		content := strings.Repeat("\n", size)
		path := seal(t, content, h.Group)
		expectContent(t, path, h.Shares(t, path, "first", "third"), content)
	}
	_, err := sealed.Seal("large", make([]byte, sealed.MaxContent+1), h.Group)
	expectError(t, err, "the limit is 67108864")
}

func TestUpdatedContentOpensWithTheSameShares(t *testing.T) {
	h := three(t)
	path := seal(t, secret, h.Group)
	shares := h.Shares(t, path, "first", "second")
	o := expectContent(t, path, shares, secret)
	for _, content := range []string{"newer", "newest"} {
		testkit.Check(t, o.Update([]byte(content)))
		testkit.Check(t, o.Save(path))
		expectContent(t, path, shares, content)
	}
}

func TestOldSharesOpenOnlyOldCopies(t *testing.T) {
	h, next := three(t), sealedtest.NewHolders(t, 1, "first", "fourth")
	path := seal(t, secret, h.Group)
	oldCopy, oldShares := write(t, read(t, path)), h.Shares(t, path, "first", "second")
	o := expectContent(t, path, oldShares, secret)
	testkit.Check(t, o.Reseal(o.Content, next.Group))
	testkit.Check(t, o.Save(path))

	newShares := next.Shares(t, path, "fourth")
	expectContent(t, path, newShares, secret)
	expectContent(t, oldCopy, oldShares, secret)
	_, err := open(t, path, oldShares)
	expectError(t, err, "the share of first is outdated", "the share of second is outdated", "from first or fourth")
	_, err = open(t, oldCopy, newShares)
	expectError(t, err, "this is an old copy of the sealed file")
}

func TestCloseOverwritesTheContentButNotTheCallersCopy(t *testing.T) {
	mine := []byte(secret)
	o, err := sealed.Seal("a test", mine, three(t).Group)
	testkit.Check(t, err)
	content := o.Content
	o.Close()
	if !bytes.Equal(content, make([]byte, len(secret))) || string(mine) != secret {
		t.Errorf("the content is %q and the argument %q, expected only the content to be zeros", content, mine)
	}
}

func TestAProcessThatOpensAFileDumpsNoCore(t *testing.T) {
	h := three(t)
	path := seal(t, secret, h.Group)
	shares := h.Shares(t, path, "first", "second")
	testkit.Check(t, unix.Prctl(unix.PR_SET_DUMPABLE, 1, 0, 0, 0))
	expectContent(t, path, shares, secret)
	if dumpable, err := unix.PrctlRetInt(unix.PR_GET_DUMPABLE, 0, 0, 0, 0); dumpable != 0 || err != nil {
		t.Errorf("dumpable is %d (%v), expected 0", dumpable, err)
	}
}

func TestSaveReplacesOnlyWhatWasOpened(t *testing.T) {
	h := three(t)
	path := seal(t, secret, h.Group)
	shares := h.Shares(t, path, "first", "second")
	fresh, err := sealed.Seal("another", nil, h.Group)
	testkit.Check(t, err)
	expectError(t, fresh.Save(path), "exists already")

	early, late := expectContent(t, path, shares, secret), expectContent(t, path, shares, secret)
	testkit.Check(t, early.Update([]byte("rotated")))
	testkit.Check(t, early.Save(path))
	testkit.Check(t, late.Reseal(late.Content, h.Group))
	expectError(t, late.Save(path), "another command changed it")
	expectContent(t, path, shares, "rotated")
}

func TestSaveWritesThroughALink(t *testing.T) {
	h := three(t)
	path := seal(t, secret, h.Group)
	link := filepath.Join(t.TempDir(), "link")
	testkit.Check(t, os.Symlink(path, link))
	shares := h.Shares(t, path, "first", "second")
	o := expectContent(t, link, shares, secret)
	testkit.Check(t, o.Update([]byte("newer")))
	testkit.Check(t, o.Save(link))
	expectContent(t, path, shares, "newer")
}
