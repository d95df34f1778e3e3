package setup

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/httpclient"
	"github.com/reprosign/reprosign/internal/bus"
)

// clusterReplicas is how many servers of a cluster keep each message, so that one may fail.
const clusterReplicas = 3

// OwnBus reports whether the coordinator runs the message bus.
func (a Answers) OwnBus() bool { return a.Bus == "" }

// busTLS reports whether the bus uses TLS.
func (a Answers) busTLS() bool { return !strings.HasPrefix(a.BusURL(), "nats://") }

func (a Answers) busServers() []string { return strings.Split(a.Bus, ",") }

// busReplicas returns the setting nats.replicas for separate servers.
func (a Answers) busReplicas() int {
	if len(a.busServers()) < clusterReplicas {
		return 1
	}
	return clusterReplicas
}

// checkBus returns an error if the URLs of the separate bus servers are invalid.
func (a Answers) checkBus() error {
	if a.OwnBus() {
		return nil
	}
	servers := a.busServers()
	for i, server := range servers {
		u, err := url.Parse(server)
		switch {
		case err != nil || u.Hostname() == "" || server != u.Scheme+"://"+u.Host: // the error omits the URL, which may contain a password
			return errors.New("--bus takes URLs such as tls://bus1.example.org:4222, separated by commas")
		case u.Scheme != "tls" && u.Scheme != "wss" && (u.Scheme != "nats" || !httpclient.IsLoopback(u)):
			return fmt.Errorf("--bus: %s must begin with tls:// or wss://, because votes are secret; a server on this machine also allows nats://", server)
		case !strings.HasPrefix(a.Bus, u.Scheme+"://"):
			return errors.New("--bus: all URLs must have the same scheme")
		case slices.Contains(servers[:i], server):
			return fmt.Errorf("--bus names %s twice", server)
		}
	}
	if len(servers) == 2 {
		return errors.New("--bus names two servers, but a cluster of two stops when either fails; name one, or at least three")
	}
	return nil
}

// readBusCA reads the CA certificate of the separate bus servers from file, and checks it
// against those servers that it can reach. For a bus without TLS, file must be empty, and
// ca is nil.
func (a Answers) readBusCA(file string) (ca []byte, err error) {
	switch {
	case a.busTLS() && file == "":
		return nil, failure.Usagef("--bus-ca is missing: the file with the authority that issues the certificates of the bus's servers")
	case a.busTLS():
		if ca, err = config.ReadAuthority(file); err != nil {
			return nil, failure.Usagef("--bus-ca: %w", err)
		}
	case file != "":
		return nil, failure.Usagef("--bus-ca is for a bus with TLS, and nats:// has none")
	}
	for _, server := range a.busServers() {
		if err := bus.Probe(server, ca); err != nil {
			return nil, failure.Advise(err, "check that the server's certificate is for this name, and from the authority in --bus-ca")
		}
	}
	return ca, nil
}
