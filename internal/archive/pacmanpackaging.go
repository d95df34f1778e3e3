package archive

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
)

const (
	maxPackaging = 64 << 20 // bytes of a PKGBUILD with the files beside it
	maxConfig    = 1 << 20  // bytes of makepkg.conf
	configName   = "makepkg.conf"
)

// fetchPackaging downloads the PKGBUILD of a package with the files beside it, and returns
// their directory.
func (p *pacmanPlanner) fetchPackaging(ctx context.Context, build packaging.BuildInfo) (string, error) {
	if p.config.Packaging == "" {
		return "", errors.New("its PKGBUILD is required: give --packaging with the directory that has it, or with the URL to download it from")
	}
	from := strings.NewReplacer("{base}", projectPath(build.Base), "{tag}", versionTag(build.Version)).Replace(p.config.Packaging)
	dir := filepath.Join(p.scratch, "packaging", build.Base+"-"+build.Version)
	err := p.client.Get(ctx, []string{from}, maxPackaging, func(_ string, body io.Reader) error { return unpackPackaging(body, dir) })
	if err != nil {
		return "", fmt.Errorf("downloading its PKGBUILD: %w", err)
	}
	return dir, nil
}

// unpackPackaging takes the files of the archive's one directory. makepkg needs none below it.
func unpackPackaging(r io.Reader, dir string) error {
	z, err := gzip.NewReader(r)
	if err != nil {
		return err
	}
	archive := tar.NewReader(io.LimitReader(z, maxPackaging))
	for {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		name := path.Base(h.Name)
		if h.Typeflag != tar.TypeReg || strings.Count(strings.TrimPrefix(h.Name, "./"), "/") != 1 || name != srcInfoName && attest.CheckArtifactName(name) != nil {
			continue
		}
		if err := store(filepath.Join(dir, name), archive); err != nil {
			return err
		}
	}
}

// versionTag is how Arch Linux tags a version: git allows no colon and no tilde.
func versionTag(version string) string {
	return strings.NewReplacer(":", "-", "~", ".").Replace(version)
}

// projectPath is how Arch Linux names the repository of a PKGBUILD in URLs.
func projectPath(base string) string {
	for _, rule := range projectRules {
		base = rule.from.ReplaceAllString(base, rule.to)
	}
	return base
}

var projectRules = []struct {
	from *regexp.Regexp
	to   string
}{
	{regexp.MustCompile(`([a-zA-Z0-9]+)\+([a-zA-Z]+)`), "$1-$2"},
	{regexp.MustCompile(`\+`), "plus"},
	{regexp.MustCompile(`[^a-zA-Z0-9_.-]`), "-"},
	{regexp.MustCompile(`[_-]{2,}`), "-"},
	{regexp.MustCompile(`^tree$`), "unix-tree"},
}

// addConfig adds the makepkg.conf that a package was built with. That of devtools is not in the
// build environment: devtools is installed outside of it.
func (p *pacmanPlanner) addConfig(ctx context.Context, plan *Plan, build packaging.BuildInfo) error {
	if build.Tool != "devtools" {
		return nil
	}
	text, err := p.devtoolsConfig(ctx, build.ToolVersion, plan.Architecture)
	if err != nil {
		return err
	}
	return p.addData(plan, configName, text)
}

// devtoolsConfig returns the makepkg.conf for an architecture from the package devtools. The
// version is that of a .BUILDINFO, such as 1:1.3.2-1-any.
func (a *Pacman) devtoolsConfig(ctx context.Context, version, architecture string) ([]byte, error) {
	version, ok := strings.CutSuffix(version, "-any")
	if !ok {
		return nil, fmt.Errorf("its .BUILDINFO has the version %q of devtools, expected the form VERSION-any", version)
	}
	found, err := a.find(ctx, packaging.InstalledPackage{Name: "devtools", Version: version, Architecture: "any"})
	if err != nil {
		return nil, err
	}
	file, err := a.download(ctx, found, a.shared())
	if err != nil {
		return nil, err
	}
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := readDevtoolsConfig(f, architecture)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return text, nil
}

// readDevtoolsConfig returns the file, and behind it those of its directory, as makepkg reads them.
func readDevtoolsConfig(r io.Reader, architecture string) ([]byte, error) {
	archive, closeArchive, err := packaging.OpenPacman(r)
	if err != nil {
		return nil, err
	}
	defer closeArchive()
	const newer, older = "usr/share/devtools/makepkg.conf.d/", "usr/share/devtools/makepkg-"
	parts := map[string][]byte{}
	for {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		main := h.Name == newer+architecture+".conf" || h.Name == older+architecture+".conf"
		if !main && !strings.HasPrefix(h.Name, newer+architecture+".conf.d/") || h.Typeflag != tar.TypeReg {
			continue
		}
		part, err := io.ReadAll(io.LimitReader(archive, maxConfig))
		if err != nil {
			return nil, err
		}
		parts[h.Name] = append(part, '\n')
	}
	if len(parts) == 0 {
		return nil, fmt.Errorf("it has no makepkg.conf for %s", architecture)
	}
	var names []string
	for name := range parts {
		names = append(names, name)
	}
	slices.Sort(names) // x86_64.conf stands before x86_64.conf.d/
	var text []byte
	for _, name := range names {
		text = append(text, parts[name]...)
	}
	return text, nil
}
