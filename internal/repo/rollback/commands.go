package rollback

import (
	"cmp"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/repo/history"
	"github.com/reprosign/reprosign/internal/repo/signindex"
)

// unknownDir stands for a repository that was not found, in the commands that a rollback
// suggests to the user.
const unknownDir = "REPOSITORY"

// remoteAdvice is printed after a suggested command that has --dir, in case the repository
// is a remote instead.
const remoteAdvice = "for a bucket or a branch, pass --remote REMOTE in place of --dir"

// argumentFor returns the argument SOURCE=VERSION that names the release of f as bad.
func argumentFor(f history.File) string { return words.Plain(f.Source + "=" + f.SourceVersion) }

// arguments returns the arguments for a command that continues this rollback. They name the
// bad versions explicitly, so that the command cannot start a further rollback. If the plan
// has no bad release, it returns the user's original arguments.
func (r *rollback) arguments() []string {
	var arguments []string
	var releases []history.Release
	for _, x := range r.participants() {
		for _, f := range x.plan.Releases {
			if release := x.facts.ReleaseOf(f); !slices.Contains(releases, release) {
				releases = append(releases, release)
				arguments = appendNew(arguments, argumentFor(f))
			}
		}
	}
	if len(arguments) == 0 {
		return slices.Clone(r.Packages)
	}
	for _, release := range r.unlisted {
		arguments = append(arguments, words.Plain(release.Source+"="+release.Version))
	}
	return append(arguments, r.given...)
}

// argumentsWith returns the user's arguments without the package name, written as NAME or
// NAME=, followed by replacement.
func (r *rollback) argumentsWith(name, replacement string) []string {
	others := slices.DeleteFunc(slices.Clone(r.Packages), func(argument string) bool { return strings.TrimSuffix(argument, "=") == name })
	return append(others, replacement)
}

// command returns the command that rolls packages back in the same indexes and the same repository.
func (r *rollback) command(packages ...string) string {
	return r.commandFor(r.Index, r.placeFlags(), packages)
}

func (r *rollback) commandFor(index signindex.Name, placeFlags, packages []string) string {
	arguments := slices.Concat([]string{"rollback"}, packages, index.Flags(), placeFlags, keyFlags(r.Keys))
	if r.Reason != "" {
		arguments = append(arguments, "--reason", r.Reason)
	}
	return r.Invocation.Here(arguments...)
}

// placeFlags returns the --remote or --dir flag that the user passed, if any.
func (r *rollback) placeFlags() []string {
	if !r.publishes() {
		return nil
	}
	return r.place().Flags()
}

// findPlaceFlags returns the --remote or --dir flag for the repository of index, which need
// not be part of the rollback. It returns nil if that repository is not known.
func (r *rollback) findPlaceFlags(index signindex.Target) []string {
	if index.IsPublishedIn(r.place().Dir) {
		return r.placeFlags()
	}
	if dir := findRepository(index); dir != "" {
		return []string{"--dir", dir}
	}
	return nil
}

// finishCommand returns the command that publishes a rollback. If the repository is not here, the
// command may be for another machine, so it does not name this machine's configuration.
func (r *rollback) finishCommand() string {
	arguments := slices.Concat([]string{"rollback"}, r.arguments(), r.Index.Flags())
	if remote := r.indexes[0].knownRemote(); remote != "" {
		return r.Invocation.Elsewhere(append(arguments, "--remote", remote)...)
	}
	if place := r.findPlaceFlags(r.indexes[0].index); place != nil {
		return r.Invocation.Here(append(arguments, place...)...)
	}
	return r.Invocation.Elsewhere(append(arguments, "--dir", unknownDir)...)
}

// publishCommand returns the command that publishes the repository with further arguments.
func (r *rollback) publishCommand(arguments ...string) string {
	place := r.place()
	if !r.publishes() {
		place.Dir = cmp.Or(findRepository(r.indexes[0].index), unknownDir)
	}
	return r.Invocation.Here(slices.Concat([]string{"publish"}, place.Arguments(), r.Index.Flags(), arguments)...)
}

func removeFlags(files []history.File) []string {
	var flags []string
	for _, f := range files {
		flags = append(flags, "--remove", words.Plain(f.FileName))
	}
	return flags
}

// exemptCommand returns the command with which the admins exempt files.
func (x *indexRollback) exemptCommand(files []history.File) string {
	arguments := []string{"index", "exempt"}
	for _, f := range files {
		arguments = append(arguments, f.SHA256.String())
	}
	until := time.Now().UTC().Add(x.exemptionTime()).Format(time.DateOnly)
	arguments = append(arguments, "--until", until, "--reason", x.publicReason())
	arguments = append(arguments, keyFlags(x.keysOrPlaceholder())...)
	if len(x.keysOrPlaceholder()) < x.publisher.Policy.Admins.Threshold {
		arguments = append(arguments, "--out", "exempt-"+x.nameOfSource(files[0])+".json")
	}
	return x.Invocation.Here(arguments...)
}

// findRepository returns the working directory or one of its subdirectories if it is the
// only one in which index is published, and otherwise "". The result is only for hints: the
// directory may be a mere copy, so nothing is published there unless the user names it.
func findRepository(index signindex.Target) string {
	candidates := []string{"."}
	entries, _ := os.ReadDir(".") // On an error, only the working directory is tried.
	for _, e := range entries {
		// In a command, such a name would be read as a flag.
		if !strings.HasPrefix(e.Name(), "-") {
			candidates = append(candidates, e.Name())
		}
	}
	candidates = slices.DeleteFunc(candidates, func(dir string) bool { return !index.IsPublishedIn(dir) })
	if len(candidates) != 1 {
		return ""
	}
	return candidates[0]
}

func keyFlags(keys []string) []string {
	var flags []string
	for _, key := range keys {
		flags = append(flags, "--key", key)
	}
	return flags
}

// keysOrPlaceholder returns the signing keys, or the placeholder KEY, for a suggested
// command that requires --key.
func (r *rollback) keysOrPlaceholder() []string {
	if keys := r.signingKeys(); len(keys) > 0 {
		return keys
	}
	return []string{"KEY"}
}
