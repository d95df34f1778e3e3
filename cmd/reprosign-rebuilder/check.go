package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/httpclient"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
	"github.com/reprosign/reprosign/internal/service/daemon"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/rebuilder"
	"github.com/reprosign/reprosign/rebuilder/sandbox"
)

// minFreeDisk is the disk space, in bytes, that a large package needs together with its
// build environment.
const minFreeDisk = 20 << 30

// check implements the subcommand check. It tests whether a rebuilder with the settings s
// could take its first task, and reports each result to c. It may run while the rebuilder
// is running.
func check(ctx context.Context, c *daemon.Checkup, s settings.Rebuilder) {
	if !c.Report("settings", "complete", checkSettings(s)) {
		return
	}
	// Start from the configured policy, and add the newer ones that the rebuilder has saved
	// in its spool (its state directory).
	trust := c.Policy(s.Policy, func(trust *policy.Chain) error { return rebuilder.RecallPolicies(s.Spool, trust) })
	if trust != nil {
		checkKey(ctx, c, s, trust.Newest())
	}
	// Nothing is built here, so the back-ends need no function that opens source files.
	_, err := enabledBackends(s, nil)
	c.Report("back-ends", "configured", err)
	box, err := openSandbox(ctx, s, slog.New(slog.DiscardHandler))
	if c.Report("isolation", describeIsolation(box), failure.InlineAdvice(err)) {
		checkEnvironments(ctx, c, s, box)
	}
	if box != nil {
		checkDiffoscope(c, s, box)
	}
	for _, dir := range []string{s.Sandbox.WorkDir, s.Packages.Dir} {
		if dir != "" {
			found, err := checkFreeSpace(dir)
			c.Report("disk of "+dir, found, err)
		}
	}
	if trust != nil {
		checkArchives(ctx, c, trust.Newest())
	}
	c.Bus(ctx, bus.RoleRebuilder, s.Name, s.NATS)
}

func describeIsolation(box *sandbox.Sandbox) string {
	if box == nil {
		return ""
	}
	if cause := box.Report().Cause(); cause != "" {
		return fmt.Sprintf("%s, so builds can use the network (%s)", box.Level(), cause)
	}
	return string(box.Level())
}

// checkKey reports to c whether the attestation key, which signs the votes, can sign, and
// whether version, the newest policy, lets it vote now.
func checkKey(ctx context.Context, c *daemon.Checkup, s settings.Rebuilder, version *policy.Version) {
	key, available, err := loadKey(s)
	if err == nil {
		err = available(ctx)
	}
	var found string
	if err == nil {
		found, err = checkVoter(version, key.VerifierKey, attest.At(time.Now()))
	}
	c.Report("attestation key", found, err)
}

// checkVoter describes the architectures and suites (groups of releases) for which key may
// vote. It returns an error unless the policy version lists key, the key is valid at the
// time now, and it votes in at least one suite.
func checkVoter(version *policy.Version, key attest.VerifierKey, now attest.Time) (string, error) {
	r, err := version.Rebuilder(key.Name())
	switch {
	case err != nil:
		return "", fmt.Errorf("%w; ask the admins for the newest policy, or to add this rebuilder", err)
	case r.Key.String() != key.String():
		return "", fmt.Errorf("policy %d has another key for rebuilder %s; ask the admins to replace it", version.Serial, key.Name())
	case now < r.ValidFrom || now >= r.ValidUntil:
		return "", fmt.Errorf("it is valid from %v until %v only; ask the admins to renew it", r.ValidFrom, r.ValidUntil)
	}
	var suites []string
	for _, suite := range version.Suites {
		if slices.Contains(suite.Rebuilders, key.Name()) {
			suites = append(suites, suite.Name)
		}
	}
	if suites == nil {
		return "", fmt.Errorf("rebuilder %s votes in no suite of policy %d", key.Name(), version.Serial)
	}
	votes := fmt.Sprintf("votes on %v in %v until %v", r.Architectures, suites, r.ValidUntil)
	if all := policydiff.RebuildersOf(&version.Policy, r.Operator); len(all) > 1 {
		votes += fmt.Sprintf("; operator %s has the rebuilders %s", r.Operator, policydiff.DescribeRebuilders(all...))
	}
	return votes, nil
}

// checkEnvironments reports to c whether this machine can install build environments, the
// root file systems in which builds run.
func checkEnvironments(ctx context.Context, c *daemon.Checkup, s settings.Rebuilder, box *sandbox.Sandbox) {
	err := failure.InlineAdvice(box.CheckRoots(ctx))
	if s.Packages.Dir == "" {
		err = errors.New("setting packages.dir is empty, so recipes with a build environment fail here")
	}
	c.Report("build environments", "can be installed", err)
}

// checkFreeSpace describes the free space on the file system of dir. It returns an error if
// that is less than minFreeDisk.
func checkFreeSpace(dir string) (string, error) {
	for !osfile.Exists(dir) && dir != "/" { // dir may not have been created yet
		dir = filepath.Dir(dir)
	}
	var stat unix.Statfs_t
	if err := unix.Statfs(dir, &stat); err != nil {
		return "", err
	}
	free := int64(stat.Bavail) * stat.Bsize
	if free < minFreeDisk {
		return "", fmt.Errorf("%d GB free, large packages need %d", free>>30, int64(minFreeDisk)>>30)
	}
	return fmt.Sprintf("%d GB free", free>>30), nil
}

// checkArchives reports to c whether each archive in the policy has a reachable mirror. An
// archive is a distribution's repository, from which sources and build environments come.
func checkArchives(ctx context.Context, c *daemon.Checkup, version *policy.Version) {
	for _, a := range version.Archives {
		found, err := workingMirror(ctx, a)
		c.Report("archive "+a.Name, found, err)
	}
}

// workingMirror returns the first URL of an archive that serves its index.
func workingMirror(ctx context.Context, a policy.Archive) (string, error) {
	format, err := indexformat.Lookup(a.Format)
	if err != nil {
		return "", err
	}
	var errs []error
	for _, mirror := range a.URLs {
		err := checkURL(ctx, mirror+"/"+format.ClientPath(a.Release))
		if err == nil {
			return mirror, nil
		}
		errs = append(errs, err)
	}
	return "", errors.Join(errs...)
}

func checkURL(ctx context.Context, url string) error {
	client := httpclient.New(httpclient.Options{Proxy: true, Redirects: true, Upgrade: true, DialTimeout: daemon.CheckTime / 2, Timeout: daemon.CheckTime})
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, url, http.NoBody)
	if err != nil {
		return err
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: HTTP status %s", url, response.Status)
	}
	return nil
}
