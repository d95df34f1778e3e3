package approve

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/source/gitsource"
	"github.com/reprosign/reprosign/internal/source/project"
)

// Tag describes the Git tag to create. The approvers approve the tag's whole text, and the
// signer then signs it without any rebuild. Such a tag is called signed by approval.
type Tag struct {
	Name    string
	Commit  string // a revision, such as HEAD
	Message string // by default the name
	Source  string // the project's name; by default the one that reprosign submit would use
}

// setTag turns a into an approval of the tag t in repository.
func (a *Approval) setTag(ctx context.Context, repository *gitsource.Local, t Tag) error {
	if err := attest.CheckTagName(t.Name); err != nil {
		return failure.New(failure.Usage, err)
	}
	commit, _, err := repository.Commit(ctx, t.Commit)
	if err != nil {
		return err
	}
	text, err := repository.TagText(ctx, t.Name, commit, cmp.Or(t.Message, t.Name))
	if err != nil {
		return err
	}
	if t.Source == "" {
		if t.Source, err = sourceOf(ctx, repository); err != nil {
			return err
		}
	}
	if err := a.SetTag(t.Source, sameAsExisting(ctx, repository, text)); err != nil {
		return failure.New(failure.Usage, err)
	}
	return nil
}

// sourceOf returns the name that reprosign submit gives to the project.
func sourceOf(ctx context.Context, repository *gitsource.Local) (string, error) {
	if !repository.Bare {
		root, err := os.OpenRoot(repository.Dir) // confine reads, since its symlinks may lead anywhere
		if err != nil {
			return "", err
		}
		defer root.Close()
		// A tree that cannot be built may still be tagged.
		if p, err := project.Read(ctx, root.FS(), project.NewestRules); err == nil && p.Name() != "" {
			return p.Name(), nil
		}
	}
	return repository.Name(ctx)
}

// sameAsExisting returns the text of the existing tag if that was signed by approval and
// differs from text only in its tagger and time. Otherwise it returns text. This lets the
// approvers approve an existing tag again.
func sameAsExisting(ctx context.Context, repository *gitsource.Local, text string) string {
	tag, _ := attest.ParseTag(text)                // the caller reports an invalid text
	object, _ := repository.ReadTag(ctx, tag.Name) // checkTag reports an unreadable tag
	existing, signature := gitsource.SplitTag(object)
	old, err := attest.ParseTag(string(existing))
	if err == nil && old.Name == tag.Name && old.Commit == tag.Commit && old.Message == tag.Message && isByApproval(signature) {
		return string(existing)
	}
	return text
}

// checkTag refuses a repository that lacks the commit of the approved tag, or has another tag with its
// name. It returns the id and the subject of the commit.
func (a *Approval) checkTag(ctx context.Context, repository *gitsource.Local) (commit, subject string, err error) {
	tag, err := attest.ParseTag(a.Text)
	if err != nil {
		return "", "", err
	}
	commit, subject, err = repository.Commit(ctx, tag.Commit)
	if err == nil && commit != tag.Commit { // the id of a tag, or a part of a longer id
		err = fmt.Errorf("%s is not the id of a commit in %s", tag.Commit, repository.Dir)
	}
	if err != nil {
		return "", "", failure.Advise(failure.Newf(failure.Refused, "checking the %s: %w", a.Subject(), err),
			"run the command in your own clone of %s, after git fetch", a.Source)
	}
	_, err = a.existingTag(ctx, repository)
	return commit, subject, err
}

// existingTag returns the approved tag if the repository has it already, and nil if its
// name is free. It returns an error if another tag has the name.
func (a *Approval) existingTag(ctx context.Context, repository *gitsource.Local) ([]byte, error) {
	object, err := repository.ReadTag(ctx, a.Name)
	switch {
	case errors.Is(err, gitsource.ErrNoTag):
		return nil, nil
	case errors.Is(err, gitsource.ErrLightweight):
		return nil, a.tagExists(repository, "it is a lightweight tag")
	case err != nil:
		return nil, err
	}
	text, signature := gitsource.SplitTag(object)
	// The first line of a tag is "object" and the ID of its commit.
	target, _, _ := strings.Cut(string(text), "\n")
	switch {
	case !strings.HasPrefix(a.Text, target+"\n"):
		return nil, a.tagExists(repository, fmt.Sprintf("it names the %.80s", target))
	case !isByApproval(signature):
		return nil, a.tagExists(repository, "it was not signed by approval")
	case string(text) != a.Text:
		return nil, a.tagExists(repository, "it has another tagger, time or message")
	}
	return object, nil
}

func (a *Approval) tagExists(repository *gitsource.Local, difference string) error {
	return failure.Advise(failure.Newf(failure.Refused, "the tag %s exists in %s with other content: %s", a.Name, repository.Dir, difference),
		"choose another name; or, if that tag was never published, remove it with git tag --delete")
}

// createTag creates the signed tag, unless it is there.
func (a *Approval) createTag(ctx context.Context, repository *gitsource.Local, object []byte) error {
	switch existing, err := a.existingTag(ctx, repository); {
	case err != nil:
		return err
	case bytes.Equal(existing, object):
		return nil
	case existing != nil:
		return a.tagExists(repository, "it has the same text, and another signature")
	}
	if err := repository.CreateTag(ctx, a.Name, object); err != nil {
		return failure.Advise(fmt.Errorf("creating the tag %s: %w", a.Name, err), "the tag is signed; fix this, and run the command again")
	}
	return nil
}
