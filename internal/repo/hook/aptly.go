package hook

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/webfile"
)

// aptly is one distribution that aptly has written below the directory staging, and that
// the hook publishes below the directory published. The hook copies each state of the index
// into a directory of its own, called a version (see [versions]). The published dists/NAME
// is a symlink to the current version in dists/.NAME, so clients switch to a signed index
// atomically.
type aptly struct {
	staging, published string
	staged, served     string // dists/NAME below staging, and below published
	versions           versions
	warn               webfile.Warn
}

// Aptly takes a distribution that aptly has written below staging, gets it signed, and
// publishes it with its packages below published. Both directories contain dists and pool.
func (h *Hook) Aptly(ctx context.Context, staging, published, distribution string) (err error) {
	a, err := openAptly(staging, published, distribution)
	if err != nil {
		return err
	}
	a.warn = h.Warn
	webfile.RepairTop(a.published, h.Warn)
	if !osfile.Exists(a.published) {
		h.Warn("%s does not exist; creating it", a.published)
		if err := webfile.MakeDirectory(a.published); err != nil {
			return err
		}
	}
	// One lock covers all distributions, because they share the pool and may be nested.
	unlock, err := h.lock(ctx, filepath.Join(a.published, ".aptly-sign.lock"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	dists := filepath.Dir(string(a.versions))
	if !osfile.Exists(dists) {
		if err := webfile.MakeDirectory(dists); err != nil {
			return err
		}
		defer func() { _ = os.Remove(dists) }() // fails unless it is still empty
	}
	if err := a.versions.restoreLinks(); err != nil {
		return err
	}
	// Publish or discard the version that an interrupted call has left. The arguments are
	// the served root, the versions, the name of the index file, its served path, and the
	// function that serves a signed version.
	p := publication{h, a.published, a.versions, "Release", filepath.Join(a.served, "Release"), a.publish}
	if err := p.resume(ctx); err != nil {
		return err
	}
	// Each index needs a later Date than the served one, in whole seconds. The hook waits
	// for that time before it requests the signature.
	date := nextSecond(filepath.Join(a.served, "Release"))
	return p.change(ctx, func(dir string) error {
		if err := errors.Join(a.copyIndex(dir, date), a.stagePackages(dir)); err != nil {
			return fmt.Errorf("copying %s: %w", a.staged, err)
		}
		if err := h.redate(ctx, filepath.Join(dir, "Release"), date); err != nil {
			return err
		}
		if err := touch(date, filepath.Join(dir, "Release")); err != nil {
			return err
		}
		// Copy the old evidence, which lets the publisher detect that the log has lost the
		// served index. Signing replaces it.
		if err := osfile.IgnoreMissing(copyFile(filepath.Join(a.served, releaseEvidence), filepath.Join(dir, releaseEvidence))); err != nil {
			return err
		}
		return h.sleepUntil(ctx, date)
	})
}

func openAptly(staging, published, distribution string) (*aptly, error) {
	distribution = filepath.Clean(distribution)
	if !filepath.IsLocal(distribution) || distribution[0] == '.' {
		return nil, fmt.Errorf("%w: %q is not the name of a distribution", ErrUsage, distribution)
	}
	published, err := filepath.Abs(published)
	if err != nil {
		return nil, err
	}
	a := &aptly{
		staging: staging, published: published,
		staged: filepath.Join(staging, "dists", distribution), served: filepath.Join(published, "dists", distribution),
		versions: versionsBelow(published, distribution),
	}
	from, err := os.Stat(filepath.Join(a.staged, "Release"))
	if err != nil {
		return nil, failure.Advise(fmt.Errorf("%w: %w", ErrUsage, err), "run aptly publish first; if you publish with a prefix, add it to both directories")
	}
	if to, err := os.Stat(filepath.Join(a.served, "Release")); err == nil && os.SameFile(from, to) {
		return nil, failure.Advise(
			fmt.Errorf("%w: %s and %s are the same", ErrUsage, a.staged, a.served),
			"aptly changes the index before it is signed, so let it publish into a directory that clients do not read",
		)
	}
	if versionsBelow(staging, distribution).has(a.staged) {
		return nil, failure.Advise(
			fmt.Errorf("%w: this hook has published %s, so it is not what aptly wrote", ErrUsage, a.staged),
			"name the staging directory first, then the directory that clients read",
		)
	}
	return a, nil
}

// versionsBelow returns the directory of a distribution's versions. The name is escaped
// because it may contain a slash, as stable/updates does.
func versionsBelow(published, distribution string) versions {
	return versions(filepath.Join(published, "dists", "."+url.PathEscape(distribution)))
}

// isDistribution reports whether dir is a distribution, such as the nested stable/updates,
// and not a component. The Release files of components have no Date.
func isDistribution(dir string) bool {
	release, err := readRelease(filepath.Join(dir, "Release"))
	return err == nil && !release.Date.IsZero()
}

func isByHash(name string) bool { return strings.Contains("/"+name, "/by-hash/") }

// copyIndex copies the staged distribution into dir, without its signatures, evidence,
// by-hash symlinks and nested distributions. It sets the modification time of the copies to
// date.
func (a *aptly) copyIndex(dir string, date time.Time) error {
	return walk(a.staged, func(name string, e fs.DirEntry) error {
		from := filepath.Join(a.staged, name)
		to := filepath.Join(dir, name)
		switch {
		case e.IsDir() && isDistribution(from):
			return fs.SkipDir
		case e.IsDir(), slices.Contains([]string{inRelease, releaseGPG, releaseEvidence}, name):
			return nil
		case isByHash(name) && !e.Type().IsRegular(): // aptly's symlinks to the newest lists
			return nil
		}
		return errors.Join(copyFile(from, to), touch(date, to))
	})
}

// publish serves the signed version in dir: first its packages, then the index.
func (a *aptly) publish(dir string) error {
	if err := a.publishPackages(dir); err != nil {
		return err
	}
	releaseInfo, err := os.Stat(filepath.Join(dir, "Release"))
	if err != nil {
		return err
	}
	// Give the signatures the modification time of the Release file.
	if err := touch(releaseInfo.ModTime(), filepath.Join(dir, inRelease), filepath.Join(dir, releaseGPG)); err != nil {
		return err
	}
	if err := a.carryOver(dir); err != nil {
		return err
	}
	if err := a.repairModes(dir); err != nil {
		return err
	}
	// The version is complete. Make it the current one, which switches clients to it.
	return a.versions.promote(a.link)
}

// carryOver adds to the version in dir the files of the served version that clients still
// need: the by-hash lists that its Release file names, and the nested distributions.
func (a *aptly) carryOver(dir string) error {
	release, err := os.ReadFile(filepath.Join(a.served, "Release"))
	if osfile.IgnoreMissing(err) != nil {
		return err
	}
	// nested collects the path prefixes of the nested distributions. walk visits a
	// directory before its contents.
	var nested []string
	return walk(a.served, func(name string, e fs.DirEntry) error {
		from := filepath.Join(a.served, name)
		to := filepath.Join(dir, name)
		if !e.Type().IsRegular() && isDistribution(from) {
			nested = append(nested, name+"/")
		}
		isNested := slices.ContainsFunc(nested, func(prefix string) bool { return strings.HasPrefix(name+"/", prefix) })
		// A by-hash list is named after its checksum, with which a file's line in Release
		// begins.
		isListedByHash := isByHash(name) && strings.Contains(string(release), "\n "+e.Name()+" ")
		switch {
		// Skip directories, files that clients do not need, files that dir already has, and
		// dangling symlinks.
		case e.IsDir(), !isNested && !isListedByHash, osfile.Exists(to), !osfile.Exists(from):
			return nil
		// A nested distribution that this hook has published is a symlink to its own
		// current version.
		case isDistribution(from):
			return copyLink(from, to)
		default:
			return linkFile(from, to)
		}
	})
}

// copyLink creates a relative symlink at dst, with the same target as the symlink src.
func copyLink(src, dst string) error {
	target, err := os.Readlink(src)
	if err != nil {
		return err
	}
	if !filepath.IsAbs(target) {
		dir, err := filepath.EvalSymlinks(filepath.Dir(src))
		if err != nil {
			return err
		}
		target = filepath.Join(dir, target)
	}
	if target, err = relativeTo(dst, target); err != nil {
		return err
	}
	return durable.ReplaceLink(dst, target)
}

// relativeTo returns the path of target relative to the directory of link, and creates that
// directory. A relative symlink stays valid in a mirror.
func relativeTo(link, target string) (string, error) {
	if err := webfile.MakeDirectory(filepath.Dir(link)); err != nil {
		return "", err
	}
	from, err := filepath.EvalSymlinks(filepath.Dir(link))
	if err != nil {
		return "", err
	}
	to, err := filepath.EvalSymlinks(filepath.Dir(target))
	if err != nil {
		return "", err
	}
	return filepath.Rel(from, filepath.Join(to, filepath.Base(target)))
}

// link makes a.served a symlink to the current version.
func (a *aptly) link() error {
	target, err := relativeTo(a.served, a.versions.path(current))
	if err != nil {
		return err
	}
	if info, err := os.Lstat(a.served); err != nil || !info.IsDir() {
		return durable.ReplaceLink(a.served, target)
	}
	// a.served is still a real directory. rename cannot replace a directory with a symlink,
	// but Linux can exchange the two. So create the symlink at the path backup, and
	// exchange it with a.served. The old directory stays at backup, because the operator
	// may have put files into it.
	backup := a.versions.path("before-" + time.Now().UTC().Format("20060102-150405"))
	if err := durable.ReplaceLink(backup, target); err != nil {
		return err
	}
	if unix.Renameat2(unix.AT_FDCWD, backup, unix.AT_FDCWD, a.served, unix.RENAME_EXCHANGE) == nil {
		return durable.SyncDirectory(filepath.Dir(a.served))
	}
	// NFS does not support the exchange. There the distribution is missing for a moment.
	if err := errors.Join(os.Remove(backup), os.Rename(a.served, backup)); err != nil {
		return err
	}
	return durable.ReplaceLink(a.served, target)
}
