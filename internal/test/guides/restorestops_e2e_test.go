//go:build e2e

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

const restoreDir = "/srv/reprosign"

// restoreScripts are for a machine of init. request submits a version with a word in its description.
const restoreScripts = `KEY=$D/private/admin/example.pem
request() {
	version=$1 word=$2 && shift 2
	rm -rf /srv/source && mkdir /srv/source
	tar -C /srv/source --strip-components=1 -xf $D/sample/reprosign-sample_1.0.tar.gz
	sed -i "s/(1.0)/($version)/" /srv/source/debian/changelog
	sed -i "s/^Description: /&$word/" /srv/source/debian/control
	(cd $D/sample && dpkg-source -b /srv/source >&2)
	reprosign submit $D/sample/reprosign-sample_$version.dsc --suite stable "$@"
}
`

func newRestoreSite(t *testing.T) (*harness.Machine, func(script string) string) {
	t.Helper()
	m := harness.NewGuide(t, "one").Machines["one"]
	m.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --repository apt --rule all --dir "+restoreDir+`
age-keygen -o identity.txt
age-keygen -y identity.txt >identity.pub`)
	return m, func(script string) string {
		t.Helper()
		return m.In(t, restoreDir, restoreScripts+script)
	}
}

// The machine is lost, and a copy of the signer's state turns up later, as a second signer's state would.
func TestE2EAfterARestoreOpenReleasesWaitAndASignerLogsWhatOnlyItKnows(t *testing.T) {
	t.Parallel()
	m, run := newRestoreSite(t)
	m.Start(t, "reprosign run "+restoreDir+" softhsm coordinator dashboard signer")
	run(`request 1.1 "" | head -n 1 >withdrawn
request 1.2 "" | head -n 1 >wanted
reprosign backup nightly.age -R identity.pub --dir $D
reprosign withdraw "$(cat withdrawn)" --reason backdoor --as admin --by example --key $KEY
cp -a $D/sample sample`)
	awaitPrinted(t, run, `cat $D/state/signer/log.jsonl`, `"kind":"withdrawal"`)
	m.Interrupt(t)
	m.Run(t, "D="+restoreDir+`
cp $D/state/signer/log.jsonl ended-log.example.org.jsonl
rm -r $D
reprosign restore nightly.age -i identity.txt --dir $D
cp -a sample/. $D/sample`)
	m.Start(t, "reprosign run "+restoreDir)
	awaitPrinted(t, run, `reprosign status "$(cat withdrawn)"`, "an admin runs reprosign restore --resume")
	awaitPrinted(t, run, "reprosign doctor", "a restore has paused 2 unfinished releases")

	m.Interrupt(t)
	m.Run(t, "cp ended-log.example.org.jsonl "+restoreDir+"/state/signer")
	m.Start(t, "reprosign run "+restoreDir)
	awaitPrinted(t, run, `reprosign status "$(cat withdrawn)"`, "backdoor")
	resumed := run("reprosign restore --resume --dir $D")
	harness.Expect(t, resumed, "resumed: reprosign-sample 1.2")
	if strings.Contains(resumed, "1.1") {
		t.Errorf("the withdrawn release is resumed: %s", resumed)
	}
	run(`reprosign wait "$(cat wanted)" --timeout 2m
refused reprosign wait "$(cat withdrawn)" --timeout 2m`)
}

// The signer has lost its state, like one that joins later. So only the log can tell it.
func TestE2ETheNextLogBeginsWithTheNamesAndWithdrawalsOfAPublishedRepository(t *testing.T) {
	t.Parallel()
	m, run := newRestoreSite(t)
	m.Start(t, "reprosign run "+restoreDir)
	run(`reprosign backup nightly.age -R identity.pub --dir $D
release 1.1
release 1.2
reprosign withdraw packages/*_1.1_all.deb --reason backdoor --as admin --by example --key $KEY
publish 1.2`)
	m.Interrupt(t)
	restored := m.Run(t, "D="+restoreDir+`
rm -r $D
reprosign restore nightly.age -i identity.txt --dir $D --evidence apt 2>&1
rm -f $D/state/signer/lost*`)
	harness.Expect(t, restored, "reprosign-sample 1.2 amd64: the decision in")
	m.Start(t, "reprosign run "+restoreDir)
	// A second restore, and new clients, can get the withdrawal only from the repository.
	harness.Expect(t, run(`reprosign publish apt || true
cat apt/reprosign/stable/notices.json`), `"withdrawals"`)
	harness.Expect(t, run(`refused request 1.2 other --wait --timeout 2m`), "signed before a restore")
	harness.Expect(t, run(`refused request 1.1 "" --wait --timeout 2m`), "withdrawn: backdoor (before a restore)", "if the admins have lifted")
	run(`(request 1.1 "" || true) | head -n 1 >withdrawn`)
	harness.Expect(t, run(`refused request 1.1 "" --again --wait --timeout 2m`), "was withdrawn by admin example", "before a restore")
	harness.Expect(t, run(`reprosign withdraw lift "$(cat withdrawn)" --reason false --key $KEY 2>&1
request 1.1 "" --again --wait --timeout 2m`), "this frees:")
	harness.Expect(t, run(`refused reprosign withdraw lift packages/*_1.2_all.deb --reason false --key $KEY >advice
id=$(sed -n 's/.*to free its name.*withdraw lift //p' advice)
for one in $id; do reprosign withdraw lift $one --reason false --key $KEY; done
refused reprosign withdraw lift packages/*_1.2_all.deb --reason false --key $KEY
reprosign log verify http://127.0.0.1:8080 --trust $D/policy.json`), "get another content", "nothing to lift")
}
