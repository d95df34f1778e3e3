//go:build long

package guides_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

const quickStartPage = "start/quick-start.md#"

// plainGoProgram is all that the vendor has at the beginning.
const plainGoProgram = `mkdir .ssh
ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519
cp .ssh/id_ed25519.pub me.pub
git config --global user.name Maintainer
git config --global user.email maintainer@example.org
git init -q -b main widget
cd widget
git remote add origin https://github.com/example/widget
printf 'module github.com/example/widget\n\ngo 1.24\n' >go.mod
printf 'package main\n\nvar version string\n\nfunc main() { println("widget", version) }\n' >main.go
git add .
git commit -qm Begin`

// alsoBuildRPMs adds rpms to the build file of rewriteInShell, because a job fails if its
// release leaves the users of dnf on an older version.
const alsoBuildRPMs = `cat >widget/widget.spec <<'END'
Name: widget
Version: %{release_version}
Release: 1
Summary: makes widgets
License: MIT
BuildArch: noarch
%description
%install
install -D -m 755 /build/source/widget.sh %{buildroot}/usr/bin/widget
%files
/usr/bin/widget
END
sed -i '$d' widget/.reprosign.yaml
cat >>widget/.reprosign.yaml <<'END'
  rpmbuild -bb --nodeps widget.spec --define "release_version $REPROSIGN_VERSION" \
    --define "_topdir $HOME/rpm" --define "_tmppath $HOME/tmp" --define '_buildhost reproducible' \
    --define 'use_source_date_epoch_as_buildtime 1' --define 'clamp_mtime_to_source_date_epoch 1'
  cp "$HOME"/rpm/RPMS/*/*.rpm out
  sh keyring/build --rpm out
outputs: [out/*]
packages: [rpm, file]
END`

const plantInBuiltPackage = `dpkg-deb --raw-extract widget_1.2.0_all.deb /srv/unpacked
echo backdoor >/srv/unpacked/planted
dpkg-deb --root-owner-group --build /srv/unpacked widget_1.2.0_all.deb`

func TestLongACustomerOfTheQuickStartGetsEveryGoodRelease(t *testing.T) {
	t.Parallel()
	v := newVendor(t)
	v.laptop.Run(t, plainGoProgram)

	v.followQuickStart(t)
	v.release(t, "1.1.0")
	harness.Expect(t, v.withDNF.run(t, v.withDNF.upgrade+"\nwidget"), "widget 1.1.0")
	v.rewriteInShell(t)
	v.laptop.Run(t, alsoBuildRPMs)
	v.survivesTamperedBuild(t)
	v.rollBack(t)
	v.addPartner(t)
	v.rotateIndexKey(t)
}

func TestLongTheAdviceForAMistypedProjectNameCorrectsTheInstallationPage(t *testing.T) {
	t.Parallel()
	one := harness.NewGuide(t, "one").Machines["one"]
	one.Run(t, plainGoProgram)
	one.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --repository apt --tag-key wigdet=me.pub --dir ./reprosign")
	one.Start(t, "reprosign run ./reprosign")
	one.Ready(t)
	one.Env = append(one.Env, "REPROSIGN_CONFIG=/home/reprosign/config.toml")
	const prepare = `reprosign trust export --dir $trust --url https://pkg.example.org/apt
rm -rf widget/keyring widget/.reprosign.yaml
cp -r $trust/keyring widget
reprosign build widget --init`

	advice := regexp.MustCompile(`reprosign policy edit [^;]*`).FindString(one.Run(t, "trust=first\n"+prepare))
	if advice == "" {
		t.Fatal("build --init has not noticed the other name")
	}
	one.Run(t, strings.NewReplacer("FILE", "me.pub", "ADMINKEY", firstAdmin).Replace(advice)+" --remove-tag-rule wigdet --yes")
	printed := one.Run(t, "trust=second\n"+prepare)
	harness.Expect(t, printed, "apt install widget widget-keyring")
	if strings.Contains(printed, "wigdet") {
		t.Errorf("the mistyped name is still in use:\n%s", printed)
	}
}

func (v *vendor) followQuickStart(t *testing.T) {
	t.Helper()
	twoLines := harness.Block(t, quickStartPage+"5-install", "customer")
	threeLines := harness.Block(t, quickStartPage+"5-install", "dnf")
	harness.Expect(t, v.follow(t, quickStartPage+"1-set-up-the-server"), twoLines, threeLines)
	v.storeSecret(t)
	harness.Expect(t, v.follow(t, quickStartPage+"2-upload-the-installation-page"), "uploading the earlier export in trust")
	v.follow(t, quickStartPage+"3-prepare-the-project")
	v.follow(t, quickStartPage+"4-release")
	printed := v.wantWorkflowToSucceed(t, "v1.0.0")
	if n := strings.Count(printed, "note: insecure policy"); n > 3 {
		t.Errorf("submit, attach and verify describe the policy %d times, want once each", n)
	}

	harness.Expect(t, v.asCustomer(t, "curl -fsSL https://example.github.io/widget/packages/"), "install/")
	v.asCustomer(t, twoLines)
	v.wantAfterUpgrade(t, "1.0.0")
	harness.Expect(t, v.withDNF.run(t, threeLines+"widget"), "widget 1.0.0")
	checkRPMs := "rpmkeys --dbpath /srv/rpm --import trust/stable.asc\nrpmkeys --dbpath /srv/rpm -K uploads/github/*.rpm"
	harness.Expect(t, v.laptop.Run(t, checkRPMs), "digests signatures OK")

	harness.Expect(t, v.server.Run(t, "! reprosign doctor"), "no backup of this installation")
	v.laptop.Run(t, "ssh-keygen -q -t ed25519 -N '' -f .ssh/backup\ncp .ssh/backup.pub .")
	v.follow(t, quickStartPage+"6-back-up-the-server")
	wantAbsent(t, v.server.Run(t, "reprosign doctor || true"), "no backup of this installation")
}

// rewriteInShell makes the later releases quick, because each build of the Go program takes minutes.
func (v *vendor) rewriteInShell(t *testing.T) {
	t.Helper()
	v.laptop.Run(t, "git -C widget rm -qr go.mod main.go tools")
	v.follow(t, "reference/build-file.md#a-deb-of-your-own")
}

func (v *vendor) survivesTamperedBuild(t *testing.T) {
	t.Helper()
	v.tag(t, "v1.2.0")
	printed, err := v.ci.runWorkflow(t, "v1.2.0", plantInBuiltPackage)
	if err == nil {
		t.Fatalf("the tampered build was released:\n%s", printed)
	}
	harness.Expect(t, printed, "planted", "treat the publisher's machine as compromised")
	if strings.Contains(printed, "archives failed") {
		t.Errorf("the rebuilder has looked for the tampered file in Debian's archives:\n%s", printed)
	}
	// An attacker in CI can hide that output.
	harness.Expect(t, v.server.Run(t, "! reprosign doctor"), "widget 1.2.0", "is compromised")
	v.wantAfterUpgrade(t, "1.1.0")

	v.wantWorkflowToSucceed(t, "v1.2.0")
	v.wantAfterUpgrade(t, "1.2.0")
	harness.Expect(t, v.withDNF.run(t, v.withDNF.upgrade+"\nwidget"), "widget 1.2.0")
}

var downgradeCommand = regexp.MustCompile("apt(-get)? install [^`\n]*")

func (v *vendor) rollBack(t *testing.T) {
	t.Helper()
	printed := v.follow(t, quickStartPage+"if-a-release-is-bad")
	v.wantAfterUpgrade(t, "1.2.0")
	v.asCustomer(t, downgradeCommand.FindString(printed))
	v.wantAfterUpgrade(t, "1.1.0")
}

// addPartner takes the page's way for only one partner.
func (v *vendor) addPartner(t *testing.T) {
	t.Helper()
	addGamma(t, v.server.Guide, "--admin-threshold 2")
	v.gamma.Run(t, harness.Block(t, partnersPage+"3-add-the-partners", "gamma"))
	v.server.Run(t, "reprosign policy edit policy-2.json")
	harness.Expect(t, v.follow(t, partnersPage+"4-rebuild-the-earlier-versions"), "widget 1.1.0 amd64 (stable): signed")
	v.follow(t, partnersPage+"5-replace-ci-s-secret")
	v.storeSecret(t)

	// This vendor tries to upload the page before the next release, and takes the advice.
	const uploadPage = partnersPage + "7-upload-the-new-installation-page"
	refusal := v.server.Run(t, "if (\n"+harness.Block(t, uploadPage, "one")+"\n); then exit 1; fi")
	advice := regexp.MustCompile("`(reprosign publish [^`]*)`").FindStringSubmatch(refusal)
	if advice == nil {
		t.Fatal("nothing says that the repository lacks the partner's votes")
	}
	v.server.Run(t, advice[1])
	wantAbsent(t, v.follow(t, uploadPage), "warning")
	v.enableInstallCheck(t)
	v.asCustomer(t, "apt-get update --error-on=any\napt-get --yes --reinstall install widget")

	wantAbsent(t, v.release(t, "1.3.0"), "insecure")
}

func (v *vendor) rotateIndexKey(t *testing.T) {
	t.Helper()
	v.follow(t, "operate/signing-key.md#1-create-the-new-key")
	v.changeKeys(t, "--add-certificate rotation/new.asc --beside rotation/old.asc")
	harness.Expect(t, v.release(t, "1.4.0"), "keyring/ is from policy")

	v.laptop.Run(t, "cp -r trust/keyring widget")
	if printed := v.release(t, "1.4.1"); strings.Contains(printed, "keyring/ is from policy") {
		t.Errorf("the warning stays after its advice was followed:\n%s", printed)
	}

	v.changeKeys(t, "--remove-certificate rotation/old.asc")
	v.laptop.Run(t, "cp -r trust/keyring widget")
	v.release(t, "1.5.0")

	const checkWithOldKey = `git -C widget show gh-pages:packages/dists/stable/InRelease >InRelease
gpg --no-options --homedir /srv --dearmor <rotation/old.asc >old.pgp
! gpgv --keyring "$PWD/old.pgp" InRelease`
	if printed := v.laptop.Run(t, checkWithOldKey); strings.Contains(printed, "Good signature") {
		t.Errorf("the old key still signs the index:\n%s", printed)
	}
}

// changeKeys has both admins sign a change of the policy, and uploads the exported keys.
func (v *vendor) changeKeys(t *testing.T, flags string) {
	t.Helper()
	v.server.Run(t, "rm -f next.json\nreprosign policy edit "+flags+" --out next.json --yes --key "+firstAdmin)
	v.gamma.Run(t, "reprosign countersign next.json --key gamma/private/admin/gamma.pem")
	v.server.Run(t, "reprosign policy edit next.json\nreprosign trust export --dir trust")
	v.follow(t, quickStartPage+"2-upload-the-installation-page")
}
