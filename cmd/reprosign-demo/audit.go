package main

import (
	"context"
	"fmt"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/internal/base/retry"
)

// auditTimeout bounds the wait until the last statement is in the log.
const auditTimeout = 30 * time.Second

// auditSignatures compares the HSM's own count of signatures with the signatures that are
// accounted for: those in the log, and those from the key ceremony, in which each new key
// signs its own certificate.
func (d *demo) auditSignatures(ctx context.Context) error {
	d.screen.section("Count of signatures")
	d.screen.live("reading the log")
	d.screen.explain("The HSM counts its signatures. Each of them must be in the public log, except for those on the certificates\nof the HSM's own keys, one for each key.")
	counts := signatureCounts{Ceremony: d.hsm.ceremony}
	var err error
	if counts.HSM, err = d.hsmCount(ctx); err != nil {
		return err
	}
	if counts.Log, err = d.loggedSignatures(ctx, counts.HSM-counts.Ceremony); err != nil {
		return fmt.Errorf("checking the log: %w", err)
	}
	d.summary.Signatures = counts
	d.expect(counts.balanced(), "the HSM counts %d signatures, but %d are in the log and %d on its own certificates", counts.HSM, counts.Log, counts.Ceremony)
	if counts.balanced() {
		d.screen.good("audit", "the HSM counts %d signatures: %d in the log, and %d on its own certificates", counts.HSM, counts.Log, counts.Ceremony)
	}
	// The rebuilders never agree on the release stampedName, so its suite's key must have
	// signed no file.
	stampedCount, err := d.hsm.operator.Signatures(ctx, d.findRelease(stampedName).suite)
	if err != nil {
		return err
	}
	d.expect(stampedCount == 1, "the key of suite %s signed %d times, expected once, for its own certificate", d.findRelease(stampedName).suite, stampedCount)
	if stampedCount == 1 {
		d.screen.good("audit", "the key for %s signed its own certificate and nothing else", stampedName)
	}
	return nil
}

// hsmCount returns the sum of the device's signature counters.
func (d *demo) hsmCount(ctx context.Context) (uint64, error) {
	var sum uint64
	for _, id := range d.hsmKeys() {
		n, err := d.hsm.operator.Signatures(ctx, id)
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

// loggedSignatures verifies the public log, and returns the number of signatures in it. It
// retries for up to auditTimeout until there are at least want, because signatures are
// logged a moment after they are stored.
func (d *demo) loggedSignatures(ctx context.Context, want uint64) (uint64, error) {
	pauses := retry.Pauses{First: pollInterval, Longest: time.Second}
	for end := time.Now().Add(auditTimeout); ; {
		out, err := d.reprosign(ctx, "log", "verify", d.installation.PagesURL(), "--trust", d.policyPath(), "-o", "json")
		if err != nil {
			return 0, err
		}
		var log struct {
			Signatures uint64 `json:"signatures"`
		}
		if err := json.Unmarshal([]byte(out), &log); err != nil {
			return 0, fmt.Errorf("reading the output of log verify: %w", err)
		}
		if log.Signatures >= want || time.Now().After(end) {
			return log.Signatures, nil
		}
		if err := pauses.Wait(ctx); err != nil {
			return 0, err
		}
	}
}
