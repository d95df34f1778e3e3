package evidencedir

import (
	"bytes"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/repo/evidencelayout"
)

func TestAFullListOfWithdrawalsKeepsTheNewest(t *testing.T) {
	newest := evidencetest.New(t, evidencetest.Options{}).Envelope // only its size matters
	large := &attest.Envelope{PayloadType: newest.PayloadType, Payload: make([]byte, 96<<10), Signatures: newest.Signatures}
	all := slices.Repeat([]evidencelayout.Withdrawal{{Statement: large}}, evidencelayout.MaxNotices>>17)
	all = append(all, evidencelayout.Withdrawal{Statement: newest})
	data, omitted, err := encodeNewest(evidencelayout.Notices{Withdrawals: all})
	if err != nil || omitted == 0 || omitted == len(all) {
		t.Fatalf("%d of %d are omitted: %v", omitted, len(all), err)
	}
	if want, err := (evidencelayout.Notices{Withdrawals: all[omitted:]}).Encode(); !bytes.Equal(data, want) {
		t.Errorf("others than the oldest are omitted: %v", err)
	}
}
