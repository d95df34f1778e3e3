//go:build long

package guides_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// releaseDeb defines a shell function that tags and releases version $2 of the project $1.
const releaseDeb = `release() {
	git init -q -b main $1
	cat >$1/.reprosign.yaml <<END
name: $1
command: |
  mkdir -p -m 755 root/DEBIAN out
  printf 'Package: $1\nVersion: $2\nArchitecture: all\nMaintainer: A <a@example.org>\nDescription: greets\n' >root/DEBIAN/control
  dpkg-deb --root-owner-group --build root out
outputs: [out/*]
END
	git -C $1 add .
	git -C $1 commit -qm $2
	git -C $1 tag --sign -m $2 v$2
	reprosign build $1 --once --no-environment --out built-$1-$2
	reprosign submit $1@v$2 --suite stable --no-environment --claim built-$1-$2 --wait --out dist-$1-$2
}
`

func TestLongSubmitListedRebuildsOnlyTheListedVersionsOfOneProject(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "one", "gamma")
	one := g.Machines["one"]
	one.Env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml"}
	one.Run(t, newMaintainer+"\nunset REPROSIGN_CONFIG\n"+
		"reprosign init --name log.example.org --user-id Example --hsm software --address 192.0.2.1 --repository apt --tag-key maintainer.pub --dir ./reprosign")
	one.Start(t, "reprosign run ./reprosign")
	one.Ready(t)
	const listed = " --suite stable --listed --wait --timeout 2m"
	one.Run(t, releaseDeb+"release hello 1.0\nrelease other 1.0")
	// Version 1.1 names another copy of the repository.
	one.Run(t, releaseDeb+"git -C hello remote add origin https://example.org/fork\nrelease hello 1.1\ngit -C hello remote remove origin\nrelease hello 1.2")
	harness.Expect(t, one.Run(t, "! reprosign submit hello"+listed), "there is nothing to rebuild")
	one.Run(t, "reprosign publish ./apt dist-hello-1.[12]/*.deb dist-other-1.0/*.deb --keep all")
	addGamma(t, g, "")

	harness.Expect(t, one.Run(t, "! reprosign submit hello@v1.1"+listed), "Leave out @v1.1")
	harness.Expect(t, one.Run(t, "! reprosign submit hello_1.1.dsc"+listed), "with --again")

	// A moved tag stops only its own version.
	one.Run(t, "git -C hello update-ref refs/kept v1.1\ngit -C hello tag --sign --force -m moved v1.1 v1.2^{commit}")
	printed := one.Run(t, "! reprosign submit hello"+listed)
	harness.Expect(t, printed, "the tag was moved", "hello 1.2 amd64 (stable): signed")
	wantAbsent(t, printed, "hello 1.0", "other 1.0")

	one.Run(t, "git -C hello update-ref refs/tags/v1.1 refs/kept\nmv hello renamed")
	harness.Expect(t, one.Run(t, "! reprosign submit renamed"+listed), "--source hello or other")
	printed = one.Run(t, "reprosign submit renamed --source hello"+listed)
	harness.Expect(t, printed, "hello 1.1 amd64 (stable): signed", "hello 1.2 amd64: all operators have built it already")
	printed = one.Run(t, "reprosign publish ./apt")
	harness.Expect(t, printed, "other_1.0_all.deb")
	wantAbsent(t, printed, "hello_1")

	// Evidence that does not verify must not choose the tag that is requested.
	one.Run(t, "reprosign policy edit --stolen rebuilder:example --since 0 --key "+firstAdmin)
	harness.Expect(t, one.Run(t, "! reprosign submit other"+listed), "verifying the earlier release of other 1.0", "with --again")
	harness.Expect(t, one.Run(t, "reprosign submit other@v1.0 --suite stable --no-environment --again --wait"), "other 1.0 amd64 (stable): signed")
}
