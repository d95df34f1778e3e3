package main

import (
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/service/daemon"
)

// durationFlag defines a duration flag that also accepts whole weeks and days, such as 7d.
func durationFlag(cmd *cobra.Command, value *time.Duration, name string, defaultValue time.Duration, help string) {
	*value = defaultValue
	cmd.Flags().Var((*durationValue)(value), name, help)
}

type durationValue time.Duration

// Set implements pflag.Value.
func (d *durationValue) Set(text string) error {
	parsed, err := policy.ParseDuration(text)
	*d = durationValue(parsed)
	return err
}

// String implements pflag.Value.
func (d *durationValue) String() string { return time.Duration(*d).String() }

// Type implements pflag.Value.
func (*durationValue) Type() string { return "duration" }

// secretFileAnnotation is the annotation of flags that name a file with a secret.
const secretFileAnnotation = "reprosign-secret-file"

// secretFileFlag defines a flag that names a file with a secret. The file must exist when
// the command starts, so do not use this for a passphrase that only the first run needs:
// users delete such files.
func secretFileFlag(cmd *cobra.Command, file *string, name, help string) {
	cmd.Flags().StringVar(file, name, "", help)
	markSecretFile(cmd, name)
}

func markSecretFile(cmd *cobra.Command, name string) {
	cmd.Flags().Lookup(name).Annotations = map[string][]string{secretFileAnnotation: nil}
}

// checkSecretFiles returns a usage error if a flag marked with secretFileAnnotation names a
// file that cannot be found. The flag's own parser cannot check this, because pflag would
// print the value in its error, and the value may be the secret itself.
func checkSecretFiles(cmd *cobra.Command) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if _, secret := f.Annotations[secretFileAnnotation]; !secret || err != nil {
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

// writeOut writes data to file, or to standard output if file is empty. force allows
// replacing an existing file.
func (a *app) writeOut(file string, data []byte, force bool) error {
	if file == "" {
		_, err := a.Stdout.Write(data)
		return err
	}
	return userfile.Write(file, data, force)
}

// exportFlags are the flags of commands that write files for other tools.
type exportFlags struct {
	dir, output string
	force       bool
}

func (f *exportFlags) define(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.dir, "dir", "", "directory for the files; created if it does not exist")
	cmd.Flags().BoolVar(&f.force, "force", false, "replace existing files")
	console.OutputFlag(cmd, &f.output, "text", "json")
	daemon.Require(cmd, "dir")
}

// filesDocument is the JSON output that lists the files that a command wrote.
type filesDocument struct {
	Schema string   `json:"schema"`
	Dir    string   `json:"dir"`
	Files  []string `json:"files"` // relative to the directory
	// Policy and Version are set only by trust export.
	Policy  uint64 `json:"policy_serial,omitzero"`
	Version string `json:"keyring_version,omitzero"`
}

// writeExport writes files and prints their names.
func (a *app) writeExport(to exportFlags, files []export.File) error {
	if err := export.Write(to.dir, files, to.force); err != nil {
		return err
	}
	return a.printExported(to, filesDocument{}, files)
}

// printExported prints the names of files. For JSON output, it adds them to doc and prints
// doc.
func (a *app) printExported(to exportFlags, doc filesDocument, files []export.File) error {
	doc.Schema, doc.Dir = "reprosign/files/v1", to.dir
	for _, f := range files {
		doc.Files = append(doc.Files, f.Name)
	}
	if to.output == "json" {
		return a.PrintJSON(doc)
	}
	for _, name := range doc.Files {
		a.Printf("%s", name)
	}
	return nil
}
