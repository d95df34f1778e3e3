package lookalike_test

import (
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/openpgp"
)

const packages = "Package: evil\nVersion: 1\nArchitecture: all\nFilename: evil.deb\nSize: 1\n\n"

var (
	aptEntry   = fmt.Sprintf(" %x %d Packages\n", sha256.Sum256([]byte(packages)), len(packages))
	aptRelease = "Date: Tue, 14 Nov 2023 22:13:20 UTC\nSHA256:\n" + aptEntry
)

// aptLists reports why apt lists no package from a repository with these files.
func aptLists(t *testing.T, files map[string]string) error {
	t.Helper()
	files["repo/Packages"], files["lists/partial/.keep"], files["status"] = packages, "", ""
	dir := treeWithKeyring(t, files)
	source := fmt.Sprintf("deb [signed-by=%[1]s/gpg/pubring.gpg] copy:%[1]s/repo ./\n", dir)
	settings := fmt.Sprintf(`Dir::Etc "%[1]s"; Dir::State "%[1]s"; Dir::State::status "%[1]s/status"; Dir::Cache "%[1]s"; APT::Sandbox::User "root";`, dir)
	for name, content := range map[string]string{"sources.list": source, "apt.conf": settings} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := run(t, dir, "", "env", "APT_CONFIG=apt.conf", "apt-get", "update"); err != nil {
		return err
	}
	_, err := run(t, dir, "", "env", "APT_CONFIG=apt.conf", "apt-cache", "show", "evil")
	return err
}

func aptTakesRelease(t *testing.T, file string) error {
	t.Helper()
	return aptLists(t, map[string]string{"repo/Release": file, "repo/Release.gpg": string(openpgp.Armor(sign(t, file)))})
}

// deb returns a package whose control file has one more field.
func deb(t *testing.T, compression, field string) string {
	t.Helper()
	dir := tree(t, map[string]string{
		"p/DEBIAN/control": "Package: a\nVersion: 1\nArchitecture: all\nMaintainer: a\nDescription: a\n" + field,
		"p/README":         "Note: the first paragraph ends here.\n\n",
	})
	must(t, dir, "", "chmod", "-R", "u=rwX,go=rX", "p")
	must(t, dir, "", "dpkg-deb", "-Z"+compression, "--build", "p", "a.deb")
	return must(t, dir, "", "cat", "a.deb")
}

func TestWhatAptTakesForAReleaseFileIsRefused(t *testing.T) {
	t.Parallel()
	const refused = "apt would read it as a Release file"
	wrap := func(text string) string {
		return "-----BEGIN PGP SIGNED MESSAGE-----\nSHA256\n\n" + text + "-----BEGIN PGP SIGNATURE-----\n\n-----END PGP SIGNATURE-----\n"
	}
	for name, test := range map[string]struct{ file, want string }{
		"a Release file":               {aptRelease, refused},
		"an uncompressed package":      {deb(t, "none", aptRelease+"Other: field\n"), refused},
		"binary data with empty lines": {"\x7fELF\x00\n\n" + strings.Repeat("\x00", 9000) + "\n\n:\n" + aptRelease, refused},
		"another case and blanks":      {"sHa256 \t:" + aptEntry, refused},
		"a colon after empty lines":    {"SHA256\n\n:\n" + aptEntry, refused},
		"carriage returns":             {"\rjunk\n\rSHA256:\r\n" + aptEntry, refused},
		"SHA512":                       {fmt.Sprintf("SHA512:\n %x %d Packages\n", sha512.Sum512([]byte(packages)), len(packages)), refused},
		"a signed message":             {wrap("- SHA256:\n- " + aptEntry), refused},

		"an ordinary package":  {deb(t, "none", ""), ""},
		"a compressed package": {deb(t, "gzip", aptRelease), ""},
		"a later paragraph":    {"Title: Read me\n\n" + aptRelease, ""},
		"a source package":     {wrap("Source: a\nChecksums-Sha256:\n" + aptEntry), ""},
		"a list of packages":   {"Package: a\nSHA256: " + strings.Repeat("0", 64) + "\nSize: 1 2 3\n", ""},
		"a container image":    {tarFile("sha256:"+strings.Repeat("0", 64), "ADD file:"+strings.Repeat("0", 64)+" in / ") + tarFile("a", ":\n\n"), ""},
		"a hash and a name":    {"SHA256: " + strings.Repeat("0", 64) + "  a.tar.gz\n", ""},
		"checksums":            {"SHA256 (a.tar.gz) = " + strings.Repeat("0", 64) + "\nSHA256 of the file: see above, please\n", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantAgreement(t, test.file, test.want, aptTakesRelease)
		})
	}
}

// apt verifies the text of an InRelease file as a binary file, without its last line feed.
func TestAFileWhoseSignatureMovesIntoInReleaseIsRefused(t *testing.T) {
	t.Parallel()
	wantAgreement(t, strings.TrimSuffix(aptRelease, "\n"), "apt would read", func(t *testing.T, file string) error {
		t.Helper()
		moved := "-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA512\n\n" + file + "\n" + string(openpgp.Armor(sign(t, file)))
		return aptLists(t, map[string]string{"repo/InRelease": moved})
	})
}
