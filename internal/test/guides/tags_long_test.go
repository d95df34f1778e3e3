//go:build long

package guides_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestLongUnusualTagsAndFileNamesAreReleased(t *testing.T) {
	t.Parallel()
	m := harness.NewGuide(t, "one").Machines["one"]
	m.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --dir ./reprosign")
	m.Env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml"}
	m.Start(t, "reprosign run ./reprosign")
	m.Ready(t)
	m.Run(t, `reprosign suite add releases --git --key `+firstAdmin+`
reprosign trust export --dir trust
git config --global user.name Maintainer
git config --global user.email maintainer@example.org
git init -q hello
cat >hello/.reprosign.yaml <<'END'
name: hello
outputs: [dist/*]
checksums: SHA256SUMS
command: |
  mkdir -p dist root/DEBIAN
  git describe >dist/described
  printf 'Package: hello\nVersion: %s\nArchitecture: all\nMaintainer: M\nDescription: D\n' $(echo $REPROSIGN_VERSION | tr - '~') >root/DEBIAN/control
  dpkg-deb --root-owner-group --build root dist
END`)
	const functions = `exec 2>&1
tag() { git -C hello add .; git -C hello commit -q --allow-empty -m $1; git -C hello tag -m $1 $1; }
submit() { reprosign submit --suite releases --no-environment --wait --timeout 5m "$@"; }
verify() { reprosign verify --trust trust/trust.json "$@"; }
through_github() { mkdir $2; for name in $(ls $1); do cp $1/$name $2/$(echo $name | tr '~' .); done; }
`
	expect := func(script, text string) {
		t.Helper()
		harness.Expect(t, m.Run(t, functions+script), text)
	}

	const warning = "GitHub renames hello_1.0~rc1_all.deb to hello_1.0.rc1_all.deb"
	expect("tag v1.0-rc1; reprosign build hello --no-environment", warning)
	expect("submit hello --out rc1", warning)
	expect("through_github rc1 renamed; verify --dir renamed", "3 files of hello 1.0-rc1 ")
	expect(`echo '  find dist -name "*~*" | while read -r file; do mv "$file" "$(echo "$file" | tr "~" -)"; done' >>hello/.reprosign.yaml
tag v1.0-rc2
submit hello --out rc2
through_github rc2 kept
cd kept
sha256sum --check SHA256SUMS`, "hello_1.0-rc2_all.deb: OK")

	expect(`tag 1.0-RELEASE
git clone -q --depth=1 file:///home/hello job
git -C job update-ref refs/tags/1.0-RELEASE HEAD
reprosign build job --no-environment --version 1.0 --out built
submit job --version 1.0 --claim built --out final
echo described as $(cat final/described)`, "described as 1.0-RELEASE\n")
	expect("verify --dir final --version 1.0-RELEASE", "3 files of hello 1.0 ")
}
