package pacman

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/source/archive"
)

const (
	maxConfig = 1 << 20 // size limit of a makepkg.conf with its drop-in files, in bytes

	devtoolsDir = "usr/share/devtools/"
	// lastUnrecordedDevtools is the last version of devtools that did not record itself in
	// a package's .BUILDINFO. Arch's own tools use its settings for all packages of that
	// time.
	lastUnrecordedDevtools = "20210202-3"
)

// addConfig adds to plan the makepkg.conf that build used, if it came from devtools, Arch's
// tools for building in a chroot. That file is not in the build environment, because
// devtools is installed outside of the chroot.
func (p *planner) addConfig(ctx context.Context, plan *archive.Plan, build packaging.BuildInfo) error {
	devtools, err := p.findDevtools(ctx, build)
	if err != nil || devtools.Name == "" {
		return err
	}
	file, err := p.download(ctx, devtools, p.sharedDir())
	if err != nil {
		return err
	}
	dir := filepath.Join(p.scratch, "devtools-"+devtools.Version)
	if err := unpackDevtools(file, dir); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	text, err := readDevtoolsConfig(dir, plan.Architecture, slices.ContainsFunc(build.Installed, readsDropIns))
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return p.addData(plan, ConfigName, text)
}

// findDevtools returns the devtools package whose makepkg.conf build used, chosen as in
// Arch's makerepropkg. It returns the zero package if the build used the makepkg.conf of
// its own environment. If no archive has the recorded version, it warns and uses the
// current version.
func (p *planner) findDevtools(ctx context.Context, build packaging.BuildInfo) (buildenv.Package, error) {
	find := func(version string) (buildenv.Package, error) {
		return p.find(ctx, packaging.InstalledPackage{Name: "devtools", Version: version, Architecture: "any"})
	}
	// Old versions of devtools did not record themselves. The directory /build suggests
	// that they were used.
	toolUnknown := build.Tool == "" || build.Tool == "makepkg" && packaging.CompareVersions(build.ToolVersion, "6.0.1") <= 0
	switch {
	case toolUnknown && build.BuildDir == "/build":
		found, err := find(lastUnrecordedDevtools)
		if errors.Is(err, errNoPackage) { // another distribution
			return buildenv.Package{}, nil
		}
		return found, err
	case build.Tool != "devtools":
		return buildenv.Package{}, nil
	}
	// The build has recorded its version of devtools. If that version is malformed, it is
	// not searched for, and counts as missing.
	err := fmt.Errorf("devtools %q: %w", build.ToolVersion, errNoPackage)
	// The recorded version includes the package's architecture, as in 1:1.3-1-any.
	if version, ok := strings.CutSuffix(build.ToolVersion, "-any"); ok && !strings.Contains(version, "/") {
		var found buildenv.Package
		found, err = find(version)
		if !errors.Is(err, errNoPackage) {
			return found, err
		}
	}
	// Packagers also use versions that were never published. Fall back to the version that
	// the archives list now.
	newest, listed := p.Find("devtools", "")
	if !listed {
		return buildenv.Package{}, err
	}
	p.config.Warnf("%s %s was built with devtools %q, which no archive of the suite has; using the settings of devtools %s", build.Base, build.Version, build.ToolVersion, newest.Version)
	return find(newest.Version)
}

// readsDropIns reports whether a package has a makepkg that reads /etc/makepkg.conf.d.
func readsDropIns(p packaging.InstalledPackage) bool {
	return p.Name == "pacman" && packaging.CompareVersions(p.Version, "6.1") >= 0
}

func unpackDevtools(file, dir string) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	members, err := packaging.OpenPacman(f)
	if err != nil {
		return err
	}
	return unpackInside(members, dir, func(name string) (string, bool) { return name, strings.HasPrefix(name, devtoolsDir) })
}

// readDevtoolsConfig returns the makepkg settings for architecture as one file, from the
// devtools package that is unpacked in dir. devtools copies these settings over
// /etc/makepkg.conf and into /etc/makepkg.conf.d. If dropIns is true, the result also
// sources the files in that directory that devtools would not overwrite.
func readDevtoolsConfig(dir, architecture string, dropIns bool) ([]byte, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	main := devtoolsDir + "makepkg.conf.d/" + architecture + ".conf"
	if _, err := root.Lstat(main); err != nil {
		main = devtoolsDir + "makepkg-" + architecture + ".conf" // before version 1
	}
	text, err := root.ReadFile(main)
	if err != nil {
		return nil, fmt.Errorf("it has no makepkg.conf for %s: %w", architecture, err)
	}
	text = append(text, '\n')
	entries, err := fs.ReadDir(root.FS(), main+".d")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return path.Ext(e.Name()) != ".conf" })
	if dropIns {
		replaced := []string{"'*.conf'"} // the unexpanded pattern, if no file matches
		for _, e := range entries {
			replaced = append(replaced, words.ShellQuote(e.Name()))
		}
		text = fmt.Appendf(text, "for part in /etc/makepkg.conf.d/*.conf; do case ${part##*/} in %s) ;; *) source \"$part\" ;; esac; done\n",
			strings.Join(replaced, "|"))
	}
	for _, e := range entries {
		part, err := root.ReadFile(main + ".d/" + e.Name())
		if err != nil {
			return nil, err
		}
		text = append(append(text, part...), '\n')
		if len(text) > maxConfig {
			return nil, fmt.Errorf("its settings have more than %d bytes", maxConfig)
		}
	}
	return text, nil
}
