//go:build long

package guides_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/format/efi/efitest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongFirmwareStartsTheSignedLoaderAndRefusesTheUnsignedOne(t *testing.T) {
	t.Parallel()
	one := startOperators(t)
	testkit.Check(t, os.CopyFS(filepath.Join(one.Guide.Dir, "home", "loader"), os.DirFS("../testdata/loader")))
	one.Run(t, "cd loader && git init -q && git add .")

	one.Guide.Others = []string{"admin", "secureboot"} // Other tests run these blocks.
	_, printed := one.Guide.Follow(t, "guides/secure-boot.md", func(*harness.Machine, string) {})
	harness.Expect(t, printed, "reprosign attach dist/loader-1.0.efi", "with a valid signature attached", ": 1 file of loader 1.0", "Signature verification OK", "Succeeded")
	if !regexp.MustCompile(`(?s)Access Denied.*loader started, SecureBoot=1`).MatchString(printed) {
		t.Errorf("the firmware did not refuse the first disk and start the second:\n%s", printed)
	}

	one.Env = append(one.Env, "file=dist/loader-1.0.efi")
	withdraw := "reprosign withdraw $file --reason test --as admin --key " + firstAdmin
	for _, step := range []struct{ script, want string }{
		{"reprosign submit loader@v1.0 --suite boot --wait --out dist", "signed, verified"},
		{"reprosign wait dist --evidence dist", "signed, verified"},
		{"reprosign verify --dir dist", "with a valid signature attached"},
		{"reprosign verify $file", "Secure Boot signature: in the file"},
		{"cat $file | reprosign verify - dist/*.json -o json", `"attached":`},
		{"reprosign fetch $file --out again && cmp unsigned.efi again/*.efi", "reprosign attach again/"},
		{"cat unsigned.efi | env -u REPROSIGN_CONFIG reprosign attach - dist/*.json --out piped && cmp piped $file", "only against its own policy"},
		{"reprosign evidence extract dist/*.json --dir parts && sbattach --attach parts/*.p7s again/*.efi && reprosign verify again/*.efi", "Secure Boot signature"},
		{"reprosign evidence show dist/*.json", "signature to attach to loader-1.0.efi"},
		{"reprosign status $file", "(boot): signed"},
		{"reprosign secure-boot enable --suite boot --key-id next --key " + firstAdmin, "secure_boot gains"},
		{"reprosign submit loader@v1.0 --suite boot --wait --out both", "requesting a new release"},
		{"reprosign submit loader@v1.0 --suite boot --wait --out both", "continuing with that release"},
		{"reprosign attach both/*.efi && sbverify --list both/*.efi", "signature 2"},
		{"git -C loader tag -sm same v1.1 && reprosign submit loader@v1.1 --suite boot --wait", "signed, verified"},
		{"reprosign wait $file", "loader 1.0"},
		{"! cat $file | reprosign wait -", "not a pipe"},
		{"! " + withdraw + " --only-file", "nothing was withdrawn"},
		{withdraw, "is in release"},
		{"reprosign explain $file", "withdrawn by admin"},
		{"reprosign withdraw lift $file --reason test --key " + firstAdmin, "this lifts what admin"},
	} {
		said := one.Run(t, step.script)
		if !strings.Contains(said, step.want) || strings.Contains(said, ".efi/authenticode") {
			t.Errorf("%s: want %q, and no derived value:\n%s", step.script, step.want, said)
		}
	}
}

func TestLongAnAuthorityCertifiesTheKeyForSecureBootAsTheGuideSays(t *testing.T) {
	t.Parallel()
	one := startOperators(t)
	one.Guide.Machines["admin"] = one
	one.Guide.Follow(t, "guides/secure-boot.md#switch-it-on", func(*harness.Machine, string) {})
	one.Guide.Follow(t, "guides/secure-boot.md#a-certificate-from-your-authority", func(_ *harness.Machine, text string) {
		if strings.Contains(text, "issued.crt") {
			one.Run(t, issueCertificate)
		}
	})
	one.Run(t, "reprosign trust export --dir trust\ncmp issued.crt trust/secure-boot/boot.der")
}

func TestLongAnImportedKeySignsAProgramWithALateHeader(t *testing.T) {
	t.Parallel()
	one := startOperators(t)
	testkit.Check(t, os.WriteFile(filepath.Join(one.Guide.Dir, "home", "program"), efitest.LateHeader(), 0o644))
	harness.Expect(t, one.Run(t, `openssl req -x509 -newkey rsa:4096 -nodes -keyout db.key -out db.crt -subj /CN=db
reprosign suite add boot --git --tag-key '*=maintainer.pub' --key `+firstAdmin+`
reprosign secure-boot enable --suite boot --certificate db.crt --import-key db.key --key `+firstAdmin+`
git init -q shell
cp program shell/
printf 'command: cp program shell-1.0.efi\noutputs: [shell-1.0.efi]\n' >shell/.reprosign.yaml
git -C shell add .
git -C shell commit -qm 'Add the program'
git -C shell tag -sm 'shell 1.0' v1.0
reprosign submit shell@v1.0 --suite boot --wait --out dist
reprosign attach dist/shell-1.0.efi
sbverify --cert db.crt dist/shell-1.0.efi
reprosign verify --dir dist`), "with a valid signature attached")
}
