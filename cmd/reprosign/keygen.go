package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/failure"
)

func (a *app) keygenCommand() *cobra.Command {
	var k setup.PartyKey
	var out, existingKeyFile, output string
	var nats bool
	cmd := &cobra.Command{
		Use:   "keygen (--role ROLE --name NAME | --nats) (--out FILE | --public FILE)",
		Short: "Create a key, or print the public key of an existing one",
		Long: `Create a key. The private key goes to a new file that only you can read. The public key is printed on standard
output; it belongs in the policy. The name of a log's key is the origin of the log, which is a host name. The name
of a witness's key must differ from the names of all other witnesses' keys; a host name is best.

Existing files are never replaced. Create each key on the machine that will use it.

--public creates no key. It prints the public key that belongs to a private key, and its checksum. The file does not
contain the name, so pass the same --role and --name as when the key was created.

Admins, approvers, publishers and rebuilders can keep their keys in ssh-agent. Create such a key with ssh-keygen -t ed25519,
and pass its .pub file to --public, and wherever else a key or an nkey seed is named.`,
		Example: `  reprosign keygen --role rebuilder --name gamma --out rebuilder.pem
  reprosign keygen --role approver --name approver-1 --out approver-1.pem > approver-1.pub
  reprosign keygen --role log --name log.example.org --out log.pem
  reprosign keygen --nats --out nats.seed
  reprosign keygen --public rebuilder.pem --role rebuilder --name gamma
  reprosign keygen --public ~/.ssh/reprosign.pub --role admin --name gamma`,
		Args: cobra.NoArgs,
		PreRunE: func(*cobra.Command, []string) error {
			if existingKeyFile == "" || k.Role != "" || nats {
				return nil
			}
			return failure.Usagef("--public requires --role and --name, or --nats: the public key and its checksum include the name, which is not in the file")
		},
		RunE: a.runE(func(context.Context, []string) error {
			// Create a key in the file of --out, or read the existing key of --public. With
			// --nats, k.Role is empty, which makes both work on an nkey, a key for the bus.
			file, publicKey := out, k.Create
			if existingKeyFile != "" {
				file, publicKey = existingKeyFile, k.Public
			}
			public, err := publicKey(file)
			if err != nil {
				return err
			}
			var checksum string
			if k.Role != "" {
				checksum = policydiff.KeyChecksum(public)
			}
			if output == "json" {
				return a.PrintJSON(keyDocument{"reprosign/key/v1", public, checksum, k.Role, k.Name, file})
			}
			a.Printf("%s", public)
			if out != "" {
				a.Donef("%s contains the private key; the line on standard output is for the policy", out)
			}
			if checksum != "" {
				a.Notef("the key's checksum is %s; admins see it when they sign a policy that adds the key", checksum)
			}
			return nil
		}),
	}
	cmd.Flags().StringVar(&k.Role, "role", "", "one of "+strings.Join(setup.KeyRoles(), ", "))
	cmd.Flags().StringVar(&k.Name, "name", "", "name of the key's owner")
	cmd.Flags().BoolVar(&nats, "nats", false, "create an nkey, which a party needs to connect to the bus")
	cmd.Flags().StringVar(&out, "out", "", "new file for the private key")
	cmd.MarkFlagsOneRequired("role", "nats")
	cmd.MarkFlagsMutuallyExclusive("role", "nats")
	cmd.MarkFlagsMutuallyExclusive("name", "nats")
	cmd.MarkFlagsRequiredTogether("role", "name")
	cmd.Flags().StringVar(&existingKeyFile, "public", "", "file with a private key, or with an OpenSSH public key, whose public key is printed")
	cmd.MarkFlagsOneRequired("out", "public")
	cmd.MarkFlagsMutuallyExclusive("out", "public")
	console.OutputFlag(cmd, &output, "text", "json")
	console.Complete(cmd, "role", setup.KeyRoles()...)
	return cmd
}

// keyDocument is the JSON output of reprosign keygen.
type keyDocument struct {
	Schema   string `json:"schema"`
	Public   string `json:"public"`            // in the format of the policy
	Checksum string `json:"checksum,omitzero"` // shown to admins; empty for an nkey
	Role     string `json:"role,omitzero"`
	Name     string `json:"name,omitzero"`
	File     string `json:"file"` // value of --out or --public
}
