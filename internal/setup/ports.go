package setup

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"syscall"
)

const loopback = "127.0.0.1"

// Ports are where the processes listen.
type Ports struct {
	Bus         int `toml:"bus"`
	Dashboard   int `toml:"dashboard"`
	Coordinator int `toml:"coordinator"` // this and the following are for health checks and metrics
	Signer      int `toml:"signer"`
	Rebuilder   int `toml:"rebuilder"`
	Pages       int `toml:"pages"`
	HSM         int `toml:"hsm"` // of the software HSM
}

// DefaultPorts are those of the annotated settings.
var DefaultPorts = Ports{Bus: 4222, Dashboard: 8080, Coordinator: 9464, Signer: 9465, Rebuilder: 9466, Pages: 9467, HSM: 8443}

// freePorts returns the usual ports, or for those that are in use the next free ones.
func freePorts(ctx context.Context, address string) (Ports, error) {
	p := DefaultPorts
	taken := map[int]bool{}
	for _, port := range []*int{&p.Bus, &p.Dashboard, &p.Coordinator, &p.Signer, &p.Rebuilder, &p.Pages, &p.HSM} {
		for ; ; *port++ {
			if taken[*port] {
				continue
			}
			l, err := new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(address, strconv.Itoa(*port)))
			if err == nil {
				if err := l.Close(); err != nil {
					return p, err
				}
				break
			}
			if errors.Is(err, syscall.EADDRNOTAVAIL) {
				return p, fmt.Errorf("%s is not an address of this machine; give one of its own with --address", address)
			}
			if !errors.Is(err, syscall.EADDRINUSE) {
				return p, fmt.Errorf("looking for a free port: %w", err)
			}
		}
		taken[*port] = true
	}
	return p, nil
}
