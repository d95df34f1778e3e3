package setup

import (
	"context"
	"errors"
)

// SignerOptions are the [JoinOptions] that only this role has.
type SignerOptions struct{}

func planSigner(context.Context, guest) (member, error) { return member{}, errors.ErrUnsupported }

// signerSecrets is what a further signer cannot make itself.
type signerSecrets struct{}

func inviteSigner(context.Context, Installer, Place, *Invitation) error { return errors.ErrUnsupported }
