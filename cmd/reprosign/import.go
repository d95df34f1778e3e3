package main

import (
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/program"
	"github.com/reprosign/reprosign/internal/words"
)

// importing is what the flags of import say.
type importing struct {
	request  attest.Request
	archives archiveOptions
	options  string // DEB_BUILD_OPTIONS
	state    string
	first    []string
	open     int
	changed  bool
	output   string
}

// importDocument is what a run of import did, for programs.
type importDocument struct {
	Schema     string          `json:"schema"`
	Requested  int             `json:"requested"`  // sources
	Failed     int             `json:"failed"`     // sources, which the next run tries again
	Remembered int             `json:"remembered"` // sources that were there before the first run
	Releases   []attest.Digest `json:"releases"`
}

const (
	schemaImport = "reprosign/import/v1"

	// maxURLLine is the longest package URL that is read from standard input, in bytes.
	maxURLLine = 4096
)

func (a *app) importCommand() *cobra.Command {
	i := importing{open: 50}
	cmd := &cobra.Command{
		Use:   "import [ARCHIVE… | -] --suite SUITE",
		Short: "Request that whole package archives are rebuilt",
		Long: `Request a release for every source of a package archive, as reprosign submit does for one package URL. Name the
archives as in the policy, with a component if only that is wanted (debian:main); without a name all archives of
the suite are meant. With - the package URLs are read from standard input, one a line.

The command remembers in a file what it has requested. If you run it again, it continues where it was, and
requests what the archives have published since. With --changed it requests only that: the first run then
remembers what is there, and requests nothing. Run it with a timer, since archives remove old versions.

Each run also tries Debian packages in another way whose releases ended in conflict, as submit --wait does.`,
		Example: `  reprosign import debian-security debian:main --suite stable --first linux --first 'gcc*'
  reprosign import debian debian-security --suite stable --changed
  cut -f1 wanted.txt | reprosign import - --suite stable`,
		Args: cobra.ArbitraryArgs,
		RunE: a.do(func(ctx context.Context, args []string) error { return a.importArchives(ctx, i, args) }),
	}
	f := cmd.Flags()
	f.StringVar(&i.request.Suite, "suite", "", "suite that the releases belong to")
	f.StringVar(&i.request.Architecture, "arch", "", "architecture, named as in the policy (default that of this machine)")
	f.StringVar(&i.state, "state", "", "file that remembers what was requested (default import-SUITE in --cache)")
	f.StringArrayVar(&i.first, "first", nil, "sources that are requested before the others, a name or a pattern; may be given several times")
	f.IntVar(&i.open, "open", i.open, "how many releases may be open at the same time, with those of earlier runs")
	f.BoolVar(&i.changed, "changed", false, "request only what was published since the last run")
	f.StringVar(&i.options, "build-options", "", "DEB_BUILD_OPTIONS for Debian's packages (default nocheck, and tests only after a conflict)")
	i.archives.flags(cmd)
	outputFlag(cmd, &i.output, "text", "json")
	a.takes(cmd, append(connection, "key", "trust")...)
	program.Require(cmd, "suite")
	return cmd
}

// importArchives requests what is wanted and was not requested before.
func (a *app) importArchives(ctx context.Context, i importing, targets []string) error {
	if err := oneOf("output", i.output, "text", "json"); err != nil {
		return err
	}
	key, err := a.publisherKey()
	if err != nil {
		return err
	}
	if i.open < 1 {
		return failure.Usagef("--open is %d, want at least 1", i.open)
	}
	for _, pattern := range i.first {
		if _, err := path.Match(pattern, ""); err != nil {
			return failure.Usagef("--first %s is no pattern", pattern)
		}
	}
	i.request.Publisher = a.settings.Name
	fill(&i.request.Architecture, packaging.Architecture(runtime.GOARCH))
	if i.archives.cache, err = a.cacheDirectory(i.archives); err != nil {
		return err
	}
	if i.state == "" {
		i.state = filepath.Join(i.archives.cache, "import-"+i.request.Suite)
	}
	conn, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	shown := a.newProgress(0)
	defer shown.clear()
	archives, err := a.archivesOf(ctx, conn, i.request.Suite)
	if err != nil {
		return err
	}
	catalogs, err := a.openCatalogs(ctx, archives, i, shown)
	if err != nil {
		return err
	}
	wanted, err := a.wantedSources(catalogs, packaging.Architecture(i.request.Architecture), targets)
	if err != nil {
		return err
	}
	memory, fresh, err := openMemory(i.state)
	if err != nil {
		return err
	}
	defer memory.Close()
	wanted = slices.DeleteFunc(wanted, memory.has)
	if i.changed && fresh {
		for _, w := range wanted {
			if err := memory.add(w); err != nil {
				return err
			}
		}
		if i.output == "json" {
			return a.printJSON(importDocument{Schema: schemaImport, Remembered: len(wanted), Releases: []attest.Digest{}})
		}
		a.print("Remembered %s in %s. The next run requests what is published after this one.", words.Count(len(wanted), "source"), i.state)
		return nil
	}
	slices.SortStableFunc(wanted, func(x, y wantedSource) int { return i.rank(x) - i.rank(y) })
	r := &importRun{app: a, conn: conn, key: key, importing: i, shown: a.newProgress(len(wanted)), memory: memory}
	debian, _ := catalogs[typeDeb].(aptCatalog)
	r.tries = tries{a, conn, debian.Apt, key, i.request}
	if r.waiting, err = memory.openReleases(); err != nil {
		return err
	}
	return r.all(ctx, wanted)
}

// rank is lower for what is requested first.
func (i importing) rank(s wantedSource) int {
	for n, pattern := range i.first {
		if ok, _ := path.Match(pattern, s.Name); ok {
			return n
		}
	}
	return len(i.first)
}

// importRun is one run of import.
type importRun struct {
	*app
	importing

	conn   *bus.Conn
	key    attest.SigningKey
	shown  *progress
	memory *importMemory
	tries  tries

	waiting   []openRelease   // releases of this run and earlier ones that may still be open
	postponed []openRelease   // conflicts whose next try could not be requested
	releases  []attest.Digest // all that were requested
	failed    int
}

func (r *importRun) all(ctx context.Context, wanted []wantedSource) error {
	defer r.shown.clear()
	if err := r.look(ctx); err != nil {
		return err
	}
	for _, s := range wanted {
		err := r.one(ctx, s)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if bus.KindOf(err) == bus.KindUnavailable || bus.KindOf(err) == bus.KindDenied {
			return submitFailed(fmt.Errorf("%s: %w", s.Name, err))
		}
		if err != nil { // of this source alone
			r.failed++
			r.shown.clear()
			r.warn("%s %s was not requested, the next run tries again: %v", s.Name, s.Version, err)
		}
		r.shown.done()
	}
	r.shown.clear()
	if err := r.told(len(wanted) - r.failed); err != nil {
		return err
	}
	if r.failed > 0 && r.failed == len(wanted) {
		return errors.New("none of the sources could be requested")
	}
	return nil
}

// told prints how many sources were requested.
func (r *importRun) told(requested int) error {
	if r.output == "json" {
		return r.printJSON(importDocument{Schema: schemaImport, Requested: requested, Failed: r.failed, Releases: append([]attest.Digest{}, r.releases...)})
	}
	r.print("Requested %s, %d could not be requested.", words.Count(requested, "source"), r.failed)
	return nil
}

// one requests the releases of a source.
func (r *importRun) one(ctx context.Context, s wantedSource) error {
	if r.memory.has(s) { // through another package URL of this run
		return nil
	}
	if err := s.from.request(ctx, r, s); err != nil {
		return err
	}
	return r.memory.add(s)
}

// submitAll submits each release as soon as another one may be open.
func (r *importRun) submitAll(ctx context.Context, releases ...wantedRelease) error {
	for _, w := range releases {
		if err := r.room(ctx, w.request.Source); err != nil {
			return err
		}
		s, err := r.submitOne(ctx, r.conn, r.key, w)
		if err != nil {
			return err
		}
		r.waiting, r.releases = append(r.waiting, openRelease{s.reply.Release, s.try}), append(r.releases, s.reply.Release)
		if err := r.saveOpen(); err != nil {
			return err
		}
	}
	return nil
}
