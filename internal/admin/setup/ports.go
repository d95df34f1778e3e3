package setup

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"syscall"
)

const loopback = "127.0.0.1"

// Ports holds the TCP ports on which the processes of an installation listen. The ports of
// the coordinator, the signer and the rebuilder serve health checks and metrics.
type Ports struct {
	Bus         int `toml:"bus"`
	Dashboard   int `toml:"dashboard"`
	Coordinator int `toml:"coordinator"`
	Signer      int `toml:"signer"`
	Rebuilder   int `toml:"rebuilder"`
	// Pages serves the dashboard's health checks and metrics. The web pages themselves are
	// on the port Dashboard.
	Pages int `toml:"pages"`
	HSM   int `toml:"hsm"` // of the software HSM
}

// DefaultPorts are the ports that a new installation uses if they are free.
var DefaultPorts = Ports{Bus: 4222, Dashboard: 8080, Coordinator: 9464, Signer: 9465, Rebuilder: 9466, Pages: 9467, HSM: 8443}

// freePorts returns [DefaultPorts], with each port that is in use replaced by the next free
// port.
func freePorts(ctx context.Context, address string) (p Ports, err error) {
	p = DefaultPorts
	var taken []int
	for _, port := range []*int{&p.Bus, &p.Dashboard, &p.Coordinator, &p.Signer, &p.Rebuilder, &p.Pages, &p.HSM} {
		if *port, err = freePort(ctx, address, *port, taken...); err != nil {
			return p, err
		}
		taken = append(taken, *port)
	}
	return p, nil
}

// freePort returns the lowest port, starting at first, that is not listed in taken, and
// is free at address. If address is not local, the port must be free on loopback too.
func freePort(ctx context.Context, address string, first int, taken ...int) (int, error) {
	for port := first; ; port++ {
		if slices.Contains(taken, port) {
			continue
		}
		err := tryListen(ctx, net.JoinHostPort(listenHost(address), strconv.Itoa(port)))
		if err == nil && !isLocal(address) { // most processes listen on loopback
			err = tryListen(ctx, net.JoinHostPort(loopback, strconv.Itoa(port)))
		}
		switch {
		case err == nil:
			return port, nil
		case errors.Is(err, syscall.EADDRNOTAVAIL):
			return 0, fmt.Errorf("%s is not an address of this machine; pass one of this machine's addresses, or a host name, with --address", address)
		case !errors.Is(err, syscall.EADDRINUSE):
			return 0, fmt.Errorf("looking for a free port: %w", err)
		}
	}
}

// tryListen opens and closes a TCP listener on address, and returns any error.
func tryListen(ctx context.Context, address string) error {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return l.Close()
}
