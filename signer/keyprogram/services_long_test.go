//go:build long

package keyprogram

import (
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/keyservices"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/key/keytest"
)

// checkService runs the conformance suite on keys that a service has created, and imports a key of each type.
func checkService(t *testing.T, open func() *Device) {
	t.Helper()
	d := open()
	testkit.Check(t, d.Create(t.Context(), "stable.apt", "ed25519"), d.Create(t.Context(), "rsa", "rsa4096"))
	keytest.Run(t, func(*testing.T) keytest.Subject {
		return keytest.Subject{Device: open(), Ed25519: "stable.apt", RSA: "rsa", Missing: "nobody", NoCount: true}
	})
	for id, private := range map[string]crypto.Signer{
		"old-ed25519": ed25519.NewKeyFromSeed(digest[:ed25519.SeedSize]),
		"old-rsa":     testkit.Must(rsa.GenerateKey(rand.Reader, 3072)),
	} {
		testkit.Check(t, d.Import(t.Context(), id, private))
		signature, err := openKey(t, d, id).Sign(t.Context(), digest)
		testkit.Check(t, err, key.Verify(private.Public(), digest, signature))
	}
}

// startVault returns a server that is prepared as the manual says, with the key stable, and a device for it.
func startVault(t *testing.T) (vault *keyservices.Vault, token string, device *Device) {
	t.Helper()
	vault = keyservices.StartVault(t, keyservices.Local)
	token = string(testkit.Must(os.ReadFile(vault.Prepare(t))))
	device = openVault(t, "--address "+vault.Address, token)
	testkit.Check(t, device.Create(t.Context(), "stable", "ed25519"))
	return vault, token, device
}

// advisedCommand returns the command that an error has between backquotes.
func advisedCommand(err error) string {
	return regexp.MustCompile("`([^`]*)`").FindStringSubmatch(err.Error())[1]
}

func TestLongVaultIsADevice(t *testing.T) {
	t.Parallel()
	vault, token, _ := startVault(t)
	checkService(t, func() *Device { return openVault(t, "--address "+vault.Address, token) })
}

func TestLongAKeyKeepsItsVersionWhenVaultRotatesIt(t *testing.T) {
	t.Parallel()
	vault, _, device := startVault(t)
	first := openKey(t, device, "stable")
	expect(t, device.Create(t.Context(), "stable.v2", "ed25519"), key.ErrMisconfigured, "/rotate")
	vault.Admin(t, "vault write -f reprosign/keys/stable/rotate")
	testkit.Check(t, signError(t, first))
	device.dropPublicKey("stable")
	if !key.SamePublic(openKey(t, device, "stable").Public(), first.Public()) {
		t.Error("the id stable means another key after the rotation")
	}
	second := openKey(t, device, "stable.v2")
	if key.SamePublic(second.Public(), first.Public()) {
		t.Error("the id stable.v2 means the first version")
	}

	for _, retire := range []string{"min_encryption_version=2", "min_encryption_version=2 min_decryption_version=2"} {
		vault.Admin(t, "vault write reprosign/keys/stable/config "+retire)
		expect(t, health(t, device, "stable"), key.ErrMisconfigured, "retired")
		testkit.Check(t, signError(t, second))
		refusal := signError(t, first)
		expect(t, refusal, key.ErrMisconfigured, "retired", "stable.v2")
		vault.Admin(t, advisedCommand(refusal))
		testkit.Check(t, signError(t, first))
	}
}

func TestLongEachFaultOfVaultIsNamed(t *testing.T) {
	t.Parallel()
	vault, token, device := startVault(t)
	k := openKey(t, device, "stable")
	vault.Stop()
	expect(t, signError(t, k), key.ErrUnavailable, "cannot reach")
	vault.Start(t)
	expect(t, signError(t, k), key.ErrLocked, "is sealed")
	vault.Unseal(t)
	testkit.Check(t, signError(t, k))

	address := "--address " + vault.Address
	expect(t, health(t, openVault(t, address, "hvs.wrong"), "stable"), key.ErrUnauthorized, "new token")
	expect(t, health(t, openVault(t, address, ""), "stable"), key.ErrUnauthorized, "--hsm-pin")
	expect(t, health(t, openVault(t, address, "two\nlines"), "stable"), key.ErrUnauthorized, "one word")
	expect(t, health(t, openVault(t, address+" --mount other", token), "stable"), key.ErrMisconfigured, "--mount")

	expect(t, health(t, openVault(t, address, vault.Admin(t, "echo $VAULT_TOKEN")), "stable"), key.ErrUnauthorized, "root token")
	expect(t, health(t, openVault(t, address+" --ca-fil /a", token), "stable"), key.ErrMisconfigured, "unrecognized arguments: --ca-fil")

	vault.Admin(t, "vault write sys/quotas/rate-limit/slow path=reprosign rate=1 interval=1h")
	testkit.Check(t, signError(t, k))
	expect(t, signError(t, k), key.ErrUnavailable, "quota")
	vault.Admin(t, "vault delete sys/quotas/rate-limit/slow\nvault secrets disable reprosign")
	expect(t, health(t, device, "stable"), key.ErrMisconfigured, "no transit engine")
}

func TestLongTheSignersTokenCannotTakeAKeyOutOfVault(t *testing.T) {
	t.Parallel()
	vault, token, _ := startVault(t)
	for _, path := range []string{"keys/stable/config", "keys/stable/rotate", "export/signing-key/stable", "backup/stable"} {
		if got := vault.Admin(t, "vault token capabilities "+token+" reprosign/"+path); got != "deny" {
			t.Errorf("the token may %s %s", got, path)
		}
	}
}

func TestLongHealthChecksRenewTheToken(t *testing.T) {
	t.Parallel()
	vault, _, _ := startVault(t)
	token := vault.Admin(t, "vault token create -policy=reprosign -ttl=1h -field=token")
	// Vault takes the increment for the token's remaining time, so most of its hour seems to have passed.
	vault.Admin(t, "vault token renew -increment=10m "+token)
	expect(t, health(t, openVault(t, "--address "+vault.Address, token), "stable"), key.ErrNoCount)
	seconds := testkit.Must(strconv.Atoi(vault.Admin(t, "vault token lookup -format=json "+token+" | jq .data.ttl")))
	if seconds <= 600 {
		t.Errorf("the token has %d seconds left", seconds)
	}
}

func TestLongAnAppRoleLogsInAlsoAfterVaultHasLockedIt(t *testing.T) {
	t.Parallel()
	vault, _, _ := startVault(t)
	vault.Admin(t, "vault auth enable approle\nvault write auth/approle/role/signer token_policies=reprosign token_type=batch")
	options := "--address " + vault.Address + " --role-id " + vault.Admin(t, "vault read -field=role_id auth/approle/role/signer/role-id")
	secretID := vault.Admin(t, "vault write -f -field=secret_id auth/approle/role/signer/secret-id")
	testkit.Check(t, signError(t, openKey(t, openVault(t, options, secretID), "stable")))
	for range 5 {
		expect(t, health(t, openVault(t, options, "wrong-secret-id"), "stable"), key.ErrUnauthorized, "new secret ID")
	}
	repaired := openVault(t, options, secretID)
	locked := health(t, repaired, "stable")
	expect(t, locked, key.ErrUnauthorized, "has locked the AppRole")
	vault.Admin(t, advisedCommand(locked))
	expect(t, health(t, repaired, "stable"), key.ErrNoCount)
}

func TestLongAPastedTokenOrAddressWorksOrItsMistakeIsNamed(t *testing.T) {
	t.Parallel()
	vault, token, _ := startVault(t)
	address := "--address " + vault.Address
	for _, form := range []string{`"%s"`, `'%s'`, `VAULT_TOKEN=%s`, `export BAO_TOKEN="%s"`, `VAULT_TOKEN = '%s'`} {
		expect(t, health(t, openVault(t, address, fmt.Sprintf(form, token)), "stable"), key.ErrNoCount)
	}
	for _, form := range []string{`"%s`, `%s,`, `“%s”`, `<%s>`, `VALUT_TOKEN=%s`, `token %s`, `{"token":"%s"}`} {
		expect(t, health(t, openVault(t, address, fmt.Sprintf(form, token)), "stable"), key.ErrUnauthorized, "only that one word")
	}
	for _, path := range []string{"/", "/v1", "/v1/"} {
		expect(t, health(t, openVault(t, address+path, token), "stable"), key.ErrNoCount)
	}
	for _, path := range []string{"/v1/reprosign", "/ui/vault/dashboard"} {
		harness.Expect(t, health(t, openVault(t, address+path, token), "stable").Error(), "remove "+path+" from --address")
	}
}

func TestLongTheAuditQueryCountsEachSignatureOfEachAppRole(t *testing.T) {
	t.Parallel()
	vault, _, _ := startVault(t)
	log := filepath.Join(t.TempDir(), "audit.log")
	vault.Admin(t, "vault audit enable file file_path="+log+`
vault auth enable approle
sign_as() {
	role=auth/approle/role/$1
	vault write $role token_policies=reprosign token_type=batch
	token=$(vault write -field=token auth/approle/login role_id=$(vault read -field=role_id $role/role-id) secret_id=$(vault write -f -field=secret_id $role/secret-id))
	echo "$2" | VAULT_TOKEN=$token vault write reprosign/sign/stable -
}
sign_as signer '{"input": "YQ=="}'
sign_as other '{"batch_input": [{"input": "YQ=="}, {"input": "Yg=="}, {"input": "Yw=="}]}'`)
	query := harness.Block(t, "operate/key-services.md#check-the-audit-log", "one")
	query = strings.ReplaceAll(strings.TrimSpace(query), "/var/log/vault/audit.log", log)
	if counts := vault.Admin(t, query+" | awk '{print $1}' | sort"); counts != "1\n3" {
		t.Errorf("the query counts %q, want 1 and 3", counts)
	}
}

// openKMS returns a device that can reach only the given URL. It never asks for an instance's role.
func openKMS(t *testing.T, url, credentials string) *Device {
	t.Helper()
	command := fmt.Sprintf("/usr/bin/env AWS_EC2_METADATA_DISABLED=true %s --region eu-central-1 --endpoint-url %s", testkit.Path("deploy/key-programs/aws-kms"), url)
	return openDevice(t, command, func() string { return credentials })
}

// administerKMS runs Python statements, in which kms is a client.
func administerKMS(t *testing.T, url, statements string) {
	t.Helper()
	const script = `AWS_EC2_METADATA_DISABLED=true /usr/bin/python3 - <<'END'
import botocore.session
kms = botocore.session.Session().create_client("kms", "eu-central-1", endpoint_url=%q, aws_access_key_id="admin", aws_secret_access_key="b")
%s
END`
	keyservices.Shell(keyservices.Local).Run(t, fmt.Sprintf(script, url, statements))
}

func TestLongAWSKMSIsADevice(t *testing.T) {
	t.Parallel()
	url := keyservices.StartMoto(t)
	checkService(t, func() *Device { return openKMS(t, url, keyservices.Credentials) })
}

func TestLongEachFaultOfAWSKMSIsNamed(t *testing.T) {
	t.Parallel()
	url := keyservices.StartMoto(t)
	device := openKMS(t, url, keyservices.Credentials)
	testkit.Check(t, device.Create(t.Context(), "stable.apt", "ed25519"), device.Create(t.Context(), "other", "ed25519"))
	k := openKey(t, device, "stable.apt")

	const find = `key = kms.describe_key(KeyId="alias/reprosign/%s")["KeyMetadata"]["KeyId"]` + "\n"
	administerKMS(t, url, fmt.Sprintf(find, "stable/apt")+"kms.disable_key(KeyId=key)")
	expect(t, signError(t, k), key.ErrMisconfigured, "enable-key")
	administerKMS(t, url, fmt.Sprintf(find, "stable/apt")+"kms.enable_key(KeyId=key)")
	testkit.Check(t, signError(t, k))
	administerKMS(t, url, fmt.Sprintf(find, "other")+`kms.delete_alias(AliasName="alias/reprosign/stable/apt")
kms.create_alias(AliasName="alias/reprosign/stable/apt", TargetKeyId=key)`)
	expect(t, signError(t, k), key.ErrMisconfigured, "another key")

	expect(t, health(t, openKMS(t, url+" --alias-prefix my.co/", keyservices.Credentials), "other"), key.ErrMisconfigured, "--alias-prefix")
	expect(t, health(t, openKMS(t, "http://127.0.0.1:1", keyservices.Credentials), "other"), key.ErrUnavailable, "can connect")
	expect(t, health(t, openKMS(t, url+" --alias-prefix other/", keyservices.Credentials), "other"), key.ErrMisconfigured, "IAM policy")
	expect(t, health(t, openKMS(t, url, ""), "other"), key.ErrUnauthorized, "there are no credentials")
}

func TestLongAWSKMSTakesTheInstancesRoleOnlyWithoutASecret(t *testing.T) {
	t.Parallel()
	url := keyservices.StartMoto(t) // It also imitates the metadata service of an instance.
	command := fmt.Sprintf("/usr/bin/env AWS_EC2_METADATA_SERVICE_ENDPOINT=%[1]s %[2]s --region eu-central-1 --endpoint-url %[1]s", url, testkit.Path("deploy/key-programs/aws-kms"))
	expect(t, health(t, openDevice(t, command, func() string { return "" }), "stable"), ErrNoKey)
	expect(t, health(t, openDevice(t, command, func() string { return "[default]\nmisspelled = a" }), "stable"), key.ErrUnauthorized)
}

func TestLongPastedCredentialsWorkOrTheirMistakeIsNamed(t *testing.T) {
	t.Parallel()
	url := keyservices.StartMoto(t)
	// The secret, h1dden, is too short for the signer to remove it from a message.
	const id, secret = "aws_access_key_id = id\n", "aws_secret_access_key = h1dden\n"
	for _, credentials := range []string{
		"[default]\naws_access_key_id = \"id\"\nAWS_SECRET_ACCESS_KEY='h1dden'",
		"# A comment\n[other]\n" + id + "[default]\ncli_pager =\n" + id + secret,
		"[default]\n" + `credential_process = '/bin/echo' '{"Version": 1, "AccessKeyId": "id", "SecretAccessKey": "h1dden"}'`,
	} {
		expect(t, health(t, openKMS(t, url, credentials), "stable"), ErrNoKey)
	}
	for _, c := range []struct{ credentials, mistake string }{
		{id + secret, "[default] is missing before line 1"},
		{"[h1dden]\n" + id + secret, "no profile is called [default]"},
		{"[default]\n" + id + "[default]\n" + secret, "line 3 repeats"},
		{"[default]\n" + id + secret + secret, "line 4 repeats"},
		{"[default]\n" + id + "h1dden", "line 3 does not have the form"},
		{"[default]\n" + id, "lacks the secret access key;"},
		{"[default]\n" + id + "aws_secret_key = h1dden", "lacks the secret access key, and line 3 has an unknown name"},
		{"[default]\n" + id + "h1dden==", "line 3 has an unknown name"},
		{"[default]\naws_access_key = id\n" + secret, "lacks the access key ID, and line 2 has an unknown name"},
		{"[default]\naws_access_key_id = ASIA1\n" + secret, "lacks the session token"},
		{"[default]\n" + id + "aws_secret_access_key = h1dden # new", "the secret access key contains"},
		{"[default]\n" + id + "aws_secret_access_key = “h1dden”", "the secret access key contains"},
		{"[default]\nrole_arn = a", "missing: source_profile"},
		{"[default]\nrole_arn = a\nsource_profile = b", "does not exist"},
	} {
		err := health(t, openKMS(t, url, c.credentials), "stable")
		expect(t, err, key.ErrUnauthorized, c.mistake)
		if strings.Contains(err.Error(), "h1dden") {
			t.Errorf("%q shows the secret", err)
		}
	}
}

func TestLongARoleIsAssumedInTheRegionOfTheKeys(t *testing.T) {
	t.Parallel()
	// This script runs the key program, but prints the URL of its first request instead of sending it.
	const script = `import botocore.httpsession, runpy, socket, sys
socket.getaddrinfo = socket.socket.connect = lambda *arguments: sys.exit("the program tried to connect")
botocore.httpsession.URLLib3Session.send = lambda session, request: sys.exit(request.url)
runpy.run_path(sys.argv.pop(1), run_name="__main__")`
	file := filepath.Join(t.TempDir(), "first_request.py")
	testkit.Check(t, os.WriteFile(file, []byte(script), 0o600))
	command := fmt.Sprintf("/usr/bin/env AWS_EC2_METADATA_DISABLED=true /usr/bin/python3 %s %s --region eu-central-1 --endpoint-url http://127.0.0.1:1", file, testkit.Path("deploy/key-programs/aws-kms"))
	const credentials = keyservices.Credentials + "role_arn = arn:aws:iam::123456789012:role/signer\nsource_profile = default"
	expect(t, health(t, openDevice(t, command, func() string { return credentials }), "stable"), key.ErrUnavailable, "https://sts.eu-central-1.amazonaws.com/")
}
