package anchor_test

import (
	"context"
	"fmt"

	"github.com/reprosign/reprosign/coordinator/anchor"
	"github.com/reprosign/reprosign/coordinator/store"
	"github.com/reprosign/reprosign/internal/base/config"
)

// Anchor decisions in one Rekor server.
func Example() {
	var writer *store.Writer // from store.OpenWriter

	public, err := config.LoadPublicKey("/etc/reprosign/rekor.pub", "rekor.example.org")
	if err != nil {
		panic(err)
	}
	a, err := anchor.New(anchor.Config{Store: writer, URL: "https://rekor.example.org", Key: public})
	if err != nil {
		panic(err)
	}
	fmt.Println(a.Run(context.Background()))
}
