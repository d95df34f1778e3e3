package policydiff

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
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
