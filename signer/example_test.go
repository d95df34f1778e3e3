package signer_test

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/ledger"
	"github.com/reprosign/reprosign/signer/promise"
)

// Answer the coordinators' requests for decisions and signatures.
func Example() {
	var (
		conn         *bus.Conn            // from bus.Connect
		book         *promise.Book        // from promise.Open
		log          *ledger.Ledger       // from ledger.Open, and running
		certificates []signer.Certificate // each with its key in the device
	)
	trust, err := config.LoadPolicy("/etc/reprosign/policy.json")
	if err != nil {
		panic(err)
	}
	signing, err := config.LoadKey("/etc/reprosign/signer.key", "signer")
	if err != nil {
		panic(err)
	}
	s, err := signer.New(signer.Config{
		Trust: trust, Ledger: log, Promises: book, Files: conn, Key: signing, Certificates: certificates,
		Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		panic(err)
	}
	fmt.Println(conn.ServeSigner(context.Background(), s))
}
