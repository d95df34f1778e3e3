package dashboard

import (
	"net/http"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/coordinator"
)

const (
	// mostIndexes bounds the indexes on the page.
	mostIndexes = 50
	// notice is how long before its end an exemption is pointed out.
	notice = 14 * 24 * time.Hour
)

// Indexes holds the contents of the page about repository indexes.
type Indexes struct {
	Schema     string                       `json:"schema"`
	Indexes    []coordinator.IndexView      `json:"indexes"` // the newest ones, newest first
	Exemptions []coordinator.Exemption      `json:"exemptions"`
	Withdrawn  []coordinator.FileWithdrawal `json:"withdrawn,omitempty"` // the newest ones, newest first
}

// Soon reports whether an exemption ends within two weeks.
func (Indexes) Soon(e coordinator.Exemption) bool { return endsSoon(e) }

func endsSoon(e coordinator.Exemption) bool { return e.Until < attest.At(time.Now()).Add(notice) }

func (b *Board) indexes(r *http.Request) (any, error) {
	page := Indexes{Schema: "reprosign.indexes.v1"}
	var err error
	if page.Indexes, err = b.reader.Indexes(r.Context(), mostIndexes); err != nil {
		return nil, err
	}
	for i, v := range page.Indexes {
		if page.Indexes[i].Insecure, err = b.marks.insecure(r.Context(), v.Policy); err != nil {
			return nil, err
		}
	}
	if page.Withdrawn, err = b.withdrawals.FileWithdrawals(r.Context(), attest.Digest{}, mostWithdrawn); err != nil {
		return nil, err
	}
	page.Exemptions, err = b.reader.Exemptions(r.Context())
	return page, err
}
