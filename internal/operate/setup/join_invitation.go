package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// Invitation is what an operator needs to join: one file, which an admin hands over. It holds no
// secret, but whoever changes it on the way could lead the new operator to another policy.
type Invitation struct {
	Bus    string           `json:"bus"`         // URL
	CA     string           `json:"ca,omitzero"` // certificate of the bus, PEM
	Policy *attest.Envelope `json:"policy"`      // which the new operator pins
	Schema string           `json:"schema"`
}

const (
	invitationSchema = "reprosign/invitation/v1"
	// maxInvitation is the largest size of an invitation, in bytes.
	maxInvitation = 1 << 20
)

func (in Installation) invitation(context.Context) ([]byte, error) {
	pinned, err := config.LoadPolicy(in.PolicyFile())
	if err != nil {
		return nil, err
	}
	return Invite(pinned.Newest().Envelope, in.BusURL(), in.busCertificate())
}

// Invite writes an invitation. The file ca holds the certificate of the bus; it may be empty.
func Invite(p *attest.Envelope, bus, ca string) ([]byte, error) {
	i := Invitation{Bus: bus, Policy: p}
	if ca != "" {
		certificate, err := os.ReadFile(ca)
		if err != nil {
			return nil, fmt.Errorf("reading the certificate of the bus: %w", err)
		}
		i.CA = string(certificate)
	}
	return i.encode()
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

var errNoInvitation = errors.New("not an invitation; expected the file invitation.json that reprosign init writes")

func readInvitation(file string) (Invitation, *policy.Version, error) {
	data, err := userfile.ReadFile(file, maxInvitation)
	if err != nil {
		return Invitation{}, nil, err
	}
	i, trusted, err := parseInvitation(data)
	if err != nil {
		return i, nil, fmt.Errorf("%s: %w", file, err)
	}
	return i, trusted, nil
}

// parseInvitation reads an invitation. Its policy is signed by enough of its own admins; whether
// they are the right ones, only the reader can know.
func parseInvitation(data []byte) (Invitation, *policy.Version, error) {
	var i Invitation
	if err := attest.UnmarshalStrict(bytes.TrimSpace(data), maxInvitation, &i); err != nil || i.Schema != invitationSchema || i.Policy == nil || i.Bus == "" {
		return i, nil, errors.Join(errNoInvitation, err)
	}
	chain, err := policy.Pin(i.Policy)
	if err != nil {
		return i, nil, fmt.Errorf("invitation: %w", err)
	}
	return i, chain.Newest(), nil
}
