//go:build long

package guides_test

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongReprosignReleasesItselfWithTheBytesOfMakeDist(t *testing.T) {
	t.Parallel()
	one := startOperators(t)
	one.Run(t, "cd "+words.ShellQuote(harness.SourceWithoutGit(t))+`
git init -q
git add --force .
git commit -q -m Release
git tag --sign v0.9.0 -m 'reprosign 0.9.0'
git clone -q . ~/source`)
	_, printed := one.Guide.Follow(t, "develop/releasing.md#build-and-sign", func(*harness.Machine, string) {})
	harness.Expect(t, printed, "31 files of reprosign 0.9.0", "reprosign_0.9.0_arm64.deb: OK")

	source := filepath.Join(one.Guide.Dir, "home", "source")
	toolchain := testkit.Must(project.Read(t.Context(), os.DirFS(source), project.NewestRules)).Go.Toolchain()
	harness.Succeed(t, source, []string{"GOTOOLCHAIN=" + toolchain}, "make", "dist")

	// The signed list leaves out rpm packages, because a signature in them would change them.
	signed := one.Run(t, "cd dist\nsha256sum *.rpm | sort -k 2 - SHA256SUMS")
	own := one.Run(t, "cat source/dist/SHA256SUMS")
	// The one program with cgo also depends on the C compiler, and rebuilders have Debian 12's compiler.
	const compiler = "tar -xzOf dist/reprosign-pkcs11_*_amd64.tar.gz --wildcards '*/compiler'"
	if one.Run(t, compiler) != one.Run(t, "cd source\n"+compiler) {
		t.Log("this machine has another C compiler, so only the names of reprosign-pkcs11 are compared")
		digest := regexp.MustCompile(`\w+(  reprosign-pkcs11)`)
		signed = digest.ReplaceAllString(signed, "$1")
		own = digest.ReplaceAllString(own, "$1")
	}
	if diff := cmp.Diff(own, signed); diff != "" {
		t.Errorf("SHA256SUMS (-make dist +signed):\n%s", diff)
	}
}
