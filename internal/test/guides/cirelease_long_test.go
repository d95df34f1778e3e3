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

// refuseIndex has the project hello refuse pushes that change apt's index, until the shell ends.
const refuseIndex = `cat >hello/.git/hooks/pre-receive <<'END'
#!/bin/sh
read -r old new ref
if git diff --name-only "$old" "$new" | grep -q InRelease; then echo read-only file system; exit 1; fi
END
chmod +x hello/.git/hooks/pre-receive
trap 'rm /home/hello/.git/hooks/pre-receive' EXIT
`

// releaseJob is a release job of deploy/ci, and the place of its apt repository.
type releaseJob struct {
	*ciService

	file, remote string
	scriptOf     func(*ciService, *testing.T, string, string, string, map[string]string) string
	outage       string // commands after which the host refuses an index
	before       string // commands that run in the job's shell before the job
	logs         string
}

func newGitHubJob() *releaseJob {
	return &releaseJob{file: "github-release.yml", scriptOf: (*ciService).github, remote: "git+file:///home/hello#gh-pages:packages", outage: refuseIndex}
}

// setUp starts an installation with the given indexes, and uploads the installation page. The script
// project writes the build file.
func (j *releaseJob) setUp(t *testing.T, indexes, project string) {
	t.Helper()
	j.setUpOn(t, harness.NewGuide(t, "ci").Machines["ci"], indexes, project)
}

// setUpOn is [releaseJob.setUp] on m, which must be the first machine of its guide.
func (j *releaseJob) setUpOn(t *testing.T, m *harness.Machine, indexes, project string) {
	t.Helper()
	j.ciService = newCIRunner(t, m, "hello")
	j.useHostTools(t)
	j.watchCredentials(t)
	j.Run(t, newMaintainer+"\n"+project+"\nmkdir -p bucket/packages/apt")
	j.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --address 192.0.2.1 "+
		"--repository "+indexes+" --published-as trixie --tag-key hello=maintainer.pub --dir ./reprosign")
	j.Start(t, "reprosign run ./reprosign")
	j.Ready(t)
	j.Run(t, asAdmin+`reprosign ci-secret >secret.txt
reprosign trust export --dir trust --url https://pkg.example.org/apt --remote `+j.remote+`
mkdir hello/keyring
cp trust/keyring/trust.json hello/keyring
git -C hello add .`)
	j.secrets["release/PUBLISHER_SECRET"] = strings.TrimSpace(j.Run(t, "cat secret.txt"))
}

// rollBackElsewhere follows the guide for an admin whose server may not write to the host.
func (j *releaseJob) rollBackElsewhere(t *testing.T) {
	t.Helper()
	commands := strings.ReplaceAll(harness.Block(t, "guides/ci.md#roll-back-from-your-own-computer", "laptop"), "widget", "hello")
	j.Run(t, "cp "+firstAdmin+" admin.pem\nmount -t tmpfs none reprosign\nREMOTE="+j.remote+"\n"+commands)
}

// run runs the job for a tag, which it creates if necessary.
func (j *releaseJob) run(t *testing.T, tag string) (string, error) {
	t.Helper()
	git := "git -C " + j.project
	if j.Run(t, git+" tag --list "+tag) == "" {
		j.Run(t, git+" commit -q --allow-empty -m Next\n"+git+" tag -s -m Next "+tag)
	}
	out, err := j.Command(j.before + "rm -rf uploads/*\n" + j.scriptOf(j.ciService, t, j.file, "refs/tags/"+tag, j.commitOf(t, tag), nil)).CombinedOutput()
	t.Logf("the job for %s:\n%s", tag, out)
	j.logs += string(out)
	return string(out), err
}

func (j *releaseJob) wantSuccess(t *testing.T, tag string) (printed string) {
	t.Helper()
	printed, err := j.run(t, tag)
	if err != nil {
		t.Fatalf("%s: %v\n%s", tag, err, j.Guide.LogTails())
	}
	harness.Expect(t, j.Run(t, "ls uploads/*"), "_all.deb\n", ".evidence.json")
	return printed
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
	j.Run(t, "rm -rf repo\n./object-store download "+j.remote+" repo")
	got := j.Run(t, "sed -n 's/^Version: //p' repo/dists/trixie/main/*/Packages | sort -u | xargs echo -n")
	if got != want {
		t.Errorf("the repository lists %q, want %q", got, want)
	}
}

// releaseAndRollBack takes a new repository through three versions, of which 1.0 and 1.2 remain.
func (j *releaseJob) releaseAndRollBack(t *testing.T) {
	t.Helper()
	j.wantSuccess(t, "v1.0")
	harness.Expect(t, j.Run(t, "cat seen"), "--claim-public=true")
	j.wantListed(t, "1.0")
	harness.Expect(t, j.Run(t, "cat repo/dists/trixie/Release"), "X-Reprosign-Keep: 5")

	// The secret does not know this policy.
	j.Run(t, asAdmin+"reprosign policy edit --renew --key $key")
	j.visibility = "private"
	j.wantSuccess(t, "v1.1-rc1")
	harness.Expect(t, j.Run(t, "cat seen"), "--claim-public=false")

	// The job of an older tag completes the failed upload, and does not hide the newer version.
	j.before = j.outage
	j.wantFailure(t, "v1.1", "read-only file system")
	j.before = ""
	j.wantListed(t, "1.0")
	j.wantSuccess(t, "v1.0")
	j.wantListed(t, "1.0 1.1")

	j.rollBackElsewhere(t)
	j.Run(t, asAdmin+"reprosign publish --remote "+j.remote+" --keep 2")
	j.wantFailure(t, "v1.1", "withdrawn")
	j.wantSuccess(t, "v1.0")

	j.afterBuild = "dpkg-deb --raw-extract *.deb root\ntouch root/extra\ndpkg-deb --build root *.deb\nrm -r root"
	j.wantFailure(t, "v1.2", "conflict")
	j.wantListed(t, "1.0")
	j.afterBuild = ""
	j.wantSuccess(t, "v1.2")
	j.wantListed(t, "1.0 1.2")
	harness.Expect(t, j.Run(t, "cat repo/dists/trixie/Release"), "X-Reprosign-Keep: 2")
	j.Run(t, "diff -r trust/web/install repo/install")
	j.wantCredentialsOnlyForPublish(t)
	j.wantNoSecrets(t, j.Run(t, "cat seen")+j.logs)
}

func TestLongReleaseJobForGitHubKeepsARepositoryInABranch(t *testing.T) {
	t.Parallel()
	j := newGitHubJob()
	j.setUp(t, "apt", debBuildFile)
	j.releaseAndRollBack(t)
	j.Run(t, "git -C hello archive --prefix apt/ gh-pages:packages | tar -x -C bucket/packages")
	j.wantInstallable(t, "1.0", "1.2")
	// The test's pushes need no password, so check which password Git would have sent.
	harness.Expect(t, j.Run(t, "cat login"), "password="+ciToken)
	j.wantLatest(t, "v1.2")
	if strings.Contains(j.logs, "rclone") {
		t.Errorf("the job has installed rclone for a branch")
	}
}

func TestLongReleaseJobsListOnlyFinalVersions(t *testing.T) {
	t.Parallel()
	gitLab := &releaseJob{file: "gitlab-release.yml", scriptOf: (*ciService).gitlab, remote: "bucket/packages/apt"}
	for name, j := range map[string]*releaseJob{"GitHub": newGitHubJob(), "GitLab": gitLab} {
		t.Run(name, func(t *testing.T) {
			j.setUp(t, "apt", debBuildFile)
			j.secrets["release/STORE_CONFIG"] = storeConfig
			j.visibility = "internal"
			j.wantFailure(t, "v1.0w", "would outrank those of 1.0;")
			j.settings["FINAL_VERSIONS"] = "[0-9.]+[a-z]"
			j.wantSuccess(t, "v1.0w")
			harness.Expect(t, j.wantSuccess(t, "v1.1.0-0.1"), "A pre-release stays out", "not blind")
			j.wantFailure(t, "v2.0.0.RC1", "as version 2.0.0-RC1")
			j.wantListed(t, "1.0w")
		})
	}
}

func TestLongReleaseJobForGitLabKeepsARepositoryInAnObjectStore(t *testing.T) {
	t.Parallel()
	j := &releaseJob{file: "gitlab-release.yml", scriptOf: (*ciService).gitlab, remote: "bucket/packages/apt", outage: lockIndex}
	j.setUp(t, "apt", debBuildFile)
	j.secrets["release/STORE_CONFIG"] = storeConfig
	j.releaseAndRollBack(t)
	j.wantInstallable(t, "1.0", "1.2")

	j.secrets["/STORE_CONFIG"] = storeConfig // for jobs without an environment
	j.wantFailure(t, "v1.2", "the build job must have no secrets")
}
