//go:build long

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// debBuildFile has the project hello build one Debian package.
const debBuildFile = `cat >hello/.reprosign.yaml <<'END'
command: |
  install -d -m 755 root/DEBIAN
  version=$(echo "$REPROSIGN_VERSION" | tr - '~')
  printf 'Package: hello\nVersion: %s\nArchitecture: all\nMaintainer: M <m@example.org>\nDescription: greets\n' "$version" >root/DEBIAN/control
  dpkg-deb --root-owner-group --build root .
outputs: ["*.deb"]
END`

// releaseJob is a release job of deploy/ci, and the place of its apt repository.
type releaseJob struct {
	*ciService

	file, remote string
	scriptOf     func(*ciService, *testing.T, string, string, string, map[string]string) string
	logs         string
}

// setUp starts an installation, and uploads the admin's page.
func (j *releaseJob) setUp(t *testing.T) {
	t.Helper()
	j.ciService = newCIRunner(t, harness.NewGuide(t, "ci").Machines["ci"], "hello")
	j.useHostTools(t)
	j.Run(t, newMaintainer+"\n"+debBuildFile+"\n"+failingStore)
	j.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --address 192.0.2.1 "+
		"--repository apt --published-as trixie --tag-key hello=maintainer.pub --dir ./reprosign")
	j.Start(t, "reprosign run ./reprosign")
	j.Ready(t)
	j.Run(t, asAdmin+"reprosign ci-secret >secret.txt\nreprosign trust export --dir hello/keyring\ngit -C hello add .")
	j.secrets["release/PUBLISHER_SECRET"] = strings.TrimSpace(j.Run(t, "cat secret.txt"))
	j.changeRepository(t, "mkdir repo/install\necho page >repo/install/index.html")
}

func (j *releaseJob) download() string {
	return "rm -rf repo\n./object-store download " + j.remote + " repo 2>download.log\n"
}

// changeRepository runs an admin's script between a download into the directory repo and its upload.
func (j *releaseJob) changeRepository(t *testing.T, script string) {
	t.Helper()
	j.Run(t, asAdmin+j.download()+script+"\n./object-store upload repo "+j.remote)
}

// run runs the job for a tag, which it creates if necessary.
func (j *releaseJob) run(t *testing.T, tag string) (string, error) {
	t.Helper()
	if j.Run(t, "git -C hello tag --list "+tag) == "" {
		j.Run(t, "git -C hello commit -q --allow-empty -m Next\ngit -C hello tag -s -m Next "+tag)
	}
	out, err := j.Command("rm -rf uploads/*\n" + j.scriptOf(j.ciService, t, j.file, "refs/tags/"+tag, j.commitOf(t, tag), nil)).CombinedOutput()
	j.logs += string(out)
	return string(out), err
}

func (j *releaseJob) wantSuccess(t *testing.T, tag string) {
	t.Helper()
	if printed, err := j.run(t, tag); err != nil {
		t.Fatalf("%s: %v\n%s\n%s", tag, err, printed, j.Guide.Said())
	}
	harness.Expect(t, j.Run(t, "ls uploads/*"), "_all.deb\n", ".evidence.json")
}

func (j *releaseJob) wantFailure(t *testing.T, tag, cause string) {
	t.Helper()
	printed, err := j.run(t, tag)
	if err == nil {
		t.Fatalf("the job for %s has succeeded:\n%s", tag, printed)
	}
	harness.Expect(t, printed, cause)
	if uploaded := j.Run(t, "ls uploads"); uploaded != "" {
		t.Errorf("the failed job for %s has uploaded to %s", tag, uploaded)
	}
}

func (j *releaseJob) wantListed(t *testing.T, want string) {
	t.Helper()
	got := j.Run(t, j.download()+"sed -n 's/^Version: //p' repo/dists/trixie/main/*/Packages | sort -u | xargs echo -n")
	if got != want {
		t.Errorf("the repository lists %q, want %q", got, want)
	}
}

// releaseAndRollBack takes a new repository through three versions, of which 1.0 and 1.2 remain.
func (j *releaseJob) releaseAndRollBack(t *testing.T) {
	t.Helper()
	j.wantSuccess(t, "v1.0")
	harness.Expect(t, j.Run(t, "cat seen"), "--claim-public=true")

	// The secret does not know this policy.
	j.Run(t, asAdmin+"reprosign policy edit --renew --key $key")
	j.visibility = "private"
	j.wantSuccess(t, "v1.1-rc1")
	harness.Expect(t, j.Run(t, "cat seen"), "--claim-public=false")

	// The job of an older tag completes the failed upload, and does not hide the newer version.
	j.Run(t, "touch outage")
	j.wantFailure(t, "v1.1", "the store is unavailable")
	j.Run(t, "rm outage")
	j.wantSuccess(t, "v1.0")
	j.wantListed(t, "1.0 1.1")

	j.changeRepository(t, "reprosign rollback hello --dir repo --reason broken\nreprosign publish repo --keep 2")
	j.wantFailure(t, "v1.1", "withdrawn")
	j.wantSuccess(t, "v1.0")

	j.afterBuild = "dpkg-deb --raw-extract *.deb root\ntouch root/extra\ndpkg-deb --build root *.deb\nrm -r root"
	j.wantFailure(t, "v1.2", "conflict")
	j.wantListed(t, "1.0")
	j.afterBuild = ""
	j.wantSuccess(t, "v1.2")
	j.wantListed(t, "1.0 1.2")
	harness.Expect(t, j.Run(t, "cat repo/install/index.html repo/dists/trixie/Release"), "page\n", "X-Reprosign-Keep: 2")
	j.wantNoSecrets(t, j.Run(t, "cat seen")+j.logs)
}

func TestLongReleaseJobForGitHubKeepsARepositoryInABranch(t *testing.T) {
	t.Parallel()
	j := &releaseJob{file: "github-release.yml", scriptOf: (*ciService).github, remote: "git+file:///home/hello#gh-pages:packages"}
	j.setUp(t)
	j.releaseAndRollBack(t)
	j.Run(t, "git -C hello archive --prefix apt/ gh-pages:packages | tar -x -C bucket/packages")
	j.wantInstallable(t, "1.0", "1.2")
	// The test's pushes need no password, so ask Git which password it would send.
	harness.Expect(t, j.Run(t, "echo url=https://github.com | GH_TOKEN="+ciToken+" git credential fill"), "password="+ciToken)
}

func TestLongReleaseJobForGitLabKeepsARepositoryInAnObjectStore(t *testing.T) {
	t.Parallel()
	j := &releaseJob{file: "gitlab-release.yml", scriptOf: (*ciService).gitlab, remote: "bucket/packages/apt"}
	j.setUp(t)
	j.secrets["release/STORE_CONFIG"] = storeConfig
	j.releaseAndRollBack(t)
	j.wantInstallable(t, "1.0", "1.2")

	j.secrets["/STORE_CONFIG"] = storeConfig // for jobs without an environment
	j.wantFailure(t, "v1.2", "the build job must have no secrets")
}
