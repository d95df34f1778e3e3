package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/archive"
	"github.com/reprosign/reprosign/internal/setup"
)

const (
	aptProgram = "/usr/bin/apt-get"
	// archiveDir holds what was downloaded from Debian's archives.
	archiveDir = "archive"
)

// debianRelease returns the code name of this Debian release, or setup.ErrNoDebian.
func debianRelease() (string, error) {
	codename, err := setup.DebianRelease()
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(aptProgram); err != nil {
		return "", fmt.Errorf("%w: %w", setup.ErrNoDebian, err)
	}
	return codename, nil
}

// archivesOf returns the archives of a Debian release for the policy, on the mirrors that apt
// uses on this machine.
func archivesOf(ctx context.Context, codename string) ([]policy.Archive, error) {
	archives, err := setup.DebianArchives(codename)
	if err != nil {
		return nil, err
	}
	if archives == nil {
		return nil, fmt.Errorf("no keys of Debian %s are in /usr/share/keyrings; install or update debian-archive-keyring", codename)
	}
	known, err := output(ctx, "/", aptProgram, "indextargets", "--format", "$(CODENAME) $(SITE)", "Origin: Debian")
	if err != nil {
		return nil, err
	}
	for i, a := range archives {
		if urls := mirrorsOf(a.Release, known); urls != nil {
			archives[i].URLs = urls
		}
	}
	return archives, nil
}

// mirrorsOf returns the web servers of a release among lines with a release and a URL. apt
// knows other kinds of mirrors too, which agents cannot use.
func mirrorsOf(release, lines string) []string {
	var urls []string
	for line := range strings.Lines(lines) {
		url, ok := strings.CutPrefix(strings.TrimSpace(line), release+" ")
		if ok && strings.HasPrefix(url, "http") && !slices.Contains(urls, url) {
			urls = append(urls, url)
		}
	}
	return urls
}

// lookUpDebian finds the newest version of the release's package, and downloads what Debian
// published.
func (d *demo) lookUpDebian(ctx context.Context, r *release) error {
	dir := d.place.party(archiveDir)
	catalog, err := archive.Open(ctx, policy.IndexApt, archive.Config{Archives: d.archives, Architecture: d.architecture, Cache: dir})
	if err != nil {
		return err
	}
	defer catalog.Close()
	plans, err := catalog.Plan(ctx, archive.Target{Name: r.name})
	if err != nil {
		return err
	}
	plan, deb := plans[0], plans[0].Published[0]
	files, err := plan.Download(ctx, dir)
	if err != nil {
		return err
	}
	r.version, r.claim = plan.Version, files[0]
	d.screen.event("archive", "publishes %s %s with SHA-256 %s…; its build environment has %d packages",
		r.name, r.version, deb.SHA256.Short(), len(plan.List.Packages))
	return nil
}
