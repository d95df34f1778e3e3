//go:build long

package hosts_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

const page = "operate/several-machines.md"

// installation is the production installation of the manual.
type installation struct {
	*harness.Guide

	database *database
}

// install sets up the hosts, the database and the HSM, and then follows the manual's
// installation steps.
func install(t *testing.T) installation {
	t.Helper()
	g := harness.NewHosts(t, strings.Fields(`db1 db2 hsm bus1 bus2 bus3 coordinator1 coordinator2 signer1 signer2
		rebuilder1 rebuilder2 rebuilder3 witness1 witness2 publisher monitor`)...)
	on := g.Machines
	in := installation{g, startDatabase(t, on["db1"], on["db2"])}
	fingerprint := startHSM(t, on["hsm"])
	for name, m := range on {
		m.Env = []string{"NAME=" + name, "FINGERPRINT=" + fingerprint}
	}
	for _, m := range g.Each("bus") {
		certify(t, m)
	}
	hostKey(t, on["coordinator2"])
	hostKey(t, on["signer2"])
	on["signer1"].Run(t, "for holder in first second third; do ssh-keygen -q -t ed25519 -N '' -f $holder; done")

	var last *harness.Machine
	commands, printed := g.Follow(t, page+"#set-up", func(m *harness.Machine, _ string) {
		if last != nil {
			last.Run(t, shareFiles)
		}
		last = m
	})
	t.Log(printed)
	if commands > 20 {
		t.Errorf("the installation took %d commands, want at most 20", commands)
	}
	return in
}

// shareFiles is a script that copies the invitations and join requests, which people would
// send to each other, into the directory that all hosts share.
const shareFiles = `cd /etc/reprosign
if [ $NAME = coordinator1 ]; then cp -r invitation* ~; fi
for request in *request.txt; do
	if [ -e $request ]; then cp $request ~/$NAME.txt; fi
done`

// adminKeys are the flags that pass enough admin keys to sign a policy or an approval.
const adminKeys = " --key rebuilder1.pem --key rebuilder2.pem"

// enableApprovals adds a key to both signers, as the manual describes it.
func (in installation) enableApprovals(t *testing.T) {
	t.Helper()
	for _, m := range in.Each("rebuilder") {
		m.Run(t, "cp -p /etc/reprosign/private/admin/$NAME.pem .")
	}
	in.Machines["signer1"].Run(t, `for holder in first second; do
	reprosign share decrypt /etc/reprosign/private/hsm/secrets.sealed --identity $holder --out $holder.share
done
reprosign signer add-key stable_approved --approved --user-id Example --share first.share --share second.share
cp /etc/reprosign/certificates/stable_approved.asc .
reprosign invite signer --to signer2.pub >signer2.age`)
	in.Machines["signer2"].Run(t, `reprosign join signer2.age --role signer --identity /etc/ssh/ssh_host_ed25519_key
systemctl restart reprosign-signer`)
	in.Machines["coordinator1"].Run(t, "reprosign approvals enable --files --certificate stable_approved.asc"+adminKeys+`
reprosign trust export --dir trust
cp /var/lib/reprosign-sample/*.tar.gz sample.tar.gz`)
}
