package keyring_test

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	gocrypto "github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/release/keyring"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const (
	aptKeys = "stable.apt.pgp"
	sources = "widget.sources"
	rpmKeys = "RPM-GPG-KEY-widget"
	ownKeys = "rpm-keys.asc"
)

// files are the content of keyring/, by name.
type files map[string]string

func (all files) project() fstest.MapFS {
	project := fstest.MapFS{}
	for name, content := range all {
		project["keyring/"+name] = &fstest.MapFile{Data: []byte(content)}
	}
	return project
}

func check(project fs.FS, in keyring.Installation) (keyring.Accepted, error) {
	dir, err := keyring.Read(project)
	if err != nil {
		return keyring.Accepted{}, err
	}
	return dir.Check(in)
}

func wantAccepted(t *testing.T, all files, in keyring.Installation) keyring.Accepted {
	t.Helper()
	accepted, err := check(all.project(), in)
	if err != nil {
		t.Errorf("got %v, want the keys accepted", err)
	}
	return accepted
}

func wantRefused(t *testing.T, project fs.FS, in keyring.Installation, text string) {
	t.Helper()
	if _, err := check(project, in); err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want a refusal with %q", err, text)
	}
}

func naming(fingerprints ...string) keyring.Installation {
	in := keyring.Installation{Named: map[string]bool{}}
	for _, f := range fingerprints {
		in.Named[f] = true
	}
	return in
}

func armor(binary string) string {
	return strings.ReplaceAll(string(openpgp.Armor([]byte(binary))), "SIGNATURE", "PUBLIC KEY BLOCK")
}

// entry returns a stanza for apt with a value of Signed-By.
func entry(signedBy string) string {
	var text strings.Builder
	text.WriteString("# A comment\nTypes: deb\nURIs: https://example.org\nSuites: stable\nSigned-By:\n")
	for line := range strings.Lines(signedBy) {
		text.WriteString(" " + cmp.Or(strings.TrimSpace(line), ".") + "\n")
	}
	return text.String()
}

// inEachForm returns directories that each give customers the binary keys in another way.
func inEachForm(binary string) []files {
	return []files{{aptKeys: binary}, {sources: entry(armor(binary))}, {rpmKeys: armor(binary)}}
}

// holder has a primary key with two signing subkeys.
type holder struct{ *gocrypto.Entity }

var keySettings = &packet.Config{Algorithm: packet.PubKeyAlgoEdDSA, Time: func() time.Time { return time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC) }}

func newHolder(tb testing.TB) holder {
	tb.Helper()
	e := testkit.Must(gocrypto.NewEntity("Holder", "", "holder@example.org", keySettings))
	e.Subkeys = nil
	testkit.Check(tb, e.AddSigningSubkey(keySettings))
	testkit.Check(tb, e.AddSigningSubkey(keySettings))
	return holder{e}
}

func (h holder) primary() string { return fmt.Sprintf("%X", h.PrimaryKey.Fingerprint) }

func (h holder) subkey(i int) string { return fmt.Sprintf("%X", h.Subkeys[i].PublicKey.Fingerprint) }

// with returns the binary certificate with the given subkeys, which may belong to another holder.
func (h holder) with(subkeys ...gocrypto.Subkey) string {
	e := *h.Entity
	e.Subkeys = subkeys
	return serialize(&e)
}

// bind returns key as a subkey of h. Only with the secret of key can the subkey sign back.
func (h holder) bind(tb testing.TB, key *packet.PrivateKey, hasSecret bool) gocrypto.Subkey {
	tb.Helper()
	public := key.PublicKey
	public.IsSubkey = true
	binding := *h.Subkeys[0].Sig
	back := *binding.EmbeddedSignature
	binding.FlagSign = hasSecret
	binding.EmbeddedSignature = nil
	if hasSecret {
		back.IssuerKeyId = &key.KeyId
		testkit.Check(tb, back.CrossSignKey(&public, h.PrimaryKey, key, keySettings))
		binding.EmbeddedSignature = &back
	}
	testkit.Check(tb, binding.SignKey(&public, h.PrivateKey, keySettings))
	return gocrypto.Subkey{PublicKey: &public, Sig: &binding}
}

// revoke revokes the primary key, and returns the signature.
func (h holder) revoke(tb testing.TB, reason packet.ReasonForRevocation) []byte {
	tb.Helper()
	h.Revocations = nil
	testkit.Check(tb, h.RevokeKey(reason, "", keySettings))
	return []byte(serialize(h.Revocations[0]))
}

func serialize(p interface{ Serialize(io.Writer) error }) string {
	var b strings.Builder
	if err := p.Serialize(&b); err != nil {
		panic(err)
	}
	return b.String()
}

func TestAForeignKeyIsRefusedWhereverItStands(t *testing.T) {
	t.Parallel()
	vendor, other := newHolder(t), newHolder(t)
	good, bad := vendor.with(), other.with()
	for name, c := range map[string]struct{ file, content string }{
		"binary":                 {aptKeys, good + bad},
		"armor after binary":     {aptKeys, good + armor(bad)},
		"the same block":         {sources, entry(armor(good + bad))},
		"a second block":         {sources, entry(armor(good) + armor(bad))},
		"a second stanza":        {sources, entry(armor(good)) + "\n" + entry(armor(bad))},
		"lower case":             {sources, strings.Replace(entry(armor(bad)), "Signed-By", "signed-by", 1)},
		"after a comment":        {sources, entry(armor(good)) + "# A comment\n" + strings.SplitAfter(entry(armor(bad)), "Signed-By:\n")[1]},
		"a second block for rpm": {rpmKeys, armor(good) + armor(bad)},
		"a further binary file":  {"more/key.gpg", bad},
		"a script":               {"postinst", "cat >key <<END\n" + armor(bad) + "END\n"},
	} {
		t.Run(name, func(t *testing.T) {
			wantRefused(t, files{c.file: c.content}.project(), naming(vendor.primary()), "keyring/"+c.file+" has the key "+other.primary())
		})
	}
}

func TestDataThatCannotBeAccountedForIsRefused(t *testing.T) {
	t.Parallel()
	vendor, other := newHolder(t), newHolder(t)
	good := vendor.with()
	var secret bytes.Buffer
	testkit.Check(t, vendor.SerializePrivate(&secret, keySettings))
	afterChecksum := strings.Replace(armor(good), "-----END", base64.StdEncoding.EncodeToString([]byte(other.with()))+"\n-----END", 1)
	for name, c := range map[string]struct{ file, content, says string }{
		"a path":                    {sources, "Types: deb\nSigned-By: /etc/other.gpg\n", "does not have its keys"},
		"a fingerprint":             {sources, "Types: deb\nSigned-By: " + other.primary() + "\n", "does not have its keys"},
		"a path before the key":     {sources, entry("/etc/other.gpg\n" + armor(good)), "other data"},
		"no Signed-By":              {sources, entry(armor(good)) + "\nTypes: deb\n", "does not have its keys"},
		"two Signed-By":             {sources, "Signed-By: /etc/other.gpg\n" + entry(armor(good)), "repeats the field"},
		"Trusted":                   {sources, entry(armor(good)) + "Trusted: yes\n", "any key"},
		"Allow-Insecure":            {sources, entry(armor(good)) + "Allow-Insecure: yes\n", "any key"},
		"a line of blanks":          {sources, entry(armor(good)) + " \nTypes: deb\n", "not part of a field"},
		"a carriage return":         {sources, entry(armor(good)) + "X: \r\n", "control character"},
		"a key after the checksum":  {sources, entry(afterChecksum), "damaged block"},
		"an armor line in a header": {rpmKeys, strings.Replace(armor(good), "\n\n", "\nComment: -----BEGIN PGP MESSAGE-----\n\n", 1), "damaged block"},
		"another kind of block":     {rpmKeys, armor(good) + strings.ReplaceAll(armor(other.with()), "PUBLIC KEY BLOCK", "ARMORED FILE"), "other data"},
		"a text":                    {aptKeys, "text", "other data"},
		"a truncated key":           {aptKeys, good[:len(good)-1], "malformed"},
		"a compressed packet":       {aptKeys, good + "\xc8\x01\x00", "packet of type 8"},
		"an unknown kind of subkey": {aptKeys, good + "\xce\x06\x04\x00\x00\x00\x00\x63", "cannot be read"},
		"a block of one subkey":     {rpmKeys, armor(good) + armor(serialize(other.Subkeys[0].PublicKey)), "does not begin with its primary key"},
		"a binary secret key":       {"backup", secret.String(), "secret key"},
		"an armored secret key":     {"README", strings.ReplaceAll(armor(secret.String()), "PUBLIC", "PRIVATE"), "secret key"},
		"a mislabelled secret key":  {ownKeys, armor(secret.String()), "secret key"},
		"a large file":              {"README", strings.Repeat("x", openpgp.MaxKeyring+1), "bytes"},
		"many keys":                 {aptKeys, strings.Repeat(good, 1025), "more than 1024 keys"},
	} {
		t.Run(name, func(t *testing.T) {
			project := files{c.file: c.content}.project()
			wantRefused(t, project, naming(vendor.primary()), c.says)
			wantRefused(t, project, naming(vendor.primary()), "keyring/"+c.file+": ")
		})
	}
}

func TestADirectoryWithTooManyEntriesIsRefused(t *testing.T) {
	t.Parallel()
	all := files{}
	for i := range 256 {
		all[fmt.Sprint(i)] = ""
	}
	wantAccepted(t, all, naming())
	all["one more"] = ""
	wantRefused(t, all.project(), naming(), "more than 256 entries")
}

func TestASymlinkIsJudgedByItsNameAndItsTargetsContent(t *testing.T) {
	t.Parallel()
	other := newHolder(t)
	for target, says := range map[string]string{"archives.keyring": other.primary(), "../docs": "not a regular file", "missing": "does not exist"} {
		project := files{"archives.keyring": other.with()}.project()
		project["docs/README"] = &fstest.MapFile{}
		project["keyring/"+aptKeys] = &fstest.MapFile{Mode: fs.ModeSymlink, Data: []byte(target)}
		wantRefused(t, project, naming(), says)
	}
}

func TestNamedKeysAndOrdinaryFilesPass(t *testing.T) {
	t.Parallel()
	vendor := newHolder(t)
	for _, all := range inEachForm(vendor.with()) {
		all["archives.keyring"] = newHolder(t).with()
		all["README"] = "Šee the line -----BEGIN PGP PUBLIC KEY BLOCK----- in each file.\n"
		all["check.sh"] = "grep -c -- '-----BEGIN PGP PUBLIC KEY BLOCK-----'\n"
		all["logo.png"] = "\x89PNG\r\n"
		wantAccepted(t, all, naming(vendor.primary()))
	}
}

func TestANamedSubkeyVouchesOnlyForItsOwnPrimaryKey(t *testing.T) {
	t.Parallel()
	vendor, other := newHolder(t), newHolder(t)
	in := naming(vendor.subkey(0))
	for _, all := range inEachForm(vendor.with(vendor.Subkeys[0])) {
		wantAccepted(t, all, in)
	}
	for _, subkey := range []gocrypto.Subkey{vendor.Subkeys[0], other.bind(t, vendor.Subkeys[0].PrivateKey, false)} {
		for _, all := range inEachForm(other.with(subkey)) {
			wantRefused(t, all.project(), in, "invalid certificate with the primary key "+other.primary())
		}
	}
}

func TestAForeignSubkeyOfANamedKeyIsRefused(t *testing.T) {
	t.Parallel()
	vendor, other := newHolder(t), newHolder(t)
	for _, all := range inEachForm(vendor.with(other.Subkeys[0])) {
		wantRefused(t, all.project(), naming(vendor.primary()), "the subkey "+other.subkey(0))
	}
}

func TestOnlyRPMGetsTheVendorsUnnamedSubkeys(t *testing.T) {
	t.Parallel()
	vendor := newHolder(t)
	binary := vendor.with(vendor.Subkeys...)
	in := naming(vendor.subkey(0))
	if got := wantAccepted(t, files{rpmKeys: armor(binary)}, in).Subkeys; !slices.Equal(got, []string{vendor.subkey(1)}) {
		t.Errorf("got the further subkeys %q, want %s", got, vendor.subkey(1))
	}
	wantRefused(t, files{aptKeys: binary}.project(), in, "the subkey "+vendor.subkey(1))
}

func TestTheExportOfAVendorWithSubkeysPasses(t *testing.T) {
	t.Parallel()
	for _, format := range []policy.IndexFormat{policy.IndexApt, policy.IndexRPM} {
		vendor := newHolder(t)
		testkit.Check(t, vendor.AddSigningSubkey(keySettings))
		testkit.Check(t, vendor.AddEncryptionSubkey(keySettings))
		w := evidencetest.New(t, evidencetest.Options{Index: format, Change: func(p *policy.Policy) {
			suite := &p.Suites[0]
			suite.Backends = []string{attest.GitBackend}
			for i := range suite.Certificates {
				suite.Certificates[i].Fingerprint = vendor.subkey(i)
			}
		}})
		dir := t.TempDir()
		certificate := filepath.Join(t.TempDir(), "vendor.pgp")
		testkit.Check(t, os.WriteFile(certificate, []byte(vendor.with(vendor.Subkeys...)), 0o600))
		o := export.Options{Dir: dir, Certificates: []string{certificate}, URLs: []string{"https://example.org"}, Warn: t.Logf}
		_, err := export.Trust(t.Context(), evidence.Trust{Policy: w.Envelope}, o)
		testkit.Check(t, err)

		accepted, err := check(os.DirFS(dir), naming(vendor.subkey(0), vendor.subkey(1)))
		testkit.Check(t, err)
		if format == policy.IndexRPM && len(accepted.Subkeys) != 2 {
			t.Errorf("got the further subkeys %q, want the two that no policy names", accepted.Subkeys)
		}
	}
}

func TestOnlyRPMGetsTheVendorsOwnKeys(t *testing.T) {
	t.Parallel()
	old := newHolder(t)
	binary := old.with(old.Subkeys[0])
	fromGPG := strings.Replace(armor(binary), "\n\n", "\nVersion: GnuPG v1\n\n", 1)
	own := strings.ReplaceAll(fromGPG, "\n", "\r\n")
	got := wantAccepted(t, files{ownKeys: own, rpmKeys: own, rpmKeys + "-2": own}, naming()).Own
	if want := []string{old.primary(), old.subkey(0)}; !slices.Equal(got, want) {
		t.Errorf("got the own keys %q, want %q", got, want)
	}
	for file, content := range (files{
		aptKeys:              binary,
		sources:              entry(armor(binary)),
		rpmKeys + ".pgp":     binary,
		rpmKeys + ".sources": entry(armor(binary)),
		rpmKeys:              armor(old.with(old.Subkeys...)),
	}) {
		wantRefused(t, files{ownKeys: own, file: content}.project(), naming(), "keyring/"+file+" has the key "+old.primary())
	}
}

func TestARevokedKeyNeedsItsRevocationWhereClientsLookForIt(t *testing.T) {
	t.Parallel()
	vendor := newHolder(t)
	in := naming(vendor.primary())
	before := vendor.with()
	vendor.revoke(t, packet.KeyRetired)
	retired := vendor.with()
	revocation := vendor.revoke(t, packet.KeyCompromised)
	revoked := vendor.with()
	damaged := bytes.Clone(revocation)
	damaged[len(damaged)-1] ^= 1
	in.Revocations = [][]byte{[]byte("nonsense"), newHolder(t).revoke(t, packet.KeyCompromised), revocation}

	wantAccepted(t, files{aptKeys: revoked, sources: entry(armor(revoked))}, in)
	for name, binary := range map[string]string{
		"no revocation":        before,
		"a further copy":       revoked + before,
		"a milder revocation":  retired,
		"after the user ID":    before + string(revocation),
		"a damaged revocation": strings.Replace(revoked, string(revocation), string(damaged), 1),
	} {
		t.Run(name, func(t *testing.T) {
			for _, all := range []files{{aptKeys: binary}, {sources: entry(armor(binary))}} {
				wantRefused(t, all.project(), in, "the revoked key "+vendor.primary()+" without its revocation")
			}
		})
	}
}

func TestARevokedSubkeyNeedsItsRevocation(t *testing.T) {
	t.Parallel()
	vendor := newHolder(t)
	before := vendor.with(vendor.Subkeys...)
	testkit.Check(t, vendor.RevokeSubkey(&vendor.Subkeys[1], packet.KeyCompromised, "", keySettings))
	in := naming(vendor.subkey(0), vendor.subkey(1))
	in.Revocations = [][]byte{[]byte(serialize(vendor.Subkeys[1].Revocations[0]))}
	wantRefused(t, files{aptKeys: before}.project(), in, "the revoked key "+vendor.subkey(1))
	wantAccepted(t, files{aptKeys: vendor.with(vendor.Subkeys...)}, in)
}

func TestTheRevocationOfAPrimaryKeyAppliesToItsNamedSubkey(t *testing.T) {
	t.Parallel()
	vendor := newHolder(t)
	before := vendor.with(vendor.Subkeys[0])
	in := naming(vendor.subkey(0))
	in.Revocations = [][]byte{vendor.revoke(t, packet.KeyCompromised)}
	wantRefused(t, files{aptKeys: before}.project(), in, "the revoked key "+vendor.primary())
}

func TestARevokedKeyCannotReturnAsTheSubkeyOfAThief(t *testing.T) {
	t.Parallel()
	vendor, thief := newHolder(t), newHolder(t)
	binary := thief.with(thief.bind(t, vendor.PrivateKey, true))
	in := naming(vendor.primary())
	revocation := vendor.revoke(t, packet.KeyCompromised)
	in.Revocations = [][]byte{revocation}
	for _, content := range []string{binary, binary + string(revocation)} {
		wantRefused(t, files{aptKeys: content}.project(), in, "the revoked key "+vendor.primary())
	}
}

func TestAnOwnKeyThatCarriesItsRevocationIsRefused(t *testing.T) {
	t.Parallel()
	vendor := newHolder(t)
	vendor.revoke(t, packet.KeyCompromised)
	revoked := armor(vendor.with())
	wantRefused(t, files{ownKeys: revoked, rpmKeys: revoked}.project(), naming(), "the revoked key "+vendor.primary())
}

func TestRPMGetsNoRevokedKeyEvenWithItsRevocationOrAsAnOwnKey(t *testing.T) {
	t.Parallel()
	vendor := newHolder(t)
	before := vendor.with()
	in := naming(vendor.primary())
	in.Revocations = [][]byte{vendor.revoke(t, packet.KeyCompromised)}
	for _, binary := range []string{before, vendor.with()} {
		wantRefused(t, files{rpmKeys: armor(binary)}.project(), in, "the revoked key "+vendor.primary())
		wantRefused(t, files{ownKeys: armor(binary), rpmKeys: armor(binary)}.project(), in, "the revoked key "+vendor.primary())
	}
}

// An accepted file must not show an unnamed key to another parser either.
func FuzzAnAcceptedFileHasOnlyNamedKeys(f *testing.F) {
	named := evidencetest.Certify(f, "named")
	good := string(named.Binary())
	bad := string(evidencetest.Certify(f, "other").Binary())
	for _, binary := range []string{good, good + bad} {
		f.Add(binary)
		f.Add(armor(binary))
		f.Add(entry(armor(binary)))
	}
	f.Fuzz(func(t *testing.T, content string) {
		unfolded := strings.NewReplacer("\n .\n", "\n\n", "\n ", "\n").Replace(content)
		for name, seen := range (files{aptKeys: content, rpmKeys: content, sources: unfolded}) {
			if _, err := check(files{name: content}.project(), naming(named.Fingerprint())); err != nil {
				continue
			}
			fingerprints, _ := openpgp.Fingerprints([]byte(seen)) // What it cannot read shows no key.
			if slices.ContainsFunc(fingerprints, func(f string) bool { return f != named.Fingerprint() }) {
				t.Errorf("%s is accepted with the keys %q", name, fingerprints)
			}
		}
	})
}
