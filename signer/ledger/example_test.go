package ledger_test

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/signer/ledger"
)

// Look up the decided content of a file.
func Example() {
	var conn *bus.Conn // from bus.Connect

	ctx := context.Background()
	trust, err := config.LoadPolicy("/etc/reprosign/policy.json")
	if err != nil {
		panic(err)
	}
	l, err := ledger.Open(ledger.Config{
		Directory: "/var/lib/reprosign-signer", Trust: trust, Reader: ledger.OverBus(conn),
		Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		panic(err)
	}
	defer l.Close()
	go func() { fmt.Println(l.Run(ctx)) }()
	err = l.Ask(ctx, time.Minute, nil, func(v ledger.View) error {
		fmt.Println(v.DecidedFile("stable", "hello_2.10-3_amd64.deb"))
		return nil
	})
	if err != nil {
		panic(err)
	}
}
