//go:build long

package guides_test

import (
	"encoding/base64"
	"regexp"
	"testing"

	"github.com/reprosign/reprosign/internal/format/efi/efitest"
	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestLongEveryReleaseOfASuiteCanHaveTheSameFileNames(t *testing.T) {
	t.Parallel()
	m := harness.NewGuide(t, "one").Machines["one"]
	m.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --dir ./reprosign")
	m.Env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml"}
	m.Start(t, "reprosign run ./reprosign")
	m.Ready(t)
	m.Run(t, `reprosign suite add releases --git --key `+firstAdmin+`
reprosign secure-boot enable --suite releases --key `+firstAdmin+`
reprosign policy edit --suite releases --rpm-headers on --key `+firstAdmin+`
reprosign trust export --dir trust
git config --global user.name Maintainer
git config --global user.email maintainer@example.org
for name in one two; do
	git init -q $name
	cd $name
	echo $name >LICENSE
	printf 'command: echo $REPROSIGN_NAME >checksums-1.0.txt; sha256sum LICENSE *.txt >SHA256SUMS\noutputs: [LICENSE, "*.txt", SHA256SUMS]\n' >.reprosign.yaml
	git add . && git commit -q -m First && git tag v1.0
	cd ..
done
cd one
echo `+base64.StdEncoding.EncodeToString(efitest.Program("grub"))+` | base64 -d >grubx64.efi
printf 'Name: one\nVersion: %%v\nRelease: 1\nSummary: One\nLicense: MIT\nBuildArch: noarch\n%%description\n%%files\n' >one.spec
cat >.reprosign.yaml <<'END'
command: |
  echo $REPROSIGN_VERSION >one_Linux_x86_64.txt
  cp grubx64.efi BOOTX64.EFI
  rpmbuild -bb one.spec -D "v $REPROSIGN_VERSION" -D "_topdir $PWD" -D '_tmppath /tmp' -D '_buildhost a' -D 'use_source_date_epoch_as_buildtime 1'
  cp RPMS/*/*.rpm one_linux_all.rpm
outputs: [LICENSE, one_*, grubx64.efi, BOOTX64.EFI]
checksums: SHA256SUMS
END
git add . && git commit -q -m Second && git tag v1.0.1
git commit -q --allow-empty -m Third && git tag v64`)
	expect := func(script string, texts ...string) {
		t.Helper()
		printed := m.Run(t, "exec 2>&1\n"+script)
		harness.Expect(t, printed, texts...)
		if line := regexp.MustCompile(`.*(one|two)@[\d.]+@.*|.*only under the name.*`).FindString(printed); line != "" {
			t.Errorf("%s\nprints %s", script, line)
		}
	}
	const submit = "reprosign submit --suite releases --no-environment --wait --timeout 5m "
	const trust = " --trust trust/trust.json"

	expect(submit + "one@v1.0 --rules 2 --out dist/1.0")
	expect(submit + "two@v1.0 --out dist/two")
	expect("reprosign build one@v1.0.1 --no-environment --out built", "  SHA256SUMS")
	expect(submit+"one@v1.0.1 --claim built --out dist/1.0.1", "files stored with their signatures")
	expect(submit + "one@v64 --binary-signatures --out dist/64")
	expect(submit+"one@v64 --claim dist/64/SHA256SUMS", "continuing with that release")
	expect("sqv --keyring reprosign/certificates/releases.asc dist/64/SHA256SUMS.sig dist/64/SHA256SUMS")
	expect("mkdir own\ncp built/SHA256SUMS own\nreprosign wait own --all --evidence own\nreprosign verify --dir own" + trust)

	expect("reprosign attach dist/64/grubx64.efi" + trust + "\nreprosign attach --dir dist" + trust)
	expect("reprosign fetch one=64 --binary-signatures --out dist/64")
	expect("for d in dist/*; do (cd $d; sha256sum --strict -c SHA256SUMS); done", "one_Linux_x86_64.txt: OK")
	expect("reprosign verify --dir dist"+trust, "3 files of one 1.0 ", "3 files of two 1.0 ", "6 files of one 1.0.1 ", "6 files of one 64 ",
		"64/one_linux_all.rpm is the decided file with a valid signature attached")

	expect("cp -r dist/64 mixed\ncp dist/1.0.1/SHA256SUMS* dist/1.0.1/*.json mixed\nreprosign verify mixed/SHA256SUMS"+trust, "SHA256SUMS of one 1.0.1 ")
	expect("! reprosign verify --dir mixed --version v64"+trust, `SHA256SUMS: it belongs to a release with version "1.0.1"`)
	expect("reprosign status SHA256SUMS=64\nreprosign explain dist/64/SHA256SUMS\nreprosign evidence show dist/64/*.evidence.json", "  SHA256SUMS, 1 signature")
	expect("reprosign evidence extract dist/64/*.evidence.json --dir parts\ncmp parts/SHA256SUMS.sig dist/64/SHA256SUMS.sig")
	expect(`board=http://127.0.0.1:8080
curl -fsSL "$board/search?q=SHA256SUMS"
curl -fsSL "$board/search?q=one=64" | tee page
curl -fsS "$board$(grep -m1 -o '/releases/[^"]*/SHA256SUMS.asc' page)" | cmp - dist/64/SHA256SUMS.asc`, "1.0.1", "reprosign verify BOOTX64.EFI")
	expect("reprosign withdraw dist/two/SHA256SUMS --as publisher --reason broken\n! reprosign fetch two=1.0 --out again", "withdrawn")
}
