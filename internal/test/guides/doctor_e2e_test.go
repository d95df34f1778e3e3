//go:build e2e

package guides_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// doctorFixture is a machine with an installation that reprosign init has created in
// /srv/r.
type doctorFixture struct{ *harness.Machine }

func newDoctorFixture(t *testing.T) doctorFixture {
	t.Helper()
	p := doctorFixture{harness.NewGuide(t, "one").Machines["one"]}
	p.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --repository apt --dir /srv/r; mkdir apt")
	p.Env = []string{"REPROSIGN_CONFIG=/srv/r/config.toml", "admin=/srv/r/private/admin/example.pem"}
	return p
}

// awaitOutput reruns script until its output contains each of texts, and returns that
// output. A text with the prefix "!" must be absent instead. The script's exit status is
// appended to the output as the line "status N".
func (p doctorFixture) awaitOutput(t *testing.T, script string, texts ...string) (said string) {
	t.Helper()
	testkit.Await(t, "the expected output", func() error {
		said = p.Run(t, "status=0; { "+script+"\n} || status=$?; echo status $status")
		for _, text := range texts {
			if text, absent := strings.CutPrefix(text, "!"); strings.Contains(said, text) == absent {
				return fmt.Errorf("%s: %q should be absent: %t\n%s\n%s", script, text, absent, said, p.Guide.LogTails())
			}
		}
		return nil
	})
	return said
}

// awaitRunOutput waits until the most recently started reprosign run has printed text, and
// returns all its output.
func (p doctorFixture) awaitRunOutput(t *testing.T, text string) (said string) {
	t.Helper()
	testkit.Await(t, "a line of reprosign run", func() error {
		data, err := os.ReadFile(p.Logs[len(p.Logs)-1])
		said = string(data)
		if err == nil && !strings.Contains(said, text) {
			err = fmt.Errorf("reprosign run does not say %q:\n%s", text, said)
		}
		return err
	})
	return said
}

const (
	getReadiness = "curl -s -w 'HTTP %{http_code}\\n' 127.0.0.1:9464/readyz"
	getMetrics   = "curl -s 127.0.0.1:9464/metrics"
	getDashboard = "curl -s 127.0.0.1:8080/"
	userCommand  = "reprosign explain nothing"
	submitOne    = "reprosign submit /srv/r/sample/reprosign-sample_1.0.dsc --suite stable --no-environment"
)

func TestE2EAnInstallationSaysWhatIsWrongUntilItIsRepaired(t *testing.T) {
	t.Parallel()
	p := newDoctorFixture(t)
	p.awaitOutput(t, "reprosign doctor", "stopped: no process of the installation runs", "reprosign run /srv/r", "ok: policy 1 is valid until", "status 1")
	p.Start(t, "reprosign run /srv/r")
	p.Ready(t)
	p.followAdviceToBackUp(t, "stable.apt.asc and stable.asc")
	p.awaitOutput(t, "reprosign doctor", "ok: suite stable has 1 operator online", "note: the signing key is in a file", "status 0")
	p.putOldCopiesBack(t)
	p.letPolicyAndCertificateEndSoon(t)
	p.loseACertificate(t)
	p.loseASource(t)
}

// followAdviceToBackUp checks that doctor fails for the keys of certificates, and runs the command that it advises.
func (p doctorFixture) followAdviceToBackUp(t *testing.T, certificates string) {
	t.Helper()
	said := p.awaitOutput(t, "reprosign doctor", "problem: no backup of this installation is known to contain the signing key of "+certificates+"\n", "status 1")
	command := regexp.MustCompile("`(reprosign backup .*?)`").FindStringSubmatch(said)[1]
	p.Run(t, "test -e key || ssh-keygen -q -t ed25519 -N '' -f key\n"+strings.Replace(command, "FILE", "key.pub", 1))
}

// loseASource submits a source whose server, the dashboard, answers 404.
func (p doctorFixture) loseASource(t *testing.T) {
	t.Helper()
	const submit, found = submitOne + " --url-base http://127.0.0.1:8080/none", "reprosign-sample_1.0.dsc: HTTP status 404"
	p.awaitOutput(t, submit, "source reprosign-sample_1.0.dsc cannot be downloaded", "HTTP status 404", "--no-source-check", "status 2")
	p.Run(t, submit+" --no-source-check >release")
	p.awaitOutput(t, submit+" --wait --timeout 1s", found, "!cannot be downloaded") // the release is known
	for _, script := range []string{"reprosign status $(cat release)", "reprosign explain $(cat release)", getDashboard + "releases/$(cat release)"} {
		p.awaitOutput(t, script, found, "!let this rebuilder reach", "!network error")
	}
	p.awaitOutput(t, "reprosign doctor", "warning: 1 release cannot be signed unless somebody acts", found, "ok: process ", " GiB free)", "status 7")
	p.Run(t, "reprosign withdraw $(cat release) --reason 'wrong URL' --as admin --key $admin")
	p.awaitOutput(t, "reprosign doctor", "status 0")
}

func (p doctorFixture) letPolicyAndCertificateEndSoon(t *testing.T) {
	t.Helper()
	// The next policy and a second certificate last a month.
	soon := time.Now().UTC().AddDate(0, 1, 0).Format(time.RFC3339)
	p.Run(t, `reprosign-signer certify --config /srv/r/signer.toml --key stable --user-id Next --lifetime 30d --out /srv/r/certificates/next.asc
printf '[[certificate]]\nfile = "/srv/r/certificates/next.asc"\nkey = "stable"\n' >>/srv/r/signer.toml
reprosign policy edit --add-certificate /srv/r/certificates/next.asc --beside /srv/r/certificates/stable.asc --key $admin
EDITOR="sed -i -E 's/^( *(expires|valid_until)):.*/\1: `+soon+`/'" reprosign policy edit --key $admin`)
	p.awaitOutput(t, getReadiness, "HTTP 200")
	p.followAdviceToBackUp(t, "next.asc")

	commands := []string{"reprosign policy edit --renew", "reprosign-signer key extend next.asc"}
	said := p.awaitOutput(t, "reprosign doctor", append(commands, "warning: policy 6 expires on", "warning: certificate next.asc of suite stable expires on", "status 7")...)
	p.awaitOutput(t, getDashboard, commands...)
	p.awaitOutput(t, getMetrics, `reprosign_expiring{name="",topic="policy"} 1`, `reprosign_findings{level="warning"} 2`)
	for _, command := range []string{submitOne + " -o json", "reprosign publish apt -o json", "reprosign index sign apt/dists/stable/Release -o json"} {
		harness.Expect(t, p.Run(t, command+" >out.json; python3 -m json.tool out.json"), commands...)
	}
	// A publisher on another machine has only the bus.
	p.awaitOutput(t, "cp /srv/r/config.toml publisher.toml; reprosign doctor --config publisher.toml", append(commands, "ok: the coordinator answers", "status 7")...)

	extend := regexp.MustCompile("`(reprosign-signer key extend .*?)`").FindStringSubmatch(said)[1]
	p.Run(t, "reprosign policy edit --renew --key $admin; cd /srv/r/certificates; "+extend)
	p.awaitOutput(t, "reprosign doctor -o json", `"ok": true`, "status 0")
	p.awaitOutput(t, userCommand, "!warning")
	p.awaitOutput(t, getDashboard, "Newest releases", "!expires")
}

func (p doctorFixture) loseACertificate(t *testing.T) {
	t.Helper()
	// With nothing running, doctor finds the newest policy in the files, although an
	// earlier policy is pinned.
	p.Interrupt(t)
	p.Run(t, "cp /srv/old.json /srv/r/policy.json")
	p.awaitOutput(t, "mv /srv/r/certificates/stable.asc .; reprosign doctor /srv/r", "ok: policy 7 is valid until", "cannot use the certificate file stable.asc", "status 1")

	// The installation starts without the certificate, and becomes ready once the file is
	// back.
	p.Start(t, "reprosign run /srv/r")
	if said := p.awaitRunOutput(t, "error: the signer lacks certificate"); harness.Started.MatchString(said) {
		t.Errorf("reprosign run says:\n%s", said)
	}
	p.awaitOutput(t, getReadiness, "the signer lacks certificate", "HTTP 503")
	p.Run(t, "mv stable.asc /srv/r/certificates")
	p.Ready(t)
}

// putOldCopiesBack restores a copy of the state that is three log entries old, and checks
// that this is detected: by the pinned policy, by a signer with newer state, and by a
// rebuilder with newer state. It then restores the newest state.
func (p doctorFixture) putOldCopiesBack(t *testing.T) {
	t.Helper()
	p.Interrupt(t)
	p.Run(t, "cp -a /srv/r/state /srv/old; cp /srv/r/policy.json /srv/old.json")
	p.Start(t, "reprosign run /srv/r")
	p.Ready(t)
	p.Run(t, "for i in 1 2 3; do reprosign policy edit --renew --key $admin; done")
	p.awaitOutput(t, "sed -n 2p /srv/r/state/rebuilder/spool/checkpoint.txt; curl -s 127.0.0.1:9465/metrics", "4\n#", "reprosign_signer_log_size 4")
	p.Interrupt(t)
	p.Run(t, "mv /srv/r/state /srv/new")

	// The pinned policy has advanced, which shows that the database is old.
	p.Run(t, "cp -a /srv/old /srv/r/state")
	const refused = "! reprosign-coordinator --config /srv/r/coordinator.toml"
	harness.Expect(t, p.Run(t, refused), "the database is an old copy: it lacks policy 4")

	// Neither a damaged policy.json.accepted nor the command that repairs it hides that the
	// database is old.
	said := p.Run(t, ": >/srv/r/policy.json.accepted\n"+refused)
	harness.Expect(t, said, "cannot tell whether the database is an old copy")
	repair := strings.Split(said, "`")[1]
	harness.Expect(t, p.Run(t, repair+"\n"+refused), "the database is an old copy: it lacks policy 4")
	p.Run(t, "cp /srv/old.json /srv/r/policy.json")

	for _, ahead := range []string{"signer", "rebuilder"} {
		p.Run(t, fmt.Sprintf("rm -rf /srv/r/state; cp -a /srv/old /srv/r/state; rm -r /srv/r/state/%[1]s; cp -a /srv/new/%[1]s /srv/r/state", ahead))
		p.Start(t, "reprosign run /srv/r")
		if said := p.awaitRunOutput(t, "error: log forked"); ahead == "signer" && strings.Contains(said, "all processes are ready") {
			t.Errorf("reprosign run says:\n%s", said)
		}
		for _, script := range []string{getReadiness, userCommand, submitOne + " --wait --timeout 0", "reprosign publish apt --timeout 1s", "reprosign doctor"} {
			p.awaitOutput(t, script, "log forked", "reprosign restore --in-place")
		}
		p.awaitOutput(t, userCommand+" --dashboard http://127.0.0.1:8080", "warning: Log forked")
		p.awaitOutput(t, getDashboard+"releases", "Nothing can be signed", "Log forked")
		p.awaitOutput(t, getDashboard+"checkpoint", "log.example.org\n1\n") // no second history
		p.Interrupt(t)
	}
	p.Run(t, "rm -rf /srv/r/state apt; mkdir apt; mv /srv/new /srv/r/state")
	p.Start(t, "reprosign run /srv/r")
	p.Ready(t)
}
