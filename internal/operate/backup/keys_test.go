package backup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAPublicKeyAsTheIdentityIsCalledThat(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "identity.pub")
	if err := os.WriteFile(file, []byte(testkit.Must(age.GenerateX25519Identity()).Recipient().String()), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := readIdentities(file); err == nil || !strings.Contains(err.Error(), "is a public key") {
		t.Errorf("got %v", err)
	}
}
