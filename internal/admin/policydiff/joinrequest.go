package policydiff

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// JoinRequest is the message with which a new party, such as a rebuilder, asks the admins
// to add it to the policy. It contains no private keys. Its author and the admins compare
// [JoinRequest.Checksum] to detect whether its keys were replaced in transit.
type JoinRequest struct {
	// Admin is the operator's key for signing policies, if there is one.
	Admin         *attest.VerifierKey `json:"admin,omitzero"`
	Architectures []string            `json:"architectures,omitzero"`
	// Certificates are set by an installation's first signer, which creates the signing
	// keys. They are the certificates for the first suite and its index.
	Certificates []policy.Certificate `json:"certificates,omitzero"`
	// HSM is the NetHSM that the first signer has set up, and to which it has sent
	// passphrases.
	HSM RequestedHSM `json:"hsm,omitzero"`
	// Installation is the result of [InstallationOf] for the policy in the invitation.
	// Older requests lack it.
	Installation []string           `json:"installation,omitzero"`
	Key          attest.VerifierKey `json:"key,omitzero"`  // the party's key, which includes its name
	Name         string             `json:"name,omitzero"` // set only for a monitor, which has no key
	// NATS is the public key with which the party logs in to the message bus.
	NATS     string `json:"nats,omitzero"`
	Operator string `json:"operator,omitzero"` // set only for a rebuilder or witness
	// Role is empty for rebuilders and witnesses; see [JoinRequest.RequestedRole].
	Role   string `json:"role,omitzero"`
	Schema string `json:"schema"`
	// URL is the address at which coordinators reach a witness. A witness's request has no
	// Admin, Architectures or NATS.
	URL string `json:"url,omitzero"`
}

// RequestedHSM specifies how a signer reaches and authenticates its NetHSM. A relay posing
// as the device would have seen all passphrases, so the admins confirm both values.
type RequestedHSM struct {
	// Trust says how the device's TLS certificate is checked, such as "sha256:FINGERPRINT"
	// or "system".
	Trust string `json:"trust"`
	URL   string `json:"url"`
}

// The roles that a request can ask for.
const (
	RoleCoordinator = "coordinator"
	RoleMonitor     = "monitor"
	RolePublisher   = "publisher"
	RoleRebuilder   = "rebuilder"
	RoleSigner      = "signer"
	RoleWitness     = "witness"
)

// RequestedRole returns the role of the joining party. Unlike the field Role, it is never
// empty.
func (r JoinRequest) RequestedRole() string {
	if r.Witness() {
		return RoleWitness
	}
	return cmp.Or(r.Role, RoleRebuilder)
}

// Party returns the name of the joining party.
func (r JoinRequest) Party() string { return cmp.Or(r.Name, r.Key.Name()) }

// IsFurtherRebuilder reports whether the request is for a rebuilder whose name differs from
// the operator for which it votes.
func (r JoinRequest) IsFurtherRebuilder() bool {
	return r.RequestedRole() == RoleRebuilder && r.Operator != r.Party()
}

// InstallationOf returns the keys that identify p's installation: the keys of the log and
// of the coordinators. The installation's name is unsuitable, because a restore changes it
// and a trial installation may have the same name.
func InstallationOf(p *policy.Policy) []string {
	keys := []string{p.Log.Key.String()}
	for _, c := range p.Coordinators {
		keys = append(keys, c.Key.String())
	}
	return keys
}

// To returns a copy of r that is addressed to p's installation.
func (r JoinRequest) To(p *policy.Policy) JoinRequest {
	r.Installation = InstallationOf(p)
	return r
}

// IsFor reports whether r.Installation is absent, or shares a key with p's installation.
func (r JoinRequest) IsFor(p *policy.Policy) bool {
	return r.Installation == nil || slices.ContainsFunc(InstallationOf(p), func(key string) bool { return slices.Contains(r.Installation, key) })
}

// fitsRole reports whether the request's combination of members is valid for its role.
func (r JoinRequest) fitsRole() bool {
	hasSignerMembers := r.Certificates != nil || r.HSM != RequestedHSM{}
	if hasSignerMembers && r.Role != RoleSigner {
		return false
	}
	hasRebuilderMembers := r.Admin != nil || r.Architectures != nil
	// A monitor has a valid name and no key. Any other party has a key and no separate
	// name.
	if isMonitor := r.Role == RoleMonitor; isMonitor != r.Key.IsZero() || isMonitor != (r.Name != "") || isMonitor && attest.CheckName(r.Name) != nil {
		return false
	}
	switch r.Role {
	case "":
		// A witness has a URL and none of a rebuilder's members. A rebuilder has some of
		// those, and no URL.
		return r.Witness() != (hasRebuilderMembers || r.NATS != "") && r.Witness() == (r.URL != "")
	case RoleCoordinator, RoleMonitor, RolePublisher, RoleSigner:
		// These roles need a bus key and an installation, and have none of the members of a
		// rebuilder or witness.
		return !r.Witness() && !hasRebuilderMembers && r.Operator+r.URL == "" && r.NATS != "" && r.Installation != nil
	}
	return false
}

// Witness reports whether the request is for a witness.
func (r JoinRequest) Witness() bool { return r.Key.Algorithm().Cosigns() }

const (
	requestSchema = "reprosign/join/v1"
	// MaxJoinRequest is the largest size of a request in canonical JSON, in bytes.
	MaxJoinRequest = 16 << 10
)

// Encode returns the request as one line.
func (r JoinRequest) Encode() ([]byte, error) {
	r.Schema = requestSchema
	data, err := attest.MarshalCanonical(r)
	return append(data, '\n'), err
}

// ErrNotRequest is returned for data that is not a valid join request.
var ErrNotRequest = errors.New("not a request to join; expected the file request.txt that reprosign join writes")

// ReadJoinRequest is like [ParseJoinRequest], but reads the request from file.
func ReadJoinRequest(file string) (JoinRequest, error) {
	data, err := userfile.ReadFile(file, MaxJoinRequest+userfile.MaxSpaces)
	if err != nil {
		return JoinRequest{}, err
	}
	r, err := ParseJoinRequest(data)
	if err != nil {
		return r, fmt.Errorf("%s: %w", file, err)
	}
	return r, nil
}

// ParseJoinRequest decodes a request and checks that its members fit its role. Whether the
// values are acceptable in a policy is left to the validation of the policy. Its errors
// match [ErrNotRequest].
//
// The JSON may have any layout, because [JoinRequest.Checksum] covers the decoded values.
func ParseJoinRequest(data []byte) (JoinRequest, error) {
	var r JoinRequest
	data, err := userfile.CanonicalJSON(data)
	if err == nil {
		err = attest.UnmarshalStrict(data, MaxJoinRequest, &r)
	}
	if err == nil && r.Schema != requestSchema {
		err = fmt.Errorf("schema %.40q, expected %s", r.Schema, requestSchema)
	}
	if err == nil && !r.fitsRole() {
		err = fmt.Errorf("its fields do not match the role %.40q", r.RequestedRole())
	}
	if err != nil {
		return r, errors.Join(ErrNotRequest, err)
	}
	return r, nil
}

// Checksum returns 20 hexadecimal digits in groups of four, which two people can compare
// over the telephone. If the request names an HSM, 20 more digits follow for the HSM.
func (r JoinRequest) Checksum() (string, error) {
	// The other admins compute the first 20 digits from the policy, which stores neither HSM
	// nor Installation.
	hsm := r.HSM
	r.HSM = RequestedHSM{}
	r.Installation = nil
	data, err := r.Encode()
	if err != nil {
		return "", err
	}
	if hsm == (RequestedHSM{}) {
		return checksum(data), nil
	}
	device, err := attest.MarshalCanonical(hsm)
	if err != nil {
		return "", err
	}
	return checksum(data) + " and " + checksum(device), nil
}

// KeyChecksum is like [JoinRequest.Checksum], for a single public key in the form that a
// policy uses.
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

// checksumsForKeyChange returns [comparison.joinChecksums] for group, a struct in the newer
// of two compared policies. m is the member of group that has changed. The result is nil
// unless m is a field named Key, or a monitor's NATS key.
func (c *comparison) checksumsForKeyChange(group reflect.Value, m member) []string {
	if m.Name != "Key" && m.id != "Monitor.NATS" {
		return nil
	}
	return c.joinChecksums(group)
}

// joinChecksums returns lines with the checksum that reprosign join printed for a party. v
// is the party's entry in the newer policy. The result is nil if v cannot have come from a
// join request.
//
// Only the admin who proposes the policy has the request, so it is reconstructed from the
// policy. If the policy leaves open which form the request had, there is a line for each
// candidate.
func (c *comparison) joinChecksums(v reflect.Value) (lines []string) {
	addLine := func(label string, request JoinRequest) {
		if checksum, err := request.Checksum(); err == nil { // values from a valid policy can be encoded
			lines = append(lines, label+": checksum "+checksum)
		}
	}
	if w, ok := v.Interface().(policy.Witness); ok && w.URL != "" {
		addLine("request of reprosign join --witness", JoinRequest{Key: w.Key, Operator: w.Operator, URL: w.URL})
	}
	if r, ok := c.roleRequest(v.Interface()); ok {
		addLine("request of reprosign join --role "+r.Role, r)
		// An installation's first signer also sends the certificates that it has created. The
		// policy does not record which signer that was, so show this form too.
		if r.Role == RoleSigner && len(c.before.Signers) == 0 {
			r.Certificates = slices.DeleteFunc(slices.Clone(c.after.Suites[0].Certificates), func(x policy.Certificate) bool {
				return slices.Contains(c.before.Suites[0].Certificates, x)
			})
			addLine("or as the first signer, with the new certificates", r)
		}
	}
	r, ok := v.Interface().(policy.Rebuilder)
	if !ok {
		return lines
	}
	requestWith := func(admin *attest.VerifierKey) JoinRequest {
		return JoinRequest{Admin: admin, Architectures: r.Architectures, Key: r.Key, NATS: r.NATS, Operator: r.Operator}
	}
	admin := adminOf(c.after, r.Key.Name())
	if admin != nil {
		addLine("request of reprosign join --admin", requestWith(admin))
	}
	// Show the form without an admin key if the operator has none, or if that key is not
	// new. In the second case, the request may or may not have included it.
	if former := adminOf(c.before, r.Key.Name()); admin == nil || former != nil && former.String() == admin.String() {
		addLine("request of reprosign join", requestWith(nil))
	}
	return lines
}

// roleRequest reconstructs the join request of a monitor, publisher, signer or coordinator.
// It returns false for any other value.
func (c *comparison) roleRequest(party any) (JoinRequest, bool) {
	switch p := party.(type) {
	case policy.Monitor:
		return JoinRequest{Role: RoleMonitor, Name: p.Name, NATS: p.NATS}, true
	case policy.Publisher:
		return JoinRequest{Role: RolePublisher, Key: p.Key, NATS: p.NATS}, true
	// Signers and coordinators have the same type.
	case policy.Party:
		if slices.ContainsFunc(c.after.Signers, func(s policy.Party) bool { return s.NATS == p.NATS }) {
			return JoinRequest{Role: RoleSigner, Key: p.Key, NATS: p.NATS}, true
		}
		return JoinRequest{Role: RoleCoordinator, Key: p.Key, NATS: p.NATS}, true
	}
	return JoinRequest{}, false
}

func adminOf(p *policy.Policy, name string) *attest.VerifierKey {
	if i := slices.IndexFunc(p.Admins.Keys, func(k attest.VerifierKey) bool { return k.Name() == name }); i >= 0 {
		return &p.Admins.Keys[i]
	}
	return nil
}
