//go:build long

package guides_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// nfpmProject has a stand-in for go, since compiling takes a minute for each target. Its programs are
// so large that the description of a pacman package is far from the beginning.
const nfpmProject = `git init -q hello
cd hello
git config user.name Maintainer
git config user.email maintainer@example.org
git config user.signingKey /home/maintainer
git config gpg.format ssh
mkdir bin
cp "$(command -v nfpm)" bin
cat >bin/go <<'END'
#!/bin/sh
[ "$1" = build ] || exit 0
for a; do [ "$last" != -o ] || file=$a; last=$a; done
[ "$2" != -C ] || exec cp bin/nfpm "$file"
head -c 5M /dev/zero | install -D /dev/stdin "$file"
END
chmod +x bin/go
echo 'module hello' >go.mod
echo 'package main' >main.go
cat >.goreleaser.yaml <<'END'
builds: [{targets: [linux_amd64, linux_arm_7]}]
nfpms:
  - formats: [deb, rpm, apk, archlinux]
    maintainer: Maintainer <maintainer@example.org>
    description: |
      Greets.
      It's "friendly".
    overrides:
      deb: {contents: [{src: go.mod, dst: /etc/hello, type: config, file_info: {mode: 0600}}]}
  - package_name: hello-server
    file_name_template: '{{ .ConventionalFileName }}'
    formats: [deb, rpm, apk, archlinux]
    release: 1
    bindir: /usr/sbin
    contents: [{src: go.mod, dst: '/etc/for-{{ .Format }}'}]
    dependencies: [hello]
END
git add .
git commit -qm Begin
reprosign build --init
sed -i 's|^locks:.*|go: false|; s|^command:.*|&\n  PATH=$PWD/bin:$PATH|' .reprosign.yaml
git add .
git commit -qm 'Add the build file'`

func TestLongAptRPMAndPacmanAcceptThePackagesThatNfpmMakesOfOneTag(t *testing.T) {
	t.Parallel()
	one := installationWithHostPrograms(t)
	find := exec.Command("go", "tool", "-modfile=tools/dist.mod", "-n", "nfpm")
	find.Dir = testkit.Path(".")
	path, err := find.Output()
	testkit.Check(t, err)
	nfpm, err := os.ReadFile(strings.TrimSpace(string(path)))
	testkit.Check(t, err)
	testkit.Check(t, os.WriteFile(filepath.Join(one.Guide.Dir, "bin", "nfpm"), nfpm, 0o755))

	one.Run(t, `for key in maintainer other; do ssh-keygen -q -t ed25519 -N '' -f $key; done
admin='--key reprosign/private/admin/example.pem'
reprosign suite add tags --git --tag-key hello=maintainer.pub --tag-key hello-world=other.pub $admin
reprosign policy edit --suite tags --rpm-headers on $admin
reprosign index add apt --repository apt --suite tags --rule all $admin
reprosign index add core --repository pacman --architecture x86_64 --suite tags --rule all $admin
reprosign trust export --dir trust`)
	one.Run(t, nfpmProject)

	for _, v := range []struct{ tag, deb, pacman string }{{"1.2.0-rc1", "1.2.0~rc1", "1.2.0rc1"}, {"1.2.0", "1.2.0", "1.2.0"}} {
		harness.Expect(t, one.Run(t, "v="+v.tag+`
git -C hello commit -q --allow-empty -m $v
git -C hello tag --sign v$v -m $v
reprosign build hello --out own-$v
reprosign submit hello@v$v --suite tags --claim own-$v --wait --out $v
reprosign attach --dir $v --trust trust/trust.json
reprosign verify --dir $v --trust trust/trust.json
rpmkeys --dbpath /home/keys --import reprosign/certificates/tags.asc
rpmkeys --dbpath /home/keys -K $v/*.rpm
echo "files:" $(rpm --dbpath /home/keys -qlp $v/hello-server*.x86_64.rpm)

reprosign publish ./apt $v/*.deb --suite tags --index apt
echo "deb [signed-by=$PWD/reprosign/certificates/tags.apt.asc] copy:$PWD/apt tags main" >sources.list
mkdir -p lists/partial
apt="apt-get -o Dir::Etc=$PWD -o Dir::State::lists=$PWD/lists -o Dir::Cache=$PWD -o APT::Sandbox::User=root -o APT::Architectures=amd64,armhf"
$apt update --error-on=any
$apt download hello:amd64 hello-server:armhf
dpkg-deb --contents hello_*amd64.deb | tr -s ' ' | cut -d' ' -f1,6
rm -v *.deb

reprosign publish ./pacman $v/*64.pkg.tar.zst --suite tags --index core
mkdir -p root/db -m 700 gnupg
echo disable-dirmngr >gnupg/gpg.conf
touch gnupg/pubring.gpg
gpg --homedir gnupg --no-autostart --import reprosign/certificates/tags.asc reprosign/certificates/tags.core.asc
printf '[options]\nSigLevel = Required TrustAll\n[core]\nServer = file:///home/pacman\n' >pacman.conf
pacman="pacman --config pacman.conf --root root --dbpath root/db --cachedir root --logfile root/log --gpgdir gnupg --noconfirm"
$pacman -Syyu hello-server
$pacman -Q`),
			"hello_"+v.tag+"_linux_armv7.apk", "hello_"+v.tag+"_linux_armv7.rpm: digests signatures OK",
			"hello-server-"+v.deb+"-1.x86_64.rpm: digests signatures OK",
			"files: /etc/for-rpm /usr/sbin/hello",
			"4 of 4 packages covered", "-rwxr-xr-x ./usr/bin/hello", "-rw------- ./etc/hello",
			"2 of 2 packages covered", "hello "+v.pacman+"-1\nhello-server "+v.pacman+"-1")
	}

	t.Run("also with an underscore and with variants", func(t *testing.T) {
		harness.Expect(t, one.Run(t, `cd hello
cat >.goreleaser.yaml <<'END'
builds: [{targets: [linux_amd64, linux_arm_6, linux_arm_7]}]
nfpms:
  - {package_name: hello-ping_exporter, formats: [deb], maintainer: a}
  - {package_name: hello-usual, formats: [deb], maintainer: a, bindir: '/v{{.Arm}}', file_name_template: '{{.ConventionalFileName}}'}
  - {package_name: hello-Big, formats: [deb], maintainer: a}
END
git rm -q .reprosign.yaml
git commit -qam 'Add packages'
reprosign build --init 2>&1 | sed 's/^/init: /'
sed -i 's|^locks:.*|go: false|; s|^command:.*|&\n  PATH=$PWD/bin:$PATH|' .reprosign.yaml
git add .
git commit -qm 1.3.0
git tag --sign v1.3.0 -m 1.3.0
cd ..
reprosign build hello --once --out own-1.3.0 2>&1 | sed 's/^/build: /'
reprosign submit hello@v1.3.0 --suite tags --claim own-1.3.0 --wait --out 1.3.0 2>&1 | sed 's/^/submit: /'
! reprosign publish ./apt 1.3.0/*.deb --suite tags --index apt
rm 1.3.0/hello-Big*
reprosign publish ./apt 1.3.0/*.deb --suite tags --index apt
apt="apt-get -o Dir::Etc=$PWD -o Dir::State::lists=$PWD/lists -o Dir::Cache=$PWD -o APT::Sandbox::User=root -o APT::Architectures=amd64,armhf"
$apt update --error-on=any
$apt download hello-ping_exporter:armhf hello-usual:armhf
cmp hello-ping*.deb 1.3.0/hello-ping*armv6.deb
dpkg-deb --contents hello-usual*.deb`),
			"init: warning: an index for apt", "submit: warning: an index for apt",
			"has the character 'B'; correct that", "8 of 8 packages covered", "./v6/hello")
	})

	t.Run("but not one under the name of another source", func(t *testing.T) {
		harness.Expect(t, one.Run(t, `cat >hello/.reprosign.yaml <<'END'
go: false
command: |
  echo '{name: hello-world, version: 2.0.0}' >nfpm.yaml
  bin/nfpm package -t hello-world_linux_amd64.deb
outputs: [hello-world*]
END
git -C hello commit -qam 2.0.0
git -C hello tag --sign v2.0.0 -m 2.0.0
! reprosign submit hello@v2.0.0 --suite tags --wait`), `reserved by tag rule "hello-world"`)
	})
}
