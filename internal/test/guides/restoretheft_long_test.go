//go:build long

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestLongARestoreAfterAKeyTheftSaysWhatIsRevokedWithdrawnAndLost(t *testing.T) {
	t.Parallel()
	m, run := newRestoreSite(t)
	m.Start(t, "reprosign run "+restoreDir)
	replaced := run(`release 1.1
cp -a $D/sample sources
reprosign backup nightly.age -R identity.pub --dir $D
release 1.2
publish 1.2
cp -a apt earlier
reprosign withdraw packages/*_1.2_all.deb --reason backdoor --as admin --by example --key $KEY
release 1.3
publish 1.3
reprosign-signer --config $D/signer.toml key revoke $D/certificates/stable.asc --reason compromised --out revoked.asc
cp revoked.asc $D/certificates/stable.asc
reprosign signer add-key stable-2 --user-id Example
reprosign policy edit --add-certificate $D/certificates/stable-2.asc --beside revoked.asc --remove-certificate revoked.asc --key $KEY 2>&1
reprosign trust export --dir trust --dashboard http://127.0.0.1:8080`)
	harness.Expect(t, replaced, "will refuse the files that are signed from now on")
	if strings.Contains(replaced, "of suite stable is revoked") {
		t.Errorf("the policy that replaces the revoked key warns of that key:\n%s", replaced)
	}
	m.Interrupt(t)

	restored := m.Run(t, "D="+restoreDir+`
rm -r $D
reprosign restore nightly.age -i identity.txt --dir $D --trust trust/trust.json --evidence apt --evidence earlier --evidence revoked.asc 2>&1`)
	harness.Expect(t, restored, "(the restore adds the changes up to policy", "by admin example, of reprosign-sample 1.2",
		"but a withdrawal covers it", "the restored signer lacks it")
	if lost := strings.Count(restored, "the restored signer lacks it"); lost != 1 {
		t.Errorf("restore calls %d keys lost, want only stable-2:\n%s", lost, restored)
	}
	m.Run(t, "cmp revoked.asc "+restoreDir+"/certificates/stable.asc")

	_, advice, _ := strings.Cut(restored, "--add-certificate FILE ")
	flags, _, _ := strings.Cut(advice, " --key KEY")
	m.Start(t, "reprosign run "+restoreDir)
	// The installation is not ready while it lacks the key.
	run = func(script string) string {
		t.Helper()
		return m.Run(t, "D="+restoreDir+"\nKEY=$D/private/admin/example.pem\nexport REPROSIGN_CONFIG=$D/config.toml\n"+script)
	}
	awaitPrinted(t, run, "reprosign doctor", flags)
	const warning = "is revoked (compromised"
	harness.Expect(t, run("reprosign status reprosign-sample=1.1 2>&1"), warning, "submit --again")
	harness.Expect(t, run("reprosign fetch packages/*_1.1_all.deb --out fetched 2>&1"), warning, "submit --again")
	run(`reprosign signer add-key stable-3 --user-id Example
reprosign policy edit --add-certificate $D/certificates/stable-3.asc ` + flags + " --key $KEY")
	m.Ready(t)
	run("reprosign submit sources/*_1.1.dsc --suite stable --again --wait --out again")
	harness.Expect(t, run("reprosign fetch packages/*_1.1_all.deb --out refetched 2>&1"), warning, "another key has signed the same files")
}
