package bus

import "github.com/go-json-experiment/json"

var (
	deterministic = json.Deterministic(true)
	noUnknown     = json.RejectUnknownMembers(true)
)

// encode writes a message of at most limit bytes.
func encode(v any, limit int, options ...json.Options) ([]byte, error) {
	data, err := json.Marshal(v, append(options, deterministic)...)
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
func decode(data []byte, limit int, v any) error {
	if err := checkSize(data, limit); err != nil {
		return err
	}
	if err := json.Unmarshal(data, v, noUnknown); err != nil {
		return wrapf(err, KindInvalid, "message is malformed")
	}
	return nil
}
