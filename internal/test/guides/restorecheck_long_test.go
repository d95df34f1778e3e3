//go:build long

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// checkedApt sets up apt with the install-time check below /home/user, for the indexes apt and extra.
const checkedApt = `cp $D/policy.json first-trust.json
mkdir user && cd user
mkdir -p etc/apt/apt.conf.d etc/apt/preferences.d var/lib/apt/lists/partial var/cache/apt/archives/partial var/lib/dpkg/updates var/log/apt
touch var/lib/dpkg/status
cp $D/certificates/stable.apt.asc $D/certificates/stable.extra.asc .
cat >etc/apt/sources.list <<END
deb [signed-by=/home/user/stable.apt.asc] file:/home/apt stable main
deb [signed-by=/home/user/stable.extra.asc] file:/home/apt extra main
END
cat >apt.conf <<END
Dir "/home/user/";
Dir::State::status "/home/user/var/lib/dpkg/status";
APT::Sandbox::User "root";
DPkg::Options { "--root=/home/user"; "--log=/home/user/dpkg.log"; };
END
APT_CONFIG=/home/user/apt.conf reprosign-verify enable example --apt file:/home/apt --suite stable --trust ../first-trust.json --state /home/user/state`

// installChecked fails unless the check accepts both indexes, and the package that the backup has.
const installChecked = `export APT_CONFIG=/home/user/apt.conf
apt-get --error-on=any update
reprosign-verify refresh --state /home/user/state
apt-get --yes --reinstall install reprosign-sample=1.1 2>&1`

func TestLongAMachineWithTheCheckInstallsWhileLostIndexesArePublishedAgain(t *testing.T) {
	t.Parallel()
	m, run := newRestoreSite(t)
	m.Start(t, "reprosign run "+restoreDir)
	run(`reprosign index add extra --suite stable --repository apt --published-as extra --rule all --key $KEY
release 1.1
reprosign backup nightly.age -R identity.pub --dir $D
release 1.2
reprosign publish apt --index apt --keep 2 packages/*.deb
reprosign publish apt --index extra --keep 2 packages/*.deb
cp -a apt before`)
	run(checkedApt)
	harness.Expect(t, run(installChecked), "operator")
	m.Interrupt(t)
	m.Run(t, "D="+restoreDir+`
rm -r $D
reprosign restore nightly.age -i identity.txt --dir $D --evidence apt`)
	m.Start(t, "reprosign run "+restoreDir)
	wantNewTrust := func(dir string) {
		t.Helper()
		run("refused cmp before/reprosign/stable/trust.json " + dir + "/reprosign/stable/trust.json")
	}

	refusal := run("refused reprosign publish apt --index apt")
	harness.Expect(t, refusal, "is held back until you publish index apt", "is held back until you publish index extra")
	run(installChecked)

	run(`request 1.2 "" --wait --timeout 2m
request 1.2 "" | head -n 1 >repeated
reprosign publish apt --index apt
for copy in withdrawn changed; do cp -a apt $copy; done`)
	run(installChecked)

	if out := run("reprosign publish apt --index extra 2>&1"); strings.Contains(out, "held back") {
		t.Errorf("the run that publishes the last lost index says:\n%s", out)
	}
	wantNewTrust("apt")
	run(installChecked)

	// In each copy, the trust file still waits for the index extra.
	for _, c := range []struct{ dir, event, reason string }{
		{"withdrawn", `reprosign withdraw "$(cat repeated)" --reason backdoor --as admin --by example --key $KEY`, "to obey a withdrawal"},
		{"changed", "reprosign index add third --suite stable --repository apt --published-as third --key $KEY", "changes keys or rules"},
	} {
		run(c.event)
		awaitPrinted(t, run, "reprosign publish "+c.dir+" --index apt", c.reason)
		wantNewTrust(c.dir)
	}
}
