//go:build long

package guides_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// scheduledPartner is an installation whose releases need the vote of delta, an operator and admin
// who builds only in scheduled jobs.
type scheduledPartner struct {
	*ciService // delta's machine and its CI service

	server   *harness.Machine
	releases int
	logs     string // of the jobs
}

func newScheduledPartner(t *testing.T) *scheduledPartner {
	t.Helper()
	g := harness.NewGuide(t, "one", "delta")
	p := &scheduledPartner{ciService: newCIRunner(t, g.Machines["delta"], "jobs"), server: g.Machines["one"]}
	p.server.Run(t, newMaintainer+`
reprosign init --name log.example.org --user-id Example --hsm software --address 192.0.2.1 --dir ./reprosign
printf 'command: echo "$REPROSIGN_VERSION" >"hello-$REPROSIGN_VERSION.txt"\noutputs: [hello-*.txt]\n' >hello/.reprosign.yaml
git -C hello add .`)
	p.server.Start(t, "reprosign run ./reprosign")
	p.server.Ready(t)
	p.server.Env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml"}
	p.server.Run(t, "reprosign suite add releases --git --tag-key maintainer.pub --key "+firstAdmin+"\nreprosign invite >invitation.json")
	joined := p.Run(t, "reprosign join invitation.json --name delta --admin --dir ./delta")
	harness.Expect(t, joined, "docs/reference/scheduled-rebuilders.md")
	p.Run(t, "git init -q -b main jobs\ngit -C jobs commit -q --allow-empty -m Start")
	return p
}

// admit adds delta to the policy, which needs no signature of the new admin.
func (p *scheduledPartner) admit(t *testing.T) {
	t.Helper()
	harness.Expect(t, p.server.Run(t, "reprosign policy edit --add delta/request.txt --key "+firstAdmin), "is accepted")
	awaitDoctor(t, p.Machine, "./delta", "ok: the coordinator answers")
}

// awaitDoctor runs doctor until it prints text, and returns its output with its exit status.
func awaitDoctor(t *testing.T, m *harness.Machine, dir, text string) (printed string) {
	t.Helper()
	testkit.Await(t, "the finding "+text, func() error {
		printed = m.Run(t, "reprosign doctor "+dir+" && echo status 0 || echo status $?")
		if !strings.Contains(printed, text) {
			return fmt.Errorf("doctor says:\n%s", printed)
		}
		return nil
	})
	return printed
}

// releaseWith submits a new tag, and checks that it is signed with the vote of a run of job.
func (p *scheduledPartner) releaseWith(t *testing.T, job func() string) {
	t.Helper()
	p.releases++
	version := fmt.Sprint("1.", p.releases)
	p.server.Run(t, "git -C hello commit -q --allow-empty -m Next\ngit -C hello tag -s -m Next v"+version)
	submit := "reprosign submit git+https://github.com/example/hello@v" + version + " --suite releases --no-environment"
	p.server.Run(t, submit)
	testkit.Await(t, "the vote of the job", func() error {
		printed := p.Run(t, job())
		p.logs += printed
		if !strings.Contains(printed, "(hello "+version+" "+runtime.GOARCH+"): built in this run") {
			return fmt.Errorf("the job says:\n%s", printed)
		}
		return nil
	})
	harness.Expect(t, p.server.Run(t, submit+" --wait --timeout 3m"), "signed, verified")
}

// releaseWithBothJobs releases once with each rebuilder job in dir, which is relative to deploy/ci.
func (p *scheduledPartner) releaseWithBothJobs(t *testing.T, dir string) {
	t.Helper()
	p.releaseWith(t, func() string {
		return p.github(t, filepath.Join(dir, "github-rebuilder.yml"), "refs/heads/main", "", nil)
	})
	p.releaseWith(t, func() string {
		return p.gitlab(t, filepath.Join(dir, "gitlab-rebuilder.yml"), "refs/heads/main", "", nil)
	})
}

func TestLongAPartnerVotesFromTheReadyJobsWithOneSecret(t *testing.T) {
	t.Parallel()
	p := newScheduledPartner(t)
	p.Guide.Follow(t, "reference/scheduled-rebuilders.md#set-up-the-job", func(*harness.Machine, string) {})
	p.secrets["rebuilder/REBUILDER_SECRET"] = strings.TrimSpace(p.Run(t, "cat secret.txt"))
	harness.Expect(t, p.Run(t, "! reprosign ci-secret --config delta/config.toml"), "pass its rebuilder.toml with --config")
	p.admit(t)
	awaitDoctor(t, p.Machine, "./delta", "this finding ends with its first run")

	p.Run(t, "mv delta elsewhere") // the jobs must need nothing but their secret
	p.releaseWithBothJobs(t, ".")
	p.Run(t, "mv elsewhere delta")
	p.secrets["key"] = strings.TrimSpace(p.Run(t, "cat delta/private/rebuilder/attestation.pem"))
	p.secrets["seed"] = strings.TrimSpace(p.Run(t, "cat delta/private/rebuilder/nats.seed"))
	p.wantNoSecrets(t, p.Run(t, "cat seen")+p.logs)

	warned := awaitDoctor(t, p.server, "./reprosign", "warning: rebuilder delta pauses for ")
	harness.Expect(t, warned, "waits only 10m")
	nextStep := regexp.MustCompile(`reprosign policy edit --settle \w+ --key `).FindString(warned)
	harness.Expect(t, p.server.Run(t, nextStep+firstAdmin), "is accepted")
	harness.Expect(t, awaitDoctor(t, p.Machine, "./delta", "status 0"), "rebuilder delta runs on a schedule")

	// A daily run does not fit into the deadline either, for which there is no flag.
	p.Run(t, "reprosign-rebuilder once --config delta/rebuilder.toml --once-every 24h")
	warned = awaitDoctor(t, p.server, "./reprosign", "and deadline to at least")
	times := regexp.MustCompile(`set settle to (\w+), and deadline to at least (\w+)`).FindStringSubmatch(warned)
	editor := fmt.Sprintf(`sed -i -e 's/ settle: .*/ settle: %s/' -e 's/ deadline: .*/ deadline: %s/'`, times[1], times[2])
	harness.Expect(t, p.server.Run(t, `EDITOR="`+editor+`" reprosign policy edit --key `+firstAdmin), "is accepted")
	awaitDoctor(t, p.Machine, "./delta", "status 0")
}

func TestLongAPartnerVotesFromTheRebuilderJobsOfAReleasedVersion(t *testing.T) {
	t.Parallel()
	p := newScheduledPartner(t)
	p.Run(t, "reprosign ci-secret --config delta/rebuilder.toml >secret.txt")
	p.secrets["rebuilder/REBUILDER_SECRET"] = strings.TrimSpace(p.Run(t, "cat secret.txt"))
	p.admit(t)
	released := t.TempDir()
	harness.Succeed(t, released, nil, "tar", "-xzf", testkit.Path("internal/test/testdata/released", upgradedCommit, "source.tar.gz"), "deploy/ci")
	p.releaseWithBothJobs(t, testkit.Must(filepath.Rel(testkit.Path("deploy/ci"), filepath.Join(released, "deploy/ci"))))
}
