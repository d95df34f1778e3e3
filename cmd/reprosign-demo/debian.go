package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/base/fetch"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/archive/formats"
)

const (
	// debianName is the Debian package: small, without architecture, and built in seconds.
	debianName = "distro-info-data"
	aptProgram = "/usr/bin/apt-get"
	// archiveDir holds what was downloaded from Debian's archives.
	archiveDir = "archive"
)

// debianArchives returns the archives of this machine's Debian release, with the mirrors
// that apt uses. On another distribution, such as Ubuntu, or if that release's keys are
// missing, it falls back to trixie and then bookworm.
func debianArchives(ctx context.Context) ([]policy.Archive, error) {
	if !osfile.Exists(aptProgram) {
		return nil, errors.New("this machine has no apt")
	}
	mirrors, err := commandOutput(ctx, "/", aptProgram, "indextargets", "--format", "$(CODENAME) $(SITE)", "Origin: Debian")
	if err != nil {
		return nil, err
	}
	codenames := []string{"trixie", "bookworm"}
	if own, err := setup.DebianRelease(); err == nil {
		codenames = slices.Insert(codenames, 0, own)
	}
	for _, codename := range codenames {
		archives, err := setup.DebianArchives(codename)
		if err != nil {
			return nil, err
		}
		for i, a := range archives {
			if urls := mirrorsOf(a.Release, mirrors); urls != nil {
				archives[i].URLs = urls
			}
		}
		// archives is nil if this machine lacks the keys of that release.
		if archives != nil {
			return archives, nil
		}
	}
	return nil, errors.New("its keys are missing; install or update the package debian-archive-keyring")
}

// debianRelease returns the demo's release of the Debian package. If environment is true,
// each rebuilder installs its own build environment from Debian's packages. Otherwise they
// use this machine's tools, and the result is compared with Debian's published file only if
// this machine runs the Debian release of the archives.
func (d *demo) debianRelease(environment bool) *release {
	own, _ := setup.DebianRelease() // empty on another distribution
	r := &release{
		name: debianName, suite: repositorySuite, wantState: bus.StateSigned, backend: "debian", kinds: []string{packaging.Deb},
		environment: environment, compared: environment || own == d.archives[0].Release, source: d.debianSource,
	}
	r.story = "A real Debian package, built from Debian's source. Here the policy allows no dissent.\n"
	if r.compared {
		r.story += "The result must also equal the file that Debian published.\n"
	} else {
		r.story += "This machine does not run Debian " + d.archives[0].Release + ", so the result is not compared with the file that Debian published.\n"
	}
	if environment {
		r.story += "Each rebuilder first installs its own build environment from Debian's packages, which takes a minute or two."
	} else {
		r.story += "The rebuilders share one build environment: the tools of this machine. Real rebuilders each install their own environment."
	}
	return r
}

// debianSource downloads the newest source of the package and the binary package that
// Debian published. It returns the arguments for reprosign submit, in one of three forms:
//
//   - the .dsc file without a claim, if the result is not compared with Debian's file;
//   - a package URL, if the rebuilders install build environments;
//   - otherwise the .dsc file, with Debian's file as the claim.
//
// In the last two cases it sets r.claim. If a download fails, it returns an
// [unavailableError], and records that error in d.mirrorErr.
func (d *demo) debianSource(ctx context.Context, r *release) ([]string, error) {
	dsc, published, err := d.downloadDebian(ctx, r)
	if err != nil {
		reason := err.Error()
		if summary, ok := fetch.Summarize(err); ok {
			reason = summary.Text
		}
		d.mirrorErr = unavailableError("downloading from Debian's mirror failed: " + reason)
		return nil, d.mirrorErr
	}
	d.screen.event(publisherName, "downloaded %s %s, and checked it against Debian's signed index", r.name, r.version)
	args := []string{dsc, "--no-environment", "--build", "all", "--build-options", "nocheck"}
	if !r.compared {
		return args, nil
	}
	r.claim = published
	if r.environment {
		// For a package URL, reprosign submit finds the source and the published file
		// itself.
		return []string{"pkg:deb/debian/" + r.name + "@" + url.PathEscape(r.version), "--cache", d.workspace.partyPath(archiveDir)}, nil
	}
	// --claim makes the signature depend on the rebuilders reproducing the published file.
	return append(args, "--claim", published, "--claim-public"), nil
}

// downloadDebian sets the release's version, and returns the paths of its source and of the published package.
func (d *demo) downloadDebian(ctx context.Context, r *release) (dsc, published string, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, downloadTimeout, fmt.Errorf("not finished after %v", downloadTimeout))
	defer cancel()
	d.screen.live("reading Debian's archive at %s", fetch.Redacted(d.archives[0].URLs[0]))
	dir := d.workspace.partyPath(archiveDir)
	client := fetch.Client{HTTP: deadlineClient(mirrorTimeout)}
	catalog, err := formats.Open(ctx, policy.IndexApt, archive.Config{Archives: d.archives, Architecture: d.architecture, Cache: dir, HTTP: client.HTTP})
	if err != nil {
		return "", "", err
	}
	defer catalog.Close()
	plans, err := catalog.Plan(ctx, archive.Target{Name: r.name})
	if err != nil {
		return "", "", err
	}
	plan := plans[0]
	r.version = plan.Version
	for _, s := range plan.Recipe.Sources {
		// This source is the list of the build environment's packages, not a file to
		// download.
		if s.Name == buildenv.SourceName {
			continue
		}
		path := filepath.Join(dir, s.Name)
		if err := client.Save(ctx, s.URLs, buildenv.File{SHA256: s.SHA256, Size: s.Size}, path); err != nil {
			return "", "", fetch.Named(s.Name, err)
		}
		if filepath.Ext(path) == ".dsc" {
			dsc = path
		}
	}
	files, err := plan.Download(ctx, dir)
	if err != nil {
		return "", "", fetch.Named(plan.Published[0].Name, err)
	}
	return dsc, files[0], nil
}

const (
	// mirrorTimeout is how long a mirror may send nothing. It is much shorter than a
	// rebuilder's timeout, because a person is watching.
	mirrorTimeout = 10 * time.Second
	// downloadTimeout bounds all downloads for the source of one release.
	downloadTimeout = 3 * time.Minute
)

// deadlineClient returns an HTTP client whose requests fail if the server sends nothing for
// the duration timeout.
func deadlineClient(timeout time.Duration) *http.Client {
	dialer := net.Dialer{Timeout: timeout}
	return &http.Client{Transport: &http.Transport{
		Proxy:              http.ProxyFromEnvironment,
		DisableCompression: true, // files are compared with their digests
		DisableKeepAlives:  true, // the pause between two requests would count as silence
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dialer.DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return deadlineConn{conn, timeout}, nil
		},
	}}
}

// deadlineConn is a connection on which each Read fails after timeout without data.
type deadlineConn struct {
	net.Conn

	timeout time.Duration
}

func (c deadlineConn) Read(p []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

// mirrorsOf returns the HTTP and HTTPS mirrors of release from lines, each of which has the
// form "RELEASE URL". apt also supports other kinds of mirrors, which rebuilders cannot
// use.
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
