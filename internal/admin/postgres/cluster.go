package postgres

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
)

// ErrNoCluster means that a directory has no PostgreSQL cluster yet.
var ErrNoCluster = errors.New("no PostgreSQL cluster")

// Cluster gives a maintenance command, such as a backup, access to a private PostgreSQL
// cluster: one that a coordinator runs itself. It works whether or not the coordinator is
// running. If the caller is root, PostgreSQL's programs run as the owner of the cluster.
type Cluster struct {
	p *Postgres
	// Shared is true if another process runs the server. Otherwise this Cluster holds the
	// directory's lock until Close.
	Shared bool
}

// OpenCluster opens the cluster in a directory, and starts its server if necessary. It neither
// creates nor upgrades a cluster: if there is none, the error is [ErrNoCluster].
func OpenCluster(ctx context.Context, dir string) (*Cluster, error) {
	logger := slog.New(slog.DiscardHandler)
	p := &Postgres{dir: dir, durable: true, logger: logger, output: NewOutput(logger, "postgres")}
	major, err := dataMajor(p.data())
	if err != nil {
		return nil, err
	}
	if major == 0 {
		return nil, ErrNoCluster
	}
	if p.as, err = ownerOf(dir); err != nil {
		return nil, err
	}
	if p.programs, _, err = findPrograms(ctx, major); err != nil {
		return nil, err
	}
	p.lock, err = lockDir(dir)
	if errors.Is(err, errLocked) {
		return &Cluster{p: p, Shared: true}, nil
	} else if err != nil {
		return nil, fmt.Errorf("locking %s: %w", dir, err)
	}
	err = p.run(ctx)
	p.recordStart(ctx, err)
	if err != nil {
		return nil, errors.Join(err, p.Stop())
	}
	return &Cluster{p: p}, nil
}

// CreateCluster starts an empty cluster in dir. It deletes an earlier cluster there, and
// fails if that is in use.
func CreateCluster(ctx context.Context, dir string) (*Cluster, error) {
	// Delete the old data under the lock. If dir does not exist yet, there is nothing to
	// delete.
	if lock, err := awaitLock(ctx, dir); err == nil {
		if err := errors.Join(os.RemoveAll(filepath.Join(dir, "data")), lock.Close()); err != nil {
			return nil, fmt.Errorf("deleting the cluster in %s: %w", dir, err)
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	p, err := StartPostgres(ctx, Options{Dir: dir, Durable: true})
	if err != nil {
		return nil, err
	}
	return &Cluster{p: p}, nil
}

// NewestMajor returns the major version of PostgreSQL that a new cluster gets.
func NewestMajor(ctx context.Context) (int, error) {
	p, _, err := findPrograms(ctx, 0) // 0 selects the programs for new data.
	return p.major, err
}

// ClientProgram returns the path of a client program such as pg_dump, for use with a
// separate server. It takes the first match in the directories of [programDirs], and then
// in $PATH.
func ClientProgram(ctx context.Context, name string) (string, error) {
	for _, dir := range append(programDirs(ctx), "") {
		if path, err := exec.LookPath(filepath.Join(dir, name)); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("%s is not installed; install PostgreSQL's client programs (Debian: postgresql-client), in the server's version or a newer one", name)
}

// ownerOf returns the account of the user who owns dir. It returns an error if that is
// root.
func ownerOf(dir string) (account, error) {
	root, err := OpenState(dir)
	if err != nil {
		return account{}, err
	}
	defer root.Close()
	info, err := root.Stat(".")
	if err != nil {
		return account{}, fmt.Errorf("reading the owner of %s: %w", dir, err)
	}
	uid, gid := idsOf(info)
	if uid == 0 {
		return account{}, fmt.Errorf("%s belongs to root, and PostgreSQL never runs as root; give it to the user that runs the database", dir)
	}
	a := account{name: "uid " + strconv.Itoa(int(uid)), uid: uid, gid: gid}
	if os.Geteuid() == 0 {
		a.credential = &syscall.Credential{Uid: a.uid, Gid: a.gid, Groups: []uint32{}}
	}
	return a, nil
}

// Close stops the server, unless it is shared.
func (c *Cluster) Close() error {
	if c.Shared {
		return nil
	}
	return c.p.Stop()
}

// Run runs a client program, such as psql, connected to the database db as the superuser.
func (c *Cluster) Run(ctx context.Context, db string, in io.Reader, out io.Writer, program string, args ...string) error {
	path := filepath.Join(filepath.Dir(c.p.programs.psql), program)
	cmd := exec.CommandContext(ctx, path, append(args, "--dbname", c.p.DSN(db, superuser))...)
	cmd.Dir = c.p.dir
	cmd.Env = []string{childPath, "LC_ALL=C", "PGCLIENTENCODING=UTF8", "PGTZ=UTC"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: c.p.as.credential}
	var stderr bytes.Buffer
	cmd.Stdin = in
	cmd.Stdout = out
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w: %s", program, err, bytes.TrimSpace(stderr.Bytes()))
	}
	return nil
}
