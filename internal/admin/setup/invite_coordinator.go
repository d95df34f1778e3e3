package setup

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/admin/pgexternal"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// coordinatorSecrets is the part of an invitation, the file with which a machine joins,
// that an additional coordinator cannot generate itself.
type coordinatorSecrets struct {
	Database databaseAccess `json:"database"`
	LogKey   string         `json:"log_key"` // PEM
	// Settings are the inviting coordinator's settings, in TOML. Coordinators share streams and
	// witnesses, and must treat them alike.
	Settings string `json:"settings"`
}

// inviteCoordinator adds the secrets of the coordinator at p to the invitation to.
func inviteCoordinator(_ context.Context, i Installer, p Place, invitation *Invitation) error {
	s, err := config.Load(config.Source{File: p.Public("coordinator.toml")}, settings.Coordinator{})
	if err != nil {
		return err
	}
	if err := checkShareable(s); err != nil {
		return err
	}
	access, err := p.readAccess(s.Database.DSN)
	if err != nil {
		return err
	}
	key, err := p.readLogKey(s.LogKey)
	if err != nil {
		return err
	}
	if s.Anchor != (settings.Anchor{}) || slices.ContainsFunc(s.Webhooks, func(w settings.Webhook) bool { return w.URL != "" }) {
		i.Warn("the invitation has neither [anchor] nor [[webhook]]; unless you set them up there too, they wait while this coordinator is down")
	}
	text, err := settings.Encode(s)
	invitation.Coordinator = &coordinatorSecrets{Database: access, LogKey: string(key), Settings: string(text)}
	return err
}

// checkShareable returns an error if a second coordinator cannot run alongside the
// coordinator with the settings s.
func checkShareable(s settings.Coordinator) error {
	switch {
	case s.Database.DSN == "":
		return failure.Advise(failure.Usagef("this coordinator runs its own database, which other coordinators cannot use"),
			"move it to a separate server first: docs/operate/database.md")
	case s.NATS.URL == "":
		return failure.Advise(failure.Usagef("this coordinator runs the bus, so a second coordinator could not work without it"),
			"move it to separate servers first: reprosign address --bus URLS --bus-ca FILE")
	case s.NextLogKey != "":
		return failure.Advise(failure.Usagef("the log is changing its key"), "finish that first, and clear next_log_key: docs/operate/next-log.md")
	}
	return nil
}

// readAccess returns the address, CA certificate and passwords with which the processes of
// p connect to their database. dsn is the coordinator's connection string.
func (p Place) readAccess(dsn string) (databaseAccess, error) {
	address, ca, err := pgexternal.ReadAddress(dsn)
	if err != nil {
		return databaseAccess{}, fmt.Errorf("the coordinator's setting database.dsn: %w", err)
	}
	passwords, err := p.DatabasePasswords()
	if err == nil && (passwords.Coordinator == "" || passwords.Dashboard == "") {
		err = fmt.Errorf("the invitation needs the passwords in %s and %s", p.Private(coordinatorName, passfile), p.Private(dashboardName, passfile))
	}
	return databaseAccess{address, string(ca), passwords}, err
}

// readLogKey returns the key that the setting log_key names, in PEM.
func (p Place) readLogKey(file string) ([]byte, error) {
	if credential, found := strings.CutPrefix(file, "credential:"); found { // only the systemd unit can read credentials
		file = p.Private(coordinatorName, credential+".pem")
	}
	key, err := config.LoadPrivateKey(file)
	if err != nil {
		return nil, failure.Advise(err, "the invitation needs the log's key in %s", file)
	}
	return encodeKey(key)
}
