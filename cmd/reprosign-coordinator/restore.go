package main

import (
	"context"
	"path/filepath"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/format/lostnames"
)

// logLost logs what reprosign restore has left beside the pinned policy.
func logLost(ctx context.Context, domain *coordinator.Coordinator, pinned string) error {
	lost, err := lostnames.ReadLost(filepath.Dir(pinned))
	if err != nil {
		return err
	}
	return domain.LogLost(ctx, lost)
}
