package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/bus"
)

const (
	natsName     = "nats"
	natsProgram  = "nats-server"
	natsUnit     = "reprosign-nats.service"
	natsSettings = "nats-server.conf"

	// routeOffset is the distance from the client port to the port for cluster routes, as
	// from 4222 to 6222.
	routeOffset = 2000
	httpsPort   = 443
)

// RunsNATS reports whether join has installed a NATS server here.
func (p Place) RunsNATS() bool { return osfile.NameExists(p.natsKey()) }

// natsKey returns the file with the server's TLS key and certificate. They share a file so
// that they are replaced atomically.
func (p Place) natsKey() string { return p.Private(busName, "server.pem") }

// addServer adds nats-server to plan. It also returns the wanted content of the server's
// files, because a plan does not replace files that exist.
func (h busHost) addServer(ctx context.Context, plan *rolePlan) ([]fileContent, error) {
	o, err := h.serverOptions(ctx)
	if err != nil {
		return nil, err
	}
	key, err := h.serverKey()
	if err != nil {
		return nil, err
	}
	text, err := bus.HostConfig(o)
	if err != nil {
		return nil, err
	}
	addresses := []string{o.Listen}
	if len(h.others) > 0 {
		addresses = append(addresses, h.listenAddress(portOf(h.own)+routeOffset))
	}
	if o.WebSocket != "" {
		addresses = append(addresses, o.WebSocket)
	}
	if err := h.checkServerCanRun(ctx, addresses); err != nil {
		return nil, err
	}
	file := h.Public(natsSettings)
	// Insert at the front, because the last file of a plan marks it as complete, and the
	// processes start in the order of their list.
	plan.Files = slices.Insert(plan.Files, 0,
		File{h.natsKey(), "TLS key and certificate of the server", private, func(context.Context) ([]byte, error) { return key, nil }},
		File{file, "settings of " + natsProgram, public, func(context.Context) ([]byte, error) { return []byte(text), nil }})
	plan.Services = slices.Insert(plan.Services, 0, Service{natsName, natsUnit, addresses})
	plan.processes = slices.Insert(plan.processes, 0, Process{Name: natsName, Program: natsProgram, Args: []string{"--config", file}})
	return []fileContent{{Path: h.natsKey(), Data: key, Mode: private}, {Path: file, Data: []byte(text), Mode: public}}, nil
}

func (h busHost) serverOptions(ctx context.Context) (o bus.HostOptions, err error) {
	if err := h.checkServerURLs(); err != nil {
		return o, failure.Advise(err, "nothing was changed; an admin corrects the addresses with reprosign address --bus, and sends a new invitation")
	}
	o = bus.HostOptions{Name: h.own.Hostname(), Route: routeOf(h.own), CAFile: h.caFile()}
	for _, u := range h.others {
		o.Routes = append(o.Routes, routeOf(u))
		// Servers on one host need the port to make their names unique.
		if u.Hostname() == h.own.Hostname() {
			o.Name = h.own.Host
		}
	}
	o.Listen = h.listenAddress(portOf(h.own))
	o.WebSocket = h.webSocket(ctx)
	o.StoreDir = h.state(natsName)
	o.TLSKey = h.natsKey()
	if h.System() {
		o.TLSKey = "/run/credentials/" + natsUnit + "/tls"
	}
	o.TLSCert = o.TLSKey
	o.Accounts, err = filepath.Rel(h.Public(""), h.BusAccounts())
	return o, err
}

func (h busHost) checkServerURLs() error {
	for _, u := range bus.Servers(h.invitation.Bus) {
		if u.Scheme != "tls" {
			return failure.Usagef("the invitation has %s, but only servers for tls:// can be installed", u)
		}
		if len(h.others) > 0 && net.ParseIP(u.Hostname()) != nil {
			return failure.Usagef("the invitation has %s, but the servers of a cluster recognize one another only by host names", u)
		}
	}
	return nil
}

func routeOf(server *url.URL) string {
	return net.JoinHostPort(server.Hostname(), strconv.Itoa(portOf(server)+routeOffset))
}

// webSocket returns the WebSocket listen address for parties that can reach only port 443.
// It returns "" if the host is local, if 443 is the client port, or if the port is not
// available and the server does not use it yet.
func (h busHost) webSocket(ctx context.Context) string {
	if h.isLocal() || portOf(h.own) == httpsPort {
		return ""
	}
	address := h.listenAddress(httpsPort)
	// If the existing settings have the listener, the running server holds the port.
	if earlier, _ := os.ReadFile(h.Public(natsSettings)); bytes.Contains(earlier, []byte("\nwebsocket {")) {
		return address
	}
	if err := tryListen(ctx, address); err != nil {
		h.installer.Warn("parties that can only reach port 443 cannot use this server: %v", err)
		return ""
	}
	return address
}

func (h busHost) checkServerCanRun(ctx context.Context, addresses []string) error {
	if _, err := process.Beside(natsProgram); err != nil {
		return failure.Advise(errors.New("nats-server is not installed"), "nothing was changed; install version 2.14.2 or newer from nats.io as /usr/bin/nats-server")
	}
	if h.RunsNATS() {
		return nil // the running server may hold the ports itself
	}
	for _, address := range addresses {
		if err := tryListen(ctx, address); err != nil {
			return failure.Advise(fmt.Errorf("the server could not start: %w", err),
				"nothing was changed; stop the program that uses the port, such as a coordinator with its own bus; to keep a NATS server that runs here, leave out --tls-cert and --tls-key")
		}
	}
	return nil
}
