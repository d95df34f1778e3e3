package main

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/userfile"
)

// debianOptions are what a .dsc does not say of its recipe.
type debianOptions struct{ base, build, options string }

func (o *debianOptions) flags(cmd *cobra.Command, otherwise string) {
	cmd.Flags().StringVar(&o.base, "url-base", "", "URL from which rebuilders download the files of a .dsc: their directory, or one of them ("+otherwise+")")
	cmd.Flags().StringVar(&o.build, "build", "", "which packages of a .dsc to build: binary (all of them), any or all")
	cmd.Flags().StringVar(&o.options, "build-options", "", "DEB_BUILD_OPTIONS for Debian's packages")
	complete(cmd, "build", "binary", "any", "all")
}

// isDSC tells a .dsc from a recipe. Files that are often taken for a .dsc count
// as one, and are refused by what they are.
func isDSC(path string) bool {
	switch strings.ToLower(filepath.Ext(path)) {
	case ".dsc", ".changes", ".buildinfo":
		return true
	}
	return false
}

// debianRecipe makes the recipe for a .dsc. It checks no signature: who made
// the .dsc is the publisher's to know.
func debianRecipe(path string, o debianOptions) (attest.Recipe, packaging.SourcePackage, error) {
	fail := func(err error) (attest.Recipe, packaging.SourcePackage, error) {
		return attest.Recipe{}, packaging.SourcePackage{}, fmt.Errorf("%s: %w", path, err)
	}
	data, err := config.ReadFile(path, packaging.MaxDSC)
	if err != nil {
		return attest.Recipe{}, packaging.SourcePackage{}, err
	}
	says, err := packaging.ReadDSC(data)
	if err != nil {
		return fail(err)
	}
	r := attest.Recipe{Backend: "debian", Parameters: map[string]string{}}
	set(r.Parameters, "build", o.build)
	set(r.Parameters, "build_options", o.options)
	base := o.base
	if base == "" {
		base, err = directoryURL(filepath.Dir(path), says.Files)
	}
	r.Sources = append(r.Sources, says.Files...)
	r.Sources = append(r.Sources, attest.Source{Name: filepath.Base(path), SHA256: attest.SHA256(data), Size: int64(len(data))})
	if err == nil {
		base, err = withoutFile(base, r.Sources)
	}
	if err != nil {
		return fail(err)
	}
	for i := range r.Sources {
		r.Sources[i].URLs = []string{base + "/" + r.Sources[i].Name}
	}
	sortSources(r.Sources)
	return r, says, errors.Join(r.Check(), checkRecipe(attest.Request{Recipe: r}))
}

// directoryURL returns the URL of a directory on this machine that holds the
// files of a source package.
func directoryURL(dir string, files []attest.Source) (string, error) {
	for _, f := range files {
		digest, err := userfile.Digest(filepath.Join(dir, f.Name))
		if errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("%s is not in the same directory; put it there, or say with --url-base where rebuilders get the files", f.Name)
		}
		if err != nil {
			return "", err
		}
		if digest != f.SHA256 {
			return "", fmt.Errorf("%s in the same directory is another file: SHA-256 %v, listed is %v", f.Name, digest, f.SHA256)
		}
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	return (&url.URL{Scheme: "file", Path: dir}).String(), nil
}

// withoutFile returns the URL of the directory that holds the files. People paste
// the link to one of them as well.
func withoutFile(base string, files []attest.Source) (string, error) {
	base = strings.TrimSuffix(base, "/")
	slash := strings.LastIndexByte(base, '/')
	directory, last := base[:max(slash, 0)], base[slash+1:]
	name, query, _ := strings.Cut(last, "?")
	if unescaped, err := url.PathUnescape(name); err == nil {
		name = unescaped
	}
	for _, f := range files {
		if f.Name == name && query == "" {
			return directory, nil
		}
	}
	if strings.HasSuffix(name, ".dsc") || strings.Contains(name, ".tar.") {
		return "", fmt.Errorf("--url-base is a link to %s, want the URL of the directory that holds the files, or a plain link to one of them", last)
	}
	return base, nil
}
