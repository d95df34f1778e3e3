package postgres

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// noChecksumsMajor is the first version of PostgreSQL that enables data checksums by
// default, and so needs --no-data-checksums to disable them.
const noChecksumsMajor = 18

// upgrade migrates the data to the major version of newer, which an upgrade of the
// operating system may have installed. It builds the new cluster in the directory
// p.unfinished(), and then swaps that with the data directory. The old data stays in
// p.unfinished() until cleanUpUpgrade removes it. If a step fails, the old data stays in
// use. No server runs before or after the call. The caller must hold p.mu.
func (p *Postgres) upgrade(ctx context.Context, newer programs) error {
	old := p.programs
	p.logger.InfoContext(ctx, "upgrading the private database to a newer version of PostgreSQL",
		slog.String("dir", p.dir), slog.Int("major", old.major), slog.Int("newer", newer.major))
	// Start and stop the old server once. pg_upgrade requires that it was shut down cleanly,
	// and that both clusters have the same checksum setting.
	if err := p.run(ctx); err != nil {
		return err
	}
	checksums, err := p.psql(ctx, superuser, nil, "SHOW data_checksums")
	if err := errors.Join(err, p.halt()); err != nil {
		return err
	}
	var checksumFlags []string
	switch {
	case checksums == "on":
		checksumFlags = []string{"--data-checksums"}
	case newer.major >= noChecksumsMajor:
		checksumFlags = []string{"--no-data-checksums"}
	}

	// Build the new cluster in p.unfinished().
	err = p.initdb(ctx, newer, checksumFlags...)
	if err == nil {
		err = p.copyInto(ctx, newer)
	}
	if err != nil { // half a copy may have filled the disk
		return errors.Join(err, os.RemoveAll(p.unfinished()))
	}

	// Swap the new cluster in, and test that it starts and stops. If it does not, swap the
	// old cluster back.
	if err := p.exchange(); err != nil {
		return err
	}
	p.programs = newer
	err = p.run(ctx)
	if err == nil {
		err = p.halt()
	}
	if err != nil {
		p.programs = old
		return errors.Join(err, p.exchange())
	}
	return nil
}

// copyInto runs pg_upgrade to copy the data into the new cluster in p.unfinished().
func (p *Postgres) copyInto(ctx context.Context, newer programs) error {
	// This lock keeps [stopAbandonedUpgrade] from stopping pg_upgrade's servers while this
	// process is alive.
	upgradeLock, err := lockUpgrade(p.dir, unix.LOCK_EX)
	if err != nil {
		return fmt.Errorf("locking %s for the upgrade: %w", p.dir, err)
	}
	defer upgradeLock.Close()
	cmd := p.as.command(p.unfinished(), filepath.Join(newer.dir, "pg_upgrade"),
		"--old-bindir", p.programs.dir, "--new-bindir", newer.dir, "--old-datadir", p.data(), "--new-datadir", p.unfinished(),
		"--username", superuser, "--socketdir", p.dir)
	// Pass on the cluster's lock, because pg_upgrade's servers may outlive this process.
	cmd.ExtraFiles = []*os.File{p.lock}
	upgrade, err := spawn(cmd, p.output)
	if err != nil {
		return fmt.Errorf("starting pg_upgrade: %w", err)
	}
	if err := upgrade.wait(ctx); err != nil {
		return errors.Join(fmt.Errorf("pg_upgrade: %w\n%s", err, p.output.Last()), p.stopLeftOver(p.programs, p.data()), p.stopLeftOver(newer, p.unfinished()))
	}
	// Remove pg_upgrade's script for deleting the old cluster. It would delete the path
	// that the new data is about to get.
	return os.Remove(filepath.Join(p.unfinished(), "delete_old_cluster.sh"))
}

// stopLeftOver stops the server that an interrupted pg_upgrade left on a data directory.
func (p *Postgres) stopLeftOver(tools programs, data string) error {
	if _, err := os.Stat(filepath.Join(data, "postmaster.pid")); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	stop, err := spawn(p.as.command(p.dir, filepath.Join(tools.dir, "pg_ctl"), "stop", "-m", "fast", "-D", data), p.output)
	if err != nil {
		return err
	}
	<-stop.exited
	return stop.err
}

// exchange atomically swaps the data directory and p.unfinished(), so that a complete
// cluster is at the data path at any moment.
func (p *Postgres) exchange() error {
	if err := unix.Renameat2(unix.AT_FDCWD, p.unfinished(), unix.AT_FDCWD, p.data(), unix.RENAME_EXCHANGE); err != nil {
		return fmt.Errorf("exchanging %s and %s: %w", p.unfinished(), p.data(), err)
	}
	return nil
}

// cleanUpUpgrade removes the directory that an upgrade or an interrupted start left beside
// the data. It first analyzes the databases, because an upgrade leaves the planner without
// statistics, so the server must be running.
func (p *Postgres) cleanUpUpgrade(ctx context.Context) error {
	if _, err := os.Stat(p.unfinished()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	analyze, err := spawn(p.as.command(p.dir, filepath.Join(p.programs.dir, "vacuumdb"), "--all", "--analyze-only", "--quiet",
		"--host", p.dir, "--username", superuser), p.output)
	if err != nil {
		return fmt.Errorf("starting vacuumdb: %w", err)
	}
	if err := analyze.wait(ctx); err != nil {
		return fmt.Errorf("analyzing the databases: %w\n%s", err, p.output.Last())
	}
	if err := os.RemoveAll(p.unfinished()); err != nil {
		return fmt.Errorf("removing the leftovers of the upgrade: %w", err)
	}
	return nil
}
