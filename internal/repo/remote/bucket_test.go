package remote_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/repo/remote"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestReadingBackDetectsTheFilesOfAnotherJob(t *testing.T) {
	t.Parallel()
	h := emptyBucket(t)
	c := h.download()
	signed := files{index: "ours", index + ".evidence.json": "ours", "repodata/repomd.xml.asc": "ours"}
	writeFiles(t, c.Dir, signed.with(files{"trust.json": "ours"}))
	h.upload(c)
	writeFiles(t, h.dir, files{"trust.json": "theirs"})
	testkit.Check(t, c.ReadBack(t.Context()))
	for name := range signed {
		writeFiles(t, h.dir, signed.with(files{name: "theirs"}))
		wantChanged(t, c.ReadBack(t.Context()))
	}
}

func TestTheNextJobAddsTheTwinThatADeadJobLeftOut(t *testing.T) {
	t.Parallel()
	h := emptyBucket(t).fill()
	h.change("rm pool/*' '*")
	h.publish(files{oldPackage: published[oldPackage]})
	wantFiles(t, h.served(), published)
}

func TestARefusedUploadShowsTheCauseAndCanBeRepeated(t *testing.T) {
	t.Parallel()
	h := emptyBucket(t)
	c := h.download()
	h.change("touch pool; mkdir .reprosign-probe")
	wantError(t, c.CheckWritable(t.Context()), ".reprosign-probe") // Versions of rclone word the cause differently.
	_, err := h.addPackages(c, files{"pool/a.deb": "a"})
	wantError(t, err, "not a directory")

	h.change("rm pool")
	testkit.Must(h.addPackages(c, files{"pool/a.deb": "a"}))
	wantFiles(t, h.served(), files{"pool/a.deb": "a"})
}

func TestManyFilesAreDownloaded(t *testing.T) {
	t.Parallel()
	h := emptyBucket(t)
	many := files{}
	for i := range 40 {
		many[fmt.Sprintf("evidence/%d/[*].json", i)] = "evidence"
	}
	writeFiles(t, h.dir, many)
	wantFiles(t, readFiles(t, h.download().Dir), many)
}

func TestEverybodyMayReadARemoteThatIsADirectory(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o077))
	h := emptyBucket(t).fill()
	if got := h.shell("find . -mindepth 1 ! -perm -o=r"); got != "" {
		t.Errorf("a web server cannot read %s", got)
	}
}

func TestAMissingDirectoryIsNamedWithoutRclonesPrefixes(t *testing.T) {
	t.Parallel()
	missing := filepath.Join(t.TempDir(), "missing")
	_, err := remote.DownloadIndexes(t.Context(), testkit.Must(remote.Parse(missing)), t.TempDir())
	wantError(t, err, "cannot read "+missing+": error", "directory not found")
}

func TestANameThatLeavesTheBucketIsRefused(t *testing.T) {
	tools := t.TempDir()
	writeFiles(t, tools, files{"rclone": "#!/bin/sh\nif [ $1 = lsf ]; then echo /outside.deb; else echo {}; fi\n"})
	t.Setenv("PATH", tools)
	_, err := remote.DownloadIndexes(t.Context(), emptyBucket(t).address, t.TempDir())
	wantError(t, err, `"/outside.deb" is not a plain file name`)
}

func TestTheRecordHasTheFormatOfTheReleasedScript(t *testing.T) {
	t.Parallel()
	h := emptyBucket(t)
	line := func(content, name string) string { return attest.SHA256([]byte(content)).String() + "  " + name + "\n" }
	stored := files{index: "index 1", "pool/same.deb": "same", marker: "marker"}
	writeFiles(t, h.dir, stored.with(files{"pool/interrupted.deb": "half", "pool/gone.deb": "gone"}))

	dir := t.TempDir()
	stored["pool/interrupted.deb"] = "whole"
	writeFiles(t, dir, stored.with(files{
		".reprosign-upload/remote": h.dir + "\n",
		".reprosign-upload/record": strings.Repeat("0", 64) + "  pool/interrupted.deb\n" + line("whole", "pool/interrupted.deb") +
			line("index 1", index) + line("same", "pool/same.deb") + line("gone", "pool/gone.deb") + line("marker", marker),
	}))
	c := testkit.Must(remote.Open(h.address, dir))
	defer c.Close()
	if got := testkit.Must(c.Upload(t.Context())); got != (remote.Summary{Uploaded: 1, Deleted: 1}) {
		t.Errorf("got %+v, want one upload and one deletion", got)
	}
	got := string(testkit.Must(os.ReadFile(filepath.Join(dir, ".reprosign-upload/record"))))
	if want := h.shell("find . -type f -printf '%P\\n' | xargs sha256sum | LC_ALL=C sort") + "\n"; got != want {
		t.Errorf("the record is\n%swant\n%s", got, want)
	}
}

// A job that dies while it writes into a served file would leave half of that file.
func TestAnUploadToADirectoryNeverWritesIntoAServedFile(t *testing.T) {
	t.Parallel()
	h := emptyBucket(t)
	h.publish(files{index: "index 1", "notices.json": "notices 1"})
	downloads := map[*os.File]string{}
	for name, content := range h.served() {
		file := testkit.Must(os.Open(filepath.Join(h.dir, name)))
		defer file.Close()
		downloads[file] = content
	}
	next := files{index: "index 2", "notices.json": "notices 2"}
	h.publish(next)
	for file, want := range downloads {
		if got := string(testkit.Must(io.ReadAll(file))); got != want {
			t.Errorf("a client that had opened %s reads %q, want %q", file.Name(), got, want)
		}
	}
	wantFiles(t, h.served(), next)
	if left := h.shell("find . -mindepth 1 -type d -name '.*'"); left != "" {
		t.Errorf("the upload has left %s", left)
	}
}

func TestAHostThatNeverRespondsTimesOut(t *testing.T) {
	t.Parallel()
	for name, address := range map[string]string{"bucket": ":webdav,url='%s':apt", "branch": "git+%s/site#pages"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-t.Context().Done() }))
			t.Cleanup(server.Close)
			hanging := testkit.Must(remote.Parse(fmt.Sprintf(address, server.URL)))
			hanging.Timeout = time.Second
			_, err := remote.DownloadIndexes(t.Context(), hanging, t.TempDir())
			wantError(t, err, "within 1s", "pass a longer --timeout")
			if status := failure.StatusOf(err); status != failure.Timeout {
				t.Errorf("the status is %v, want that of a timeout", status)
			}
		})
	}
}
