// Package natsserver runs a NATS server inside the calling process. It accepts connections from other
// machines only if its configuration says so.
//
// It is apart from package postgres so that only the coordinator links nats-server.
package natsserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/reprosign/reprosign/internal/admin/postgres"
	"github.com/reprosign/reprosign/internal/service/observe"
)

// startTimeout bounds the start of the embedded NATS server, which includes
// reading its streams back from disk.
const startTimeout = time.Minute

// listenerTimeout bounds the wait for listeners that the server opens in the background after
// its start, such as that for the routes of a cluster.
const listenerTimeout = 2 * time.Second

// Options are the settings of a NATS server that depend on the machine. They replace the same
// settings in the configuration text, which holds everything else, such as users and permissions.
type Options struct {
	// Dir is the directory for JetStream's data. It is required and replaces store_dir.
	Dir string

	// Listen is the address for clients as host:port. Port 0 means any free port. If Listen is
	// empty, the address in the configuration is used.
	Listen string

	// Logger receives the server's log. If it is nil, the log is discarded.
	Logger *slog.Logger
}

// Server is a NATS server with JetStream inside this process.
type Server struct {
	server *server.Server
	opts   Options
	log    *natsLog
	users  int // the length of the list of nkeys that the server has
}

// Start starts a NATS server and returns when it accepts clients. config is the text of a
// configuration file for the program nats-server. ctx limits only the time of the start; the
// server runs until [Server.Shutdown].
//
// The configuration must enable JetStream. If it does not set sync_interval, each message is
// written to disk before it is acknowledged. With the default of nats-server, a crash could
// lose the messages of two minutes.
func Start(ctx context.Context, config string, opts Options) (*Server, error) {
	opts.Logger = cmp.Or(opts.Logger, slog.New(slog.DiscardHandler))
	s := &Server{opts: opts, log: &natsLog{Output: postgres.NewOutput(opts.Logger, "nats"), logger: opts.Logger}}
	options, err := s.parse(config)
	if err != nil {
		return nil, err
	}
	s.users = len(options.Nkeys)
	s.server, err = server.NewServer(options)
	if err != nil {
		return nil, fmt.Errorf("preparing the NATS server: %w", err)
	}
	s.server.SetLogger(s.log, options.Debug, options.Trace)

	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	abandon := context.AfterFunc(ctx, s.server.Shutdown)
	// Start returns when the server listens, or when it has given up.
	s.server.Start()
	if !abandon() {
		s.Shutdown()
		return nil, fmt.Errorf("starting the NATS server: %w; its last lines:\n%s", ctx.Err(), s.log.Last())
	}
	if !s.server.ReadyForConnections(listenerTimeout) {
		s.Shutdown()
		return nil, s.whyNotStarted(ctx, options)
	}
	return s, nil
}

// whyNotStarted tries the server's address, because the server reports its errors only in its log.
func (s *Server) whyNotStarted(ctx context.Context, options *server.Options) error {
	if options.Port != server.RANDOM_PORT {
		listener, err := observe.Listen(ctx, net.JoinHostPort(options.Host, strconv.Itoa(options.Port)))
		if err != nil {
			return fmt.Errorf("starting the NATS server: %w", err)
		}
		_ = listener.Close() // Nobody has used it.
	}
	return fmt.Errorf("starting the NATS server in %s; its last lines:\n%s", s.opts.Dir, s.log.Last())
}

// parse reads the configuration and adds what the machine decides.
func (s *Server) parse(config string) (*server.Options, error) {
	options := &server.Options{}
	if err := options.ProcessConfigString(config); err != nil {
		return nil, fmt.Errorf("parsing the NATS configuration: %w", err)
	}
	if !options.JetStream {
		return nil, errors.New("parsing the NATS configuration: no jetstream block")
	}
	if s.opts.Dir == "" {
		return nil, errors.New("starting the NATS server: no directory for its streams")
	}
	options.StoreDir = s.opts.Dir
	if options.SyncInterval == 0 {
		options.SyncAlways = true
	}
	if s.opts.Listen != "" {
		host, port, err := splitListen(s.opts.Listen)
		if err != nil {
			return nil, err
		}
		options.Host = host
		options.Port = port
	}
	options.NoSigs = true // signals belong to the owner
	return options, nil
}

// splitListen reads host:port, where NATS spells port 0 its own way.
func splitListen(listen string) (host string, port int, err error) {
	host, text, err := net.SplitHostPort(listen)
	if err != nil {
		return "", 0, fmt.Errorf("reading the NATS listen address: %w", err)
	}
	number, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("reading the NATS listen address %s: %w", listen, err)
	}
	if number == 0 {
		return host, server.RANDOM_PORT, nil
	}
	return host, int(number), nil
}

// ClientURL returns the address for clients, as nats:// or tls:// URL.
func (s *Server) ClientURL() string { return s.server.ClientURL() }

// Reload applies a changed configuration without a restart. Clients that are no longer allowed
// are disconnected. If a setting cannot be changed while the server runs, Reload returns an
// error and changes nothing.
//
// Use it only in tests, to do the same as an operator who sends nats-server a signal after a
// change of the policy. Programs should restart the server instead, because a reload reads
// accounts while their clients change them.
//
// Reload applies the text twice. After the first time, service imports of new accounts do not
// work yet (nats-server 2.15.2).
func (s *Server) Reload(config string) error {
	for range 2 {
		options, err := s.parse(config)
		if err != nil {
			return err
		}
		// The server compares lists of equal length in depth, and so reads the counters of live accounts
		// without their lock. A repeated user changes the length, and permits nothing more.
		if s.users > 0 && len(options.Nkeys) == s.users {
			options.Nkeys = append(options.Nkeys, options.Nkeys[0])
		}
		if err := s.server.ReloadOptions(options); err != nil {
			return fmt.Errorf("reloading the NATS configuration: %w", err)
		}
		s.users = len(options.Nkeys)
	}
	return nil
}

// Shutdown disconnects all clients, writes the streams to disk and stops the server. Further
// calls do nothing.
func (s *Server) Shutdown() {
	s.server.Shutdown()
	s.server.WaitForShutdown()
}
