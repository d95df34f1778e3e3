package pkcs11_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/pkcs11"
)

func TestBadURIsAreRefusedWithoutTheirValues(t *testing.T) {
	for uri, reason := range map[string]string{
		"token=secret": "not a PKCS #11 URI",
		"pkcs11:token=" + strings.Repeat("secret", 1000): "at most 4096",
		"pkcs11:token=secret":                            "module-path",
		"pkcs11:?module-path=secret.so":                  "absolute path",
		"pkcs11:?module-name=secret":                     "expected module-path",
		"pkcs11:module-path=/secret.so":                  "before the ?",
		"pkcs11:?module-path=/m.so&pin-value=secret":     "file of its own",
		"pkcs11:?module-path=/m.so;pin-value=secret":     "file of its own",
		"pkcs11:pin-source=secret?module-path=/m.so":     "file of its own",
		"pkcs11:object=secret?module-path=/m.so":         "only the token",
		"pkcs11:token=a;token=secret?module-path=/m.so":  "twice",
		"pkcs11:?module-path=/m.so&module-path=/secret":  "twice",
		"pkcs11:secret?module-path=/m.so":                "NAME=VALUE",
		"pkcs11:token=secret%?module-path=/m.so":         "escape",
		"pkcs11:token=secret%0a?module-path=/m.so":       "control character",
		"pkcs11:?module-path=/m.so&key-label=secret":     "key-label=ID=LABEL",
		"pkcs11:slot-id=secret?module-path=/m.so":        "decimal",
		"pkcs11:?module-path=/m.so&module-env=secret":    "module-env=NAME=VALUE",
	} {
		if _, err := pkcs11.ParseURI(uri); err == nil || !strings.Contains(err.Error(), reason) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%.60s: got %v, expected %q", uri, err, reason)
		}
	}
}

func TestTheQueryNamesTheModuleAndItsVariables(t *testing.T) {
	u := testkit.Must(pkcs11.ParseURI("pkcs11:token=a%3b;slot-id=07?module-path=/lib/a+b%26.so&module-env=A=/b=c&module-env=D="))
	if u.Module != "/lib/a+b&.so" || !slices.Equal(u.Env, []string{"A=/b=c", "D="}) {
		t.Errorf("got %+v", u)
	}
}

func FuzzAURICanBeGivenToAProcess(f *testing.F) {
	f.Add("pkcs11:model=SoftHSM%20v2;slot-id=7?module-path=/usr/lib/a%26b.so&module-env=A=/b")
	f.Fuzz(func(t *testing.T, text string) {
		u, err := pkcs11.ParseURI(text)
		if err == nil && (!filepath.IsAbs(u.Module) || strings.ContainsAny(u.Module+strings.Join(u.Env, ""), "\x00\n")) {
			t.Errorf("accepted %+v", u)
		}
	})
}
