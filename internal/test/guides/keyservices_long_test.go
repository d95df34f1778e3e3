//go:build long

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/keyservices"
)

const keyServicesPage = "operate/key-services.md"

// installSample has a new client install the sample package from ./apt. The client trusts only the given file.
func installSample(t *testing.T, m *harness.Machine, certificate string) {
	t.Helper()
	printed := m.Run(t, harness.ScratchSystem+`
cp `+certificate+` /etc/apt/
echo "deb [signed-by=$(ls /etc/apt/*.*[cp])] file:/home/apt trixie main" >/etc/apt/sources.list
apt-get -o APT::Sandbox::User=root --error-on=any update
apt-get -o APT::Sandbox::User=root -y install reprosign-sample
cd / && umount -l /etc/apt /etc /usr /var /srv/changes && rmdir /srv/changes`)
	harness.Expect(t, printed, "Setting up reprosign-sample")
}

func TestLongVaultKeepsTheKeysAsThePageSays(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "one", "two")
	one := g.Machines["one"]
	keyservices.InstallPrograms(t, one)
	one.Mounts += "mkdir -p /srv/log/vault\nmount --bind /srv/log /var/log\n"
	vault := keyservices.StartVault(t, one.Command)
	vault.LogIn(t, one)
	// The page's doctor would ask to remove an expiry after two years.
	one.Run(t, strings.Replace(theOldKey, "sign 2y", "sign never", 1)+"vault audit enable file file_path=/var/log/vault/audit.log")
	t.Cleanup(func() { one.Run(t, "gpgconf --kill all") })
	follow := func(anchor string) string {
		_, printed := g.Follow(t, keyServicesPage+"#"+anchor, func(*harness.Machine, string) {})
		return printed
	}
	harness.Expect(t, follow("vault-or-openbao"), "the service created key stable", "signed a test text", "signed, verified", "ok: the signing device answers")
	installSample(t, one, "/srv/users.pgp")

	// After Vault's rotation, the index is still signed by the version that users trust.
	harness.Expect(t, follow("rotate-a-key"), "the service has a key stable.apt.v2 already")
	one.Run(t, "reprosign publish ./apt --keep 2")
	installSample(t, one, "/srv/users.pgp")
	one.Run(t, `reprosign-signer key rotate reprosign/certificates/stable.apt.asc reprosign/certificates/stable.apt.v2.asc
reprosign policy edit --add-certificate rotation/new.asc --beside rotation/old.asc --key reprosign/private/admin/example.pem --yes
reprosign policy edit --remove-certificate rotation/old.asc --without-keyring --key reprosign/private/admin/example.pem --yes
vault write reprosign/keys/stable.apt/config min_encryption_version=2
reprosign publish ./apt`)
	installSample(t, one, "rotation/new.asc")

	harness.Expect(t, one.Run(t, `reprosign suite add testing --key reprosign/private/admin/example.pem
reprosign secure-boot enable --suite testing --key reprosign/private/admin/example.pem`), "the service created key testing", "the service created key testing_secureboot")
	awaitSuccess(t, one, "reprosign doctor")
	harness.Expect(t, follow("check-the-audit-log"), "reprosign/sign/stable.apt\t", "127.0.0.1")

	// A restored installation signs with the keys that have stayed in Vault.
	harness.Expect(t, one.Run(t, `age-keygen -o identity.txt
reprosign backup nightly.age --recipient $(age-keygen -y identity.txt) --dir reprosign`), "the signing keys stay")
	one.Interrupt(t)
	one.Run(t, "mv reprosign lost\nreprosign restore nightly.age --identity identity.txt --dir reprosign --evidence apt --trust lost/policy.json")
	one.Start(t, "reprosign run ./reprosign")
	one.In(t, "/home/reprosign", "release 1.1\npublish 1.1")
	installSample(t, one, "rotation/new.asc")

	// A further signer runs only the command that its own operator names.
	two := g.Machines["two"]
	keyservices.InstallPrograms(t, two)
	one.Run(t, "age-keygen -y identity.txt >signer2.pub\nreprosign invite signer --to signer2.pub --dir reprosign >signer2.age")
	const join = "reprosign join signer2.age --role signer --name signer2 --identity identity.txt --dir /srv/reprosign "
	_, advice, _ := strings.Cut(two.Run(t, "! "+join), "run join again with `")
	flag, _, _ := strings.Cut(advice, "`")
	harness.Expect(t, two.Run(t, join+flag+"\ncat /srv/reprosign/signer.toml"), "vault-transit --address "+vault.Address)
}

func TestLongAWSKMSKeepsTheKeysAsThePageSays(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "aws")
	m := g.Machines["aws"]
	keyservices.InstallPrograms(t, m)
	keyservices.StartMotoAs(t, m, "kms.eu-central-1.amazonaws.com")
	m.Run(t, "umask 077\nprintf '"+keyservices.Credentials+"' >credentials")
	_, printed := g.Follow(t, keyServicesPage+"#aws-kms", func(*harness.Machine, string) {})
	harness.Expect(t, printed, "the service created key stable.apt")
	m.In(t, "/home/reprosign", "release 1.1\npublish 1.1")
	installSample(t, m, "reprosign/certificates/stable.apt.asc")
}

func TestLongTheSignersUnitAllowsTheKeyPrograms(t *testing.T) {
	t.Parallel()
	g := harness.NewHosts(t, "one")
	one := g.Machines["one"]
	// Vault runs outside the host, but on the same loopback.
	beside := &harness.Machine{Guide: g, Name: "home", Namespace: one.Namespace}
	vault := keyservices.StartVault(t, beside.Command)
	beside.Run(t, "cp "+vault.Prepare(t)+" token")
	const install = "reprosign init --name log.example.org --user-id Example --hsm-pin /home/token --hsm "
	program := "/usr/lib/reprosign/vault-transit --address " + vault.Address
	harness.Expect(t, one.Run(t, "! "+install+"'program:"+program+" --ca-file /root/ca.pem'"), "could not read /root/ca.pem")
	one.Run(t, install+"'program:"+program+"'")
	harness.Expect(t, one.Run(t, "reprosign submit /var/lib/reprosign-sample/*.dsc --suite stable --wait --out dist"), "signed, verified")

	// The program for AWS gets as far as the service, which has none of these keys.
	keyservices.StartMotoAs(t, beside, "localhost")
	beside.Run(t, "cp /etc/ssl/certs/ca-certificates.crt moto.pem\nprintf '"+keyservices.Credentials+"' >credentials")
	one.Run(t, `cp /home/moto.pem /etc
cat /home/credentials >/etc/reprosign/private/signer/passphrase
sed -i "s|^command = .*|command = '/usr/bin/env AWS_CA_BUNDLE=/etc/moto.pem /usr/lib/reprosign/aws-kms --region eu-central-1 --endpoint-url https://localhost'|" /etc/reprosign/signer.toml
systemctl restart --no-block reprosign-signer`)
	awaitSuccess(t, one, "reprosign doctor | grep NotFoundException")
}
