package export_test

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	gocrypto "github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// The places of a vendor's subkeys.
const (
	earlier = iota // no policy names it
	forFiles
	forIndex
	nextForIndex
	forApprovals
)

// vendor is admins whose keys are all subkeys of one primary key.
type vendor struct {
	*admins

	key     *gocrypto.Entity
	primary string
	subkeys []string
}

func newVendor(t *testing.T) *vendor {
	created := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	settings := &packet.Config{Algorithm: packet.PubKeyAlgoEdDSA, Time: func() time.Time { return created }}
	v := &vendor{key: testkit.Must(gocrypto.NewEntity("Vendor", "", "vendor@example.org", settings))}
	v.primary = fmt.Sprintf("%X", v.key.PrimaryKey.Fingerprint)
	v.key.Subkeys = nil
	for i := range forApprovals + 1 {
		created = created.Add(time.Hour)
		testkit.Check(t, v.key.AddSigningSubkey(settings))
		v.subkeys = append(v.subkeys, fmt.Sprintf("%X", v.key.Subkeys[i].PublicKey.Fingerprint))
	}
	v.admins = newAdmins(t, evidencetest.Options{Index: policy.IndexPacman, Approvals: true, Change: func(p *policy.Policy) {
		suite := &p.Suites[0]
		if !slices.Contains(suite.Kinds, packaging.Pacman) {
			suite.Kinds = append(suite.Kinds, packaging.Pacman)
		}
		places := map[policy.Use]int{policy.UseArtifacts: forFiles, policy.UseIndex: forIndex, policy.UseApproved: forApprovals}
		for i, c := range suite.Certificates {
			suite.Certificates[i].Fingerprint = v.subkeys[places[c.Use]]
		}
	}})
	return v
}

func (v *vendor) certificate() []byte {
	var b bytes.Buffer
	testkit.Check(v.t, v.key.Serialize(&b))
	return b.Bytes()
}

// wantSubkeys checks that a file is one certificate with the subkeys at these places.
func (v *vendor) wantSubkeys(name string, want ...int) {
	v.t.Helper()
	var got []int
	for _, k := range openpgp.ListKeys([]byte(v.files()[name])) {
		if k.Fingerprint != v.primary {
			got = append(got, slices.Index(v.subkeys, k.Fingerprint))
		}
	}
	if !slices.Equal(got, want) {
		v.t.Errorf("%s has subkeys %v, want %v", name, got, want)
	}
}

func TestAKeyringHasOneCertificateForAPrimaryKeyAndNoSubkeyOfAnotherPurpose(t *testing.T) {
	t.Parallel()
	v := newVendor(t)
	v.export(v.certificate())
	v.signIndexWith(v.subkeys[forIndex], v.subkeys[nextForIndex])
	v.export() // the export before has all subkeys
	for _, ending := range []string{".pgp", ".asc"} {
		v.wantSubkeys("stable"+ending, forFiles)
		v.wantSubkeys("stable.main"+ending, forIndex, nextForIndex)
		v.wantSubkeys("approved/stable"+ending, forApprovals)
		v.wantSubkeys("primary-keys/"+v.primary+ending, earlier, forFiles, forIndex, nextForIndex)
	}
	v.wantSubkeys("pacman/log.example.org-stable-keyring/log.example.org-stable.gpg", earlier, forFiles)
	v.wantSubkeys("pacman/log.example.org-stable.main-keyring/log.example.org-stable.main.gpg", forIndex, nextForIndex)
	v.signIndexWith(v.subkeys[nextForIndex])
	v.export()
	v.wantSubkeys("stable.main.pgp", nextForIndex)
	v.wantSubkeys("primary-keys/"+v.primary+".asc", earlier, forFiles, forIndex, nextForIndex)
}

func TestASubkeyOrRevocationThatThePrimaryKeyDidNotSignIsNotExported(t *testing.T) {
	t.Parallel()
	v := newVendor(t)
	testkit.Check(t, v.key.RevokeSubkey(&v.key.Subkeys[earlier], packet.KeyCompromised, "", nil))
	v.key.Subkeys[earlier].PublicKey = newVendor(t).key.Subkeys[earlier].PublicKey
	v.export(v.certificate())
	v.wantSubkeys("primary-keys/"+v.primary+".asc", forFiles, forIndex, nextForIndex)
	if strings.Contains(v.warnings, "revoked") {
		t.Errorf("warnings: %s", v.warnings)
	}
}

func TestARevocationInTheFileOfOneSubkeyIsInEveryExportedCertificate(t *testing.T) {
	t.Parallel()
	v := newVendor(t)
	v.export(v.certificate())
	testkit.Check(t, v.key.RevokeKey(packet.KeyCompromised, "", nil))
	v.export(testkit.Must(openpgp.ParsePublishedKey(v.certificate(), v.subkeys[forApprovals])).Armor())
	for name, data := range v.files() {
		switch {
		case strings.HasSuffix(name, "-trusted") && data != "":
			t.Errorf("%s has %s", name, data)
		case strings.HasSuffix(name, ".txt"):
			data = data[strings.Index(data, "\n-----BEGIN")+1:]
		case strings.Contains(name, ".tar"):
			data = run(t, "tar", "-xOf", v.dir+"/"+name, "--wildcards", "*-stable.main.gpg")
		case !strings.Contains(name, "/hu/") && !slices.Contains([]string{".pgp", ".gpg", ".asc"}, filepath.Ext(name)):
			continue
		}
		if keys := openpgp.ListKeys([]byte(data)); keys == nil || !keys[0].Revoked {
			t.Errorf("%s lacks the revocation", name)
		}
	}
}
