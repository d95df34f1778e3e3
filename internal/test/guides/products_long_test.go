//go:build long

package guides_test

import (
	"html"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const secondProductSection = "guides/ci.md#a-second-product"

// twoCheckouts is all that the vendor has at the beginning.
const twoCheckouts = `mkdir .ssh
ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519
cp .ssh/id_ed25519.pub me.pub
git config --global user.name Maintainer
git config --global user.email maintainer@example.org
for product in widget gadget; do
	git init -q -b main $product
	git -C $product remote add origin https://github.com/example/$product
	echo $product >$product/README
	git -C $product add .
	git -C $product commit -qm Begin
done`

// packScript replaces the build file of $product. It packs a shell script, which takes only a second, and
// has the keyring's steps that build --init writes for every product.
const packScript = `echo "name: $product" >$product/.reprosign.yaml
cat >>$product/.reprosign.yaml <<'END'
packages: [rpm, file]
command: |
  name=$REPROSIGN_NAME version=$REPROSIGN_VERSION
  mkdir -p out root/DEBIAN root/usr/bin
  printf '#!/bin/sh\necho %s %s\n' $name $version >root/usr/bin/$name
  printf '%s\n' "Package: $name" "Version: $version" 'Architecture: all' \
    'Maintainer: Example <packages@example.org>' 'Description: prints its version' >root/DEBIAN/control
  chmod -R 755 root
  find root -exec touch -d "@$SOURCE_DATE_EPOCH" {} +
  dpkg-deb --root-owner-group -Zgzip --build root out
  printf '%s\n' "Name: $name" "Version: $version" 'Release: 1' 'Summary: Prints its version' 'License: Apache-2.0' \
    'BuildArch: noarch' 'AutoReqProv: no' %description %install "cp -a $PWD/root/usr %{buildroot}" %files /usr/bin/$name >spec
  rpmbuild -bb spec --define "_topdir $PWD/rpm" --define "_tmppath $PWD/rpm/tmp" --define '_buildhost reproducible' \
    --define 'use_source_date_epoch_as_buildtime 1' --define 'clamp_mtime_to_source_date_epoch 1'
  mv rpm/RPMS/noarch/*.rpm out
  sh keyring/build out
  sh keyring/build --rpm out
outputs: [out/*]
END`

// oldKeys are the certificates of the quick start: for the packages, and for each index.
const oldKeys = "stable stable.apt stable.rpm"

const addNewKeys = `for key in ` + oldKeys + `; do
	reprosign signer add-key $key-2 --key-type rsa4096 --user-id "Example ($key-2) <packages@example.org>"
	reprosign policy edit --add-certificate reprosign/certificates/$key-2.asc --beside reprosign/certificates/$key.asc --yes --key ` + firstAdmin + `
done
reprosign trust export --dir trust`

const removeOldKeys = `for key in ` + oldKeys + `; do
	reprosign policy edit --remove-certificate reprosign/certificates/$key.asc --yes --key ` + firstAdmin + `
done`

func TestLongACustomerOfOnlyTheSecondProductGetsEveryVersionAndNewKeys(t *testing.T) {
	t.Parallel()
	v := newVendor(t)
	v.laptop.Run(t, twoCheckouts)
	v.follow(t, quickStartPage+"1-set-up-the-server")
	v.storeSecret(t)
	v.follow(t, quickStartPage+"2-upload-the-installation-page")
	v.follow(t, quickStartPage+"3-prepare-the-project")
	v.laptop.Run(t, "product=widget\n"+packScript)
	v.releaseProduct(t, "widget", "1.0.0")

	v.addSecondProduct(t)
	v.installOnlyGadget(t)
	v.lookUpKeyringVersion(t)

	// This time, gadget is the first to reach the version. Its old keyring/ is no reason for a warning.
	harness.Expect(t, v.server.Run(t, addNewKeys), "into the projects widget and gadget", "needs a tag of widget")
	wantAbsent(t, v.releaseProduct(t, "gadget", "1.1.0"), "keyring/ is from policy")
	v.laptop.Run(t, "cp -r trust/keyring widget")
	wantAbsent(t, v.releaseProduct(t, "widget", "1.1.0"), "for every product")
	v.wantGadgetAfterUpgrade(t, "1.1.0")

	v.server.Run(t, removeOldKeys)
	v.releaseProduct(t, "gadget", "1.2.0")
	v.wantGadgetAfterUpgrade(t, "1.2.0")
}

// addSecondProduct follows the guide. Between its blocks, it does what the text asks for.
func (v *vendor) addSecondProduct(t *testing.T) {
	t.Helper()
	_, printed := v.server.Guide.Follow(t, secondProductSection, func(_ *harness.Machine, block string) {
		if strings.Contains(block, "--remote") {
			v.storeSecret(t)
			v.laptop.Run(t, "product=gadget\n"+packScript)
			v.releaseProduct(t, "gadget", "1.0.0")
		}
	})
	t.Logf("%s:\n%s", secondProductSection, printed)
	harness.Expect(t, printed, "into the projects widget and gadget")
	wantAbsent(t, printed, "has already published")
}

// releaseProduct takes step 4 of the quick start for a product, runs that project's copy of the
// workflow, and returns its output.
func (v *vendor) releaseProduct(t *testing.T, product, version string) string {
	t.Helper()
	step := harness.Block(t, quickStartPage+"4-release", "laptop")
	v.laptop.Run(t, "echo "+version+" >>"+product+"/README\n"+strings.NewReplacer("widget", product, "1.0.0", version).Replace(step))

	v.ci.project = product
	tag := "v" + version
	workflow := testkit.Must(filepath.Rel(testkit.Path("deploy/ci"), filepath.Join(v.ci.home, product, ".github/workflows/reprosign.yml")))
	printed, err := v.ci.Command(v.ci.github(t, workflow, "refs/tags/"+tag, v.ci.commitOf(t, tag), nil)).CombinedOutput()
	t.Logf("the workflow for %s %s:\n%s", product, version, printed)
	if err != nil {
		t.Fatalf("the workflow has failed: %v\n%s", err, v.server.Guide.LogTails())
	}
	return string(printed)
}

// installOnlyGadget adds the repository as in the quick start, and runs the uploaded page's lines for gadget.
func (v *vendor) installOnlyGadget(t *testing.T) {
	t.Helper()
	page := html.UnescapeString(v.asCustomer(t, "curl -fsSL https://example.github.io/widget/packages/install/index.html"))
	linesFor := func(machine, client string) string {
		t.Helper()
		lines := strings.Split(strings.TrimSpace(harness.Block(t, quickStartPage+"5-install", machine)), "\n")
		forGadget := regexp.MustCompile(`[^>]*` + client + ` install gadget[^<]*`).FindString(page)
		if forGadget == "" {
			t.Fatalf("the page has no line for gadget and %s:\n%s", client, page)
		}
		lines[len(lines)-1] = forGadget
		return strings.Join(lines, "\n")
	}
	v.asCustomer(t, linesFor("customer", "apt")+"\ntest ! -e /usr/bin/widget")
	v.withDNF.run(t, linesFor("dnf", "dnf")+"\ntest ! -e /usr/bin/widget")
	v.wantGadgetAfterUpgrade(t, "1.0.0")
}

// lookUpKeyringVersion follows the advice for a vendor whose previous export let every product build the keyring package.
func (v *vendor) lookUpKeyringVersion(t *testing.T) {
	t.Helper()
	printed := v.server.Run(t, "sed -i /^owner=/d trust/keyring/build\nreprosign trust export --dir trust")
	advice := regexp.MustCompile("`(apt-cache [^`]*)` or `(dnf [^`]*)`").FindStringSubmatch(printed)
	if advice == nil {
		t.Fatalf("nothing says that the keyring package may have a higher version:\n%s", printed)
	}
	harness.Expect(t, v.asCustomer(t, advice[1]), "Candidate: 1.0.0")
	harness.Expect(t, v.withDNF.run(t, advice[2]), "1.0.0-1")
}

func (v *vendor) wantGadgetAfterUpgrade(t *testing.T, version string) {
	t.Helper()
	want := "\ngadget " + version + "\n"
	harness.Expect(t, v.asCustomer(t, "apt-get update --error-on=any\napt-get --yes upgrade </dev/null\ngadget"), want)
	harness.Expect(t, v.withDNF.run(t, v.withDNF.upgrade+"\ngadget"), want)
}
