package main

import (
	"context"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/admin/usage"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/client/query"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/release/submit"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

// longWait is the timeout that a negative --timeout stands for.
const longWait = 7 * 24 * time.Hour

// newPublisher returns a client with the publisher's key. It is not connected yet.
func (a *app) newPublisher() (*submit.Client, error) {
	if a.settings.Role != string(bus.RolePublisher) {
		return nil, failure.Usagef("role is %q; only publishers submit", a.settings.Role)
	}
	if a.settings.Key == "" && a.isUnconfigured() {
		return nil, usage.NoConfiguration("no publisher key", "--key FILE and the flags of the bus")
	}
	if a.settings.Key == "" {
		return nil, failure.Usagef("no publisher key; pass --key FILE or put it into the configuration file")
	}
	key, err := config.LoadPartyKey(a.settings.Key, a.settings.Name)
	if err != nil {
		return nil, err
	}
	c := a.newClient()
	c.Key = key
	if !a.noSourceCheck {
		c.Sources = &submit.SourceCheck{}
	}
	return c, nil
}

// newClient returns a client without a key. It is not connected yet.
func (a *app) newClient() *submit.Client {
	return &submit.Client{
		Client:      &publisher.Client{Name: a.settings.Name, Invocation: a.invocation(), Progress: a.showProgress()},
		CheckRecipe: backend.CheckRecipe, WatchWork: a.display != nil, Agents: new(query.MissingAgents),
	}
}

// connectClient connects c to the bus and, if withPolicy is true, fetches the newest
// policy. After a success, the caller must close c.Conn.
func (a *app) connectClient(ctx context.Context, c *publisher.Client, withPolicy bool) (err error) {
	if c.Conn, err = a.connect(ctx); err != nil {
		return err
	}
	c.Deadline = a.deadline
	if withPolicy {
		if c.Policy, err = a.newestPolicy(ctx, c.Conn); err != nil {
			c.Conn.Close()
		}
	}
	return err
}

// setDeadline sets the command's deadline to *timeout from now. It first replaces a
// negative *timeout by longWait. A positive timeout also caps the setting nats-patience,
// the time for which an unavailable bus is retried. A timeout of 0, which means to check
// once, leaves that setting unchanged.
func (a *app) setDeadline(timeout *time.Duration) {
	if *timeout < 0 {
		*timeout = longWait
	}
	if *timeout > 0 {
		a.settings.NATS.Patience = min(a.settings.NATS.Patience, config.Duration(*timeout))
	}
	a.deadline = time.Now().Add(*timeout)
}

// sourceCheckFlag defines --no-source-check for a command that requests releases.
func (a *app) sourceCheckFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&a.noSourceCheck, "no-source-check", false, "do not check that the sources can be downloaded; for URLs that only the rebuilders can reach")
}

// archiveFlags defines the flags of commands that read package archives.
func archiveFlags(cmd *cobra.Command, o *submit.ArchiveOptions) {
	cmd.Flags().StringVar(&o.Keyring, "archive-keyring", "", "file with the certificates of the package archives (default apt's, and archives.keyring beside the trust file)")
	cmd.Flags().StringVar(&o.Cache, "cache", "", "directory for downloaded lists of packages (default reprosign in the user's cache directory)")
	cmd.Flags().StringVar(&o.Packaging, "packaging", "", "for pkg:alpm/…: directory with the package's PKGBUILD, or URL of a .tar.gz with it, in which {base} and {tag} stand for name and version")
}

// defaultCache returns the default of --cache. It is empty if the user has no cache directory.
func (a *app) defaultCache() string {
	base := a.getenv("XDG_CACHE_HOME")
	if home := a.getenv("HOME"); base == "" && home != "" {
		base = filepath.Join(home, ".cache")
	}
	if !filepath.IsAbs(base) {
		return ""
	}
	return filepath.Join(base, "reprosign")
}
