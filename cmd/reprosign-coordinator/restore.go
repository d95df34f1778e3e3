package main

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/lostnames"
	"github.com/reprosign/reprosign/internal/keys/revoked"
)

// logLost adds to the log what a restore from a backup would otherwise lose: the file names
// that were signed, the withdrawals and the key revocations from after the backup. It reads
// them from the directory of policyFile, where reprosign restore has stored those that it
// could find. It also records which indexes the restore has found on their hosts.
func logLost(ctx context.Context, coord *coordinator.Coordinator, policyFile string) error {
	lost, err := lostnames.ReadLost(filepath.Dir(policyFile))
	if err != nil {
		return err
	}
	if err := logCarriedRevocations(ctx, coord.API(), filepath.Dir(policyFile)); err != nil {
		return err
	}
	if err := coord.RecordRestoredHosts(ctx, filepath.Dir(policyFile)); err != nil {
		return err
	}
	return coord.LogLost(ctx, lost)
}

// logCarriedRevocations adds to the log the revocations that a restore left in directory.
// It returns an error if it cannot log one, so that the coordinator does not start and
// requests no signature.
func logCarriedRevocations(ctx context.Context, api bus.RevocationAPI, directory string) error {
	carried, err := revoked.ReadCarried(directory)
	if err != nil {
		return err
	}
	for _, r := range carried {
		if refusal := api.LogRevocation(ctx, bus.Revocation{Certificate: r.Certificate.Binary(), Signature: r.Signature}); refusal != nil {
			return fmt.Errorf("logging the revocation of certificate %s in %s: %w", r.Certificate.Fingerprint(), r.Source, refusal)
		}
	}
	return nil
}
