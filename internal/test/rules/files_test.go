package rules_test

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// forms lists code that a library or a package of internal/base replaces, and the files and directories that may
// have it nevertheless.
var forms = []struct {
	call    *regexp.Regexp
	instead string
	except  []string
}{
	{regexp.MustCompile(`\.(Fcntl)?Flock\(`), "durable.Lock", []string{
		"internal/admin/postgres/lock.go", // PostgreSQL inherits this lock, and must keep it
	}},
	{regexp.MustCompile(`\.Umask\(`), "durable.Install", []string{
		"cmd/reprosign-demo/workspace.go", // once, for the programs that it starts
	}},
	{regexp.MustCompile(`\.WriteFile\(|\b(os|root)\.Create(Temp)?\(|\.O_(CREATE?|TRUNC)\b`), "durable.Replace or userfile.Write", []string{
		"internal/client/installcheck/apt",                 // temporary files with passwords, which should not reach the disk
		"internal/client/installcheck/evidence.go",         // a cache, which is verified at each use
		"internal/client/installcheck/offline_receipts.go", // a cache, whose loss only costs time
		// These fill new directories, which are not used after a failure.
		"rebuilder/localbuild/job.go", "rebuilder/localbuild/source.go", "cmd/reprosign-demo", "deploy/package", "tools/site",
		"internal/source/archive/pacman/packaging.go", "internal/admin/backup/unpack.go", "internal/source/gitsource/checkout.go",
		"internal/source/gitsource/packwrite.go", "internal/source/gomodules/download.go",
		"internal/source/download/store.go", "internal/source/lockfile/npm_cache.go", "internal/repo/remote/directory.go",
		"rebuilder/backend", "rebuilder/compare/compare.go", "rebuilder/roots", "rebuilder/sandbox",
		// Temporary files.
		"internal/admin/postgres/lock.go", "internal/base/userfile/read.go", "internal/source/image/image.go", "internal/admin/policyedit/editor.go",
		"rebuilder/explain.go", "internal/client/installcheck/scratch.go",
		// Files that grow, and devices.
		"cmd/reprosign/wait_result.go", "internal/keys/signingkey/state.go", "internal/base/userfile/write.go", "monitor/state.go", "rebuilder/spool.go",
		// The soft HSM saves its state at each signature, and need not survive a power cut.
		"signer/nethsm/nethsmtest/contents.go",
	}},
	{regexp.MustCompile(`http\.(Client|Transport)\{`), "httpclient.New", []string{
		"internal/base/httpclient",
		"cmd/reprosign-demo/debian.go",      // sets a deadline for each read
		"internal/source/image/registry.go", // wraps the transport of its caller
	}},
	{regexp.MustCompile(`\.IsLoopback\(\)`), "httpclient.IsLoopback", []string{
		"internal/base/httpclient",
		"internal/admin/setup/init_answers.go", // an address to listen on, not a URL
	}},
	{regexp.MustCompile(`exec\.Command`), "process.Tool", []string{
		"internal/base/process",
		"internal/admin/postgres", "rebuilder/sandbox", // run programs as another user
	}},
	// What Go's own compressors write changes with the version of Go, but go.mod fixes the version of a library.
	{regexp.MustCompile(`(?s)"(compress/\w+|archive/zip)".*\b(gzip|zlib|flate|zip)\.NewWriter`), "github.com/klauspost/compress", []string{
		"coordinator/dashboard", "internal/admin/setup/secret.go", // nobody signs or compares these bytes
		"deploy/package/image", // the programs in the image depend on the version of Go anyway
	}},
	// An advised command that loses --config fails, or addresses another installation.
	{regexp.MustCompile(`(\[\]string\{|words\.Shell\()\s*"reprosign",`), "words.Invocation", []string{
		"deploy/package/image", // the command that the container runs
	}},
	{regexp.MustCompile(`<<min\(`), "retry.Backoff", nil},
	{regexp.MustCompile(` \*= 2\b`), "retry.Backoff", []string{"internal/base/retry"}},
	{regexp.MustCompile(`"'", .'\\`), "words.Shell", []string{"internal/base/words"}},
}

func TestHelpersOfBaseAreNotWrittenAgain(t *testing.T) {
	t.Parallel()
	tree := os.DirFS(testkit.Path())
	testkit.Check(t, fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && (servesTests(name) || slices.Contains([]string{".git", "demo", "internal/base/durable"}, name)) {
			return fs.SkipDir
		}
		if path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		for _, rule := range forms {
			excepted := slices.ContainsFunc(rule.except, func(parent string) bool { return under(name, parent) })
			if call := rule.call.Find(text); call != nil && !excepted {
				t.Errorf("%s has %.40q: use %s", name, call, rule.instead)
			}
		}
		return err
	}))
}
