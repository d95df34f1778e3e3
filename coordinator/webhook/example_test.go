package webhook_test

import (
	"context"
	"fmt"

	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/coordinator/webhook"
	"github.com/reprosign/reprosign/internal/base/config"
)

// Tell one receiver about the releases of one suite.
func Example() {
	var writer *store.Writer // from store.OpenWriter

	signing, err := config.LoadKey("/etc/reprosign/webhook.key", "webhook")
	if err != nil {
		panic(err)
	}
	s, err := webhook.New(webhook.Config{
		Store:     writer,
		Receivers: []webhook.Receiver{{URL: "https://repo.example.org/hook", Key: signing, Suites: []string{"stable"}}},
	})
	if err != nil {
		panic(err)
	}
	fmt.Println(s.Run(context.Background()))
}
