package main

import (
	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/client/export"
	"github.com/reprosign/reprosign/internal/service/program"
)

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
