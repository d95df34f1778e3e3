package saved

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/client/installed"
	"github.com/reprosign/reprosign/internal/client/verify"
	"github.com/reprosign/reprosign/internal/format/savedtext/savedtexttest"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/source/project"
	"github.com/reprosign/reprosign/internal/source/recipe"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// file is a kind of file, with a sample and its reader.
type file struct {
	kind, text string
	read       func(path string) (any, error)
}

func kindOf[T any](kind, text string, read func(path string) (T, error)) file {
	return file{kind, text, func(path string) (any, error) { return read(path) }}
}

func inPEM(block string, data []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: block, Bytes: data}))
}

func readSettings(path string) (any, error) {
	type settings struct {
		Name  string `toml:"name"`
		Suite string `toml:"suite"`
	}
	return config.Load(config.Source{File: path}, settings{})
}

func readRecipe(path string) (any, error) {
	return recipe.Parse(testkit.Must(os.ReadFile(path)))
}

func readBuildFile(path string) (any, error) {
	tree := fstest.MapFS{project.FileName: {Data: testkit.Must(os.ReadFile(path))}}
	return project.Read(context.Background(), tree, project.NewestRules)
}

func files(t *testing.T) []file {
	t.Helper()
	w := evidencetest.New(t, evidencetest.Options{})
	draft := string(testkit.Must(w.Policy.YAML()))
	signed := string(testkit.Must(w.Envelope.Encode())) + "\n"
	armored := string(w.Certificate.Armor())
	secureBoot, _ := evidencetest.SecureBoot(t, 1)
	certificate := inPEM("CERTIFICATE", secureBoot.DER())
	publicKey := inPEM("PUBLIC KEY", testkit.Must(x509.MarshalPKIXPublicKey(evidencetest.Ed25519("log").Public())))
	const sshKey = "# Ann\nssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl ann\n"
	readTagKeys := func(path string) (any, error) { return policyedit.ReadTagKeys([]string{path}) }
	return []file{
		kindOf("settings", "# Zoë\nname = 'a'\nsuite = 'b'\n", readSettings),
		kindOf("draft of a policy", draft, policyedit.Read),
		kindOf("proposal", signed, policyedit.Read),
		kindOf("pinned policy", signed, config.LoadPolicy),
		kindOf("trust file", signed, verify.ReadTrust),
		kindOf("recipe", "backend: command\nparameters:\n  arg.text: one two\nsources:\n  - {name: a, size: 1, sha256: '"+w.Envelope.Digest().String()+"'}\n", readRecipe),
		kindOf("approver's key", w.Publisher.VerifierKey.String()+"\n", policyedit.ReadApprover),
		kindOf("public key", publicKey, func(path string) (any, error) { return config.LoadPublicKey(path, "log") }),
		kindOf("SSH tag key", sshKey, readTagKeys),
		kindOf("OpenPGP tag key", armored, readTagKeys),
		kindOf("OpenPGP certificate", armored, signingkey.Fingerprint),
		kindOf("X.509 certificate", certificate, signingkey.ReadX509),
		kindOf("certificate authority", certificate, config.ReadAuthority),
		kindOf("status of dpkg", "Package: a\nStatus: install ok installed\nVersion: 1\nArchitecture: all\n", installed.ReadDpkg),
	}
}

func TestEveryFormOfAFileIsReadLikeThePlainOne(t *testing.T) {
	t.Parallel()
	for _, f := range files(t) {
		t.Run(f.kind, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "file")
			testkit.Check(t, os.WriteFile(path, []byte(f.text), 0o600))
			want, err := f.read(path)
			testkit.Check(t, err)
			for form, saved := range savedtexttest.Forms(f.text) {
				testkit.Check(t, os.WriteFile(path, saved, 0o600))
				got, err := f.read(path)
				if err != nil {
					t.Errorf("%s: %v", form, err)
				} else if !reflect.DeepEqual(got, want) {
					t.Errorf("%s: got %v, want %v", form, got, want)
				}
			}
		})
	}
}

func TestAnAmbiguousFileIsRefusedWithItsCause(t *testing.T) {
	t.Parallel()
	// These may be binary, so their own parsers deal with line ends.
	mayBeBinary := []string{"OpenPGP tag key", "OpenPGP certificate", "X.509 certificate", "status of dpkg"}
	path := filepath.Join(t.TempDir(), "file")
	for _, f := range append(files(t),
		kindOf("passphrase", "two words\n", config.ReadPassphraseFile),
		kindOf("PIN", "123456\n", config.ReadOptionalSecret),
		kindOf("secret", "a token\n", config.ReadSecretFile),
		kindOf("build file", "name: sesame\n", readBuildFile),
	) {
		if slices.Contains(mayBeBinary, f.kind) {
			continue
		}
		for _, c := range savedtexttest.Refused(f.text) {
			testkit.Check(t, os.WriteFile(path, []byte(c.Saved), 0o600))
			if _, err := f.read(path); !strings.Contains(fmt.Sprint(err), c.Cause) {
				t.Errorf("%s: got %v, want %q", f.kind, err, c.Cause)
			}
		}
	}
}

func TestARefusalNamesTheLineWithANoBreakSpace(t *testing.T) {
	t.Parallel()
	for _, f := range []file{
		kindOf("settings", "name = 'a'\nsuite =\u00a0'b'\n", readSettings),
		kindOf("draft of a policy", "# A policy.\nserial:\u00a01\n", policyedit.Read),
		kindOf("build file", "# A project.\nname:\u00a0a\n", readBuildFile),
		kindOf("trust file", "{\n\u00a0\"a\": 1}\n", verify.ReadTrust),
	} {
		path := filepath.Join(t.TempDir(), "file")
		testkit.Check(t, os.WriteFile(path, []byte(f.text), 0o600))
		_, err := f.read(path)
		if !strings.Contains(fmt.Sprint(err), "line 2 has a no-break space") {
			t.Errorf("%s: got %v", f.kind, err)
		}
	}
}

func TestARefusalOfSettingsNamesTheCharacterThatWasTyped(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "file")
	for text, want := range map[string]string{
		"name = “a”\n":               "U+201C '“' at start of value; line 1 has curly quotes",
		"\nname = 'é' – note\n":      ":2: expected newline but got U+2013 '–'",
		"```toml\nname = 'a'\n```\n": "line 1 has a Markdown code fence",
	} {
		testkit.Check(t, os.WriteFile(path, []byte(text), 0o600))
		if _, err := readSettings(path); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
