package main

import (
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/service/program"
)

// complete offers the words of a flag to the shell.
func complete(cmd *cobra.Command, flag string, choices ...string) {
	if err := cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(choices, cobra.ShellCompDirectiveNoFileComp)); err != nil {
		panic(err) // there is no such flag, or it has completions already
	}
}

// formsAnnotation holds the values that -o accepts.
const formsAnnotation = "forms"

// outputFlag defines -o; the first form is the default.
func outputFlag(cmd *cobra.Command, output *string, forms ...string) {
	cmd.Flags().StringVarP(output, "output", "o", forms[0], "output format: "+words.Or(forms))
	cmd.Flags().Lookup("output").Annotations = map[string][]string{formsAnnotation: forms}
	complete(cmd, "output", forms...)
}

// checkOutput checks the value of -o, if the command has that flag. [app.do] calls it.
func checkOutput(cmd *cobra.Command) error {
	f := cmd.Flags().Lookup("output")
	if f == nil {
		return nil
	}
	return oneOf(f.Name, f.Value.String(), f.Annotations[formsAnnotation]...)
}

// oneOf checks the value of a flag that names one of a few.
func oneOf(flag, value string, allowed ...string) error {
	if slices.Contains(allowed, value) {
		return nil
	}
	return failure.Usagef("--%s is %q, must be %s", flag, value, words.Or(allowed))
}

// durationFlag defines a flag for a duration, which may be in days.
func durationFlag(cmd *cobra.Command, value *time.Duration, name string, usual time.Duration, help string) {
	*value = usual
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

// writeOut writes a result to a file, or to standard output if none is named.
func (a *app) writeOut(file string, data []byte, force bool) error {
	if file == "" {
		_, err := a.stdout.Write(data)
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
	outputFlag(cmd, &f.output, "text", "json")
	program.Require(cmd, "dir")
}

// filesDocument says for programs which files a command wrote.
type filesDocument struct {
	Schema string   `json:"schema"`
	Dir    string   `json:"dir"`
	Files  []string `json:"files"` // relative to the directory
	// Only for trust export:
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

// printExported prints the names of files, for programs with the rest of a document.
func (a *app) printExported(to exportFlags, doc filesDocument, files []export.File) error {
	doc.Schema, doc.Dir = "reprosign/files/v1", to.dir
	for _, f := range files {
		doc.Files = append(doc.Files, f.Name)
	}
	if to.output == "json" {
		return a.printJSON(doc)
	}
	for _, name := range doc.Files {
		a.print("%s", name)
	}
	return nil
}
