package observe

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"syscall"
	"time"
)

// Limits that protect our HTTP servers from untrusted clients.
const (
	headerTimeout   = 5 * time.Second
	publicMaxHeader = 16 << 10
	// shutdownTimeout is how long open requests may take when the process stops.
	shutdownTimeout = 10 * time.Second
)

// Public is an HTTP server that is open to the public. The timeouts have the same meaning
// as in [http.Server].
type Public struct {
	What    string // what it serves, for the log, such as "pages"
	Address string
	Handler http.Handler

	ReadTimeout, WriteTimeout, IdleTimeout time.Duration
}

// Serve serves requests until ctx ends, and then shuts down gracefully. It calls ready as
// soon as it is listening.
func (p Public) Serve(ctx context.Context, log *slog.Logger, ready func()) error {
	listener, err := Listen(ctx, p.Address)
	if err != nil {
		return fmt.Errorf("serving %s: %w", p.What, err)
	}
	server := &http.Server{
		Handler:           p.Handler,
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       p.ReadTimeout,
		WriteTimeout:      p.WriteTimeout,
		IdleTimeout:       p.IdleTimeout,
		MaxHeaderBytes:    publicMaxHeader,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug), // these errors are caused by clients
	}
	log.InfoContext(ctx, "serving HTTP", slog.String("what", p.What), slog.String("address", "http://"+listener.Addr().String()))
	ready()
	if err := ServeHTTP(ctx, server, listener, shutdownTimeout); err != nil {
		return fmt.Errorf("serving %s: %w", p.What, err)
	}
	return nil
}

// Listen listens on a TCP address that other machines connect to. If the address is in use
// or not available, the error includes advice for the operator.
func Listen(ctx context.Context, address string) (net.Listener, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if errors.Is(err, syscall.EADDRINUSE) {
		_, port, _ := net.SplitHostPort(address) // Listen has parsed it.
		return nil, fmt.Errorf("%w; `ss -ltnp sport = :%s` shows the program that has the port; stop it, or choose another port in this process's configuration", err, port)
	}
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		return nil, fmt.Errorf("%w; this machine does not have that address; if reprosign init has installed this process, run `reprosign address %s`, "+
			"and otherwise correct its configuration", err, ownAddress())
	}
	return listener, err
}

// ownAddress returns this machine's global unicast IP address, or a placeholder if it has
// none or several.
func ownAddress() string {
	all, _ := net.InterfaceAddrs() // Without them, the operator has to find the address.
	var reachable []string
	for _, address := range all {
		network, ok := address.(*net.IPNet)
		if ok && network.IP.IsGlobalUnicast() {
			reachable = append(reachable, network.IP.String())
		}
	}
	if len(reachable) != 1 {
		return "ADDRESS"
	}
	return reachable[0]
}

// ServeHTTP serves requests on listener until ctx ends or the server fails. When ctx ends,
// it waits at most timeout for the requests in flight, and returns nil if all of them
// completed. It always closes the listener.
func ServeHTTP(ctx context.Context, server *http.Server, listener net.Listener, timeout time.Duration) error {
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(listener) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	// The shutdown needs its own context, because the context of the process has ended.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	err := server.Shutdown(ctx)
	if err != nil {
		err = errors.Join(err, server.Close())
	}
	if serveErr := <-ended; !errors.Is(serveErr, http.ErrServerClosed) {
		err = errors.Join(err, serveErr)
	}
	return err
}
