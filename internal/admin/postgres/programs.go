package postgres

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/internal/base/process"
)

// MinPostgresMajor is the oldest major version of PostgreSQL that is supported.
const MinPostgresMajor = 15

// ErrNoPostgres says that PostgreSQL's server programs are not installed, or too old. Errors
// that wrap it say what to install on each distribution.
var ErrNoPostgres = errors.New("no usable PostgreSQL server programs found")

const installAdvice = `Install them. No system service is required, and a running one is not affected:
  Debian, Ubuntu:   apt-get install postgresql
  Fedora, RHEL:     dnf install postgresql-server
  openSUSE:         zypper install postgresql-server
  Arch Linux:       pacman -S postgresql
  Alpine:           apk add postgresql
or set PG_BINDIR to the directory with initdb and postgres,
or configure an existing PostgreSQL server instead of the private one.`

// programs names one installed set of PostgreSQL programs.
type programs struct {
	dir                    string
	initdb, postgres, psql string
	major                  int
}

// CheckClusterPrograms returns an [ErrNoPostgres] that says what to install, if no programs can run the
// cluster in a directory. It returns another error if this user cannot read the cluster.
func CheckClusterPrograms(ctx context.Context, dir string) error {
	major, err := dataMajor(filepath.Join(dir, "data"))
	if err != nil {
		return err
	}
	_, _, err = findPrograms(ctx, major)
	return err
}

// findPrograms returns the programs for data of a major version, or for new data
// if that is 0. Best are those that new data would get, in the order of
// programDirs: if they are newer, the data can move to them.
func findPrograms(ctx context.Context, dataMajor int) (own, best programs, err error) {
	var unusable []string
	for _, dir := range programDirs(ctx) {
		p, err := programsIn(ctx, dir)
		if ctx.Err() != nil {
			return own, best, fmt.Errorf("looking for PostgreSQL programs: %w", ctx.Err())
		}
		switch {
		case errors.Is(err, os.ErrNotExist):
			continue
		case err != nil:
			unusable = append(unusable, fmt.Sprintf("%s: %v", dir, err))
			continue
		case p.major < MinPostgresMajor:
			unusable = append(unusable, fmt.Sprintf("%s: version %d is older than %d", dir, p.major, MinPostgresMajor))
			continue
		}
		if best.major == 0 {
			best = p
		}
		if dataMajor == 0 || dataMajor == p.major {
			return p, best, nil
		}
		unusable = append(unusable, fmt.Sprintf("%s: version %d cannot read data of version %d", dir, p.major, dataMajor))
	}
	looked := "looked in $PG_BINDIR, `pg_config --bindir`, /usr/lib/postgresql/*/bin and $PATH"
	if len(unusable) > 0 {
		looked = strings.Join(unusable, "\n  ")
	}
	if best.major > dataMajor && dataMajor != 0 {
		return own, best, fmt.Errorf("%w (the data was created by version %[2]d; install that version beside version %[3]d and restart, which upgrades the data to version %[3]d)\n  %[4]s\n"+
			"  Debian, Ubuntu:   apt-get install postgresql-%[2]d   # from the release that this machine had before\n"+
			"  others:           name the directories of both versions in PG_BINDIR, the newer one first, with a colon between them",
			ErrNoPostgres, dataMajor, best.major, looked)
	}
	need := fmt.Sprintf("version %d or newer is required", MinPostgresMajor)
	if dataMajor != 0 {
		need = fmt.Sprintf("version %d is required, which created the data directory; a newer one may be installed beside it", dataMajor)
	}
	return own, best, fmt.Errorf("%w (%s)\n  %s\n%s", ErrNoPostgres, need, looked, installAdvice)
}

// programDirs lists where server programs may be, best first, each once.
// Debian keeps them off $PATH, one directory per major version.
func programDirs(ctx context.Context) []string {
	dirs := filepath.SplitList(os.Getenv("PG_BINDIR"))
	pgConfig := process.Tool{Program: "pg_config", Args: []string{"--bindir"}}
	if out, _, err := pgConfig.Output(ctx); err == nil {
		dirs = append(dirs, strings.TrimSpace(out))
	}
	// The pattern is constant, so Glob cannot report a malformed one.
	versions, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	slices.SortFunc(versions, func(a, b string) int { return pathMajor(b) - pathMajor(a) })
	dirs = append(dirs, versions...)
	if postgres, err := exec.LookPath("postgres"); err == nil {
		dirs = append(dirs, filepath.Dir(postgres))
	}
	seen := make(map[string]bool)
	return slices.DeleteFunc(dirs, func(dir string) bool {
		repeated := seen[dir]
		seen[dir] = true
		return repeated
	})
}

// pathMajor returns the version in /usr/lib/postgresql/VERSION/bin, or 0.
func pathMajor(dir string) int {
	major, err := strconv.Atoi(filepath.Base(filepath.Dir(dir)))
	if err != nil {
		return 0
	}
	return major
}

// programsIn examines one directory. The error wraps os.ErrNotExist if the
// directory holds no server programs.
func programsIn(ctx context.Context, dir string) (programs, error) {
	p := programs{
		dir:      dir,
		initdb:   filepath.Join(dir, "initdb"),
		postgres: filepath.Join(dir, "postgres"),
		psql:     filepath.Join(dir, "psql"),
	}
	for _, program := range []string{p.initdb, p.postgres} {
		if _, err := os.Stat(program); err != nil {
			return programs{}, err
		}
	}
	// The client may be packaged apart from the server.
	if _, err := os.Stat(p.psql); err != nil {
		psql, err := exec.LookPath("psql")
		if err != nil {
			return programs{}, errors.New("the client program psql is missing (Debian: postgresql-client)")
		}
		p.psql = psql
	}
	out, _, err := process.Tool{Program: p.postgres, Args: []string{"--version"}}.Output(ctx)
	if err != nil {
		return programs{}, fmt.Errorf("reading the version: %w", err)
	}
	p.major, err = parseMajor(out)
	return p, err
}

// parseMajor reads "postgres (PostgreSQL) 15.18 (Debian 15.18-0+deb12u1)",
// where a release candidate is "16rc1" and a development version "17devel".
func parseMajor(version string) (int, error) {
	_, number, found := strings.Cut(version, "(PostgreSQL) ")
	if !found {
		return 0, fmt.Errorf("unknown version text %q", version)
	}
	end := strings.IndexFunc(number, func(r rune) bool { return r < '0' || r > '9' })
	if end < 0 {
		end = len(number)
	}
	major, err := strconv.Atoi(number[:end])
	if err != nil {
		return 0, fmt.Errorf("unknown version text %q", version)
	}
	return major, nil
}

// CheckPrograms reports whether a private database could be started: whether usable
// programs of PostgreSQL are installed. Errors wrap [ErrNoPostgres].
func CheckPrograms(ctx context.Context) error {
	_, _, err := findPrograms(ctx, 0)
	return err
}
