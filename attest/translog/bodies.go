package translog

import (
	"fmt"

	"github.com/reprosign/reprosign/attest"
)

// BodyOf returns the digest in leaf: the SHA-256 of the bytes that were signed for the
// entry's statement (see [BodyDigest]). The log publishes the statement's envelope, called
// the body, under this digest. BodyOf returns an error if leaf does not have the form that
// [Leaf] produces.
func BodyOf(leaf []byte) (attest.Digest, error) {
	body, _, _, err := openLeaf(leaf)
	if err != nil {
		return attest.Digest{}, fmt.Errorf("reading log leaf: %w", err)
	}
	return body, nil
}

// BodiesOf returns the digests of the other envelopes that statement refers to, and that a
// [Follower] needs to read its entry. In contrast, [BodyOf] identifies the entry's own
// envelope.
//
// For an opening, which starts a release, this is the publisher's request. For a record,
// with which a coordinator logs other parties' envelopes, these are those envelopes.
// BodiesOf returns nil for other statements, and for a statement that cannot be parsed.
func BodiesOf(statement *attest.Envelope) []attest.Digest {
	switch attest.PredicateType(statement.Payload) {
	case attest.OpeningType:
		if o, err := attest.ParseOpening(statement.Payload); err == nil {
			return []attest.Digest{o.Request}
		}
	case attest.RecordType:
		if r, err := attest.ParseRecord(statement.Payload); err == nil {
			return r.Bodies
		}
	}
	return nil
}
