package keyprogram

import (
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer/key"
)

// These tests need no Vault, because their faults come from OpenBao, or from what stands between the signer and the server.

func openVault(t *testing.T, options, secret string) *Device {
	t.Helper()
	return openDevice(t, testkit.Input(testkit.Path("deploy/key-programs/vault-transit"))+" "+options, func() string { return secret })
}

func TestTheTokenGoesOnlyToATrustedServer(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"errors": []}`, http.StatusNotFound)
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	expect(t, health(t, openVault(t, "--address "+server.URL, token), "a"), key.ErrUnavailable, "--ca-file")

	authority := filepath.Join(t.TempDir(), "ca.pem")
	testkit.Check(t, os.WriteFile(authority, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	expect(t, health(t, openVault(t, "--address "+server.URL+" --ca-file "+authority, token), "a"), ErrNoKey)
}

func TestTheTokenDoesNotCrossTheNetworkWithoutTLS(t *testing.T) {
	t.Parallel()
	expect(t, health(t, openVault(t, "--address http://127.0.0.2:1", token), "a"), key.ErrMisconfigured, "https://")
}

func TestTheTokenDoesNotFollowARedirect(t *testing.T) {
	t.Parallel()
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the redirect was followed") }))
	defer other.Close()
	server := httptest.NewServer(http.RedirectHandler(other.URL, http.StatusTemporaryRedirect))
	defer server.Close()
	expect(t, health(t, openVault(t, "--address "+server.URL, token), "a"), key.ErrUnavailable, "redirects")
}

func TestAnAnswerThatIsNotFromVaultIsNoMissingKey(t *testing.T) {
	t.Parallel()
	for _, body := range []string{"<html>", "", "{}", "[]", `{"errors": null}`} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, http.StatusNotFound) }))
		expect(t, health(t, openVault(t, "--address "+server.URL, token), "a"), key.ErrUnavailable, "not as Vault does")
		server.Close()
	}
}

func TestASoftDeletedKeyOfOpenBaoIsNotHealthy(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"data": {"soft_deleted": true, "type": "ed25519", "supports_signing": true, "derived": false,
			"latest_version": 1, "min_encryption_version": 0, "keys": {"1": {"public_key": "11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo="}}}}`)
	}))
	defer server.Close()
	expect(t, health(t, openVault(t, "--address "+server.URL, ""), "a"), key.ErrMisconfigured, "bao write -f reprosign/keys/a/soft-delete-restore")
}
