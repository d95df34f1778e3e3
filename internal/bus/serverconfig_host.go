package bus

import (
	"fmt"
	"net"
)

// HostOptions describe a NATS server that runs on its own host, and reads its accounts from
// a separate file.
type HostOptions struct {
	ServerOptions

	Name     string // the server's name; unique in its cluster
	Accounts string // path of the file with the accounts, relative to the directory of the configuration

	// The rest is for a cluster.

	Route  string   // host:port at which the other servers reach this one
	Routes []string // host:port of the other servers, with the host names in their certificates
	CAFile string   // authorities for the other servers' certificates; empty means the system's
}

// HostConfig returns the NATS configuration of a server. It does not depend on the policy,
// because the accounts are in an included file.
func HostConfig(o HostOptions) (string, error) {
	w := &configWriter{}
	w.line("# Written by reprosign join, which replaces it each time. docs/operate/bus.md explains it.")
	w.line("server_name: %s", w.quoted(o.Name))
	w.server(o.ServerOptions)
	if len(o.Routes) > 0 {
		w.cluster(o)
	}
	w.line("include %s", w.quoted(o.Accounts))
	if w.err != nil {
		return "", fmt.Errorf("writing the NATS configuration: %w", w.err)
	}
	return w.text.String(), nil
}

func (w *configWriter) cluster(o HostOptions) {
	// The errors are ignored, because NATS reports a malformed address when it loads the
	// file.
	host, _, _ := net.SplitHostPort(o.Listen)
	_, port, _ := net.SplitHostPort(o.Route)
	w.open("cluster")
	w.line("name: reprosign")
	w.line("listen: %s", w.quoted(net.JoinHostPort(host, port)))
	w.line("advertise: %s", w.quoted(o.Route))
	w.line("no_advertise: true") // clients already know the names of all servers, and may not reach the hosts' own addresses
	w.line(`ping_interval: "1s"`)
	w.line("ping_max: 3")
	w.open("tls")
	w.line("cert_file: %s", w.quoted(o.TLSCert))
	w.line("key_file: %s", w.quoted(o.TLSKey))
	if o.CAFile != "" {
		w.line("ca_file: %s", w.quoted(o.CAFile))
	}
	w.line("verify_cert_and_check_known_urls: true")
	w.close()
	w.line("routes: [")
	for _, route := range o.Routes {
		w.line("  %s", w.quoted("nats://"+route))
	}
	w.line("]")
	w.close()
}
