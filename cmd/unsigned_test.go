package cmd_test

import (
	"errors"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/coordinator"
)

// evidenceOf waits for a release's evidence as everybody can get it.
func (h *house) evidenceOf(t *testing.T, release attest.Digest) *evidence.Bundle {
	t.Helper()
	var data []byte
	h.eventually(t, "the evidence is public", func() bool {
		var err error
		if data, err = h.reader.Evidence(t.Context(), release); err != nil && !errors.Is(err, coordinator.ErrNotFound) {
			t.Fatal(err)
		}
		return err == nil
	})
	b, err := evidence.Parse(data)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
