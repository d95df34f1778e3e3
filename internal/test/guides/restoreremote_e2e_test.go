//go:build e2e

package guides_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// hostedScripts are for a repository on a branch, at the address of the quick start.
const hostedScripts = `export REPROSIGN_CONFIG=$D/config.toml
REMOTE='git+https://github.com/example/widget#gh-pages:packages'
upload() { reprosign publish --remote "$REMOTE" packages/*_$1_all.deb 2>&1; }
served() { git -C /srv/widget show gh-pages:packages/$1; }
`

// backUpAndGoOn makes a backup as the quick start does. The backup lacks policies 2 and 3, and
// the release and the rollback of version 1.3.
const backUpAndGoOn = `git init -q --bare /srv/widget
git config --global url./srv/widget.insteadOf https://github.com/example/widget
ssh-keygen -q -t ed25519 -N '' -f backup
reprosign trust export --dir trust
release 1.1
release 1.2
upload 1.1
upload 1.2
reprosign backup reprosign-backup.age --recipients-file backup.pub
release 1.3
upload 1.3
reprosign rollback reprosign-sample --remote "$REMOTE" --reason backdoor --key $KEY
reprosign policy edit --renew --key $KEY
reprosign policy edit --renew --key $KEY
reprosign publish --remote "$REMOTE"
served reprosign/stable/trust.json >served.json
cp -a /srv/widget /srv/widget-before`

func TestE2EARestoreUndoesNoRollbackAndNoPolicyThatTheRemoteHas(t *testing.T) {
	t.Parallel()
	const dir = "/home/reprosign"
	m := harness.NewGuide(t, "one").Machines["one"]
	run := func(script string) string {
		t.Helper()
		return m.In(t, dir, restoreScripts+hostedScripts+script)
	}
	m.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --repository apt --rule all --dir "+dir)
	m.Start(t, "reprosign run "+dir)
	run(backUpAndGoOn)

	// This restore does not read the repository, so the publisher must notice the loss.
	m.Interrupt(t)
	run("rm -r $D\nreprosign restore reprosign-backup.age --identity backup --dir $D")
	m.Start(t, "reprosign run "+dir)
	refusal := run("release 1.3\nrelease 1.4\nrefused upload 1.4")
	harness.Expect(t, refusal, "the repository has policy 2, which the coordinator has lost")
	// The refused job has given the repository's withdrawal back to the coordinator.
	harness.Expect(t, run("reprosign explain packages/*_1.3_all.deb 2>&1 || true"), "backdoor")
	run(`reprosign rollback reprosign-sample=1.2 --remote "$REMOTE" --reason crashes --key $KEY
served reprosign/stable/trust.json | cmp - served.json`)

	drop := regexp.MustCompile("`(reprosign restore --in-place .*?)`").FindStringSubmatch(refusal)[1]
	m.Interrupt(t)
	harness.Expect(t, run(strings.Replace(drop, "REMOTE", `"$REMOTE"`, 1)), "Dropped: policy 2")
	m.Start(t, "reprosign run "+dir)
	run("upload 1.4")
	harness.Expect(t, run("refused upload 1.3"), "it was withdrawn by example")

	// The same loss, with the commands of the manual.
	m.Interrupt(t)
	run("rm -r $D /srv/widget\nmv /srv/widget-before /srv/widget")
	restore, start, _ := strings.Cut(harness.Block(t, "operate/backup.md#restore-a-lost-machine", "server"), "\nreprosign run")
	harness.Expect(t, run("refused "+strings.Replace(restore, ":packages", ":mistyped", 1)), "has no repository")
	harness.Expect(t, run("refused "+strings.Replace(restore, "--remote", "--evidence", 1)), "pass --remote in place of --evidence")
	harness.Expect(t, run(restore+" --dry-run --drop-policy 3"), "Policy 2 changes", "Dropped: policy 3")
	restored := run(restore)
	harness.Expect(t, restored, "the backup is signed by coordinator", "Policy 3 changes", "adds the changes up to policy 3", "Carried over: withdrawal")
	if strings.Contains(restored, "reprosign-restore-") {
		t.Errorf("the restore names its temporary files:\n%s", restored)
	}
	m.Start(t, "reprosign run"+start)
	harness.Expect(t, run(`refused request 1.3 "" --wait --timeout 2m`), "backdoor")
	run("release 1.5\nupload 1.5")
}

// refusesIndexes makes the host refuse a push that changes the index, while the file "refuse" exists.
const refusesIndexes = `cat >/srv/widget/hooks/pre-receive <<'END'
#!/bin/sh
read -r old new ref
! { [ -e refuse ] && git diff-tree -r --name-only "$new" | grep -q InRelease; }
END
chmod +x /srv/widget/hooks/pre-receive
`

func TestE2EDoctorKnowsWhatTheHostServes(t *testing.T) {
	t.Parallel()
	const dir = "/home/reprosign"
	m := harness.NewGuide(t, "one").Machines["one"]
	run := func(script string) string {
		t.Helper()
		return m.In(t, dir, restoreScripts+hostedScripts+script)
	}
	// advisedBy returns the publish command in the output of doctor.
	advisedBy := func(output string) string {
		t.Helper()
		match := regexp.MustCompile("`(reprosign publish --remote .*?)`").FindStringSubmatch(output)
		if match == nil {
			t.Fatalf("doctor advises no publication:\n%s", output)
		}
		return match[1]
	}
	m.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --repository apt --rule all --dir "+dir)
	m.Start(t, "reprosign run "+dir)
	run(`git init -q --bare /srv/widget
git config --global url./srv/widget.insteadOf https://github.com/example/widget
ssh-keygen -q -t ed25519 -N '' -f backup
reprosign trust export --dir trust --url https://example.github.io/widget/packages
release 1.1
release 1.2
upload 1.1
upload 1.2
reprosign backup reprosign-backup.age --recipients-file backup.pub
reprosign doctor
` + refusesIndexes)

	// The rollback is signed, but clients still get the withdrawn version.
	hint := regexp.MustCompile("`(reprosign rollback .* --remote .*)`").FindStringSubmatch(run(`reprosign rollback reprosign-sample --reason backdoor --key $KEY 2>&1`))
	if hint == nil {
		t.Fatal("the rollback does not name the remote that the server knows")
	}
	findings := run(`touch /srv/widget/refuse
refused ` + hint[1] + `
rm /srv/widget/refuse
refused reprosign doctor`)
	harness.Expect(t, findings, "has not arrived on its host")
	run(advisedBy(findings) + `
reprosign doctor
! served dists/stable/main/binary-all/Packages | grep 'Version: 1.2'
release 1.3
upload 1.3`)

	// The backup has the withdrawn version, and lacks its fix.
	m.Interrupt(t)
	restore, start, _ := strings.Cut(harness.Block(t, "operate/backup.md#restore-a-lost-machine", "server"), "\nreprosign run")
	if restored := run("rm -r $D\n" + restore); strings.Count(restored, "reprosign-sample 1.3") != 1 {
		t.Errorf("the restore does not name the lost release once:\n%s", restored)
	}
	m.Start(t, "reprosign run"+start)
	findings = run("refused reprosign doctor")
	harness.Expect(t, findings, "submit reprosign-sample 1.3")
	if strings.Contains(findings, "rollback") || strings.Contains(findings, "--remove") {
		t.Errorf("doctor advises on the index of the backup:\n%s", findings)
	}
	harness.Expect(t, run(`refused reprosign rollback reprosign-sample --key $KEY`), "name the repository")
	harness.Expect(t, run(`refused reprosign rollback reprosign-sample --remote "$REMOTE" --key $KEY`), "hint: first submit reprosign-sample 1.3")
	published := run("rm packages/*1.3*\nrelease 1.3\n" + advisedBy(findings) + " 2>&1\nserved dists/stable/main/binary-all/Packages")
	harness.Expect(t, published, "Version: 1.3")
	if strings.Contains(published, "held back") {
		t.Errorf("the publication warns of an index that it publishes:\n%s", published)
	}
	run(harness.Block(t, "operate/backup.md#repeat-what-was-lost", "server"))
}
