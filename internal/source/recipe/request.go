package recipe

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/mod/module"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// Load reads a .dsc or a recipe into a request; "-" is standard input. If the request has no
// source, version or architecture, Load takes it from the .dsc or the Go module. A request that
// contradicts the .dsc is an error.
func Load(r *attest.Request, file string, o DebianOptions) error {
	if IsDSC(file) {
		recipe, dsc, err := fromDSC(file, o)
		if err != nil {
			return err
		}
		r.Recipe = recipe
		return fillFromDSC(r, filepath.Base(file), dsc)
	}
	if o != (DebianOptions{}) {
		return fmt.Errorf("--url-base, --build and --build-options are for a .dsc; set them in recipe %s", file)
	}
	var err error
	if r.Recipe, err = read(file); err != nil {
		return err
	}
	switch r.Recipe.Backend {
	case "debian":
		name, dsc, err := localDSC(file, r.Recipe)
		if err != nil {
			return err
		}
		if name != "" {
			return fillFromDSC(r, name, dsc)
		}
	case "golang":
		fillFromModule(r)
	}
	for _, f := range []struct{ flag, value string }{{"source", r.Source}, {"version", r.Version}, {"arch", r.Architecture}} {
		if f.value == "" {
			return fmt.Errorf("--%s is required: neither recipe %s nor a .dsc beside it specifies it", f.flag, file)
		}
	}
	return nil
}

// fillFromModule sets the source, version and architecture of r that are still empty, from
// its recipe for a Go module.
func fillFromModule(r *attest.Request) {
	p := r.Recipe.Parameters
	if prefix, _, ok := module.SplitPathVersion(p["module"]); ok {
		r.Source = cmp.Or(r.Source, path.Base(prefix))
	}
	r.Version = cmp.Or(r.Version, p["version"])
	r.Architecture = cmp.Or(r.Architecture, packaging.Architecture(p["goarch"]), packaging.Architecture(runtime.GOARCH))
}

// fillFromDSC sets the source, version and architecture of r that are still empty from dsc,
// and checks that the others agree with it. name is the file name of the .dsc.
func fillFromDSC(r *attest.Request, name string, dsc packaging.SourcePackage) error {
	r.Source = cmp.Or(r.Source, dsc.Name)
	r.Version = cmp.Or(r.Version, dsc.Version)
	if r.Architecture == "" {
		var err error
		if r.Architecture, err = architectureOf(name, dsc); err != nil {
			return err
		}
	}
	err := dsc.Check(name, *r)
	if c, ok := errors.AsType[*packaging.Contradiction](err); ok {
		flag := map[string]string{"source": "--source", "version": "--version", "architecture": "--arch"}[c.What]
		return fmt.Errorf("%s is %q, but %s says %s %q", flag, c.Requested, c.File, c.What, c.Found)
	}
	// Debian's build "any" makes only the architecture-dependent packages, and this source
	// has none.
	if r.Recipe.Parameters["build"] == "any" && slices.Equal(dsc.Architectures, []string{packaging.Independent}) {
		return fmt.Errorf("nothing would be built: the packages of %s are for all architectures, and the recipe's build is any; change it to all", name)
	}
	return err
}

// architectureOf returns this machine's architecture if dsc can be built on it. Otherwise
// it returns the architecture that dsc lists, or an error if dsc lists several or a
// wildcard such as any-arm. name is the file name of the .dsc.
func architectureOf(name string, dsc packaging.SourcePackage) (string, error) {
	native := attest.Request{Source: dsc.Name, Version: dsc.Version, Architecture: packaging.Architecture(runtime.GOARCH)}
	if dsc.Check(name, native) == nil {
		return native.Architecture, nil
	}
	if len(dsc.Architectures) == 1 && !strings.Contains(dsc.Architectures[0], "any") {
		return dsc.Architectures[0], nil
	}
	return "", fmt.Errorf("%s builds for %s, not for this machine (%s); submit it with --arch", name, strings.Join(dsc.Architectures, " "), native.Architecture)
}

// localDSC reads the .dsc of r from the directory of recipePath, or from one of its file
// URLs, and checks that r has the files that the .dsc lists. It returns the name of the
// .dsc, which is empty if no local file has the right digest.
func localDSC(recipePath string, r attest.Recipe) (string, packaging.SourcePackage, error) {
	for _, s := range r.Sources {
		if !IsDSC(s.Name) {
			continue
		}
		places := []string{filepath.Join(filepath.Dir(recipePath), s.Name)}
		for _, from := range s.URLs {
			if u, err := url.Parse(from); err == nil && u.Scheme == "file" {
				places = append(places, u.Path)
			}
		}
		for _, place := range places {
			data, err := userfile.ReadFile(place, packaging.MaxDSC)
			if err != nil || attest.SHA256(data) != s.SHA256 {
				continue
			}
			dsc, err := packaging.ReadDSC(data)
			if err == nil {
				err = checkHasFiles(r, dsc.Files)
			}
			if err != nil {
				return "", dsc, fmt.Errorf("%s: %w", place, err)
			}
			return s.Name, dsc, nil
		}
	}
	return "", packaging.SourcePackage{}, nil
}

// checkHasFiles returns an error for the first of files that is not a source of r.
func checkHasFiles(r attest.Recipe, files []attest.Source) error {
	for _, f := range files {
		same := func(s attest.Source) bool { return s.Name == f.Name && s.SHA256 == f.SHA256 && s.Size == f.Size }
		if !slices.ContainsFunc(r.Sources, same) {
			return fmt.Errorf("the recipe lacks %s of %d bytes with SHA-256 %v, which the .dsc lists", f.Name, f.Size, f.SHA256)
		}
	}
	return nil
}
