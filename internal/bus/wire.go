package bus

import (
	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
)

var (
	deterministic = json.Deterministic(true)
	noUnknown     = json.RejectUnknownMembers(true)
)

// encode marshals v as deterministic JSON, the format of the messages on the NATS bus. If
// the result exceeds limit bytes, it is returned together with an error.
func encode(v any, limit int) ([]byte, error) {
	data, err := json.Marshal(v, deterministic)
	if err != nil {
		return nil, wrapf(err, KindInvalid, "encoding a message")
	}
	return data, checkSize(data, limit)
}

func checkSize(data []byte, limit int) error {
	if len(data) > limit {
		return Errorf(KindInvalid, "message of %d bytes, at most %d allowed", len(data), limit)
	}
	return nil
}

// decode reads a message of at most limit bytes into v. Unknown and repeated members,
// wrong case, invalid UTF-8 and trailing data are errors.
func decode(data []byte, limit int, v any) error { return unmarshal(data, limit, v, noUnknown) }

// decodeReply is like [decode], but ignores unknown members, so that a reply can gain
// members without a new protocol number.
func decodeReply(data []byte, v any) error { return unmarshal(data, MaxMessage, v) }

func unmarshal(data []byte, limit int, v any, options ...json.Options) error {
	if err := checkSize(data, limit); err != nil {
		return err
	}
	if err := json.Unmarshal(data, v, options...); err != nil {
		return wrapf(err, KindInvalid, "message is malformed")
	}
	return nil
}

// EncodedVote is a vote in the form that rebuilders store and send. Use [EncodeVote] to
// create one.
type EncodedVote struct {
	statement attest.Digest
	data      []byte
}

// EncodeVote encodes a vote, which must hold an envelope and fit [MaxVote].
func EncodeVote(v Vote) (EncodedVote, error) {
	if v.Envelope == nil {
		return EncodedVote{}, Errorf(KindInvalid, "vote holds no envelope")
	}
	data, err := encode(v, MaxVote)
	if err != nil {
		return EncodedVote{}, err
	}
	return EncodedVote{v.Envelope.Digest(), data}, nil
}

// Data returns the message, for [DecodeVote]. It must not be changed.
func (v EncodedVote) Data() []byte { return v.data }

// Statement returns the digest of the statement that the vote carries.
func (v EncodedVote) Statement() attest.Digest { return v.statement }

// DecodeVote decodes the data of a vote message. It does not verify signatures.
func DecodeVote(data []byte) (Vote, error) {
	var v Vote
	if err := decode(data, MaxVote, &v); err != nil {
		return Vote{}, err
	}
	if v.Envelope == nil {
		return Vote{}, Errorf(KindInvalid, "vote holds no envelope")
	}
	return v, nil
}

// EncodeTask encodes a task in the form that rebuilders store.
func EncodeTask(t Task) ([]byte, error) { return encode(t, MaxMessage) }

// DecodeTask decodes a task. It does not verify signatures.
func DecodeTask(data []byte) (Task, error) {
	var t Task
	if err := decode(data, MaxMessage, &t); err != nil {
		return Task{}, err
	}
	if t.Opening == nil || t.Request == nil {
		return Task{}, Errorf(KindInvalid, "task holds no opening or no request")
	}
	return t, nil
}

// DecodeComplaint decodes a complaint (a rebuilder's proof that a decision left out its
// statement) in the form that rebuilders store. It does not verify signatures.
func DecodeComplaint(data []byte) (ComplainRequest, error) {
	var q ComplainRequest
	if err := decode(data, MaxRequest, &q); err != nil {
		return ComplainRequest{}, err
	}
	if q.Complaint == nil || q.Receipt == nil || q.Statement == nil {
		return ComplainRequest{}, Errorf(KindInvalid, "complaint, receipt or statement is missing")
	}
	return q, nil
}
