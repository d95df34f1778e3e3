//go:build e2e

package guides_test

import (
	"encoding/base64"
	"fmt"
	"testing"

	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// vendorKeys has the function key, which prints the fingerprint of subkey $1, or for 0 of the primary key.
const vendorKeys = `key() { gpg --with-colons --list-keys | grep ^fpr | cut -d: -f10 | sed -n "$(($1 + 1))p"; }
admin='--key reprosign/private/admin/example.pem --yes'
`

// rotatingSubkeys returns the installation of a vendor with three signing subkeys. The first was never
// imported. Suite vendor is in the rotation from the second to the third. rpms/ has a package by each.
func rotatingSubkeys(t *testing.T) *harness.Machine {
	t.Helper()
	one := harness.NewGuide(t, "one").Machines["one"]
	one.Env = []string{"GNUPGHOME=/srv/gpg"}
	one.Run(t, vendorKeys+`mkdir -m 700 /srv/gpg rpms
printf 'batch\npinentry-mode loopback\npassphrase-file /dev/null\ndisable-dirmngr\n' >/srv/gpg/gpg.conf
gpg --faked-system-time '20200101T000000!' --quick-generate-key vendor@example.org rsa2048 cert 4y
for year in 2021 2022 2023; do gpg --faked-system-time ${year}0101T000000 --quick-add-key $(key 0) rsa2048 sign never; done
gpg --faked-system-time 20230201T000000 --quick-add-key $(key 0) cv25519 encr never
init() {
	gpg --export-secret-subkeys | reprosign init --name log.example.org --user-id Example --hsm software --dir ./other \
		--repository apt --import-key /dev/stdin --fingerprint $(key 2)
}
if init 2>refusal; then exit 1; fi # it has expired
cat refusal
grep '^  gpg ' refusal | sh -e
init
test -s other/certificates/$(key 0).all.asc
reprosign init --name log.example.org --user-id Example --hsm software --dir ./reprosign`)
	for n := 1; n <= 3; n++ {
		unsigned, _ := rpmtest.Build(t, fmt.Sprint("by", n), "1.0")
		one.Run(t, vendorKeys+fmt.Sprintf(`echo %s | base64 -d >rpms/by%d.rpm
rpmsign --define '__gpg /usr/bin/gpg' --define "_gpg_name $(key %[2]d)!" --addsign rpms/by%[2]d.rpm`, base64.StdEncoding.EncodeToString(unsigned), n))
	}
	one.Env = append(one.Env, "REPROSIGN_CONFIG=/home/reprosign/config.toml")
	one.Start(t, "reprosign run ./reprosign")
	one.Ready(t)
	one.Run(t, vendorKeys+`gpg --export-secret-subkeys | reprosign suite add vendor --like stable --import-key /dev/stdin --fingerprint $(key 2) $admin
gpg --export-secret-subkeys "$(key 3)!" | reprosign signer add-key next --import-key /dev/stdin
reprosign policy edit --add-certificate reprosign/certificates/next.asc --beside $(key 2) $admin
reprosign trust export --dir trust`)
	return one
}

// acceptsWith checks the signature in dist/ as a user who has only subkey $1.
const acceptsWith = `accepts() {
	gpg --export "$(key $1)!" >user.pgp
	gpg --no-default-keyring --keyring ./user.pgp --verify dist/*.deb.asc dist/*.deb
	gpgv --keyring ./user.pgp dist/*.deb.asc dist/*.deb
	sqv --keyring user.pgp dist/*.deb.asc dist/*.deb
	sqv --keyring trust/vendor.asc dist/*.deb.asc dist/*.deb
	reprosign verify dist/*.deb --signature dist/*.deb.asc
	reprosign verify --dir dist
}
`

func TestE2EAVendorRotatesItsSubkeysAndRevokesThePrimaryKey(t *testing.T) {
	t.Parallel()
	one := rotatingSubkeys(t)
	one.Run(t, vendorKeys+acceptsWith+`reprosign submit reprosign/sample/reprosign-sample_1.0.dsc --suite vendor --wait --out dist
accepts 2
reprosign policy edit --remove-certificate $(key 2) $admin
reprosign trust export --dir trust
reprosign fetch reprosign-sample=1.0 --out dist
accepts 3
rpmkeys --dbpath /home/db --import trust/primary-keys/$(key 0).asc
rpmkeys --dbpath /home/db --define '_pkgverify_level all' -K rpms/*.rpm

printf 'key 1\nrevkey\ny\n1\n\ny\nsave\n' | gpg --command-fd 0 --edit-key $(key 0)
gpg --export | reprosign-signer key merge reprosign/certificates/next.asc -
reprosign trust export --dir trust
test $(gpg --with-colons --show-keys trust/primary-keys/$(key 0).asc | grep -c ^sub:r) = 1
rpmkeys --dbpath /home/later --import trust/primary-keys/$(key 0).asc
rpmkeys --dbpath /home/later --define '_pkgverify_level all' -K rpms/by[23].rpm

cat /srv/gpg/openpgp-revocs.d/*.rev |
	reprosign-signer key revoke reprosign/certificates/vendor.asc --revocation - --out revoked.asc
cp revoked.asc reprosign/certificates/vendor.asc
reprosign trust export --dir trust
gpg --with-colons --show-keys trust/vendor.asc | grep ^pub:r`)
	for what, script := range map[string]string{
		"the dashboard has the revocation": "curl -fsS http://127.0.0.1:8080/certificates/$(key 3).asc | gpg --with-colons --show-keys | grep ^pub:r",
		"doctor reports it":                "(reprosign doctor 2>&1 || true) | grep 'next.asc of suite vendor is revoked'",
	} {
		testkit.Await(t, what, func() error { return one.Command(vendorKeys + script).Run() })
	}
	// A user has only the policy and the dashboard.
	one.Run(t, `mkdir user && cp reprosign/policy.json user
reprosign trust export --trust user/policy.json --dashboard http://127.0.0.1:8080 --dir user/trust
gpg --with-colons --show-keys user/trust/vendor.pgp | grep ^pub:r`)
}
