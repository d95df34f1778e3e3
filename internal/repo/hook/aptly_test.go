package hook_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// startAptly makes aptly's repository ours with the package aa, and publishes it in staging.
func (o *fixture) startAptly(linkMethod string) {
	o.t.Helper()
	write(o.t, o.path(".aptly.conf"), fmt.Appendf(nil,
		`{"rootDir": %q, "FileSystemPublishEndpoints": {"s": {"rootDir": %q, "linkMethod": %q}}}`, o.path("aptly"), o.path("staging"), linkMethod))
	run(o.t, o.dir, "aptly", "repo", "create", "-distribution=stable", "ours")
	run(o.t, o.dir, "aptly", "repo", "add", "ours", o.deb("aa"))
	run(o.t, o.dir, "aptly", "publish", "repo", "-skip-signing", "-skip-contents", "-acquire-by-hash", "ours", "filesystem:s:debian")
}

func (o *fixture) deb(name string) string {
	o.t.Helper()
	write(o.t, o.path(name+"/DEBIAN/control"), fmt.Appendf(nil, "Package: %s\nVersion: 1\nArchitecture: amd64\nMaintainer: A <a@example.org>\nDescription: a package\n", name))
	run(o.t, o.dir, "dpkg-deb", "--build", name, name+"_1_amd64.deb")
	return name + "_1_amd64.deb"
}

// stage runs aptly repo add or aptly repo remove, and publishes the result in staging.
func (o *fixture) stage(action, what string) {
	o.t.Helper()
	run(o.t, o.dir, "aptly", "repo", action, "ours", what)
	run(o.t, o.dir, "aptly", "publish", "update", "-skip-signing", "stable", "filesystem:s:debian")
}

func (o *fixture) aptlySign(distribution string) error {
	return o.Aptly(o.t.Context(), o.path("staging/debian"), o.path("www/debian"), distribution)
}

// offers wants a distribution to be signed, to list these packages, and to have their files.
func (o *fixture) offers(distribution string, names ...string) *repoindex.Release {
	o.t.Helper()
	dir := o.path("www/debian/dists/" + distribution)
	text := read(o.t, dir+"/Release")
	release, err := repoindex.ParseRelease(text)
	o.want(err, nil)
	if !bytes.Equal(read(o.t, dir+"/InRelease"), signature(text)) || !modified(o.t, dir+"/InRelease").Equal(release.Date) {
		o.t.Errorf("the InRelease of %s has another signature or time", distribution)
	}
	list := string(read(o.t, dir+"/main/binary-amd64/by-hash/SHA256/"+release.Lists[0].SHA256.String()))
	if n := strings.Count(list, "Filename: "); n != len(names) {
		o.t.Errorf("%s lists %d packages, want %q", distribution, n, names)
	}
	for _, name := range names {
		file := fmt.Sprintf("pool/main/%c/%s/%[2]s_1_amd64.deb", name[0], name)
		if info, err := os.Lstat(o.path("www/debian/" + file)); err != nil || !info.Mode().IsRegular() || !strings.Contains(list, file) {
			o.t.Errorf("%s is not offered: %v", file, err)
		}
	}
	return release
}

func TestAnInterruptedAptlySignIsFinishedWithFilesThatAptlyHasDeleted(t *testing.T) {
	withFixture(t, func(o *fixture) {
		o.startAptly("hardlink")
		o.signer.faults = []error{errTimeout, nil, errRefused}
		o.want(o.aptlySign("stable"), errTimeout)
		if !strings.Contains(o.output.String(), "www/debian does not exist; creating it") {
			o.t.Errorf("a directory is created without a word:\n%s", &o.output)
		}
		if exists(o.path("www/debian/pool")) || exists(o.path("www/debian/dists/stable")) {
			o.t.Error("something was published without a signature")
		}
		o.stage("remove", "aa")
		o.want(o.aptlySign("stable"), errRefused)
		o.offers("stable", "aa")
	})
}

func TestAServedDistributionIsTakenOverWithThoseInsideIt(t *testing.T) {
	withFixture(t, func(o *fixture) {
		o.startAptly("copy")
		// Older versions of aptly refuse a slash in the name, so the test copies the distribution.
		run(o.t, o.dir, "sh", "-ec", `cd staging/debian/dists; cp -a stable x; cp -a x stable/updates; mv x stable/old; cd ../../..; cp -a staging www`)
		write(o.t, o.path("www/debian/dists/stable/README"), []byte("the operator's"))
		o.want(os.WriteFile(o.path("www/debian/dists/stable/old/.htpasswd"), nil, 0o600), nil)
		for _, distribution := range []string{"stable/updates", "stable", "stable/updates", "stable", "stable", "stable"} {
			o.want(o.aptlySign(distribution), nil)
			o.offers(distribution, "aa")
			o.offers("stable/updates", "aa")
		}
		if !exists(o.path("www/debian/dists/stable/old/main/binary-amd64/Packages")) {
			o.t.Error("a distribution that the hook does not manage is gone")
		}
		if info := testkit.Must(os.Stat(o.path("www/debian/dists/stable/old/.htpasswd"))); info.Mode() != 0o600 {
			o.t.Errorf("the operator's secret has got the mode %v", info.Mode())
		}
		if kept, _ := filepath.Glob(o.path("www/debian/dists/.stable/before-*/README")); len(kept) != 1 {
			o.t.Error("the operator's file is lost")
		}
		o.want(os.Rename(o.path("www"), o.path("mirror")), nil)
		read(o.t, o.path("mirror/debian/dists/stable/updates/InRelease")) // all links are relative

		run(o.t, o.dir, "sh", "-ec", "find mirror -xtype l -delete; cp -RLp mirror www") // as from an object store
		o.want(o.aptlySign("stable"), nil)
		o.offers("stable", "aa")
	})
}

func TestSourcesAndOtherPoolsReachAnotherFileSystem(t *testing.T) {
	withFixture(t, func(o *fixture) {
		staging, err := os.MkdirTemp("/dev/shm", "reprosign-") //nolint:usetesting // it must be on another file system
		o.want(err, nil)
		defer func() { o.want(os.RemoveAll(staging), nil) }()
		// As aptly writes them with -multi-dist, which older versions lack.
		sources := []byte("Package: a\nDirectory: pool/stable/main/a/a\nFiles:\n 00 3 a_1.dsc\n 11 3 a_1.tar.xz\n")
		write(o.t, staging+"/dists/stable/main/source/Sources", sources)
		write(o.t, staging+"/dists/stable/Release", fmt.Appendf(nil, "Date: Fri, 02 Jan 2026 03:04:05 UTC\nSHA256:\n %s %d main/source/Sources\n", signature(sources), len(sources)))
		files := []string{"/pool/stable/main/a/a/a_1.dsc", "/pool/stable/main/a/a/a_1.tar.xz"}
		for _, file := range files {
			write(o.t, staging+file, []byte("new"))
		}
		write(o.t, o.dir+files[0], []byte("old"))
		o.want(o.Aptly(o.t.Context(), staging, o.dir, "stable"), nil)
		for _, file := range files {
			if got := read(o.t, o.dir+file); string(got) != "new" {
				o.t.Errorf("%s is %q", file, got)
			}
		}
	})
}
