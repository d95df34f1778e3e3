package backend

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/source/archive/pacman"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// repositoriesDir is the directory among the inputs that holds the Git repositories that a
// PKGBUILD needs. The recipe names each with a pin: a small source file REPOSITORY.git.refs
// that has the repository's URL and fixes its content. Each repository is stored under the
// name of its pin. The leading dot prevents a collision with a source's name.
const repositoriesDir = ".repositories"

// isPin reports whether s is a pin: a source that names a Git repository for the rebuilder
// to download. Its file name has that meaning only if the recipe sets "git".
func isPin(job Job, s attest.Source) bool {
	return job.Recipe.Parameters["git"] != "" && strings.HasSuffix(s.Name, pacman.GitPin)
}

// checkPins refuses pins that are too large to read, or that name no directory.
func checkPins(job Job) error {
	for _, s := range job.Recipe.Sources {
		if !isPin(job, s) {
			continue
		}
		if s.Size > gitsource.MaxPin {
			return refuse("source %q has more than %d bytes", s.Name, gitsource.MaxPin)
		}
		if _, err := repositoryName(job, s); err != nil {
			return err
		}
	}
	return nil
}

// repositoryName returns the directory beside the PKGBUILD in which makepkg looks for the repository of a pin.
func repositoryName(job Job, pin attest.Source) (string, error) {
	file, err := startdirName(job, pin)
	if err != nil {
		return "", err
	}
	name := strings.TrimSuffix(file, pacman.GitPin)
	if name == "" || name == "." || name == ".." {
		return "", refuse("source %q names no repository", pin.Name)
	}
	return name, nil
}

// fetchRepositories downloads the repositories whose pins are in site.In, and returns them by their names.
func fetchRepositories(ctx context.Context, job Job, site *Site) (map[string]*gitsource.Mirror, error) {
	mirrors := map[string]*gitsource.Mirror{}
	for _, s := range job.Recipe.Sources {
		if !isPin(job, s) {
			continue
		}
		name, err := repositoryName(job, s)
		if err != nil {
			return nil, err
		}
		mirrors[name], err = fetchRepository(ctx, s, site)
		if err != nil {
			return nil, err
		}
	}
	return mirrors, nil
}

func fetchRepository(ctx context.Context, s attest.Source, site *Site) (*gitsource.Mirror, error) {
	data, err := os.ReadFile(filepath.Join(site.In, s.Name))
	if err != nil {
		return nil, err
	}
	pin, err := gitsource.ParsePin(data)
	if err != nil {
		return nil, refuse("source %q: %w", s.Name, err)
	}
	if process.Find("git") == "" {
		return nil, Fault(attest.CauseDependencies, "install git on the rebuilder", errors.New("the program git is not in PATH"))
	}
	mirror, err := pin.Fetch(ctx, filepath.Join(site.In, repositoriesDir, s.Name))
	if err == nil {
		return mirror, nil
	}
	// The server may be unreachable, or may contradict the pin. Neither shows whether the
	// source builds, so both are reported as a failed download. environment holds the
	// explanation for the rebuilder's public statement.
	environment := because(attest.CauseDownload, "let this rebuilder reach the repository; git's message is in its log")
	environment[attest.EnvironmentFound] = "the Git repository " + pin.URL + " could not be downloaded"
	if errors.Is(err, gitsource.ErrContradiction) {
		environment = because(attest.CauseDownload, "find out who changed the repository, and submit the package again")
		environment[attest.EnvironmentFound] = err.Error()
	}
	return nil, &Failure{Outcome: attest.FetchFailed, Err: &explained{fmt.Errorf("source %q: %w", s.Name, err), environment}}
}
