package policydiff

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestARequestArrivesAsItWasSentOrIsRefused(t *testing.T) {
	admin := evidencetest.Ed25519Key(t, "admin", "gamma").VerifierKey
	r := JoinRequest{
		Admin: &admin, Architectures: []string{"amd64"}, Key: evidencetest.Ed25519Key(t, "rebuilder", "gamma").VerifierKey, NATS: "U", Operator: "gamma",
	}
	data, err := r.Encode()
	if err != nil {
		t.Fatal(err)
	}
	got, err := ParseJoinRequest(data)
	if err != nil {
		t.Fatal(err)
	}
	first, err := r.Checksum()
	second, again := got.Checksum()
	if err != nil || again != nil || first != second || len(first) != len("0000 0000 0000 0000 0000") {
		t.Errorf("checksums %q, %v and %q, %v", first, err, second, again)
	}
	got.Operator = "delta"
	if other, _ := got.Checksum(); other == first {
		t.Error("another operator has the same checksum")
	}
	for _, broken := range []string{"", "{}", strings.Replace(string(data), "join/v1", "join/v2", 1), strings.Repeat(" ", MaxJoinRequest) + string(data) + "x"} {
		if _, err := ParseJoinRequest([]byte(broken)); err == nil {
			t.Errorf("accepted: %.60q", broken)
		}
	}
}

func TestARequestNamesItsInstallationAndHSM(t *testing.T) {
	p := evidencetest.New(t, evidencetest.Options{}).Version.Policy
	if got := (JoinRequest{}).To(&p); got.Installation == nil || !got.IsFor(&p) {
		t.Errorf("a rebuilder names the installation %q", got.Installation)
	}
	r := JoinRequest{Role: RoleSigner, HSM: RequestedHSM{URL: "https://hsm.example.org", Trust: "system"}}
	if got := r.To(&p).HSM; got != r.HSM {
		t.Errorf("a signer names %+v", got)
	}
}

func TestTheChecksumOfASignerCoversItsHSM(t *testing.T) {
	r := JoinRequest{Role: RoleSigner, Key: evidencetest.Ed25519Key(t, "signer", "signer1").VerifierKey, NATS: "U"}
	fromPolicy := testkit.Must(r.Checksum())
	seen := map[string]bool{fromPolicy: true}
	for _, r.HSM = range []RequestedHSM{
		{URL: "https://hsm.example.org", Trust: "sha256:01"},
		{URL: "https://hsm.example.org", Trust: "sha256:02"},
		{URL: "https://relay.example.org", Trust: "sha256:01"},
	} {
		checksum := testkit.Must(r.Checksum())
		if seen[checksum] {
			t.Errorf("%+v does not change the checksum %s", r.HSM, checksum)
		}
		if !strings.HasPrefix(checksum, fromPolicy) {
			t.Errorf("%s does not begin with %s, which further admins see", checksum, fromPolicy)
		}
		seen[checksum] = true
	}
}

func FuzzARequestHasANameAndAChecksumOrIsRefused(f *testing.F) {
	f.Add([]byte(`{"installation":["log"],"name":"inner","nats":"U","role":"monitor","schema":"reprosign/join/v1"}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if r, err := ParseJoinRequest(data); err == nil {
			if _, err := r.Checksum(); err != nil || r.Party() == "" {
				t.Errorf("%+v: %v", r, err)
			}
		}
	})
}
