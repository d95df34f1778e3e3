package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// databaseRetryInterval is the time between two attempts to reach the database.
const databaseRetryInterval = time.Second

func migrateCommand() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "migrate --owner FILE",
		Short: "Upgrade the database schema",
		Long: `Upgrade the database schema to the version of this program, as the owner of the schema. Run it before
the first start and before each start of a new version; running it again changes nothing. Coordinators
that wait for it continue automatically.

The owner can remove the protections of the tables. The coordinator never needs that login: do not let its
user read the file, and keep the file off its machine if you can.

FILE holds the owner's connection string and is a secret: mode 0600, or credential:NAME for a systemd credential.`,
		Example: `  reprosign-coordinator migrate --owner /root/reprosign-owner.dsn
  systemctl start reprosign-migrate    # the same, by deploy/systemd`,
		Args:          cobra.NoArgs,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	cmd.Flags().StringVar(&file, "owner", "", "file with the connection string of the schema's owner")
	daemon.Require(cmd, "owner")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		ownerDSN, err := config.ReadSecretFile(file)
		if err != nil {
			return err
		}
		p, err := daemon.New(settings.DefaultLog, "")
		if err != nil {
			return err
		}
		if err := migrate(cmd.Context(), string(ownerDSN), p.Log); err != nil {
			return fmt.Errorf("migrating with the login in %s: %w", file, err)
		}
		_, err = fmt.Fprintln(cmd.OutOrStdout(), "the schema is up to date")
		return err
	}
	return cmd
}

// migrate upgrades the schema, using the owner's connection string. It retries while the
// database is unavailable, because at boot the database may start later than this program.
func migrate(ctx context.Context, ownerDSN string, log *slog.Logger) error {
	return retryWhileTemporary(ctx, log, func() error { return store.Migrate(ctx, ownerDSN) }, coordinator.ErrUnavailable)
}

// awaitSchema blocks until the database is available and its owner has brought the schema
// up to date.
func awaitSchema(ctx context.Context, w *store.Writer, log *slog.Logger) error {
	return retryWhileTemporary(ctx, log, func() error { return w.CheckSchema(ctx) }, coordinator.ErrUnavailable, store.ErrSchemaOld)
}

// retryWhileTemporary calls try until its result is not one of the temporary errors, or ctx
// is done. It logs an error when it differs from the previous one.
func retryWhileTemporary(ctx context.Context, log *slog.Logger, try func() error, temporary ...error) error {
	for lastLogged := ""; ; {
		err := try()
		if !slices.ContainsFunc(temporary, func(p error) bool { return errors.Is(err, p) }) {
			return err
		}
		if err.Error() != lastLogged {
			lastLogged = err.Error()
			log.WarnContext(ctx, "waiting for the database", slog.Any("reason", err))
		}
		if err := retry.Sleep(ctx, databaseRetryInterval); err != nil {
			return err
		}
	}
}
