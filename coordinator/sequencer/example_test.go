package sequencer_test

import (
	"context"
	"fmt"

	"github.com/reprosign/reprosign/coordinator/sequencer"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/base/config"
)

// Publish checkpoints that one witness cosigns.
func Example() {
	var writer *store.Writer // from store.OpenWriter

	trust, err := config.LoadPolicy("/etc/reprosign/policy.json")
	if err != nil {
		panic(err)
	}
	logKey, err := config.LoadKey("/etc/reprosign/log.key", "log.example.org")
	if err != nil {
		panic(err)
	}
	s, err := sequencer.Open(sequencer.Config{
		Store: writer, Key: logKey, Trust: trust,
		Witnesses: []sequencer.Endpoint{{Name: "witness.example.org", URL: "https://witness.example.org"}},
	})
	if err != nil {
		panic(err)
	}
	fmt.Println(s.Run(context.Background()))
}
