package main

import (
	"context"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/hook"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

func (a *app) hookCommand() *cobra.Command {
	return group("hook", "Sign the index that reprepro, aptly or repo-add writes",
		a.hookRepreproCommand(), a.hookAptlyCommand(), a.hookPacmanCommand(), a.hookObjectStoreCommand())
}

func (a *app) hookRepreproCommand() *cobra.Command {
	return a.withHook(&cobra.Command{
		Use:   "reprepro RELEASE [INRELEASE [RELEASE.GPG]]",
		Short: "Sign for reprepro; the script reprepro-sign runs this",
		Long: `Sign the Release file that reprepro is about to publish. It gets a new Date first. reprepro runs this
command if conf/distributions says:

  SignWith: ! /usr/lib/reprosign/reprepro-sign

If the index is not signed, reprepro keeps the old one. Run reprepro export to publish the change later.`,
		Example: "  reprosign hook reprepro dists/stable/Release.new dists/stable/InRelease.new dists/stable/Release.gpg.new",
		Args:    cobra.RangeArgs(1, 3),
	}, func(ctx context.Context, h *hook.Hook, args []string) error {
		return h.Reprepro(ctx, args[0], args[1:], a.getenv)
	})
}

func (a *app) hookAptlyCommand() *cobra.Command {
	return a.withHook(&cobra.Command{
		Use:   "aptly STAGING PUBLISHED DISTRIBUTION",
		Short: "Sign and publish what aptly wrote; the script aptly-sign runs this",
		Long: `Sign the distribution that aptly published in STAGING, a directory that clients do not read. Then copy
its packages to PUBLISHED, and replace the index there in one step. Both directories contain dists and pool.

If the index is refused, clients keep the old one. If the command is interrupted, the next one finishes it.`,
		Example: `  aptly publish update -skip-signing stable filesystem:staging:
  reprosign hook aptly /srv/apt-staging /srv/apt stable`,
		Args: cobra.ExactArgs(3),
	}, func(ctx context.Context, h *hook.Hook, args []string) error {
		if err := h.Aptly(ctx, args[0], args[1], args[2]); err != nil {
			return err
		}
		a.PrintStep("ok", filepath.Join(args[1], "dists", args[2]))
		return nil
	})
}

func (a *app) hookPacmanCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "pacman repo-add|repo-remove [OPTION…] DATABASE [PACKAGE…]",
		Short: "Run repo-add or repo-remove, sign and publish; the script repo-sign runs this",
		Long: `Run repo-add or repo-remove on a copy of the database, have the result signed, and replace databases and
signatures in one step. Without packages, have the database signed as it is. The flags of this command come
before the name of the tool, and the tool's options after it.

If the database is refused, clients keep the old one. If the command is interrupted, the next one finishes it.`,
		Example: `  reprosign hook pacman repo-add -R /srv/pacman/core.db.tar.gz /srv/pacman/hello-1-1-any.pkg.tar.zst
  reprosign hook pacman --index core repo-remove /srv/pacman/core.db.tar.gz hello`,
		Args: cobra.MinimumNArgs(2),
	}
	cmd.Flags().SetInterspersed(false)
	return a.withHook(cmd, func(ctx context.Context, h *hook.Hook, args []string) error {
		// Everything after the tool's name goes to the tool, so refuse a flag of the hook
		// there.
		for _, word := range args[1:] {
			flag, _, _ := strings.Cut(word, "=")
			// The tools have an option --key of their own.
			if name, long := strings.CutPrefix(flag, "--"); long && word != "--key" && cmd.Flags().Lookup(name) != nil {
				return failure.Usagef("%s is a flag of the hook; put it before %s", flag, args[0])
			}
		}
		return h.Pacman(ctx, args)
	})
}

// withHook adds the flags of index sign to cmd, makes cmd call action with a configured
// hook, and returns cmd. A hook lets a repository tool, such as reprepro, get its index
// signed by reprosign.
func (a *app) withHook(cmd *cobra.Command, action func(context.Context, *hook.Hook, []string) error) *cobra.Command {
	var signFlags indexSignFlags
	cmd.RunE = a.runE(func(ctx context.Context, args []string) error {
		// The hook connects only when it needs the server. From then on, warnings about the
		// installation's health are printed.
		stopWatching := func() {}
		connect := func(connectCtx context.Context) (*publisher.Client, error) {
			c, err := a.hookClient(connectCtx, signFlags)
			if err == nil {
				stopWatching = a.watchHealth(ctx, c.Conn)
			}
			return c, err
		}
		signer := &hook.PublisherSigner{
			Connect: connect,
			Trust:   a.trust,
			Report:  func(r *signindex.Result) error { return a.printIndex(r, "text") },
			Name:    signFlags.name,
		}
		defer signer.Close()
		defer func() { stopWatching() }()
		hook := &hook.Hook{Signer: signer, Timeout: signFlags.timeout, Stdout: a.Stdout, Stderr: a.Stderr, Warn: a.Warnf, Unlisted: func(file string) { a.printUnlisted(file) }}
		return action(ctx, hook, args)
	})
	signFlags.define(cmd)
	a.addSettingFlags(cmd, append(busSettings, "key", "trust")...)
	return cmd
}

// hookClient is like indexClient, but if there is no configuration, its advice mentions no
// flags, because repository tools pass none to a hook.
func (a *app) hookClient(ctx context.Context, s indexSignFlags) (*publisher.Client, error) {
	if file, err := a.configFile(); err == nil && file == "" && a.settings.Key == "" {
		return nil, failure.Advise(failure.Usagef("no configuration file was found, so there is no publisher key"),
			"set %s to the publisher's file, or put it at ~/.config/reprosign/config.toml or %s", config.FileVariable, systemConfig)
	}
	return a.indexClient(ctx, s)
}
