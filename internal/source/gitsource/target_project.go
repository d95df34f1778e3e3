package gitsource

import (
	"context"
	"path"
	"path/filepath"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// Project is a repository, or a subdirectory of it, with all its tags.
type Project struct {
	target Target
	name   string // of the repository
}

// ParseProject parses a repository in the syntax of [ParseTarget], but without a tag, as in
// git+https://example.org/hello.git.
func ParseProject(ctx context.Context, arg string) (Project, error) {
	t, err := parseWithSubdirectory(arg)
	if err != nil {
		return Project{}, err
	}
	if t.Tag != "" {
		return Project{}, failure.Advise(failure.Usagef("%q names the tag %s", withoutCredentials(arg), t.Tag), "Leave out @%s.", t.Tag)
	}
	repository, err := t.repositoryName(ctx)
	if err != nil {
		return Project{}, err
	}
	return Project{target: t, name: projectName(repository)}, nil
}

// repositoryName returns the URL of t, or for a checkout the URL of its origin, without
// credentials. If that URL is missing, invalid or local, it returns the base name of t.Dir.
func (t Target) repositoryName(ctx context.Context) (string, error) {
	address := t.URL
	if t.Dir != "" && isCheckout(t.Dir) {
		checkout, err := openCheckout(ctx, t.Dir)
		if err != nil {
			return "", err
		}
		address = checkout.url
	}
	if public, ok := publicAddress(address); ok && !strings.HasPrefix(public, "file:") {
		return public, nil
	}
	return filepath.Base(t.Dir), nil
}

// Name returns the repository's name, followed by the subdirectory if there is one.
func (p Project) Name() string { return path.Join(p.name, p.target.Subdirectory) }

// MayHave reports whether origin, the Git source of an earlier release, seems to come from
// p: the subdirectories must be equal, and so must the last elements of the addresses. It
// ignores the rest of the addresses, because one repository can have several. So the caller
// must check the commit.
func (p Project) MayHave(origin attest.GitSource) bool {
	return projectName(origin.Repository) == p.name && origin.Subdirectory == p.target.Subdirectory
}

// Target returns the target with the tag and subdirectory of origin in p's repository.
func (p Project) Target(origin attest.GitSource) Target {
	t := p.target
	t.Tag = origin.Tag
	t.Subdirectory = origin.Subdirectory
	return t
}
