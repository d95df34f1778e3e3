package main

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/spf13/cobra"
	"golang.org/x/mod/module"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/program"
	"github.com/reprosign/reprosign/internal/userfile"
)

func (a *app) recipeCommand() *cobra.Command {
	return group("recipe", "Write recipes for release requests", a.recipeDebianCommand(), a.recipeGolangCommand())
}

func (a *app) recipeDebianCommand() *cobra.Command {
	var o debianOptions
	cmd := &cobra.Command{
		Use:   "debian DSC --url-base URL",
		Short: "Print the recipe for a Debian source package",
		Long: `Print the recipe for a Debian source package. It contains the .dsc, which is hashed here, and the files that the .dsc
lists, with SHA-256 and size. Rebuilders download them from the directory --url-base.`,
		Example: `  reprosign recipe debian hello_2.10-3.dsc --url-base https://deb.example.org/pool/h/hello >hello.json`,
		Args:    cobra.ExactArgs(1),
		RunE: a.do(func(_ context.Context, args []string) error {
			r, _, err := debianRecipe(args[0], o)
			if err != nil {
				return err
			}
			return a.printRecipe(r)
		}),
	}
	o.flags(cmd, "required")
	program.Require(cmd, "url-base")
	return cmd
}

func (a *app) recipeGolangCommand() *cobra.Command {
	var zip, download, goos, goarch, tags, names string
	var urls []string
	cmd := &cobra.Command{
		Use:   "golang MODULE@VERSION PACKAGE… (--zip FILE | --download FILE)",
		Short: "Print the recipe for programs of a Go module",
		Long: `Print the recipe for programs of a Go module. The recipe contains the digest of the module's zip file, as module
proxies serve it. Name that file with --zip, or name a file with the output of go mod download -json with --download.`,
		Example: `  go mod download -json example.org/hello@v1.2.3 >hello.download
  reprosign recipe golang example.org/hello@v1.2.3 example.org/hello/cmd/hello --download hello.download >hello.json`,
		Args: cobra.MinimumNArgs(2),
		RunE: a.do(func(_ context.Context, args []string) error {
			mod, version, _ := strings.Cut(args[0], "@")
			if err := module.Check(mod, version); err != nil {
				return failure.New(failure.Usage, err)
			}
			if download != "" {
				var err error
				if zip, err = downloadedZip(download, mod, version); err != nil {
					return err
				}
			}
			source, err := zipSource(zip, version, urls)
			if err != nil {
				return err
			}
			r := attest.Recipe{Backend: "golang", Sources: []attest.Source{source}, Parameters: map[string]string{
				"module": mod, "version": version, "packages": strings.Join(args[1:], " "),
			}}
			set(r.Parameters, "goos", goos)
			set(r.Parameters, "goarch", goarch)
			set(r.Parameters, "tags", tags)
			set(r.Parameters, "names", names)
			request := attest.Request{Recipe: r}
			fillFromModule(&request)
			if err := checkRecipe(request); err != nil {
				return failure.New(failure.Usage, err)
			}
			return a.printRecipe(r)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&zip, "zip", "", "the module's zip file")
	f.StringVar(&download, "download", "", "file with the output of go mod download -json")
	f.StringArrayVar(&urls, "url", nil, "URL of the zip file; may be given several times")
	f.StringVar(&goos, "goos", "", "target system (default linux)")
	f.StringVar(&goarch, "goarch", "", "target architecture, named as in Go (default that of the release)")
	f.StringVar(&tags, "tags", "", "build tags, separated by commas")
	f.StringVar(&names, "names", "", "versioned names the files PROGRAM_VERSION_SYSTEM_ARCHITECTURE, so that no two releases have the same names")
	complete(cmd, "names", "versioned")
	cmd.MarkFlagsOneRequired("zip", "download")
	cmd.MarkFlagsMutuallyExclusive("zip", "download")
	return cmd
}

// downloadedZip returns the path of the zip file from the output of go mod
// download -json, which must be about this module.
func downloadedZip(path, mod, version string) (string, error) {
	const most = 1 << 20
	data, err := config.ReadFile(path, most)
	if err != nil {
		return "", err
	}
	var d struct{ Path, Version, Zip, Error string } // among others
	if err := json.Unmarshal(data, &d); err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	switch {
	case d.Error != "":
		return "", fmt.Errorf("%s: go could not download it: %s", path, plain(d.Error))
	case d.Path != mod || d.Version != version:
		return "", fmt.Errorf("%s: it is about %s@%s, not %s@%s", path, plain(d.Path), plain(d.Version), mod, version)
	case d.Zip == "":
		return "", fmt.Errorf("%s: it names no zip file", path)
	}
	return d.Zip, nil
}

func zipSource(path, version string, urls []string) (attest.Source, error) {
	f, err := config.Open(path)
	if err != nil {
		return attest.Source{}, err
	}
	defer f.Close()
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return attest.Source{}, fmt.Errorf("reading %s: %w", path, err)
	}
	digest, err := userfile.Digest(path)
	if err != nil {
		return attest.Source{}, err
	}
	return attest.Source{Name: version + ".zip", SHA256: digest, Size: size, URLs: urls}, nil
}

// printRecipe checks a recipe and prints it in the form that submit reads.
func (a *app) printRecipe(r attest.Recipe) error {
	data, err := attest.MarshalCanonical(r)
	if err != nil {
		return err
	}
	if r, err = parseRecipe(data); err != nil { // sorted and checked
		return err
	}
	return a.printJSON(r)
}

// set sets a parameter unless it is empty.
func set(parameters map[string]string, name, value string) {
	if value != "" {
		parameters[name] = value
	}
}
