//go:build long

package guides_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// packer is the vendor of the rpm guide, whose builds copy packages that another tool has packed.
type packer struct {
	*harness.Machine

	t *testing.T
}

func newPacker(t *testing.T) *packer {
	t.Helper()
	v := &packer{installationWithHostPrograms(t), t}
	v.Run(t, helloInC+"\nprintf 'name: hello\\ncommand: mkdir out && cp packed/* out\\noutputs: [out/*]\\n' >.reprosign.yaml")
	for _, section := range []string{"add-a-suite", "add-the-index"} {
		v.Run(t, harness.Block(t, rpmGuide+section, "one"))
	}
	return v
}

// tag signs a tag whose build makes the given files, by their names.
func (v *packer) tag(version string, files map[string][]byte) {
	v.t.Helper()
	v.Run(v.t, "rm -rf hello/packed && mkdir hello/packed")
	for name, content := range files {
		testkit.Check(v.t, os.WriteFile(filepath.Join(v.Guide.Dir, "home/hello/packed", name), content, 0o644))
	}
	v.Run(v.t, fmt.Sprintf("git -C hello add . && git -C hello commit -qm Next && git -C hello tag --sign v%s --message Next", version))
}

// expect runs a script that must succeed, and requires some texts in its output.
func (v *packer) expect(script string, texts ...string) string {
	v.t.Helper()
	printed := v.Run(v.t, "exec 2>&1\n"+script)
	v.t.Logf("$ %s\n%.3000s", script, printed)
	harness.Expect(v.t, printed, texts...)
	return printed
}

// packHello returns rpms of hello for x86_64 in some versions, by their usual names.
func packHello(tags map[uint32]any, versions ...string) map[string][]byte {
	files := map[string][]byte{}
	for _, version := range versions {
		p := rpmtest.Package{Name: "hello", Version: version, Architecture: "x86_64", Files: map[string]string{"/usr/share/hello": version}, Tags: tags}
		files[p.FileName()] = rpmtest.Pack(p)
	}
	return files
}

func TestLongAnRPMThatNamesNoSourceRPMIsReleasedAndInstalled(t *testing.T) {
	t.Parallel()
	const tagSourceRPM = 1044
	const install = `reprosign trust export --dir trust --url rpms.rpm=https://pkg.example.org/rpms
mkdir -p repos
printf '[hello]\nname=hello\nbaseurl=file:///srv/rpms\ngpgcheck=1\nrepo_gpgcheck=1\ngpgkey=file:///home/trust/web/install/RPM-GPG-KEY-hello\n' >repos/hello.repo
rm -rf /srv/root
unshare --pid --fork dnf -y --installroot /srv/root --releasever 1 --forcearch x86_64 --setopt reposdir=/home/repos install hello
echo installed "$(cat /srv/root/usr/share/hello)"`
	v := newPacker(t)
	for i, source := range []any{"(none)", nil} {
		version := fmt.Sprint("1.", i)
		v.tag(version, packHello(map[uint32]any{tagSourceRPM: source}, version))
		v.expect("reprosign build hello --out built-" + version)
		v.expect(fmt.Sprintf("reprosign submit hello --suite rpms --claim built-%s --wait --out dist-%[1]s", version))
		v.expect(fmt.Sprintf("reprosign publish /srv/rpms dist-%s/*.rpm", version), "1 of 1 package covered")
		v.expect(install, "installed "+version)
	}
}

func TestLongBuildAndSubmitRefuseDebiansSpellingInAnRPMBeforeItsVersionIsUsed(t *testing.T) {
	t.Parallel()
	requiring := func(name, rest string) map[uint32]any {
		return map[uint32]any{1049: []string{name}, 1050: []string{rest}, 1048: []uint32{0}}
	}
	v := newPacker(t)
	v.tag("1.0", packHello(requiring("absent", "| lib"), "1.0"))
	v.expect("! reprosign build hello", `write "(absent or lib)"`)
	v.expect("! reprosign submit hello --suite rpms --claim hello/packed", `write "(absent or lib)"`, "nothing was requested")

	v.Run(t, "git -C hello tag --delete v1.0")
	v.tag("1.0", packHello(requiring("(absent or lib)", ""), "1.0"))
	v.expect("reprosign submit hello --suite rpms --claim hello/packed --wait")

	// Without a claim, only the signed files show the mistake. Such a release may be repeated, as after a theft.
	v.tag("2.0", packHello(requiring("lib", "(>= 2.0)"), "2.0"))
	v.expect("reprosign submit hello --suite rpms --wait --out dist", `write "lib >= 2.0"`)
	v.expect("reprosign submit hello --suite rpms --claim hello/packed --wait", "publish would refuse")
}

// tagWithDeb adds an index for apt, and signs a tag with a deb and an rpm whose names begin with stem.
func (v *packer) tagWithDeb(stem string) {
	v.t.Helper()
	v.Run(v.t, `reprosign index add --repository apt --suite rpms --rule all --yes
mkdir -p root/DEBIAN
printf 'Package: hello\nVersion: 1.0\nArchitecture: amd64\nMaintainer: Example <packages@example.org>\nDescription: greets\n' >root/DEBIAN/control
dpkg-deb --root-owner-group -b root hello.deb`)
	v.tag("1.0", map[string][]byte{
		stem + ".deb": testkit.Must(os.ReadFile(filepath.Join(v.Guide.Dir, "home/hello.deb"))),
		stem + ".rpm": packHello(nil, "1.0")["hello-1.0-1.x86_64.rpm"],
	})
}

func TestLongTheAdviceForDebsAndRPMsOfOneOfTwoSuitesPublishesBoth(t *testing.T) {
	t.Parallel()
	v := newPacker(t)
	v.tagWithDeb("hello_1.0_linux_amd64")
	v.Run(t, "reprosign index add --repository apt --suite stable --yes\nreprosign submit hello --suite rpms --wait --out dist")
	const publish = "reprosign publish /srv/rpms dist/*.deb dist/*.rpm"
	v.expect("! "+publish, "choose one: --suite stable, or --suite rpms\n")
	v.expect(publish+" --suite rpms", "apt of suite rpms: 1 of 1", "rpm of suite rpms: 1 of 1")
}

func TestLongSubmitAndPublishSayThatASignedPackageLacksTheVersionInItsName(t *testing.T) {
	t.Parallel()
	v := newPacker(t)
	v.tagWithDeb("hello_linux_amd64")
	const warning = `with the rule all would refuse the package "hello": its file name lacks the version`
	v.expect("reprosign submit hello --suite rpms --wait --out dist", "apt "+warning, "rpm "+warning)
	for _, file := range []string{"hello_linux_amd64.deb", "hello_linux_amd64.rpm"} {
		v.expect("! reprosign publish /srv/rpms dist/"+file, "it was signed under the name "+file+", which lacks the version")
	}
	v.expect(`reprosign index exempt dist/*.deb --until "$(date -d '+2 days' +%F)" --reason 'no version' --key reprosign/private/admin/example.pem
reprosign publish /srv/rpms dist/*.deb`, "1 exempt")
}

func TestLongBuildAndSubmitSayHowToNameAPackageAndAskBeforeAWarningCostsTheVersion(t *testing.T) {
	t.Parallel()
	v := newPacker(t)
	content := packHello(nil, "1.0")["hello-1.0-1.x86_64.rpm"]
	retag := func(name string) {
		v.Run(t, "git -C hello tag --delete v1.0 || true")
		v.tag("1.0", map[string][]byte{name: content})
	}
	const submit = "reprosign submit hello --suite rpms --claim hello/packed"
	retag("Hello-1.0-1.x86_64.rpm")
	v.expect("! reprosign build hello", "rename Hello-1.0-1.x86_64.rpm to hello-1.0-1.x86_64.rpm")
	v.expect("! "+submit, "rename Hello-1.0-1.x86_64.rpm to hello-1.0-1.x86_64.rpm")

	const atTerminal = "echo no | script --quiet --return --command '" + submit + " --no-environment' /dev/null"
	retag("hello_linux_amd64.rpm")
	v.expect("! "+atTerminal, "lacks the version", "not confirmed; nothing was requested")
	retag("hello-1.0-1.x86_64.rpm")
	v.expect(atTerminal)
}

func (v *packer) tagForDistributions(version string) {
	v.t.Helper()
	files := packHello(nil, version+"-1.el9", version+"-1.fc41")
	keyring := rpmtest.Package{Name: "hello-keyring", Version: version, Source: "hello"}
	files[keyring.FileName()] = rpmtest.Pack(keyring)
	v.tag(version, files)
}

func TestLongEachDistributionGetsItsOwnBuildFromTheGuidesIndexes(t *testing.T) {
	t.Parallel()
	v := newPacker(t)
	v.tagForDistributions("1.2")
	v.expect("reprosign build hello", "hello is built for el9 and fc41, but from one index every machine gets 1.2-1.fc41", "rpm.md#several-distributions")
	v.expect("reprosign submit hello --suite rpms --wait --out dist")
	printed := v.expect(harness.Block(t, rpmGuide+"several-distributions", "distributions"), "nothing -> 1.2-1.el9", "nothing -> 1.2-1.fc41")
	if strings.Contains(printed, "is built for") {
		t.Error("the guide's way gets the warning too")
	}
	v.expect("cat trust/web/install/*.repo", "baseurl=https://pkg.example.org/el9", "baseurl=https://pkg.example.org/fc41")
	v.expect("grep '<h2>' trust/web/install/index.html", "rpms.el9", "rpms.fc41")

	v.tagForDistributions("1.3")
	v.expect(`reprosign submit hello --suite rpms --wait --out next
for system in el9 fc41; do reprosign publish /srv/$system next/*.$system.*.rpm next/hello-keyring-*.rpm; done`)
	printed = v.expect("reprosign rollback hello --dir /srv/el9", "/srv/el9 now offers hello 1.2-1.el9\n")
	advised := regexp.MustCompile("still lists the bad version; run `([^`]*)`").FindStringSubmatch(printed)
	if advised == nil {
		t.Fatal("rollback has no command for the other distribution")
	}
	v.expect(strings.Replace(advised[1], "REPOSITORY", "/srv/fc41", 1), "/srv/fc41 now offers hello 1.2-1.fc41\n")
}
