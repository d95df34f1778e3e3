package pkcs11_test

import (
	"reflect"
	"strings"
	"testing"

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
		"pkcs11:slot-id=secret?module-path=/m.so":        "decimal",
		"pkcs11:?module-path=/m.so&module-env=secret":    "module-env=NAME=VALUE",
	} {
		if _, err := pkcs11.ParseURI(uri); err == nil || !strings.Contains(err.Error(), reason) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%.60s: got %v, expected %q", uri, err, reason)
		}
	}
}

func FuzzAURIIsReadAsItIsWritten(f *testing.F) {
	f.Add("pkcs11:model=SoftHSM%20v2;token=a+b%3b;slot-id=07?module-path=/usr/lib/a%26b.so&module-env=A=/b=c")
	f.Fuzz(func(t *testing.T, text string) {
		u, err := pkcs11.ParseURI(text)
		if err != nil || len(u.String()) > pkcs11.MaxURIBytes {
			return
		}
		if again, err := pkcs11.ParseURI(u.String()); err != nil || !reflect.DeepEqual(again, u) {
			t.Errorf("%s: got %v, %v", u, again, err)
		}
	})
}
