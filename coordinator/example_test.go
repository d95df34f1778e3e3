package coordinator_test

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/reprosign/reprosign/coordinator"
	"github.com/reprosign/reprosign/coordinator/sequencer"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
)

// Run one replica.
func Example() {
	var (
		conn   *bus.Conn            // from bus.Connect
		writer *store.Writer        // from store.OpenWriter
		reader *store.Reader        // from store.OpenReader
		prover *sequencer.Sequencer // from sequencer.Open, and running
	)
	ctx := context.Background()
	trust, err := config.LoadPolicy("/etc/reprosign/policy.json")
	if err != nil {
		panic(err)
	}
	signing, err := config.LoadKey("/etc/reprosign/coordinator.key", "coordinator")
	if err != nil {
		panic(err)
	}
	c, err := coordinator.New(coordinator.Config{
		Store: writer, Reader: reader, Bus: conn, Prover: prover, Trust: trust, Key: signing,
		Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		panic(err)
	}
	if err := c.Prepare(ctx); err != nil {
		panic(err)
	}
	go func() { fmt.Println(conn.ServeAPI(ctx, c.API())) }()
	fmt.Println(c.Run(ctx))
}
