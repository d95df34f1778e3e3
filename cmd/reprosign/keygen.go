package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/joining"
)

// keyAlgorithms are the kinds of keys by role: opening and statement keys are
// P-256, so that stock cosign can check what they sign.
var keyAlgorithms = map[string]attest.Algorithm{
	"admin":       attest.Ed25519,
	"coordinator": attest.ECDSAP256,
	"link":        attest.Ed25519,
	"log":         attest.Ed25519,
	"publisher":   attest.Ed25519,
	"rebuilder":   attest.Ed25519,
	"signer":      attest.ECDSAP256,
	"witness":     attest.Cosignature,
}

func (a *app) keygenCommand() *cobra.Command {
	var role, name, out, private, output string
	var nats bool
	cmd := &cobra.Command{
		Use:   "keygen (--role ROLE --name NAME | --nats) (--out FILE | --public FILE)",
		Short: "Make a key, or print the public half of one",
		Long: `Make a key. The private key goes to a new file that only you can read. The public key is printed on standard
output; it belongs into the policy. The name of a log's key is the origin of the log, which is a host name. The name
of a witness's key must differ from that of all other witnesses; a host name is best.

Existing files are never replaced. Make each key on the machine that will use it.

--public makes no key. It prints again the public key that belongs to a private key. The file of the private key does not
contain the name, so give the same --role and --name as when the key was made.`,
		Example: `  reprosign keygen --role rebuilder --name gamma --out rebuilder.pem
  reprosign keygen --role log --name log.example.org --out log.pem
  reprosign keygen --nats --out nats.seed
  reprosign keygen --public rebuilder.pem --role rebuilder --name gamma`,
		Args: cobra.NoArgs,
		RunE: a.do(func(context.Context, []string) error {
			if err := oneOf("output", output, "text", "json"); err != nil {
				return err
			}
			public, err := keyOf(role, name, private, out)
			if err != nil {
				return err
			}
			if output == "json" {
				return a.printJSON(keyDocument{"reprosign/key/v1", public, role, name, out + private})
			}
			a.print("%s", public)
			if out != "" {
				a.hint("%s holds the private key; the line on standard output is for the policy", out)
			}
			if role != "" && (out != "" || a.interactive()) {
				a.hint("the key's checksum is %s; admins see it when they sign a policy that adds the key", joining.KeyChecksum(public))
			}
			return nil
		}),
	}
	cmd.Flags().StringVar(&role, "role", "", "admin, coordinator, link, log, publisher, rebuilder, signer or witness")
	cmd.Flags().StringVar(&name, "name", "", "name of the key's owner")
	cmd.Flags().BoolVar(&nats, "nats", false, "make an nkey, which a party needs to connect to the bus")
	cmd.Flags().StringVar(&out, "out", "", "new file for the private key")
	cmd.MarkFlagsOneRequired("role", "nats")
	cmd.MarkFlagsMutuallyExclusive("role", "nats")
	cmd.MarkFlagsMutuallyExclusive("name", "nats")
	cmd.MarkFlagsRequiredTogether("role", "name")
	cmd.Flags().StringVar(&private, "public", "", "file with a private key whose public half is printed")
	cmd.MarkFlagsOneRequired("out", "public")
	cmd.MarkFlagsMutuallyExclusive("out", "public")
	outputFlag(cmd, &output, "text", "json")
	complete(cmd, "role", "admin", "coordinator", "link", "log", "publisher", "rebuilder", "signer", "witness")
	return cmd
}

// keyDocument is a public key for programs.
type keyDocument struct {
	Schema string `json:"schema"`
	Public string `json:"public"` // as it stands in the policy
	Role   string `json:"role,omitzero"`
	Name   string `json:"name,omitzero"`
	File   string `json:"file"` // of the private key
}

// keyOf returns the public half of the private key in a file, or of a new one that it
// writes to the file out. Without a role the key is an nkey.
func keyOf(role, name, private, out string) (string, error) {
	switch {
	case role != "":
		return signingKeyOf(role, name, private, out)
	case private != "":
		seed, err := bus.LoadSeed(private)
		return seed.Public(), err
	}
	seed, public, err := bus.GenerateNKey()
	if err != nil {
		return "", err
	}
	defer clear(seed)
	return public, config.WriteSecretFile(out, append(seed, '\n'))
}

func signingKeyOf(role, name, private, out string) (string, error) {
	alg, known := keyAlgorithms[role]
	if !known {
		return "", failure.Usagef("--role is %q, must be admin, coordinator, link, log, publisher, rebuilder, signer or witness", role)
	}
	if role != "log" && role != "witness" { // the policy checks the form of these names
		if err := attest.CheckName(name); err != nil {
			return "", failure.New(failure.Usage, fmt.Errorf("--name: %w", err))
		}
	}
	key, err := config.GenerateKey(alg)
	if private != "" {
		key, err = config.LoadPrivateKey(private)
	}
	if err != nil {
		return "", err
	}
	public, err := config.PublicKey(alg, name, key)
	if err != nil {
		return "", failure.New(failure.Usage, fmt.Errorf("--name: %w", err))
	}
	if public.Algorithm() != alg {
		return "", failure.Usagef("%s holds a key of type %v, but keys of role %s are %v", private, public.Algorithm(), role, alg)
	}
	if out != "" {
		err = config.WriteKey(out, key)
	}
	return public.String(), err
}
