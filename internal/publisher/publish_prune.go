package publisher

import (
	"fmt"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/format/repository"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// firstOf joins the first names of a list, and counts the others.
func firstOf(names []string) string {
	const named = 20
	if len(names) <= named {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:named], ", "), len(names)-named)
}

// prune deletes the package files that no index in the directory has listed for the time in [Publication.Prune].
func (run *publishRun) prune() error {
	if run.request.Prune == nil {
		return nil
	}
	listed, err := listedByAll(run.repo, run.request.Dir, run.format)
	if err != nil {
		return failure.Advise(fmt.Errorf("the index is published, but no file was pruned: %w", err), "fix that, and run this command again")
	}
	deleted, waiting, err := run.repo.Prune(listed, time.Now(), *run.request.Prune)
	for _, file := range deleted {
		run.Progress.Notef("deleted %s, which no index lists", words.Plain(file))
	}
	if waiting > 0 {
		run.Progress.Notef("kept %s for clients with an older index; a later run with --prune deletes files that have been out of the index for long enough", words.Count(waiting, "unlisted file"))
	}
	return err
}

// listedByAll returns the files that the indexes in a directory list, whichever tool wrote them.
func listedByAll(r *repository.Repository, dir string, format *indexformat.Format) (map[string]bool, error) {
	for _, found := range repository.Find(dir, format.Name) {
		if found.Note != nil {
			return nil, fmt.Errorf("a run that publishes %s has not finished, and may need any file", found.Name)
		}
	}
	return r.ListedByAll()
}
