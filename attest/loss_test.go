package attest_test

import (
	"bytes"
	"testing"

	"github.com/reprosign/reprosign/attest"
)

func FuzzLossParseEncodeIsIdentityOrRefused(f *testing.F) {
	file := attest.SHA256([]byte("a file"))
	payload, err := attest.Loss{Coordinator: "main", Lost: attest.Lost{
		Names:       []attest.LostName{{Suite: "stable", Source: "hello", Version: "1", Name: "hello_1_all.deb", SHA256: file}},
		Withdrawals: []attest.LostWithdrawal{{Statement: file, Role: attest.RoleAdmin, By: "alice", Files: []attest.Digest{file}}},
	}}.Encode()
	if err != nil {
		f.Fatal(err)
	}
	if _, err := attest.ParseLoss(payload); err != nil {
		f.Fatal(err)
	}
	f.Add(payload)
	f.Add(bytes.Replace(payload, []byte("hello_1"), []byte("hello_2"), 1)) // its subject no longer fits
	f.Fuzz(func(t *testing.T, payload []byte) {
		loss, err := attest.ParseLoss(payload)
		if err != nil {
			return
		}
		again, err := loss.Encode()
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(again, payload) {
			t.Errorf("parsed %s, encoded %s", payload, again)
		}
	})
}
