package efi_test

import (
	"bytes"
	"crypto/x509"
	"debug/pe"
	"encoding/pem"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/authenticode"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/format/efi/efitest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// pe32 returns a program whose optional header lacks the 16 bytes that PE32+ adds.
func pe32() []byte {
	const stackSizes, headers = 160, 512
	file := changed(func(i *image) {
		i.File.Machine, i.Optional.Magic = pe.IMAGE_FILE_MACHINE_I386, 0x10b
		i.File.SizeOfOptionalHeader -= 16
	})
	return slices.Concat(file[:stackSizes], file[stackSizes+16:headers], make([]byte, 16), file[headers:])
}

func TestSbverifyAndOsslsigncodeAcceptASignedProgramAndAttachTheSame(t *testing.T) {
	t.Parallel()
	programs := map[string][]byte{
		"aligned":           efitest.Program(""),
		"padded":            efitest.Program("odd"),
		"PE32":              pe32(),
		"unsorted sections": changed(func(i *image) { slices.Reverse(i.Sections[:]) }),
		"empty section":     changed(func(i *image) { i.Sections[1].PointerToRawData, i.Sections[1].SizeOfRawData = 0, 0 }),
	}
	installed := testkit.Must(filepath.Glob("/usr/lib/systemd/boot/efi/*.efi*"))
	if len(installed) == 0 {
		t.Fatal("the package systemd-boot-efi is missing")
	}
	for _, path := range installed {
		if file := testkit.Must(os.ReadFile(path)); filepath.Ext(path) != ".signed" {
			programs[filepath.Base(path)] = file
		}
	}
	certificate, key := evidencetest.SecureBoot(t, 0)
	valid := strconv.FormatInt(testkit.Must(x509.ParseCertificate(certificate.DER())).NotBefore.Unix()+1, 10)
	for name, file := range programs {
		t.Run(name, func(t *testing.T) {
			signature := testkit.Must(authenticode.Sign(certificate, key, digestOf(file), "test"))
			dir := t.TempDir()
			for name, data := range map[string][]byte{
				"unsigned": file, "signed": signed(file, signature), "signature": signature,
				"pem": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.DER()}),
			} {
				if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			tools := exec.Command("sh", "-ec", `sbverify --cert pem signed
osslsigncode verify -time "$0" -CAfile pem -in signed
osslsigncode attach-signature -time "$0" -CAfile pem -sigin signature -in unsigned -out osslsigncode
cp unsigned sbattach
sbattach --attach signature sbattach`, valid)
			tools.Dir = dir
			if out, err := tools.CombinedOutput(); err != nil || strings.Contains(string(out), "invalid PE checksum") {
				t.Fatalf("%v; the tools are in the packages sbsigntool and osslsigncode\n%s", err, out)
			}
			for _, tool := range []string{"sbattach", "osslsigncode"} {
				theirs := testkit.Must(os.ReadFile(filepath.Join(dir, tool)))
				if got := testkit.Must(read(theirs)).Signatures(); digestOf(theirs) != digestOf(file) || len(got) != 1 || !bytes.Equal(got[0], signature) {
					t.Errorf("after %s the digest or the signature is another", tool)
				}
			}
		})
	}
}
