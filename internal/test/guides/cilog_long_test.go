//go:build long

package guides_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// nineFiles has the project hello build two tarballs, three checksum files, two debs and two rpms.
// A machine with the file /usr/tampered builds another deb.
const nineFiles = `cat >hello/.reprosign.yaml <<'END'
packages: [rpm]
command: |
  install -d -m 755 out root root/DEBIAN
  printf 'Package: hello\nVersion: %s\nArchitecture: all\nMaintainer: M <m@example.org>\nDescription: greets\n' "$REPROSIGN_VERSION" >root/DEBIAN/control
  if [ -e /usr/tampered ]; then touch root/backdoor; fi
  dpkg-deb --root-owner-group -Zgzip --build root out
  printf '%s\n' 'Name: hello' "Version: $REPROSIGN_VERSION" 'Release: 1' 'Summary: Greets' \
    'License: Apache-2.0' 'BuildArch: noarch' %description %files >hello.spec
  rpmbuild -bb hello.spec --define "_topdir $PWD/rpm" --define "_tmppath $PWD/rpm/tmp" \
    --define '_buildhost reproducible' --define 'use_source_date_epoch_as_buildtime 1'
  mv rpm/RPMS/noarch/*.rpm out
  sh keyring/build out
  sh keyring/build --rpm out
  for name in hello hello-docs; do
    git archive --prefix "$name/" -o "out/$name-$REPROSIGN_VERSION.tar.gz" HEAD
    (cd out && sha256sum "$name-$REPROSIGN_VERSION.tar.gz" >"$name-$REPROSIGN_VERSION.tar.gz.sha256sum")
  done
outputs: ["out/*"]
checksums: SHA256SUMS
END`

// recordLog has our programs write to job.log whatever they would write to the job's log.
const recordLog = `cat >>host-tools <<'END'
if [ "$(readlink /proc/$$/fd/1)" != /dev/null ]; then exec >>/home/job.log; fi
exec 2>>/home/job.log
END`

// maxLogLines is what our programs may print for one release. A slow machine adds a few lines about waits.
const maxLogLines = 25

// quorumJob is the release job of a vendor named example, whose partners gamma and delta also rebuild.
type quorumJob struct {
	*releaseJob

	partners map[string]*harness.Machine
}

// newQuorumJob sets up the vendor alone.
func newQuorumJob(t *testing.T, job *releaseJob) *quorumJob {
	t.Helper()
	g := harness.NewGuide(t, "ci", "gamma", "delta")
	j := &quorumJob{releaseJob: job, partners: map[string]*harness.Machine{"gamma": g.Machines["gamma"], "delta": g.Machines["delta"]}}
	j.setUpOn(t, g.Machines["ci"], "apt,rpm", nineFiles)
	j.secrets["release/STORE_CONFIG"] = storeConfig
	j.Run(t, "cp -r trust/keyring hello\ngit -C hello add .")
	j.Run(t, recordLog)
	return j
}

// addPartners requires two of three operators, and gives CI the new trust file.
func (j *quorumJob) addPartners(t *testing.T) {
	t.Helper()
	j.Run(t, asAdmin+"reprosign invite >invitation.json")
	for name, m := range j.partners {
		m.Run(t, "reprosign join invitation.json --admin --name "+name+" --dir ./"+name)
	}
	j.changePolicy(t, "--add gamma/request.txt --add delta/request.txt")
	for name := range j.partners {
		j.startPartner(t, name)
	}
	secret := j.Run(t, asAdmin+"reprosign trust export --dir trust >/dev/null 2>&1\nREPROSIGN_TRUST=trust/trust.json reprosign ci-secret 2>/dev/null")
	j.secrets["release/PUBLISHER_SECRET"] = strings.TrimSpace(secret)
}

func (j *quorumJob) changePolicy(t *testing.T, flags string) {
	t.Helper()
	j.Run(t, asAdmin+"rm -f next.json\nreprosign policy edit --out next.json --key $key "+flags)
	j.partners["gamma"].Run(t, "reprosign countersign next.json --key gamma/private/admin/gamma.pem")
	j.Run(t, asAdmin+"reprosign policy edit next.json")
}

func (j *quorumJob) startPartner(t *testing.T, name string) {
	t.Helper()
	j.partners[name].Start(t, "reprosign run ./"+name)
	j.partners[name].Ready(t)
}

// restartPartner restarts a partner's rebuilder, with or without a toolchain that was tampered with.
func (j *quorumJob) restartPartner(t *testing.T, name string, isTampered bool) {
	t.Helper()
	m := j.partners[name]
	m.Interrupt(t)
	m.Mounts = ""
	if isTampered {
		usr := t.TempDir()
		testkit.Check(t, os.WriteFile(filepath.Join(usr, "tampered"), nil, 0o644))
		m.Mounts = "mount -t overlay none -o lowerdir=" + usr + ":/usr /usr"
	}
	j.startPartner(t, name)
}

// logOf runs the job for tag, and returns what our programs have printed.
func (j *quorumJob) logOf(t *testing.T, tag string) (string, error) {
	t.Helper()
	j.Run(t, "rm -f job.log")
	_, err := j.run(t, tag)
	log := j.Run(t, "cat job.log")
	t.Logf("our lines for %s:\n%s", tag, log)
	return log, err
}

// wantShortLog releases tag, and returns the log. It checks the length of the log, and that no line repeats.
func (j *quorumJob) wantShortLog(t *testing.T, tag string) string {
	t.Helper()
	log, err := j.logOf(t, tag)
	if err != nil {
		t.Fatalf("%s: %v\n%s", tag, err, j.Guide.LogTails())
	}
	lines := slices.Sorted(strings.Lines(log))
	if len(lines) > maxLogLines {
		t.Errorf("the log for %s has %d lines, want at most %d", tag, len(lines), maxLogLines)
	}
	if len(slices.Compact(slices.Clone(lines))) < len(lines) {
		t.Errorf("the log for %s repeats a line", tag)
	}
	return log
}

// wantCount checks that log contains each of texts n times.
func wantCount(t *testing.T, log string, n int, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if got := strings.Count(log, text); got != n {
			t.Errorf("the log has %q %d times, want %d", text, got, n)
		}
	}
}

func TestLongReleaseJobPrintsEachFactOnce(t *testing.T) {
	t.Parallel()
	gitLab := &releaseJob{file: "gitlab-release.yml", scriptOf: (*ciService).gitlab, remote: "bucket/packages/apt"}
	for name, job := range map[string]*releaseJob{"GitHub": newGitHubJob(), "GitLab": gitLab} {
		t.Run(name, func(t *testing.T) {
			j := newQuorumJob(t, job)
			wantCount(t, j.wantShortLog(t, "v1.0"), 1, "insecure policy", "not blind", "1 of 1 operator agrees: example")

			j.addPartners(t)
			log := j.wantShortLog(t, "v1.1")
			wantCount(t, log, 1, "reprosign-verify refuse", "refuse 2 packages of index apt")

			j.Run(t, asAdmin+"reprosign submit hello@v1.0 --suite stable --again --wait --no-environment")
			log = j.wantShortLog(t, "v1.2")
			wantCount(t, log, 1, "built 9 files", "the tag is signed by SSH key", "until 2", "not blind", "unwitnessed",
				"3 of 3 operators agree: delta, example and gamma",
				"hello: 1.1 -> 1.2 (all)", "hello: 1.1-1 -> 1.2-1 (noarch)")
			wantCount(t, log, 0, ":8080", "insecure", "reprosign-verify refuse")

			// From the sixth version on, each release takes the oldest version out of both indexes.
			j.wantShortLog(t, "v1.3")
			j.wantShortLog(t, "v1.4")
			wantCount(t, j.wantShortLog(t, "v1.5"), 2, "unlisted")
		})
	}
}

func TestLongReleaseJobNamesThePartnerThatDiffersOrIsAway(t *testing.T) {
	t.Parallel()
	j := newQuorumJob(t, newGitHubJob())
	j.addPartners(t)

	j.restartPartner(t, "gamma", true)
	log, err := j.logOf(t, "v1.0")
	if err == nil {
		t.Fatal("the job has succeeded, although gamma differs")
	}
	wantCount(t, log, 1, "(stable) will not be signed", "The rebuilder of gamma differs from all others", "run its CI job again")
	harness.Expect(t, j.Run(t, "reprosign doctor ./reprosign || true"), "gamma differs")

	j.restartPartner(t, "gamma", false)
	wantCount(t, j.wantShortLog(t, "v1.0"), 1, "3 of 3 operators agree")

	j.changePolicy(t, "--settle 20s --settle-from-quorum on")
	j.partners["delta"].Interrupt(t)
	wantCount(t, j.wantShortLog(t, "v1.1"), 1, "waiting for delta until", "then it is signed without it",
		"2 of 3 operators agree: example and gamma; no result from delta")

	// The release needs delta, who starts only after gamma has dissented.
	j.Env = append(j.Env, `EDITOR=sed -i 's/max_dissent: 0/max_dissent: 1/'`)
	j.changePolicy(t, "")
	j.restartPartner(t, "gamma", true)
	j.Run(t, "git -C hello commit -q --allow-empty -m Next\ngit -C hello tag -s -m Next v1.2")
	job := j.Command("rm job.log\n" + j.github(t, j.file, "refs/tags/v1.2", j.commitOf(t, "v1.2"), nil))
	testkit.Check(t, job.Start())
	testkit.Eventually(t, "example and gamma have answered", func() bool {
		return strings.Contains(j.Run(t, "cat job.log || true"), "2 of 3 operators have answered")
	})
	j.startPartner(t, "delta")
	testkit.Check(t, job.Wait())
	wantCount(t, j.Run(t, "cat job.log"), 1, "2 of 3 operators agree: delta and example", "warning: dissent: gamma built other files")
}
