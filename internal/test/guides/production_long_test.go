//go:build long

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// publicPorts prints the TCP ports of a machine that other machines can reach.
const publicPorts = `ss -Hltn | awk '$4 !~ /^127\./ { sub(/.*:/, "", $4); print $4 }' | sort | xargs`

func TestLongAVendorSignsOnTwoMachinesAndTheServerAloneCannot(t *testing.T) {
	g := harness.NewHosts(t, "server", "signer", "ci", "admin")
	server, signer, ci, admin := g.Machines["server"], g.Machines["signer"], g.Machines["ci"], g.Machines["admin"]
	ci.Run(t, builtInCI)
	admin.Run(t, "age-keygen -o identity.txt\nage-keygen -y identity.txt >identity.pub")

	// Before each block, the test copies the files that the page asks the reader to copy.
	follow := func(page string) string {
		_, printed := g.Follow(t, page, func(m *harness.Machine, text string) {
			switch {
			case strings.Contains(text, "--renew"):
				server.Run(t, "cp -rp /etc/reprosign/private/admin reprosign/private/")
				awaitSuccess(t, m, "reprosign --config reprosign/config.toml list") // The bus admits a new publisher a moment later.
			case strings.Contains(text, "trust export"):
				signer.Run(t, "cp -r /etc/reprosign/certificates reprosign/")
			}
		})
		return printed
	}
	follow("start/production.md#set-up")
	harness.Expect(t, follow("operate/keys-and-policy.md#move-the-admin-key-off-the-server"), "policy 4 is accepted")
	follow("start/production.md#take-your-keys-off-the-server")
	harness.Expect(t, follow("start/production.md#release"), "hello 1.1 amd64 (stable): signed, verified", "ok: ./apt")
	admin.Run(t, "gpgv --keyring $PWD/trust/stable.apt.pgp apt/dists/trixie/InRelease")
	follow("start/production.md#back-up-and-watch")
	signer.Run(t, "reprosign doctor")

	if ports := strings.TrimSpace(server.Run(t, publicPorts)); ports != "4222" {
		t.Errorf("the server listens on the ports %q, want only 4222", ports)
	}
	if ports := strings.TrimSpace(signer.Run(t, publicPorts)); ports != "" {
		t.Errorf("the signer listens on the ports %q, want none", ports)
	}

	harness.Expect(t, server.Run(t, "reprosign list\nreprosign status hello=1.1"), "(stable): signed")
	harness.Expect(t, server.Run(t, "! reprosign submit hello_1.2.dsc --suite stable --claim 'hello*_1.2_*.deb'"), "publisher.pem")
	backup := server.Run(t, "age -d -i identity.txt /var/lib/reprosign-backup/*.age | tar -tf -")
	harness.Expect(t, backup, "private/coordinator/log.pem")
	for _, secret := range []string{"example.pem", "publisher.pem", "keys.json", "private/signer"} {
		if strings.Contains(backup, secret) {
			t.Errorf("the server's backup contains %s:\n%s", secret, backup)
		}
	}

	harness.Expect(t, admin.Run(t, "reprosign withdraw hello=1.1 --reason test --as admin --key reprosign/private/admin/example.pem"), "withdrawn by admin")
	harness.Expect(t, admin.Run(t, "! reprosign suite add testing"), "reprosign signer add-key testing")
	const addKey = "reprosign signer add-key testing --user-id Example"
	harness.Expect(t, admin.Run(t, "! "+addKey), "run this command on the signer's machine")
	signer.Run(t, addKey)
}
