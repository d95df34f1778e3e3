// Command reprosign-dashboard shows releases, votes and evidence to the public, and serves
// the evidence log. It reads the database through a role that sees only public views. It
// holds no key and changes nothing.
//
//	$ reprosign-dashboard --listen 127.0.0.1:8080 --database-dsn-file state/dashboard.dsn
//
// A reverse proxy terminates TLS. The settings are explained in
// deploy/config/dashboard.toml.
package main

import (
	"os"

	"github.com/reprosign/reprosign/internal/service/daemon"
)

func main() { os.Exit(daemon.Main(newCommand(os.Environ()))) }
