package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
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
	data, err := os.ReadFile(in.PolicyFile())
	if err != nil {
		return nil, err
	}
	e, err := attest.ParseEnvelope(bytes.TrimSpace(data))
	if err != nil {
		return nil, err
	}
	return Invite(e, in.BusURL(), in.busCertificate())
}

// Invite writes an invitation. The file ca holds the certificate of the bus; it may be empty.
func Invite(p *attest.Envelope, bus, ca string) ([]byte, error) {
	i := Invitation{Schema: invitationSchema, Bus: bus, Policy: p}
	if ca != "" {
		certificate, err := os.ReadFile(ca)
		if err != nil {
			return nil, fmt.Errorf("reading the certificate of the bus: %w", err)
		}
		i.CA = string(certificate)
	}
	out, err := attest.MarshalCanonical(i)
	return append(out, '\n'), err
}

// parseInvitation reads an invitation. Its policy is signed by enough of its own admins; whether
// they are the right ones, only the reader can know.
func parseInvitation(data []byte) (Invitation, *policy.Version, error) {
	var i Invitation
	if err := attest.UnmarshalStrict(bytes.TrimSpace(data), maxInvitation, &i); err != nil || i.Schema != invitationSchema || i.Policy == nil || i.Bus == "" {
		return i, nil, errors.Join(errors.New("not an invitation; expected the file invitation.json that reprosign init writes"), err)
	}
	chain, err := policy.Pin(i.Policy)
	if err != nil {
		return i, nil, fmt.Errorf("invitation: %w", err)
	}
	return i, chain.Newest(), nil
}
