package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/keys/sealed"
)

// invitationsDir has the invitations for the roles other than rebuilder and witness. An
// invitation is the file with which a machine joins: it has the address of the message bus
// and the policy to trust.
const invitationsDir = "invitations"

// NewInvitation returns an invitation with the policy p and the bus at busURL. ca is the
// file with the bus's certificate, or empty if there is none.
func NewInvitation(p *attest.Envelope, busURL, ca string) (Invitation, error) {
	i := Invitation{Bus: busURL, Policy: p}
	if ca != "" {
		certificate, err := userfile.ReadSaved(ca, maxInvitation)
		if err != nil {
			return i, fmt.Errorf("reading the certificate of the bus: %w", err)
		}
		i.CA = string(certificate)
	}
	return i, nil
}

// EncodeFor returns the content of the invitation file for role, which is one of
// [JoinRoles].
func (i Invitation) EncodeFor(role string) ([]byte, error) { return i.forRole(role).encode() }

// InvitationFor returns the path of the invitation file for role.
func (p Place) InvitationFor(role string) string {
	if role == rebuilderName || role == witnessName {
		return p.Public("invitation.json")
	}
	return p.Public(filepath.Join(invitationsDir, role+".json"))
}

// PublicDashboard returns the setting public_url of the coordinator at p, or "" if there is
// none.
func (p Place) PublicDashboard() string {
	f, err := readSettings(p.Public("coordinator.toml"))
	if err != nil {
		return ""
	}
	return f.get("public_url")
}

// openRoles lists the roles that can join with an invitation without secrets. Witnesses use
// the invitation of rebuilders.
var openRoles = []string{rebuilderName, busName, monitorName, publisherName, signerName}

// invitations returns the invitation files for [openRoles].
func (in Installation) invitations() (files []File) {
	for _, role := range openRoles {
		what := "invitation for a " + role
		if role == rebuilderName {
			what = "invitation for other operators"
		}
		files = append(files, File{in.InvitationFor(role), what, public, func(context.Context) ([]byte, error) { return in.invitation(role) }})
	}
	return files
}

func (in Installation) invitation(role string) ([]byte, error) {
	pinned, err := config.LoadPolicy(in.PolicyFile())
	if err != nil {
		return nil, err
	}
	i, err := NewInvitation(pinned.Newest().Envelope, in.BusURL(), in.busCertificate())
	if err != nil {
		return nil, err
	}
	i.Dashboard = in.publicURL()
	return i.EncodeFor(role)
}

// InviteOptions are the options of [Installer.InviteReplica].
type InviteOptions struct {
	Role string
	To   string // file with the recipient's public age or SSH key
	Move bool   // the invited signer is to replace this one
	Dir  string // as in [InitOptions]
}

// InviteReplica returns an encrypted invitation that lets another machine take a role that
// this machine has, with the same bus and trusted policy. It does not connect to the bus,
// so it works before the policy names either machine.
func (i Installer) InviteReplica(ctx context.Context, o InviteOptions) ([]byte, error) {
	r, err := roleOf(o.Role)
	if err != nil {
		return nil, err
	}
	if r.secrets == nil {
		return nil, failure.Usagef("--to is only for signers, coordinators and rebuilders; the invitation for a %s has no secret", o.Role)
	}
	if o.Move {
		r.secrets = inviteSuccessor
	}
	to, err := sealed.ReadHolder(o.Role, o.To, i.Warn)
	if err != nil {
		return nil, err
	}
	place, err := Locate(o.Dir)
	if err != nil {
		return nil, err
	}
	invitation, err := place.invitationFromSettings(o.Role)
	if err != nil {
		return nil, err
	}
	if err := r.secrets(ctx, i, place, &invitation); err != nil {
		return nil, err
	}
	plain, err := invitation.EncodeFor(o.Role)
	if err != nil {
		return nil, err
	}
	defer clear(plain)
	encrypted, err := to.Encrypt(plain)
	if len(encrypted) > maxInvitation {
		return nil, fmt.Errorf("the invitation would have %d bytes, at most %d are allowed", len(encrypted), maxInvitation)
	}
	return encrypted, err
}

// invitationFromSettings returns an invitation with the bus, the pinned policy and the
// dashboard URL from the settings of role at p.
func (p Place) invitationFromSettings(role string) (Invitation, error) {
	file := p.Public(role + ".toml")
	if role == rebuilderName {
		file = p.rebuilderFile()
	}
	f, err := readSettings(file)
	if errors.Is(err, fs.ErrNotExist) {
		err = failure.Advise(failure.Usagef("%s contains no %s", p.Public(""), role), "run this command on the machine of a %s, or name its directory with --dir", role)
	}
	if err != nil {
		return Invitation{}, err
	}
	pinned, err := config.LoadPolicy(f.inputPath("policy"))
	if err != nil {
		return Invitation{}, err
	}
	i, err := NewInvitation(pinned.Newest().Envelope, p.PublicBus(f.get("nats.url")), f.inputPath("nats.ca"))
	i.Dashboard = f.get("public_url")
	return i, err
}
