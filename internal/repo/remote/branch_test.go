package remote_test

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/cgi" //nolint:gosec // the fault was fixed in Go 1.6.3
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/repo/remote"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAJobOnABranchTransfersNoOldPackage(t *testing.T) {
	const size = 1 << 20
	h := emptyBranch(t).fill()
	large := make([]byte, size)
	rand.Read(large)
	h.publish(files{"pool/large.deb": string(large), "pool/pruned.deb": "pruned" + string(large)})

	// The server's hook copies each pack that it sends into one file.
	home := t.TempDir()
	writeFiles(t, home, files{
		"hook":      "#!/bin/sh\n\"$@\" | tee -a " + home + "/sent\n",
		"gitconfig": "[uploadpack]\npackObjectsHook = " + home + "/hook\n",
	})
	t.Setenv("GIT_CONFIG_GLOBAL", home+"/gitconfig")

	c := h.download()
	h.change("echo page >../index.html")
	testkit.Check(t, c.Fetch(t.Context(), oldPackage))
	testkit.Check(t, os.Remove(filepath.Join(c.Dir, "pool/pruned.deb")))
	writeFiles(t, c.Dir, files{index: "index 2", newPackage: "new package"})
	h.upload(c)
	if sent := testkit.Must(os.Stat(home + "/sent")).Size(); sent > size/10 {
		t.Errorf("the server has sent %d bytes", sent)
	}
	wantFiles(t, h.served(), published.with(files{index: "index 2", newPackage: "new package", "pool/large.deb": string(large)}))
}

func TestABranchWorksWithOtherServers(t *testing.T) {
	for name, setting := range map[string]string{
		"without filters":           "[uploadpack]\nallowFilter = false\n",
		"with the earlier protocol": "[uploadpack]\nallowFilter = true\n[protocol]\nversion = 0\n",
	} {
		t.Run(name, func(t *testing.T) {
			h := emptyBranch(t)
			h.shell("git config --unset uploadpack.allowFilter")
			home := t.TempDir()
			writeFiles(t, home, files{"gitconfig": setting})
			t.Setenv("GIT_CONFIG_GLOBAL", home+"/gitconfig")
			h.fill().publish(files{index: "index 2", oldPackage: "other content"})
			wantFiles(t, h.served(), files{index: "index 2", oldPackage: "other content"})
		})
	}
}

// GIT_DEFAULT_HASH=sha256 gives any version of Git the default of Git 3.0.
func TestABranchHasTheObjectFormatOfItsServer(t *testing.T) {
	const otherBranch = "git update-ref refs/heads/main $(git -c user.name=V -c user.email=v@example.org commit-tree -m Code $(git mktree </dev/null))"
	for name, test := range map[string]struct {
		ours, theirs, script string
		protocol             int
	}{
		"SHA-1 with Git 3.0":                {"sha256", "sha1", "", 2},
		"SHA-256 in an empty repository":    {"sha1", "sha256", "", 2},
		"SHA-256 beside another branch":     {"sha256", "sha256", otherBranch, 2},
		"SHA-256 with the earlier protocol": {"sha1", "sha256", "", 0},
	} {
		t.Run(name, func(t *testing.T) {
			h := &testHost{t: t, dir: t.TempDir()}
			h.shell("git init -q --bare -b pages --object-format=" + test.theirs + `
				git config uploadpack.allowFilter true; git config http.receivepack true
				` + test.script)
			server := httptest.NewServer(&cgi.Handler{
				Path: testkit.Must(exec.LookPath("git")), Args: []string{"http-backend"},
				Env: []string{"GIT_PROJECT_ROOT=" + h.dir, "GIT_HTTP_EXPORT_ALL=1"},
			})
			defer server.Close()
			h.address = testkit.Must(remote.Parse("git+" + server.URL + "#pages:apt"))
			writeFiles(t, h.dir, files{"gitconfig": fmt.Sprintf("[protocol]\nversion = %d\n", test.protocol)})
			t.Setenv("GIT_CONFIG_GLOBAL", h.dir+"/gitconfig")
			t.Setenv("GIT_DEFAULT_HASH", test.ours)

			h.fill().publish(files{index: "index 2", oldPackage: "other content"})
			wantFiles(t, h.served(), files{index: "index 2", oldPackage: "other content"})
		})
	}
}

func TestABranchNeedsNoRclone(t *testing.T) {
	h := emptyBranch(t)
	tools := t.TempDir()
	testkit.Check(t, os.Symlink(testkit.Must(exec.LookPath("git")), filepath.Join(tools, "git")))
	testkit.Check(t, os.Symlink("/bin/sh", filepath.Join(tools, "sh")))
	t.Setenv("PATH", tools)
	wantFiles(t, h.fill().served(), published)
}

func TestAnUploadIsRepeatedOnTopOfUnrelatedCommits(t *testing.T) {
	t.Parallel()
	h := emptyBranch(t).fill()
	c := h.download()
	h.change(`echo '* text' >../.gitattributes; echo '*' >../.gitignore; ln -s apt ../link; rm ../.nojekyll; touch ../index.md`)
	writeFiles(t, c.Dir, files{index: "index 2\r\n"})
	h.upload(c)
	if got := h.shell("git diff --name-only pages~ pages"); got != "apt/"+index {
		t.Errorf("the commit changes %q", got)
	}
	wantFiles(t, h.served(), published.with(files{index: "index 2\r\n"}))
}

func TestAnUploadStopsIfTheBranchContradictsItsPlan(t *testing.T) {
	t.Parallel()
	for name, script := range map[string]string{
		"a new index":        "mkdir repodata; touch repodata/repomd.xml",
		"a deleted package":  "rm " + oldPackage,
		"a replaced package": "echo other >" + newPackage,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := emptyBranch(t).fill()
			c := h.download()
			testkit.Must(h.addPackages(c, files{newPackage: "new package"}))
			h.change(script)
			before := h.served()
			writeFiles(t, c.Dir, files{index: "index 2"})
			_, err := c.Upload(t.Context())
			wantChanged(t, err)
			wantFiles(t, h.served(), before)
		})
	}
}

// sizeLimit is a pre-receive hook that refuses files above 100 MiB, as GitHub does.
const sizeLimit = `#!/bin/sh
read old new ref
if git ls-tree -r -l $new | awk '$4 > 100 * 1024 * 1024' | grep -q .; then
	echo 'error: GH001: Large files detected.'
	exit 1
fi
`

func TestARefusedLargePackageIsNamedAndBlocksNothing(t *testing.T) {
	t.Parallel()
	h := emptyBranch(t).fill()
	writeFiles(t, h.dir, files{"hooks/pre-receive": sizeLimit})
	_, err := h.addPackages(h.download(), files{"pool/large.deb": strings.Repeat("0", 101<<20), newPackage: "small"})
	wantError(t, err, "GH001", "GitHub refuses files above 100 MiB, such as large.deb (101.0 MiB);", "a bucket, which has no such limit")
	if advice := failure.Advice(err); len(advice) != 1 {
		t.Errorf("the advice is %q, want only the advice on the size", advice)
	}
	h.publish(files{newPackage: "small"})
	wantFiles(t, h.served(), published.with(files{newPackage: "small"}))
}

func TestARefusedPushShowsTheServersWordsAndCanBeRepeated(t *testing.T) {
	t.Parallel()
	h := emptyBranch(t).fill()
	c := h.download()
	writeFiles(t, h.dir, files{"hooks/pre-receive": "#!/bin/sh\necho The branch is protected.; exit 1\n"})
	wantError(t, c.CheckWritable(t.Context()), "The branch is protected", "check that you may push")
	_, err := h.addPackages(c, files{newPackage: "new package"})
	wantError(t, err, "has failed: The branch is protected; pages (pre-receive hook declined)", "repeat the upload")

	h.shell("rm hooks/pre-receive")
	h.upload(c)
	wantFiles(t, h.served(), published.with(files{newPackage: "new package"}))
}

func TestAJobGivesUpOnABranchThatKeepsMoving(t *testing.T) {
	t.Parallel()
	h := emptyBranch(t).fill()
	writeFiles(t, h.dir, files{"hooks/update": `#!/bin/sh
git update-ref $1 $(git -c user.name=Vendor -c user.email=vendor@example.org commit-tree -m Other -p $2 $2^{tree})
`})
	wantChanged(t, h.download().CheckWritable(t.Context()))
}

func TestABranchWithOtherThingsThanFilesIsRefused(t *testing.T) {
	t.Parallel()
	const submodule = "git init -q sub; git -C sub -c user.name=V -c user.email=v@example.org commit -q --allow-empty -m Empty"
	for name, test := range map[string]struct{ script, refusal string }{
		"a symlink":              {"ln -s /etc link", "symbolic links or submodules"},
		"a submodule":            {submodule, "symbolic links or submodules"},
		"a symlink as the path":  {"cd ..; rmdir apt; ln -s /etc apt", "symbolic links or submodules"},
		"a file as the path":     {"cd ..; rmdir apt; touch apt", "apt is a file"},
		"a name with a new line": {"touch 'a\nb'", "not a plain file name"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := emptyBranch(t)
			h.change(test.script)
			_, err := remote.DownloadIndexes(t.Context(), h.address, t.TempDir())
			wantError(t, err, test.refusal)
		})
	}
}

func TestANameThatLeavesTheBranchIsRefused(t *testing.T) {
	t.Parallel()
	h := emptyBranch(t)
	h.shell(`tree=$(printf '100644 blob %s\toutside\n' $(echo text | git hash-object -w --stdin) | git mktree)
		for name in .. apt; do tree=$(printf '040000 tree %s\t%s\n' $tree $name | git mktree); done
		git update-ref refs/heads/pages $(git -c user.name=V -c user.email=v@example.org commit-tree -m Site $tree)`)
	parent := t.TempDir()
	_, err := remote.Download(t.Context(), h.address, filepath.Join(parent, "copy"))
	wantError(t, err, `"../outside" is not a plain file name`)
	wantFiles(t, readFiles(t, parent), files{})
}

func TestGitAsksForNoPasswordWithoutATerminal(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("WWW-Authenticate", "Basic")
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer server.Close()
	_, err := remote.Download(t.Context(), testkit.Must(remote.Parse("git+"+server.URL+"/site#pages")), t.TempDir())
	wantError(t, err, "terminal prompts disabled", "Git has credentials")
}

func TestCommitsHaveTheUsersNameAndSignature(t *testing.T) {
	h := emptyBranch(t)
	h.shell("ssh-keygen -q -t ed25519 -N '' -f key")
	writeFiles(t, h.dir, files{"gitconfig": "[user]\nname = Vendor\nsigningKey = " + h.dir + "/key\n[gpg]\nformat = ssh\n[commit]\ngpgSign = yes\n"})
	t.Setenv("GIT_CONFIG_GLOBAL", h.dir+"/gitconfig")
	commit := h.fill().shell("git cat-file commit pages")
	for _, want := range []string{"author Vendor <reprosign@invalid>", "BEGIN SSH SIGNATURE"} {
		if !strings.Contains(commit, want) {
			t.Errorf("the commit lacks %q:\n%s", want, commit)
		}
	}
}
