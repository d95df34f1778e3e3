package key_test

import (
	"context"
	"crypto/ed25519"
	"crypto/sha512"
	"fmt"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/signer/key"
	"github.com/reprosign/reprosign/signer/softkey"
)

// Sign a digest. Every device is used like this one, which keeps its keys in files.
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

	ctx := context.Background()
	k, err := device.Open(ctx, "stable")
	if err != nil {
		panic(err)
	}
	digest := sha512.Sum512([]byte("a package"))
	signature, err := k.Sign(ctx, digest[:])
	if err != nil {
		panic(err)
	}
	fmt.Println(len(signature), key.Verify(k.Public(), digest[:], signature))
	// Output: 64 <nil>
}
