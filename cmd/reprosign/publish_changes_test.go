package main

import (
	"archive/tar"
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// appDeb writes a package called app. Files with different names have different content.
func appDeb(t *testing.T, file, version, architecture string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), file)
	write(t, path, debOf(t, fmt.Sprintf("Package: app\nVersion: %s\nArchitecture: %s\nDescription: %s\n", version, architecture, file)), nil)
	return path
}

func emptyPacmanPackage(t *testing.T, name, version, architecture string) string {
	t.Helper()
	info := fmt.Appendf(nil, "pkgname = %s\npkgbase = %[1]s\npkgver = %s\narch = %s\n", name, version, architecture)
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	testkit.Check(t, w.WriteHeader(&tar.Header{Name: ".PKGINFO", Mode: 0o644, Size: int64(len(info))}))
	testkit.Must(w.Write(info))
	testkit.Check(t, w.Close())
	path := filepath.Join(t.TempDir(), name+"-"+version+"-"+architecture+".pkg.tar")
	write(t, path, archive.Bytes(), nil)
	return path
}

// publishOutput is what a run of publish has printed.
type publishOutput struct {
	t    *testing.T
	text string
}

func (p *publisherFixture) publishWith(t *testing.T, status int, args ...string) publishOutput {
	t.Helper()
	return publishOutput{t, p.run(t, status, append([]string{"publish", p.dir}, args...)...)}
}

func (o publishOutput) has(text string) publishOutput {
	o.t.Helper()
	if !strings.Contains(o.text, text) {
		o.t.Errorf("no %q in:\n%s", text, o.text)
	}
	return o
}

func (o publishOutput) lacks(text string) {
	o.t.Helper()
	if strings.Contains(o.text, text) {
		o.t.Errorf("%q in:\n%s", text, o.text)
	}
}

func TestPublishPrintsWhatChangesForClients(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	release := func(version string) []string {
		return []string{appDeb(t, "app.deb", version, "amd64"), appDeb(t, "app.deb", version, "arm64")}
	}
	p.publishWith(t, failure.OK, release("1.0")...).has("\napp: nothing -> 1.0 (amd64, arm64)\nok: ")
	p.publishWith(t, failure.OK, release("1.1")...).has("\napp: 1.0 -> 1.1 (amd64, arm64)\nok: ").lacks("unlisted:")
	p.publishWith(t, failure.OK, release("1.1")...).lacks("->")
	p.publishWith(t, failure.OK, "--field=Description=Tools", "-o", "json").has(`"changes": []`)

	out := p.publishWith(t, failure.OK, appDeb(t, "app.deb", "1.2", "amd64"), "--remove=app_1.1_arm64.deb", "-o", "json")
	out.text = strings.Join(strings.Fields(out.text), "")
	out.has(`"changes":[{"package":"app","component":"main","from":"1.1","to":"1.2","architectures":["amd64"]},` +
		`{"package":"app","component":"main","from":"1.1","architectures":["arm64"]}]`)
	out.has(`"unlisted":["pool/stable/app_1.1_amd64.deb","pool/stable/app_1.1_arm64.deb"]`)

	p.signing.refuse(-1, "pool/stable/app_2_amd64.deb: not decided")
	p.publishWith(t, failure.Refused, release("2")...).lacks("->")
}

func TestPublishWarnsOfAVersionThatNoMachineChooses(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	const warning = "warning: clients stay on app 4.1.ae55"
	higher, lower := appDeb(t, "app.deb", "4.1.ae55", "all"), appDeb(t, "app.deb", "4.1.0815", "all")
	p.publishWith(t, failure.OK, "--keep=5", appDeb(t, "app.deb", "4.0", "all"), higher).lacks(warning)
	p.publishWith(t, failure.OK, higher, lower).has(warning).has("clients choose the same versions as before")
	p.publishWith(t, failure.OK, higher, lower).lacks(warning)
	p.publishWith(t, failure.OK, lower).has(warning)
}

func TestPublishWarnsOfFilesThatAreNotWhatTheySeem(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	p.publishWith(t, failure.OK, appDeb(t, "app_1.0_linux_armv6.deb", "1.0", "armhf")).lacks("armv6")
	p.publishWith(t, failure.OK, appDeb(t, "app_1.0_linux_armv7.deb", "1.0", "armhf"), "--yes").has("replaces app_1.0_linux_armv6.deb, which has the same version")
	p.publishWith(t, failure.OK, appDeb(t, "app.deb", "1.0", "aarch64")).has("build it with arm64")
	p.publishWith(t, failure.OK, appDeb(t, "app.deb", "1.0", "adm64")).has("dpkg --print-architecture")
	p.publishWith(t, failure.OK, appDeb(t, "app_2.0_arm64.deb", "1.0", "amd64")).has("another version and architecture: clients see it as app 1.0 for amd64")
}

func TestPublishChoosesTheVariantThatRunsOnMoreMachines(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	const choice = "leaves out app_1.0_linux_armv7.deb: clients cannot tell it from app_1.0_linux_armv6.deb"
	older, newer := appDeb(t, "app_1.0_linux_armv6.deb", "1.0", "armhf"), appDeb(t, "app_1.0_linux_armv7.deb", "1.0", "armhf")
	p.publishWith(t, failure.OK, newer, older).has(choice).has("app: nothing -> 1.0 (armhf)")
	p.publishWith(t, failure.OK, older, newer).has(choice).lacks("replaces")
	p.publishWith(t, failure.Refused, newer).has("would replace app_1.0_linux_armv6.deb")
	p.publishWith(t, failure.OK, newer, "--yes").has("replaces app_1.0_linux_armv6.deb")
}

func TestPublishNamesAllClashesAtOnce(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	intel, arm := appDeb(t, "app_1.0_amd64.deb", "1.0", "amd64"), appDeb(t, "app_1.0_arm64.deb", "1.0", "arm64")
	p.publishWith(t, failure.Failed, intel, appDeb(t, "app_1.0_x86_64.deb", "1.0", "amd64"), arm, appDeb(t, "app_1.0_aarch64.deb", "1.0", "arm64")).
		has("app_1.0_amd64.deb is added too").has("app_1.0_arm64.deb is added too")
	p.publishWith(t, failure.Usage, appDeb(t, "app.deb", "1.0", "all"), intel, arm).has("amd64 machines").has("arm64 machines")
	p.publishWith(t, failure.OK, intel, arm)
}

func TestPublishExplainsASecondArchitectureInADatabase(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexPacman)
	const advice = "reprosign index add main-aarch64 "
	intel, arm := emptyPacmanPackage(t, "app", "1-1", "x86_64"), emptyPacmanPackage(t, "app", "2-1", "aarch64")
	p.publishWith(t, failure.Refused, intel, arm).has(advice)
	p.publishWith(t, failure.OK, intel, emptyPacmanPackage(t, "doc", "1-1", "any")).has("app: nothing -> 1-1 (x86_64)").lacks("index add")
	p.publishWith(t, failure.Refused, arm).has(advice)
	p.publishWith(t, failure.OK, emptyPacmanPackage(t, "tool", "1-1", "amd64")).has("build it with x86_64").lacks("index add")
	p.publishWith(t, failure.OK, emptyPacmanPackage(t, "boot", "1-1", "aarch64")).has(advice)
	p.publishWith(t, failure.OK, arm, "--remove", intel).has("app: 1-1 -> 2-1 (aarch64)")
}

func TestARefusedFirstDatabaseLeavesNoDirectory(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexPacman)
	p.dir = filepath.Join(p.dir, "new")
	p.signing.refuse(-1, "app-1-1-any.pkg.tar: not decided")
	p.publishWith(t, failure.Refused, emptyPacmanPackage(t, "app", "1-1", "any")).has("not decided")
	if osfile.Exists(p.dir) {
		t.Errorf("%s is left behind", p.dir)
	}
}

func TestEveryCommandRefusesASecondValueOfAFlag(t *testing.T) {
	t.Parallel()
	for line, wantsRefusal := range map[string]bool{
		"publish dir --index apt --index=sid":           true,
		"publish dir --suite stable --suite testing":    true,
		"rollback app --index apt --index sid":          true,
		"index sign Release --index apt --index sid":    true,
		"index rule all --index apt --index sid":        true,
		"policy edit --index apt --index sid":           true,
		"publish dir --index apt --index apt":           false,
		"publish dir --remove a.deb --remove b.deb":     false,
		"publish dir --index apt -- --index=second.deb": false,
	} {
		settings := filepath.Join(t.TempDir(), "config.toml")
		write(t, settings, nil, nil)
		var out bytes.Buffer
		run(t.Context(), strings.Fields(line), nil, &out, &out, []string{"REPROSIGN_CONFIG=" + settings})
		if got := strings.Contains(out.String(), "takes one value, but has several"); got != wantsRefusal {
			t.Errorf("%s is refused: %t, want %t:\n%s", line, got, wantsRefusal, &out)
		}
	}
}
