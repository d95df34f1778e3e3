//go:build long

package guides_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// mixedProject is a signed tag that builds a tarball, a deb and an rpm.
const mixedProject = `git init -q widget
cd widget
git config user.name Maintainer
git config user.email maintainer@example.org
git config user.signingKey /home/me
git config gpg.format ssh
printf 'Package: widget\nVersion: 1.0.0\nArchitecture: all\nMaintainer: A <a@example.org>\nDescription: widget\n' >control
printf 'Name: widget\nVersion: 1.0.0\nRelease: 1\nSummary: widget\nLicense: MIT\nBuildArch: noarch\n%%description\n%%files\n' >widget.spec
cat >.reprosign.yaml <<'END'
name: widget
command: |
  umask 022
  git archive -o widget-1.0.0.tar.gz HEAD
  install -D -m 644 control deb/DEBIAN/control
  dpkg-deb --root-owner-group --build deb .
  rpmbuild -bb --nodeps widget.spec --define "_topdir $PWD/rpm" --define "_tmppath $PWD/rpm/tmp" \
    --define '_buildhost reproducible' --define 'use_source_date_epoch_as_buildtime 1'
outputs: ['*.tar.gz', '*.deb', rpm/RPMS/*/*.rpm]
END
git add .
git commit -qm Begin
git tag --sign v1.0.0 -m 1.0.0`

func TestLongTheFirstSuiteReleasesTarballDebAndRPMFromAnotherHost(t *testing.T) {
	t.Parallel()
	g := harness.NewHosts(t, "server", "ci")
	server, ci := g.Machines["server"], g.Machines["ci"]
	harness.Expect(t, server.Run(t, `ssh-keygen -q -t ed25519 -N '' -f me
reprosign init --name log.example.org --user-id Example --hsm software --address server.example.org --repository apt --tag-key widget=me.pub
reprosign ci-secret >secret.txt
reprosign trust export --dir trust`), "reprosign ci-secret >secret.txt", "reprosign build --init", "tls://server.example.org:4222")

	ci.Run(t, mixedProject)
	harness.Expect(t, ci.Run(t, `reprosign build widget@v1.0.0 --no-environment --out built
base64 -d secret.txt | tar -xz -C /srv
export REPROSIGN_CONFIG=/srv/config.toml
reprosign submit widget@v1.0.0 --suite stable --no-environment --claim built --wait --out dist
reprosign attach --dir dist
reprosign verify --dir dist
reprosign publish repo dist/*.deb --keep all
rpmkeys --dbpath /home/keys --import trust/stable.asc
rpmkeys --dbpath /home/keys --define '_pkgverify_level all' -Kv dist/*.rpm`), "3 files of widget", "1 of 1 package", "RSA/SHA512 Signature")
}
