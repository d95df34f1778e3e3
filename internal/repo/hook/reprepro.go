package hook

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/webfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

// Reprepro gets the Release file at release signed for reprepro, which publishes it
// afterwards. outputs are the paths for the inline and the detached signature; an empty
// path discards that signature. getenv reads the variables that reprepro sets for hooks.
//
// Unlike the other hooks, Reprepro does not finish an interrupted call later. reprepro's
// database already has the change, so the next export of the changed package list contains
// it. reprepro also tracks which lists are served, so the hook must not publish any itself.
func (h *Hook) Reprepro(ctx context.Context, release string, outputs []string, getenv func(string) string) error {
	if err := h.signForReprepro(ctx, release, getenv("REPREPRO_OUT_DIR"), outputs); err != nil {
		return failure.Advise(err, "reprepro keeps the change in its database, so repeating an include or remove command does not export it. "+
			"Do not run deleteunreferenced until you have fixed the cause and published the change with: %s", exportCommand(release, getenv))
	}
	return nil
}

func (h *Hook) signForReprepro(ctx context.Context, release, root string, outputs []string) error {
	dir, name := filepath.Split(release)
	// reprepro calls the file Release.new, and the signatures get the same ending.
	ending, isRelease := strings.CutPrefix(name, "Release")
	if !isRelease {
		return fmt.Errorf("%w: %s is not a Release file", ErrUsage, release)
	}
	// reprepro writes the lists and the pool itself, with the same umask as this file.
	if webfile.IsPrivate(release) {
		h.Warn("other users cannot read the files that reprepro writes; if a web server must, run reprepro with umask 022, and chmod -R a+rX on dists and pool")
	}
	// Give the index a later second than the served one, because the signer requires a
	// later Date or different bytes, and HTTP compares times in whole seconds.
	date := nextSecond(dir + "Release")
	if err := h.redate(ctx, release, date); err != nil {
		return err
	}
	if err := h.sleepUntil(ctx, date); err != nil {
		return err
	}
	if err := h.Signer.Sign(ctx, release, root); err != nil {
		return err
	}
	h.reportUnlisted(dir+"Release", release)
	signatures := []string{dir + inRelease + ending, dir + releaseGPG + ending}
	if err := touch(date, release, signatures[0], signatures[1]); err != nil {
		return err
	}
	for i, output := range outputs {
		var err error
		if output == "" {
			err = os.Remove(signatures[i])
		} else {
			err = os.Rename(signatures[i], output)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// exportCommand returns the command that exports the distribution of a Release file.
func exportCommand(release string, getenv func(string) string) string {
	absolute := func(path string) string {
		if whole, err := filepath.Abs(path); err == nil {
			return whole
		}
		return path
	}
	base := absolute(getenv("REPREPRO_BASE_DIR"))
	out := absolute(cmp.Or(getenv("REPREPRO_OUT_DIR"), base))
	conf := absolute(cmp.Or(getenv("REPREPRO_CONF_DIR"), filepath.Join(base, "conf")))
	dists := absolute(cmp.Or(getenv("REPREPRO_DIST_DIR"), filepath.Join(out, "dists")))
	command := []string{"reprepro", "-b", base}
	for _, o := range []struct{ option, dir, defaultDir string }{
		{"--confdir", conf, filepath.Join(base, "conf")}, {"--outdir", out, base}, {"--distdir", dists, filepath.Join(out, "dists")},
	} {
		if o.dir != o.defaultDir {
			command = append(command, o.option, o.dir)
		}
	}
	command = append(command, "export")
	// The directory's path below dists is the codename that reprepro expects. The Codename
	// in the Release file can differ from it, if FakeComponentPrefix is set.
	if codename, below := strings.CutPrefix(filepath.Dir(absolute(release)), dists+"/"); below {
		codename, _, _ = strings.Cut(codename, "/snapshots/")
		command = append(command, codename)
	}
	return words.Shell(command...)
}
