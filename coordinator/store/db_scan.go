package store

import (
	"bytes"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// digest scans a bytea column into an attest.Digest; null becomes zero.
type digest struct{ to *attest.Digest }

// ScanBytes implements pgtype.BytesScanner.
func (d digest) ScanBytes(b []byte) error {
	switch len(b) {
	case 0:
		*d.to = attest.Digest{}
	case len(d.to):
		copy(d.to[:], b)
	default:
		return fmt.Errorf("digest of %d bytes in the database", len(b))
	}
	return nil
}

// timestamp scans a timestamptz column into an attest.Time; null becomes zero.
type timestamp struct{ to *attest.Time }

// Scan implements sql.Scanner.
func (t timestamp) Scan(value any) error {
	switch value := value.(type) {
	case nil:
		*t.to = 0
	case time.Time:
		*t.to = attest.At(value)
	default:
		return fmt.Errorf("time %v in the database", value)
	}
	return nil
}

// parser scans a bytea column by parsing it.
type parser func([]byte) error

// ScanBytes implements pgtype.BytesScanner. The driver reuses b, and a parser may keep its input.
func (p parser) ScanBytes(b []byte) error { return p(bytes.Clone(b)) }

// orNull returns a parser that leaves the destination unchanged if the column is NULL.
// Without orNull, NULL is an error.
func (p parser) orNull() parser {
	return func(b []byte) error {
		if b == nil {
			return nil
		}
		return p(b)
	}
}

// asEnvelope returns a scan target that parses an envelope into *to.
func asEnvelope(to **attest.Envelope) parser {
	return func(b []byte) (err error) {
		*to, err = attest.ParseEnvelope(b)
		return err
	}
}

func asArtifacts(to *attest.Artifacts) parser {
	return func(b []byte) (err error) {
		*to, err = attest.ParseArtifacts(b)
		return err
	}
}

// asPayload returns a scan target that parses an envelope, and stores in *to the statement
// that parse finds in its payload. It does not verify signatures.
func asPayload[T any](to *T, parse func([]byte) (T, error)) parser {
	return func(b []byte) error {
		e, err := attest.ParseEnvelope(b)
		if err == nil {
			*to, err = parse(e.Payload)
		}
		return err
	}
}
