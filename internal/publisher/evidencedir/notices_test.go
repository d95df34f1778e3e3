package evidencedir

import (
	"bytes"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/format/repoevidence"
)

func TestAFullListOfWithdrawalsKeepsTheNewest(t *testing.T) {
	newest := evidencetest.New(t, evidencetest.Options{}).Envelope // only its size matters
	large := &attest.Envelope{PayloadType: newest.PayloadType, Payload: make([]byte, 96<<10), Signatures: newest.Signatures}
	all := slices.Repeat([]repoevidence.Withdrawal{{Statement: large}}, repoevidence.MaxNotices>>17)
	all = append(all, repoevidence.Withdrawal{Statement: newest})
	data, omitted, err := encodeNewest(repoevidence.Notices{Withdrawals: all})
	if err != nil || omitted == 0 || omitted == len(all) {
		t.Fatalf("%d of %d are omitted: %v", omitted, len(all), err)
	}
	if want, err := (repoevidence.Notices{Withdrawals: all[omitted:]}).Encode(); !bytes.Equal(data, want) {
		t.Errorf("others than the oldest are omitted: %v", err)
	}
}
