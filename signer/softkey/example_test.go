package softkey_test

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/signer/softkey"
)

// Open the key in the file stable.pem.
func Example() {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if err := config.WriteKey(filepath.Join(dir, "stable.pem"), ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))); err != nil {
		panic(err)
	}
	device, err := softkey.Open(softkey.Config{Directory: dir, Insecure: true})
	if err != nil {
		panic(err)
	}
	defer device.Close()

	k, err := device.Open(context.Background(), "stable")
	if err != nil {
		panic(err)
	}
	fmt.Printf("%T\n", k.Public())
	// Output: ed25519.PublicKey
}
