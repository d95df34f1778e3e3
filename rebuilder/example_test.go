package rebuilder_test

import (
	"context"
	"fmt"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/rebuilder"
	"github.com/reprosign/reprosign/rebuilder/backend"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// Run an agent that builds Debian packages.
func Example() {
	var (
		conn *bus.Conn        // from bus.Connect
		box  *sandbox.Sandbox // from sandbox.Open
	)
	trust, err := config.LoadPolicy("/etc/reprosign/policy.json")
	if err != nil {
		panic(err)
	}
	signing, err := config.LoadKey("/etc/reprosign/alpha.key", "alpha")
	if err != nil {
		panic(err)
	}
	spool, err := rebuilder.OpenSpool("/var/lib/reprosign-rebuilder")
	if err != nil {
		panic(err)
	}
	defer spool.Close()
	agent, err := rebuilder.New(rebuilder.Config{
		Name: "alpha", Key: signing, Trust: trust, Bus: conn, Spool: spool, Sandbox: box, Slots: 1,
		Backends: []backend.Backend{backend.Debian(backend.Fetcher{})},
	})
	if err != nil {
		panic(err)
	}
	fmt.Println(agent.Run(context.Background()))
}
