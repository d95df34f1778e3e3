//go:build e2e

package guides_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// installPackage makes a machine of its own, whose changes nobody else sees, with what the package
// of reprosign installs. systemd does not run there: systemctl then enables units and starts none.
const installPackage = `mount --make-rprivate /
mount -t tmpfs none "$CHANGES"
for d in etc usr var; do
	mkdir "$CHANGES/$d" "$CHANGES/$d.work"
	mount -t overlay none -o "lowerdir=/$d,upperdir=$CHANGES/$d,workdir=$CHANGES/$d.work" "/$d"
done
mount -t tmpfs none /run
mkdir -p /run/systemd/system
ip link set lo up
cp "$BIN"/reprosign* /usr/bin/
cp "$DEPLOY"/reprosign-*.service /usr/lib/systemd/system/
cp "$DEPLOY/sysusers.conf" /usr/lib/sysusers.d/reprosign.conf && systemd-sysusers reprosign.conf
cp "$DEPLOY/tmpfiles.conf" /usr/lib/tmpfiles.d/reprosign.conf && systemd-tmpfiles --create reprosign.conf
`

const initAsServices = `cd /
reprosign init --name log.example.org --user-id Example --hsm software --snapshots none
echo CHECKS
find /etc/reprosign/private ! -user root -o -type f ! -perm 600 -o -type d ! -perm 700
for u in coordinator signer dashboard softhsm rebuilder@1; do
	test -e /etc/systemd/system/multi-user.target.wants/reprosign-$u.service
	systemd-analyze verify --man=no --recursive-errors=no reprosign-$u.service
done
for u in coordinator signer dashboard; do runuser -u reprosign-$u -- reprosign-$u --config /etc/reprosign/$u.toml --print-config >/dev/null; done
runuser -u reprosign-rebuilder-1 -- reprosign-rebuilder --config /etc/reprosign/rebuilder-1.toml --print-config >/dev/null
echo AGAIN
reprosign init
ip addr add 192.0.2.1/32 dev lo
reprosign address 192.0.2.1
reprosign join /etc/reprosign/invitation.json --witness --name witness.example.net
test -e /etc/systemd/system/multi-user.target.wants/reprosign-witness.service
systemd-analyze verify --man=no --recursive-errors=no reprosign-coordinator.service
cat /etc/systemd/system/reprosign-coordinator.service.d/*.conf | tail -n 1
runuser -u reprosign-coordinator -- reprosign-coordinator --config /etc/reprosign/coordinator.toml --print-config
reprosign witness check --config /etc/reprosign/witness.toml --key /etc/reprosign/private/witness/witness.pem
listens() { grep -qx "listen = '$1:8080'" /etc/reprosign/dashboard.toml; }
listens 127.0.0.1
reprosign address --public-dashboard
reprosign upgrade
listens 192.0.2.1
sed -i "/^dashboard = 'public'/d" /etc/reprosign/init.toml # as an earlier init left it
reprosign upgrade
listens 127.0.0.1
`

func TestE2EInitMakesServicesWhereSystemdRuns(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Fatal("only root can install services; run this test as root")
	}
	deploy := testkit.Path("deploy/systemd")
	bin := t.TempDir()
	harness.BuildPrograms(t, bin)
	c := exec.CommandContext(t.Context(), "unshare", "-m", "-n", "sh", "-ec", installPackage+initAsServices)
	c.Env = append(os.Environ(), "SYSTEMD_OFFLINE=1", "BIN="+bin, "CHANGES="+t.TempDir(), "DEPLOY="+deploy)
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	first, again, _ := strings.Cut(string(out), "AGAIN\n")
	if !strings.Contains(first, "  reprosign submit /var/lib/reprosign-sample/reprosign-sample_1.0.dsc --suite stable --wait --out dist\n") {
		t.Errorf("the first package: %s", first)
	}
	if _, wrong, _ := strings.Cut(first, "CHECKS\n"); wrong != "" {
		t.Errorf("files that others can read, or units that systemd does not accept:\n%s", wrong)
	}
	if !strings.Contains(again, "Nothing to do: everything is installed in /etc/reprosign.") {
		t.Errorf("the second time: %s", again)
	}
	harness.Expect(t, again, "systemctl try-restart reprosign-coordinator.service", "LoadCredential=bus:/etc/reprosign/private/coordinator/bus.pem\n",
		"credential:bus", "Send /etc/reprosign/witness-request.txt", `"url":"http://192.0.2.1:8081"`, "the dashboard now listens only on 127.0.0.1")
}
