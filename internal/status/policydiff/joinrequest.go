package policydiff

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

// JoinRequest is what an operator sends to the admins to be added to the policy. It holds public
// keys only. [JoinRequest.Checksum] shows whether it was changed on the way.
type JoinRequest struct {
	// Admin is the operator's key for signing policies, if there is one.
	Admin         *attest.VerifierKey `json:"admin,omitzero"`
	Architectures []string            `json:"architectures,omitzero"`
	Key           attest.VerifierKey  `json:"key"` // of the rebuilder or witness, with its name
	NATS          string              `json:"nats,omitzero"`
	Operator      string              `json:"operator"`
	Schema        string              `json:"schema"`
	// URL is where coordinators reach a witness, which has no admin, architectures or nkey.
	URL string `json:"url,omitzero"`
}

// Witness reports whether the request is for a witness rather than a rebuilder.
func (r JoinRequest) Witness() bool { return r.Key.Algorithm().Cosigns() }

const (
	requestSchema = "reprosign/join/v1"
	// MaxJoinRequest is the largest size of a request, in bytes.
	MaxJoinRequest = 16 << 10
)

// Encode returns the request as one line.
func (r JoinRequest) Encode() ([]byte, error) {
	r.Schema = requestSchema
	data, err := attest.MarshalCanonical(r)
	return append(data, '\n'), err
}

// ParseJoinRequest reads a request. Whether its values can stand in a policy, the policy checks.
func ParseJoinRequest(data []byte) (JoinRequest, error) {
	var r JoinRequest
	err := attest.UnmarshalStrict(bytes.TrimSpace(data), MaxJoinRequest, &r)
	if err == nil && r.Schema != requestSchema {
		err = fmt.Errorf("schema %.40q, expected %s", r.Schema, requestSchema)
	}
	ofRebuilder := r.Admin != nil || r.Architectures != nil || r.NATS != ""
	if err == nil && (r.Witness() == ofRebuilder || r.Witness() != (r.URL != "")) {
		err = errors.New("its members are neither those of a rebuilder nor those of a witness")
	}
	if err != nil {
		return r, errors.Join(errors.New("not a request to join; expected the file request.txt that reprosign join writes"), err)
	}
	return r, nil
}

// Checksum returns 20 digits in groups, which two people can compare on the telephone.
func (r JoinRequest) Checksum() (string, error) {
	data, err := r.Encode()
	if err != nil {
		return "", err
	}
	return checksum(data), nil
}

// KeyChecksum is like [JoinRequest.Checksum], for one public key as it stands in a policy.
func KeyChecksum(key string) string { return checksum([]byte(key)) }

func checksum(data []byte) string {
	const groups, digits = 5, 4
	text := attest.SHA256(data).String()
	var parts []string
	for i := range groups {
		parts = append(parts, text[i*digits:(i+1)*digits])
	}
	return strings.Join(parts, " ")
}

// request is [comparison.joins] for a group whose member m changes, if that is its key.
func (c *comparison) request(group reflect.Value, m member) []string {
	if m.Name != "Key" {
		return nil
	}
	return c.joins(group)
}

// joins returns the checksum that reprosign join printed for a rebuilder or a witness, if v is
// one. Only the first admin has the request, so it is put together again from the policy.
func (c *comparison) joins(v reflect.Value) (lines []string) {
	say := func(what string, request JoinRequest) {
		if checksum, err := request.Checksum(); err == nil { // what stands in a valid policy can be encoded
			lines = append(lines, what+": checksum "+checksum)
		}
	}
	if w, ok := v.Interface().(policy.Witness); ok && w.URL != "" {
		say("request of reprosign join --witness", JoinRequest{Key: w.Key, Operator: w.Operator, URL: w.URL})
	}
	r, ok := v.Interface().(policy.Rebuilder)
	if !ok {
		return lines
	}
	with := func(admin *attest.VerifierKey) JoinRequest {
		return JoinRequest{Admin: admin, Architectures: r.Architectures, Key: r.Key, NATS: r.NATS, Operator: r.Operator}
	}
	admin := adminOf(c.after, r.Key.Name())
	if admin != nil {
		say("request of reprosign join --admin", with(admin))
	}
	// If the admin's key is not new, the request may have had it or not.
	if former := adminOf(c.before, r.Key.Name()); admin == nil || former != nil && former.String() == admin.String() {
		say("request of reprosign join", with(nil))
	}
	return lines
}

func adminOf(p *policy.Policy, name string) *attest.VerifierKey {
	if i := slices.IndexFunc(p.Admins.Keys, func(k attest.VerifierKey) bool { return k.Name() == name }); i >= 0 {
		return &p.Admins.Keys[i]
	}
	return nil
}
