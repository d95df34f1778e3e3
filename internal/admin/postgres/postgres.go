package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/reprosign/reprosign/internal/base/osfile"
)

const (
	// superuser is the database user that owns the cluster.
	superuser = "postgres"

	// maxConnections is the connection limit of a durable cluster. One installation stays far
	// below it.
	maxConnections = 200

	// maxTestConnections is the connection limit of a cluster that tests share. An installation
	// can hold 25 connections, and go test -parallel does not limit the number of installations,
	// because a test keeps its installation while its parallel subtests wait for their turn.
	maxTestConnections = 1000

	// startTimeout bounds the time from starting the server to its readiness,
	// recovery after a crash included.
	startTimeout = 2 * time.Minute

	// stopTimeout bounds a fast shutdown, which waits for a checkpoint; after
	// it the server is stopped as by a crash.
	stopTimeout = 30 * time.Second
)

// Options are the settings of a private cluster.
type Options struct {
	// Dir is the directory of the cluster. Its absolute path can have [MaxPostgresDir] bytes. If
	// it exists, it must be empty or hold a cluster that this package made, whose data is used
	// again. If the process runs as root, the directory is given to the user that runs
	// PostgreSQL.
	//
	// If Dir is empty, the cluster uses a temporary directory, in memory if there is enough,
	// and Stop deletes it.
	Dir string

	// Durable says that commits must survive a crash of the server or the machine. Without it
	// PostgreSQL is faster, but a crash can lose data: use that only for tests.
	Durable bool

	// Reader is for a process that runs as another user.
	Reader Reader

	// Logger receives the server's output at debug level, and messages about start and stop. If
	// it is nil, they are discarded.
	Logger *slog.Logger
}

// Postgres is a private PostgreSQL cluster, a child process of this one. Its methods are safe
// for concurrent use.
type Postgres struct {
	dir       string
	temporary bool
	durable   bool
	reader    Reader
	as        account
	programs  programs
	lock      *os.File
	output    *Output
	logger    *slog.Logger

	mu     sync.Mutex
	server *child // the current server, or the last one
	closed bool   // after Stop
}

// StartPostgres starts a private cluster, and creates it first if necessary. It returns when
// the server accepts connections. ctx limits only the time of the start; the cluster runs
// until [Postgres.Stop] or the end of this process.
//
// The error wraps [ErrNoPostgres] if PostgreSQL is not installed. If the server fails, the
// error ends with the last lines of its output.
func StartPostgres(ctx context.Context, opts Options) (*Postgres, error) {
	logger := cmp.Or(opts.Logger, slog.New(slog.DiscardHandler))
	as, err := currentAccount()
	if err != nil {
		return nil, err
	}
	p := &Postgres{
		durable:   opts.Durable,
		temporary: opts.Dir == "",
		reader:    opts.Reader,
		as:        as,
		logger:    logger,
		output:    NewOutput(logger, "postgres"),
	}
	if p.temporary {
		p.dir, err = newTemporaryDir(as)
	} else {
		p.dir, err = filepath.Abs(opts.Dir)
	}
	if err != nil {
		return nil, fmt.Errorf("choosing the cluster directory: %w", err)
	}
	if p.lock, err = openDir(ctx, p.dir, as); err != nil {
		if p.temporary {
			err = errors.Join(err, os.RemoveAll(p.dir))
		}
		return nil, fmt.Errorf("opening the PostgreSQL cluster: %w", err)
	}
	err = p.open(ctx)
	p.recordStart(ctx, err)
	if err != nil {
		return nil, errors.Join(err, p.Stop())
	}
	return p, nil
}

// open creates the cluster if it is new, moves it to a newer version if there is
// one, and runs it.
func (p *Postgres) open(ctx context.Context) error {
	major, err := dataMajor(p.data())
	if err != nil {
		return err
	}
	own, best, err := findPrograms(ctx, major)
	if err != nil {
		return err
	}
	p.programs = own
	if major == 0 {
		if err := p.initialise(ctx); err != nil {
			return err
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if best.major > own.major {
		if err := p.upgrade(ctx, best); err != nil {
			p.logger.WarnContext(ctx, "upgrading the private database failed, using the old version of PostgreSQL",
				slog.Int("major", own.major), slog.Int("newer", best.major), slog.Any("reason", err))
		}
	}
	if err := p.run(ctx); err != nil {
		return err
	}
	if err := p.cleanUpUpgrade(ctx); err != nil && ctx.Err() == nil {
		p.logger.WarnContext(ctx, "removing the leftovers of a PostgreSQL upgrade failed, retrying at the next start", slog.Any("reason", err))
	}
	return ctx.Err()
}

func (p *Postgres) data() string { return filepath.Join(p.dir, "data") }

// dataMajor returns the version that made the data directory, or 0 if there is
// none yet.
func dataMajor(data string) (int, error) {
	text, err := osfile.ReadSmall(filepath.Join(data, "PG_VERSION"))
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("reading the cluster's version: %w", err)
	}
	major, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil { // its message would quote the file
		return 0, fmt.Errorf("reading the cluster's version: PG_VERSION in %s contains no number", data)
	}
	return major, nil
}

// unfinished is where a data directory is made. It gets its name when it is
// complete: one that an interrupted run left behind is never used.
func (p *Postgres) unfinished() string { return p.data() + ".new" }

// initialise creates the data directory.
func (p *Postgres) initialise(ctx context.Context) error {
	if err := p.initdb(ctx, p.programs); err != nil {
		return err
	}
	if err := os.Rename(p.unfinished(), p.data()); err != nil {
		return fmt.Errorf("renaming the new cluster: %w", err)
	}
	return nil
}

// initdb makes an unfinished data directory for a version.
func (p *Postgres) initdb(ctx context.Context, of programs, more ...string) error {
	if err := os.RemoveAll(p.unfinished()); err != nil {
		return fmt.Errorf("removing an unfinished cluster: %w", err)
	}
	args := append([]string{"-D", p.unfinished(), "-U", superuser, "-A", "trust", "-E", "UTF8", "--locale=C"}, more...)
	if !p.durable {
		args = append(args, "--no-sync")
	}
	initdb, err := spawn(p.as.command(p.dir, of.initdb, args...), p.output)
	if err != nil {
		return fmt.Errorf("starting initdb: %w", err)
	}
	if err := initdb.wait(ctx); err != nil {
		return fmt.Errorf("creating the PostgreSQL cluster: %w\n%s", err, p.output.Last())
	}
	return nil
}

// tuning are the settings that PostgreSQL's defaults are too small for: a mass
// rebuild touches its tables and indexes at random, since their keys are digests.
// What does not fit into the buffers goes to the kernel and back for every batch,
// and the first change of a page after a checkpoint writes the page whole to the
// write-ahead log. Memory and disk are taken as they are needed. The same is
// recommended in deploy/postgresql/postgresql.conf.
var tuning = []string{
	"-c", "shared_buffers=512MB",
	"-c", "max_wal_size=4GB",
	"-c", "checkpoint_timeout=30min",
}

// run starts the server and waits until it is ready. The caller holds p.mu.
func (p *Postgres) run(ctx context.Context) error {
	if err := clearStalePid(p.data(), p.as); err != nil {
		return fmt.Errorf("starting PostgreSQL: %w", err)
	}
	args, err := p.access()
	if err != nil {
		return fmt.Errorf("starting PostgreSQL: %w", err)
	}
	args = append(args, "-D", p.data(), "-c", "listen_addresses=")
	if p.durable {
		args = append(args, "-c", "max_connections="+strconv.Itoa(maxConnections))
		args = append(args, tuning...)
	} else {
		args = append(args, "-c", "max_connections="+strconv.Itoa(maxTestConnections))
		// fsync stays on, because coordinators report a server without it. In memory it costs nothing.
		args = append(args, "-c", "synchronous_commit=off", "-c", "full_page_writes=off")
	}
	cmd := p.as.command(p.dir, p.programs.postgres, args...)
	cmd.ExtraFiles = []*os.File{p.lock} // see lockName
	p.output.forget()
	server, err := spawn(cmd, p.output)
	if err != nil {
		return fmt.Errorf("starting PostgreSQL: %w", err)
	}
	p.server = server
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := p.awaitReady(ctx); err != nil {
		return errors.Join(err, server.end(syscall.SIGQUIT))
	}
	p.logger.InfoContext(ctx, "postgres started", slog.String("dir", p.dir), slog.Int("major", p.programs.major))
	return nil
}

// awaitReady waits until the server reports itself ready in its lock file,
// which holds its process number first and its status on line eight. pg_ctl
// reads it there too.
func (p *Postgres) awaitReady(ctx context.Context) error {
	const statusLine = 7
	pid := strconv.Itoa(p.server.process.Pid)
	for {
		text, err := osfile.ReadSmall(filepath.Join(p.data(), "postmaster.pid"))
		if err == nil {
			lines := strings.Split(string(text), "\n")
			if len(lines) > statusLine && lines[0] == pid && strings.TrimSpace(lines[statusLine]) == "ready" {
				return nil
			}
		}
		select {
		case <-p.server.exited:
			return fmt.Errorf("PostgreSQL in %s exited unexpectedly (%w); its last lines:\n%s", p.dir, p.server.err, p.output.Last())
		case <-ctx.Done():
			return fmt.Errorf("waiting for PostgreSQL to be ready: %w; its last lines:\n%s", ctx.Err(), p.output.Last())
		case <-time.After(pollInterval):
		}
	}
}
