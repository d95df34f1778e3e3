package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/keys/sealed"
)

func (a *app) shareListCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "list SEALED",
		Short: "Show what a sealed file is, and who holds its shares",
		Long: `Show the label, the fingerprint, the threshold and the holders of a sealed file. No key is required. Anyone can write a file
with this label and these holders, so compare the fingerprint with the one that was printed when the shares were made.`,
		Example: `  reprosign share list primary.sealed`,
		Args:    cobra.ExactArgs(1),
		RunE: a.do(func(_ context.Context, args []string) error {
			f, err := sealed.Read(args[0])
			if err != nil {
				return err
			}
			if output == "json" {
				return a.printJSON(newSealedDocument(f))
			}
			a.printSealed(f)
			return nil
		}),
	}
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *app) printSealed(f *sealed.File) {
	a.print("label:       %s", f.Label)
	a.print("id:          %s", f.ID)
	a.print("generation:  %d", f.Generation)
	a.print("fingerprint: %s", f.Fingerprint())
	a.print("threshold:   %d of %s", f.Threshold, words.Count(len(f.Holders), "holder"))
	for _, h := range f.Holders {
		for _, key := range h.Keys {
			a.print("holder:      %s %s", h.Name, sealed.DescribeKey(key))
		}
	}
}

// sealedDocument describes a sealed file for programs.
type sealedDocument struct {
	Schema      string           `json:"schema"`
	Label       string           `json:"label"`
	ID          string           `json:"id"`
	Generation  int              `json:"generation"`
	Fingerprint string           `json:"fingerprint"`
	Threshold   int              `json:"threshold"`
	Holders     []holderDocument `json:"holders"`
}

type holderDocument struct {
	Name string   `json:"name"`
	Keys []string `json:"keys"`
}

func newSealedDocument(f *sealed.File) sealedDocument {
	doc := sealedDocument{
		Schema: "reprosign/share-list/v1", Label: f.Label, ID: f.ID, Generation: f.Generation,
		Fingerprint: f.Fingerprint(), Threshold: f.Threshold,
	}
	for _, h := range f.Holders {
		doc.Holders = append(doc.Holders, holderDocument(h))
	}
	return doc
}
