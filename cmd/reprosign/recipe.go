package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/cmd/internal/console"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/source/recipe"
	"github.com/reprosign/reprosign/rebuilder/backend"
)

func (a *app) recipeCommand() *cobra.Command {
	return group("recipe", "Write recipes for release requests", a.recipeDebianCommand(), a.recipeGolangCommand())
}

func (a *app) recipeDebianCommand() *cobra.Command {
	var o recipe.DebianOptions
	cmd := &cobra.Command{
		Use:   "debian DSC --url-base URL",
		Short: "Print the recipe for a Debian source package",
		Long: `Print the recipe for a Debian source package. It contains the .dsc, which is hashed here, and the files that the .dsc
lists, with SHA-256 and size. Rebuilders download them from the directory --url-base.`,
		Example: `  reprosign recipe debian hello_2.10-3.dsc --url-base https://deb.example.org/pool/h/hello >hello.json`,
		Args:    cobra.ExactArgs(1),
		RunE: a.runE(func(_ context.Context, args []string) error {
			r, err := recipe.Debian(args[0], o, backend.CheckRecipe)
			if err != nil {
				return err
			}
			return a.PrintJSON(r)
		}),
	}
	debianFlags(cmd, &o, "required")
	daemon.Require(cmd, "url-base")
	return cmd
}

func (a *app) recipeGolangCommand() *cobra.Command {
	var m recipe.GoModule
	cmd := &cobra.Command{
		Use:   "golang MODULE@VERSION PACKAGE… (--zip FILE | --download FILE)",
		Short: "Print the recipe for programs of a Go module",
		Long: `Print the recipe for programs of a Go module. The recipe contains the digest of the module's zip file, as module
proxies serve it. Name that file with --zip, or name a file with the output of go mod download -json with --download.`,
		Example: `  go mod download -json example.org/hello@v1.2.3 >hello.download
  reprosign recipe golang example.org/hello@v1.2.3 example.org/hello/cmd/hello --download hello.download >hello.json`,
		Args: cobra.MinimumNArgs(2),
		RunE: a.runE(func(_ context.Context, args []string) error {
			m.Path, m.Version, _ = strings.Cut(args[0], "@")
			m.Packages = args[1:]
			r, err := recipe.Golang(m, backend.CheckRecipe)
			if err != nil {
				return err
			}
			return a.PrintJSON(r)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&m.Zip, "zip", "", "the module's zip file")
	f.StringVar(&m.Download, "download", "", "file with the output of go mod download -json")
	f.StringArrayVar(&m.URLs, "url", nil, "URL of the zip file; may be given several times")
	f.StringVar(&m.GOOS, "goos", "", "target system (default linux)")
	f.StringVar(&m.GOARCH, "goarch", "", "target architecture, named as in Go (default the release's architecture)")
	f.StringVar(&m.Tags, "tags", "", "build tags, separated by commas")
	f.StringVar(&m.Names, "names", "", "with the value versioned, name the files PROGRAM_VERSION_SYSTEM_ARCHITECTURE, so that no two releases have the same names")
	console.Complete(cmd, "names", "versioned")
	cmd.MarkFlagsOneRequired("zip", "download")
	cmd.MarkFlagsMutuallyExclusive("zip", "download")
	return cmd
}

// debianFlags defines the flags for a .dsc. defaultHelp is added to the help text of
// --url-base, and describes its default.
func debianFlags(cmd *cobra.Command, o *recipe.DebianOptions, defaultHelp string) {
	cmd.Flags().StringVar(&o.URLBase, "url-base", "", "URL from which rebuilders download the files of a .dsc: their directory, or one of them ("+defaultHelp+")")
	cmd.Flags().StringVar(&o.Build, "build", "", "which packages of a .dsc to build: any (architecture-dependent), all (independent) or binary (both)")
	cmd.Flags().StringVar(&o.Options, "build-options", "", "DEB_BUILD_OPTIONS for Debian's packages")
	console.Complete(cmd, "build", "binary", "any", "all")
}
