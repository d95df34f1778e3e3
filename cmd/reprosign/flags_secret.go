package main

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// secretFile is the annotation of flags that name a file with a secret.
const secretFile = "reprosign-secret-file"

// secretFileFlag defines a flag that names a file with a secret, which must exist when the command
// starts. It does not suit a passphrase that only a first run needs: people delete that file.
func secretFileFlag(cmd *cobra.Command, file *string, name, help string) {
	cmd.Flags().StringVar(file, name, "", help)
	markSecretFile(cmd, name)
}

func markSecretFile(cmd *cobra.Command, name string) {
	cmd.Flags().Lookup(name).Annotations = map[string][]string{secretFile: nil}
}

// checkSecretFiles fails if such a flag names no file. A flag's own parser cannot do this,
// because pflag repeats the value in its error.
func checkSecretFiles(cmd *cobra.Command) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if _, secret := f.Annotations[secretFile]; !secret || err != nil {
			return
		}
		files := []string{f.Value.String()}
		if several, ok := f.Value.(pflag.SliceValue); ok {
			files = several.GetSlice()
		}
		if wrong := config.CheckSecretFlag(f.Name, files...); wrong != nil {
			err = failure.New(failure.Usage, wrong)
		}
	})
	return err
}
