package logkey_test

import (
	"context"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/admin/logkey"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/monitor"
)

// A log gets another key and keeps its name.
func Example() {
	var (
		newKey    attest.VerifierKey // of the log
		publisher bus.Config         // who submits the policy
	)
	ctx := context.Background()
	trust, err := config.LoadPolicy("/etc/reprosign/policy.json")
	if err != nil {
		panic(err)
	}
	log, err := monitor.Open("https://log.example.org")
	if err != nil {
		panic(err)
	}
	next, err := logkey.Rotate(ctx, log, trust.Newest(), newKey)
	if err != nil {
		panic(err)
	}
	fmt.Println("the admins must sign policy", next.Serial)

	var signed *attest.Envelope // next, with their signatures
	if err := trust.Add(signed); err != nil {
		panic(err)
	}
	fmt.Println(logkey.Switch(ctx, log, logkey.Change{
		Policies: trust, Dir: "log-2027", Wait: true, Timeout: time.Hour,
		Connect: func(ctx context.Context) (*bus.Conn, error) { return bus.Connect(ctx, publisher) },
		Report:  func(_ logkey.Kind, what string) { fmt.Println(what) },
	}))
}
