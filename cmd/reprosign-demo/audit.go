package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/go-json-experiment/json"
	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
	"github.com/reprosign/reprosign/internal/base/fetch"
)

const (
	maxAnswer = 16 << 20
	// auditPatience bounds the wait until the last statement is in the log.
	auditPatience = 30 * time.Second
)

// count compares how many signatures the HSM says it made with what the log explains.
func (d *demo) count(ctx context.Context) error {
	d.screen.section("Count of signatures")
	d.screen.live("reading the log")
	d.screen.explain("The HSM counts its signatures. Each of them must be in the public log, except for those on the certificates\nof the HSM's own keys, one for each key.")
	a := accounts{Ceremony: d.hsm.ceremony}
	var err error
	if a.HSM, err = d.hsmCount(ctx); err != nil {
		return err
	}
	if a.Log, err = d.explained(ctx, a.HSM-a.Ceremony); err != nil {
		return fmt.Errorf("checking the log: %w", err)
	}
	d.summary.Signatures = a
	d.expect(a.balanced(), "the HSM counts %d signatures, but %d are in the log and %d on its own certificates", a.HSM, a.Log, a.Ceremony)
	if a.balanced() {
		d.screen.good("audit", "the HSM counts %d signatures: %d in the log, and %d on its own certificates", a.HSM, a.Log, a.Ceremony)
	}
	silent, err := d.hsm.operator.Signatures(ctx, d.named(stampedName).suite)
	if err != nil {
		return err
	}
	d.expect(silent == 1, "the key of suite %s signed %d times, expected once, for its own certificate", d.named(stampedName).suite, silent)
	if silent == 1 {
		d.screen.good("audit", "the key for %s signed its own certificate and nothing else", stampedName)
	}
	return nil
}

// hsmCount is the sum of the device's own counters.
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

// explained reads the log until it explains as many signatures as are wanted:
// a statement about signatures is logged a moment after they were stored.
func (d *demo) explained(ctx context.Context, want uint64) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, auditPatience)
	defer cancel()
	ticker := time.NewTicker(watchPause)
	defer ticker.Stop()
	l := logReader{face: d.face}
	for {
		n, err := d.audit(ctx, l)
		if err != nil || n >= want {
			return n, err
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return n, nil // too few: the accounts will say so
		}
	}
}

// audit reads the whole public log as a stranger would: every entry hashes to
// the signed root, and each statement about signatures is the signer's.
func (d *demo) audit(ctx context.Context, l logReader) (uint64, error) {
	note, err := l.get(ctx, "checkpoint")
	if err != nil {
		return 0, err
	}
	checkpoint, err := translog.OpenCheckpoint(note, d.policy.Log.Key)
	if err != nil {
		return 0, err
	}
	leaves, err := l.leaves(ctx, checkpoint.Size)
	if err != nil {
		return 0, err
	}
	if root, err := rootOf(leaves); err != nil || root != checkpoint.Root {
		return 0, errors.Join(errors.New("the entries do not match the signed checkpoint"), err)
	}
	var signatures uint64
	for _, leaf := range leaves {
		n, err := d.signaturesIn(ctx, l, leaf)
		if err != nil {
			return 0, err
		}
		signatures += n
	}
	return signatures, nil
}

// signaturesIn returns how many signatures the statement behind a leaf is about.
func (d *demo) signaturesIn(ctx context.Context, l logReader, leaf []byte) (uint64, error) {
	digest, err := bodyOf(leaf)
	if err != nil {
		return 0, err
	}
	data, err := l.get(ctx, "body/"+digest.String())
	if err != nil {
		return 0, err
	}
	e, err := attest.ParseEnvelope(data)
	if err != nil {
		return 0, err
	}
	if translog.BodyDigest(e) != digest {
		return 0, fmt.Errorf("body %s does not match its digest", digest.Short())
	}
	var statement struct {
		PredicateType string `json:"predicateType"`
	}
	if err := json.Unmarshal(e.Payload, &statement); err != nil {
		return 0, fmt.Errorf("reading body %s: %w", digest.Short(), err)
	}
	switch statement.PredicateType {
	case attest.SignaturesMadeType:
		made, err := attest.OpenSignaturesMade(e, d.policy.SignerKey)
		return uint64(len(made.Signatures)), err
	case attest.IndexSignedType:
		made, err := attest.OpenIndexSigned(e, d.policy.SignerKey)
		return uint64(len(made.Signatures)), err
	default:
		return 0, nil
	}
}

// logReader reads the log from the dashboard.
type logReader struct {
	face string
}

func (l logReader) get(ctx context.Context, path string) (data []byte, err error) {
	err = fetch.Client{}.Get(ctx, []string{l.face + "/" + path}, maxAnswer, func(_ string, body io.Reader) error {
		data, err = io.ReadAll(body)
		return err
	})
	return data, err
}

func (l logReader) leaves(ctx context.Context, size int64) ([][]byte, error) {
	var all [][]byte
	for n := int64(0); n*translog.TileWidth < size; n++ {
		width := int(min(translog.TileWidth, size-n*translog.TileWidth))
		data, err := l.get(ctx, translog.EntriesPath(n, width))
		if err != nil {
			return nil, err
		}
		leaves, err := translog.ParseEntries(data)
		if err != nil {
			return nil, err
		}
		if len(leaves) != width {
			return nil, fmt.Errorf("tile %d of the log has %d entries, expected %d", n, len(leaves), width)
		}
		all = append(all, leaves...)
	}
	return all, nil
}

// rootOf computes the root of the tree over all leaves.
func rootOf(leaves [][]byte) (tlog.Hash, error) {
	var stored []tlog.Hash
	read := tlog.HashReaderFunc(func(indexes []int64) ([]tlog.Hash, error) {
		out := make([]tlog.Hash, len(indexes))
		for i, at := range indexes {
			out[i] = stored[at]
		}
		return out, nil
	})
	for i, leaf := range leaves {
		hashes, err := tlog.StoredHashes(int64(i), leaf, read)
		if err != nil {
			return tlog.Hash{}, err
		}
		stored = append(stored, hashes...)
	}
	return tlog.TreeHash(int64(len(leaves)), read)
}

// bodyOf returns the digest that a leaf (Rekor's hashedrekord 0.0.2) is about.
func bodyOf(leaf []byte) (attest.Digest, error) {
	var entry struct {
		Spec struct {
			Record struct {
				Data struct {
					Digest []byte `json:"digest"`
				} `json:"data"`
			} `json:"hashedRekordV002"`
		} `json:"spec"`
	}
	if err := json.Unmarshal(leaf, &entry); err != nil {
		return attest.Digest{}, fmt.Errorf("reading a log entry: %w", err)
	}
	if len(entry.Spec.Record.Data.Digest) != len(attest.Digest{}) {
		return attest.Digest{}, fmt.Errorf("reading a log entry: digest of %d bytes", len(entry.Spec.Record.Data.Digest))
	}
	return attest.Digest(entry.Spec.Record.Data.Digest), nil
}
