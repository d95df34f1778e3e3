package main

import (
	"errors"
	"fmt"
	"os"
	"path"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/userfile"
)

// readEvidence reads evidence in canonical form. What is none does not verify.
func readEvidence(path string) ([]byte, error) {
	data, err := config.ReadJSON(path, evidence.MaxBundle)
	if errors.Is(err, attest.ErrMalformed) {
		return nil, failure.Newf(failure.Unverified, "this is no evidence: %w", err)
	}
	return data, err
}

// readBundle reads the evidence of a release.
func readBundle(path string) (*evidence.Bundle, error) {
	data, err := readEvidence(path)
	if err != nil {
		return nil, err
	}
	return parseBundle(path, data)
}

func parseBundle(path string, data []byte) (*evidence.Bundle, error) {
	b, err := evidence.Parse(data)
	if err != nil {
		return nil, failure.Newf(failure.Unverified, "%s: %w", path, err)
	}
	return b, nil
}

// writeOut writes a result to a file, or to standard output if none is named.
func (a *app) writeOut(file string, data []byte, force bool) error {
	if file == "" {
		_, err := a.stdout.Write(data)
		return err
	}
	return userfile.Write(file, data, force)
}

// part is one file of a bundle.
type part struct {
	name string
	data []byte
}

// parts collects files and remembers the first error.
type parts struct {
	list []part
	err  error
}

func (p *parts) raw(name string, data []byte) { p.list = append(p.list, part{name, data}) }

func (p *parts) add(name string, encode func() ([]byte, error)) {
	data, err := encode()
	if err != nil && p.err == nil {
		p.err = unreadable(err)
	}
	p.raw(name, data)
}

// writeParts writes the files below dir and prints their names.
func (a *app) writeParts(dir string, list []part, force bool, output string) error {
	if err := writeParts(dir, list, force); err != nil {
		return err
	}
	if output == "json" {
		doc := filesDocument{Schema: "reprosign/files/v1", Dir: dir, Files: []string{}}
		for _, f := range list {
			doc.Files = append(doc.Files, f.name)
		}
		return a.printJSON(doc)
	}
	for _, f := range list {
		a.print("%s", f.name)
	}
	return nil
}

// filesDocument says for programs which files a command wrote.
type filesDocument struct {
	Schema string   `json:"schema"`
	Dir    string   `json:"dir"`
	Files  []string `json:"files"` // relative to the directory
}

// writeParts writes files below a directory, in their order.
func writeParts(dir string, list []part, force bool) error {
	const dirMode = 0o755
	if err := os.MkdirAll(dir, dirMode); err != nil {
		return fmt.Errorf("making the directory: %w", err)
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return fmt.Errorf("opening the directory: %w", err)
	}
	defer root.Close()
	for _, f := range list {
		if err := root.MkdirAll(path.Dir(f.name), dirMode); err != nil {
			return fmt.Errorf("making a directory: %w", err)
		}
		if err := userfile.WriteIn(root, f.name, f.data, force); err != nil {
			return err
		}
	}
	return nil
}
