package nethsm_test

import (
	"context"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/internal/base/input"
	"github.com/reprosign/reprosign/signer/nethsm"
)

// Prepare a new device and have it make a key.
func ExampleCeremony() {
	trust, err := nethsm.ParseTrust("sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08")
	if err != nil {
		panic(err)
	}
	ctx := context.Background()
	ask := func(whose string) nethsm.Passphrase {
		return func() (string, error) {
			secret, err := input.AskSecret(ctx, whose+" passphrase: ")
			return string(secret), err
		}
	}
	held, err := nethsm.Hold(ctx, nethsm.Ceremony{
		URL: "https://hsm.example.org", Trust: trust, Namespace: "stable",
		Unlock: ask("Unlock"), Administrator: ask("Administrator"), NamespaceAdmin: ask("Namespace"), Operator: ask("Operator"),
	})
	if err != nil {
		panic(err)
	}
	defer held.Close()
	certificate, err := held.Certify(ctx, "artifacts", "Example <archive@example.org>", 365*24*time.Hour)
	if err != nil {
		panic(err)
	}
	fmt.Println(certificate.Fingerprint())
}
