package policydiff

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/pure/jsonerror"
)

// JoinRequest is what an operator sends to the admins to be added to the policy. It holds public
// keys only. [JoinRequest.Checksum] shows whether it was changed on the way.
type JoinRequest struct {
	// Admin is the operator's key for signing policies, if there is one.
	Admin         *attest.VerifierKey `json:"admin,omitzero"`
	Architectures []string            `json:"architectures,omitzero"`
	// Certificates are those that the first signer has created, for the first suite and its index.
	Certificates []policy.Certificate `json:"certificates,omitzero"`
	// HSM is the NetHSM to which the first signer has given its passphrases.
	HSM RequestedHSM `json:"hsm,omitzero"`
	// Installation is [InstallationOf] the policy in the invitation. Older requests lack it.
	Installation []string           `json:"installation,omitzero"`
	Key          attest.VerifierKey `json:"key,omitzero"`  // of the party, with its name
	Name         string             `json:"name,omitzero"` // of a monitor, which has no key
	NATS         string             `json:"nats,omitzero"`
	Operator     string             `json:"operator,omitzero"` // of a rebuilder or witness
	// Role is empty for rebuilders and witnesses, whose requests released programs must read.
	Role   string `json:"role,omitzero"`
	Schema string `json:"schema"`
	// URL is where coordinators reach a witness, which has no admin, architectures or nkey.
	URL string `json:"url,omitzero"`
}

// RequestedHSM says how a signer reaches and recognizes its NetHSM. A relay in place of the device would
// have seen all passphrases, so the admins confirm both values.
type RequestedHSM struct {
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

// RequestedRole returns the role that the request asks for.
func (r JoinRequest) RequestedRole() string {
	if r.Witness() {
		return RoleWitness
	}
	return cmp.Or(r.Role, RoleRebuilder)
}

// Party returns the name that the request asks for.
func (r JoinRequest) Party() string { return cmp.Or(r.Name, r.Key.Name()) }

// IsFurtherRebuilder reports whether the request is for a rebuilder that votes in another name than its own.
func (r JoinRequest) IsFurtherRebuilder() bool {
	return r.RequestedRole() == RoleRebuilder && r.Operator != r.Party()
}

// InstallationOf returns the keys by which an installation is recognized. Its name would not do:
// a restore changes it, and a trial installation may have the same.
func InstallationOf(p *policy.Policy) []string {
	keys := []string{p.Log.Key.String()}
	for _, c := range p.Coordinators {
		keys = append(keys, c.Key.String())
	}
	return keys
}

// To returns the request for the installation that has a policy. It names that installation and
// the HSM, unless the admins may have a program that refuses these members.
func (r JoinRequest) To(p *policy.Policy) JoinRequest {
	const knowsInstallation, knowsHSM = 4, 5 // the formats of policies that came with the members
	if p.Format() < knowsHSM {
		r.HSM = RequestedHSM{}
	}
	if r.Role != "" || p.Format() >= knowsInstallation {
		r.Installation = InstallationOf(p)
	}
	return r
}

// IsFor reports whether the request names the installation that has a policy, or names none.
func (r JoinRequest) IsFor(p *policy.Policy) bool {
	return r.Installation == nil || slices.ContainsFunc(InstallationOf(p), func(key string) bool { return slices.Contains(r.Installation, key) })
}

// fitsRole reports whether the request has the members of its role, and no others.
func (r JoinRequest) fitsRole() bool {
	ofSigner := r.Certificates != nil || r.HSM != RequestedHSM{}
	if ofSigner && r.Role != RoleSigner {
		return false
	}
	ofRebuilder := r.Admin != nil || r.Architectures != nil
	if monitor := r.Role == RoleMonitor; monitor != r.Key.IsZero() || monitor != (r.Name != "") || monitor && attest.CheckName(r.Name) != nil {
		return false
	}
	switch r.Role {
	case "":
		return r.Witness() != (ofRebuilder || r.NATS != "") && r.Witness() == (r.URL != "")
	case RoleCoordinator, RoleMonitor, RolePublisher, RoleSigner:
		return !r.Witness() && !ofRebuilder && r.Operator+r.URL == "" && r.NATS != "" && r.Installation != nil
	}
	return false
}

// Witness reports whether the request is for a witness.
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

// ErrNotRequest says that a file is no request to join.
var ErrNotRequest = errors.New("not a request to join; expected the file request.txt that reprosign join writes")

// ParseJoinRequest reads a request. Whether its values can stand in a policy, the policy checks.
func ParseJoinRequest(data []byte) (JoinRequest, error) {
	var r JoinRequest
	if err := jsonerror.CheckPasted(data); err != nil {
		return r, failure.Mark(err, ErrNotRequest)
	}
	err := attest.UnmarshalStrict(bytes.TrimSpace(data), MaxJoinRequest, &r)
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

// Checksum returns 20 digits in groups, which two people can compare on the telephone. If the request
// names an HSM, 20 more digits follow for the HSM.
func (r JoinRequest) Checksum() (string, error) {
	// Further admins compute the first digits from the policy, which keeps neither of these members.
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

// checksumsForKeyChange is [comparison.joinChecksums] for a group whose member m changes, if that is its key.
func (c *comparison) checksumsForKeyChange(group reflect.Value, m member) []string {
	if m.Name != "Key" && m.id != "Monitor.NATS" {
		return nil
	}
	return c.joinChecksums(group)
}

// joinChecksums returns the checksum that reprosign join printed for a party, if v is
// one. Only the first admin has the request, so it is put together again from the policy.
func (c *comparison) joinChecksums(v reflect.Value) (lines []string) {
	addLine := func(label string, request JoinRequest) {
		if checksum, err := request.Checksum(); err == nil { // what stands in a valid policy can be encoded
			lines = append(lines, label+": checksum "+checksum)
		}
	}
	if w, ok := v.Interface().(policy.Witness); ok && w.URL != "" {
		addLine("request of reprosign join --witness", JoinRequest{Key: w.Key, Operator: w.Operator, URL: w.URL})
	}
	if r, ok := c.roleRequest(v.Interface()); ok {
		addLine("request of reprosign join --role "+r.Role, r)
		if r.Role == RoleSigner && len(c.before.Signers) == 0 { // the policy does not say which one has created the keys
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
	with := func(admin *attest.VerifierKey) JoinRequest {
		return JoinRequest{Admin: admin, Architectures: r.Architectures, Key: r.Key, NATS: r.NATS, Operator: r.Operator}
	}
	admin := adminOf(c.after, r.Key.Name())
	if admin != nil {
		addLine("request of reprosign join --admin", with(admin))
	}
	// If the admin's key is not new, the request may have had it or not.
	if former := adminOf(c.before, r.Key.Name()); admin == nil || former != nil && former.String() == admin.String() {
		addLine("request of reprosign join", with(nil))
	}
	return lines
}

// roleRequest returns the request of a party other than a rebuilder or witness.
func (c *comparison) roleRequest(party any) (JoinRequest, bool) {
	switch p := party.(type) {
	case policy.Monitor:
		return JoinRequest{Role: RoleMonitor, Name: p.Name, NATS: p.NATS}, true
	case policy.Publisher:
		return JoinRequest{Role: RolePublisher, Key: p.Key, NATS: p.NATS}, true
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
