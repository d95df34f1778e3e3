package gpgagent_test

import (
	"context"
	"crypto/sha512"
	"fmt"
	"log"

	"github.com/reprosign/reprosign/signer/gpgagent"
)

func Example() {
	device := gpgagent.Open(gpgagent.Config{Socket: "/var/lib/reprosign-gpg-agent/S.gpg-agent"})
	ctx := context.Background()
	k, err := device.Open(ctx, "BF01906C17B634A32DF4C0677299183CDD42513F") // a keygrip
	if err != nil {
		log.Fatal(err)
	}
	digest := sha512.Sum512([]byte("data"))
	signature, err := k.Sign(ctx, digest[:])
	fmt.Println(len(signature), err)
}
