//go:build long

package guides_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// An installation lives through ten years, with the real programs and a simulated clock. After each
// step, an apt and a pacman client of the first year upgrade and get the newest package, and the
// first file verifies with the newest trust file. The clients check the evidence of all that they
// install, which they enable on the first day.
func TestLongAnInstallationLastsTenYears(t *testing.T) {
	t.Parallel()
	d := newDecadeFixture(t)
	d.install(t)
	for _, year := range []struct {
		event string
		do    func(*testing.T)
		// offline says that the evidence of the first file verifies as it was downloaded.
		offline bool
	}{
		{"the keys are extended", d.extend, true},
		{"a rotation begins", d.beginRotation, true},
		{"the rotation ends", d.endRotation, false},
		{"the witness is replaced", d.replaceWitness, false},
		{"a rebuilder's key is stolen", d.loseRebuilderKey, false},
		{"the machine is lost", d.loseMachine, false},
		{"a second rotation begins", d.beginRotation, false},
		{"the second rotation ends", d.endRotation, false},
		{"all parties pin the newest trust file", d.pinNewest, false},
		{"the policy is renewed too late", d.expire, false},
	} {
		d.nextYear(t)
		t.Logf("%s: %s", d.now.Format("2006-01-02"), year.event)
		d.renew(t)
		year.do(t)
		d.release(t)
		d.upgradeChecked(t, d.user)
		d.verifyFirstFile(t, year.offline)
		if t.Failed() {
			return
		}
	}
	d.wakeSleeper(t)
}

// renew is the yearly duty. The installation warns before it, and not after it.
func (d *decadeFixture) renew(t *testing.T) {
	t.Helper()
	const command = "reprosign policy edit --renew"
	harness.Expect(t, d.one.Run(t, "reprosign publish /home/www/apt --index apt"), command)
	d.edit(t, "--renew")
	if printed := d.one.Run(t, "reprosign publish /home/www/apt --index apt"); strings.Contains(printed, command) {
		t.Errorf("the warning stays after the renewal:\n%s", printed)
	}
}

// expire lets the policy end before it is renewed. Clients notice nothing.
func (d *decadeFixture) expire(t *testing.T) {
	t.Helper()
	d.restartAt(t, d.now.AddDate(1, 0, 10), false)
	d.upgrade(t, d.user)
	harness.Expect(t, d.one.Run(t, "! reprosign doctor"), "reprosign policy edit --renew")
	d.edit(t, "--renew")
	d.extend(t)
}

// extend removes the expiry of the keys in use. The first keys have none.
func (d *decadeFixture) extend(t *testing.T) {
	t.Helper()
	for _, key := range d.keys {
		d.one.Run(t, "reprosign-signer key extend "+certificateOf(key)+" --until never")
	}
}

func (d *decadeFixture) beginRotation(t *testing.T) {
	t.Helper()
	d.retiring, d.keys = d.keys, nil
	for i, old := range d.retiring {
		next := fmt.Sprintf("key%d-%d", i, d.year)
		d.one.Run(t, fmt.Sprintf(`reprosign signer add-key %[1]s --lifetime 3y --user-id 'Example <packages@example.org>'
reprosign-signer key rotate %[2]s %[3]s --out rotation-%[1]s
cp rotation-%[1]s/old.asc %[2]s
cp rotation-%[1]s/new.asc %[3]s`, next, certificateOf(old), certificateOf(next)))
		d.edit(t, "--add-certificate "+certificateOf(next)+" --beside "+certificateOf(old))
		d.keys = append(d.keys, next)
	}
}

func (d *decadeFixture) endRotation(t *testing.T) {
	t.Helper()
	for _, old := range d.retiring {
		d.edit(t, "--remove-certificate "+certificateOf(old))
	}
	d.extend(t)
}

func (d *decadeFixture) replaceWitness(t *testing.T) {
	t.Helper()
	old := d.witnessDir
	d.joinWitness(t, "second.example.net", 8091)
	d.edit(t, "--add "+d.witnessDir+"/request.txt --remove-witness "+strings.TrimPrefix(old, "/home/"))
}

// loseRebuilderKey declares gamma's key stolen since an entry. What needed its vote after that
// entry no longer verifies.
func (d *decadeFixture) loseRebuilderKey(t *testing.T) {
	t.Helper()
	since := strings.TrimSpace(d.one.Run(t, "curl -fsS "+decadeDashboard+"/checkpoint | sed -n 2p"))
	d.build(t, "doubtful")
	d.gamma.Interrupt(t)
	d.joinGamma(t, "/srv/gamma-2")
	d.edit(t, "--stolen gamma --since "+since+" --replace-key /home/gamma.txt")
	d.gamma.Start(t, "reprosign run "+d.gammaDir)
	d.export(t)
	harness.Expect(t, d.one.Run(t, download("doubtful", "/home/built/doubtful_*.deb")+"! reprosign verify /home/built/doubtful_*.deb doubtful.json --trust "+decadeTrust), "stolen")
}

// loseMachine restores a backup that is older than the log. The published repositories are on a
// web server, and survive.
func (d *decadeFixture) loseMachine(t *testing.T) {
	t.Helper()
	d.one.Run(t, `age-keygen -o /home/identity.txt
reprosign backup /home/backup.age --recipient "$(age-keygen -y /home/identity.txt)"`)
	d.release(t)
	d.upgradeChecked(t, d.user)
	d.one.Interrupt(t)
	d.witness.Interrupt(t)
	harness.Expect(t, d.one.Run(t, `rm -r /srv/* /home/policy-*.json
unset REPROSIGN_CONFIG
reprosign restore /home/backup.age --identity /home/identity.txt --dir /srv/one
cp /srv/one/policy-2*.json /home/restored.json`), "lost")
	d.witness.Run(t, "reprosign join /home/restored.json --dir "+d.witnessDir)
	d.witness.Start(t, "reprosign run "+d.witnessDir)
	d.one.Start(t, "reprosign run /srv/one")
	d.one.Ready(t)
}

func (d *decadeFixture) pinNewest(t *testing.T) {
	t.Helper()
	d.export(t)
	d.one.Run(t, "cp "+decadeTrust+" /srv/one/policy.json")
	d.gamma.Run(t, "cp "+decadeTrust+" "+d.gammaDir+"/policy.json")
	d.restartAt(t, d.now.AddDate(0, 0, 1), true)
}

// verifyFirstFile checks the first file as users do: with the evidence that they kept, to which
// verify may ask them to add a proof, and with evidence that they download now.
func (d *decadeFixture) verifyFirstFile(t *testing.T, offline bool) {
	t.Helper()
	verify := func(evidence string) string {
		return "reprosign verify /home/hello_2_all.deb " + evidence + " --trust " + decadeTrust + "\n"
	}
	script := "cp /home/first.json kept.json\n"
	if !offline {
		script += "! " + verify("kept.json") + "reprosign evidence update kept.json --dashboard " + decadeDashboard + " --trust " + decadeTrust + "\n"
	}
	printed := d.user.Run(t, script+verify("kept.json")+download("fresh", "/home/hello_2_all.deb")+verify("fresh.json")+
		"reprosign verify /home/www/apt/dists/stable/InRelease /home/www/apt/dists/stable/InRelease.evidence.json --trust "+decadeTrust)
	harness.Expect(t, printed, "insecure policy")
	if !offline {
		harness.Expect(t, printed, "reprosign evidence update")
	}
}
