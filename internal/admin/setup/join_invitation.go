package setup

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/keys/sealed"
)

// Invitation is the file that an admin hands over so that a machine can join. It is not
// authenticated, even if it is encrypted: an attacker who changes it in transit could make
// that machine trust another policy.
type Invitation struct {
	Bus    string           `json:"bus"`         // URLs, separated by commas
	CA     string           `json:"ca,omitzero"` // certificate of the bus, PEM
	Policy *attest.Envelope `json:"policy"`      // the signed policy that the machine will trust
	Schema string           `json:"schema"`

	// Invitations for rebuilders and witnesses omit Role and Dashboard, because older
	// versions of reprosign reject them.

	Role      string `json:"role,omitzero"`
	Dashboard string `json:"dashboard,omitzero"` // URL

	// An invitation with one of the following fields contains secrets, and is written only
	// in encrypted form.

	Coordinator *coordinatorSecrets `json:"coordinator,omitzero"`
	Rebuilder   *rebuilderSecrets   `json:"rebuilder,omitzero"`
	Signer      *signerSecrets      `json:"signer,omitzero"`
}

const (
	invitationSchema = "reprosign/invitation/v1"
	// maxInvitation is the largest size of an invitation, in bytes.
	maxInvitation = 8 << 20
)

// forRole returns i with the fields that an invitation for role has.
func (i Invitation) forRole(role string) Invitation {
	if role == rebuilderName || role == witnessName {
		return Invitation{Bus: i.Bus, CA: i.CA, Policy: i.Policy, Rebuilder: i.Rebuilder}
	}
	i.Role = role
	i.Dashboard = reachableDashboard(i.Dashboard, i.Bus)
	return i
}

func (i Invitation) encode() ([]byte, error) {
	i.Schema = invitationSchema
	out, err := attest.MarshalCanonical(i)
	return append(out, '\n'), err
}

// encodePolicy returns the content of a file with a signed policy.
func encodePolicy(e *attest.Envelope) ([]byte, error) {
	data, err := e.Encode()
	return append(data, '\n'), err
}

var errNoInvitation = errors.New("not an invitation; expected the file invitation.json that reprosign init writes, or the output of reprosign invite")

// readInvitation reads the invitation of the options, and refuses one for another role.
func (o JoinOptions) readInvitation() (Invitation, *policy.Version, error) {
	i, trusted, err := openInvitation(o.Invitation, o.Identity)
	// forRole gives the expected value, which is "" for rebuilders and witnesses.
	if err == nil && i.Role != i.forRole(o.Role).Role {
		err = failure.Advise(failure.Usagef("%s invites a %s, not a %s", o.Invitation, cmp.Or(i.Role, "rebuilder or witness"), o.Role),
			"nothing was changed; correct --role, or ask an admin for the output of reprosign invite %s", o.Role)
	}
	return i, trusted, err
}

func readInvitation(file string) (Invitation, *policy.Version, error) {
	return openInvitation(file, nil)
}

// InvitedRole returns the role that the invitation in file is for; witnesses use that of
// rebuilders. It returns "" if the file is not a valid invitation, or is encrypted.
func InvitedRole(file string) string {
	i, _, err := readInvitation(file)
	switch {
	case err != nil:
		return ""
	case i.Role == "":
		return rebuilderName
	}
	return i.Role
}

// openInvitation reads and parses the invitation in file. identity decrypts an encrypted
// invitation, and may be nil.
func openInvitation(file string, identity *sealed.PrivateKey) (Invitation, *policy.Version, error) {
	data, err := userfile.ReadSaved(file, maxInvitation)
	if err != nil {
		return Invitation{}, nil, err
	}
	if sealed.IsEncrypted(bytes.TrimSpace(data)) {
		const advice = "nothing was changed; pass --identity with the private half of the key that reprosign invite got with --to"
		if identity == nil {
			return Invitation{}, nil, failure.Advise(failure.Usagef("%s is encrypted", file), advice)
		}
		if data, err = identity.Decrypt(data); err != nil {
			return Invitation{}, nil, failure.Advise(failure.Usagef("%s: %w", file, err), advice)
		}
		defer clear(data)
	}
	i, trusted, err := parseInvitation(data)
	if err != nil {
		return i, nil, fmt.Errorf("%s: %w", file, err)
	}
	return i, trusted, nil
}

// parseInvitation parses an invitation, and returns it with its policy. It verifies that
// enough of the policy's own admins have signed. Only the user can know whether these are
// the right admins.
func parseInvitation(data []byte) (Invitation, *policy.Version, error) {
	var i Invitation
	data, err := userfile.CanonicalJSON(data)
	if err != nil {
		return i, nil, errors.Join(errNoInvitation, err)
	}
	defer clear(data) // a copy, which may have secrets
	if err := attest.UnmarshalStrict(data, maxInvitation, &i); err != nil || i.Schema != invitationSchema || i.Policy == nil || i.Bus == "" {
		return i, nil, errors.Join(errNoInvitation, err)
	}
	if _, known := roles()[i.Role]; !known && i.Role != "" {
		return i, nil, failure.Advise(fmt.Errorf("the invitation is for the unknown role %.40q", i.Role), "install a newer reprosign")
	}
	chain, err := policy.Pin(i.Policy)
	if err != nil {
		return i, nil, fmt.Errorf("invitation: %w", err)
	}
	return i, chain.Newest(), nil
}
