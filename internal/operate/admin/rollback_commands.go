package admin

import (
	"cmp"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/pure/offer"
)

// unknownDir stands in a hint for a repository that was not found.
const unknownDir = "REPOSITORY"

// argumentFor returns the argument that calls the release of a file bad.
func argumentFor(f offer.File) string { return words.Plain(f.Source + "=" + f.SourceVersion) }

// arguments returns the arguments of a command that continues this plan, and can never begin a further rollback.
func (r *rollback) arguments() []string {
	var arguments []string
	for _, f := range r.plan.Releases {
		arguments = append(arguments, argumentFor(f))
	}
	if len(arguments) == 0 {
		return slices.Clone(r.Packages)
	}
	return append(arguments, r.given...)
}

// argumentsWith returns the person's arguments, of which one is replaced.
func (r *rollback) argumentsWith(old, replacement string) []string {
	others := slices.DeleteFunc(slices.Clone(r.Packages), func(argument string) bool { return strings.TrimSuffix(argument, "=") == old })
	return append(others, replacement)
}

// command returns the command that rolls packages back in this index. dir may be empty.
func (r *rollback) command(dir string, packages ...string) string {
	return r.Invocation.Here(append(rollbackArguments(r.Index, dir, packages), keyFlags(r.Keys)...)...)
}

// finishCommand returns the command that publishes a rollback. If the repository is not here, the
// command may be for another machine, so it does not name this machine's configuration.
func (r *rollback) finishCommand() string {
	if dir := findRepository(r.index, r.Dir); dir != "" {
		return r.Invocation.Here(rollbackArguments(r.Index, dir, r.arguments())...)
	}
	return r.Invocation.Elsewhere(rollbackArguments(r.Index, unknownDir, r.arguments())...)
}

func rollbackArguments(index publisher.IndexName, dir string, packages []string) []string {
	arguments := slices.Concat([]string{"rollback"}, packages, index.Flags())
	if dir != "" {
		arguments = append(arguments, "--dir", dir)
	}
	return arguments
}

// removeCommand returns the command that takes files out of the repository.
func (r *rollback) removeCommand(files []offer.File) string {
	dir := cmp.Or(findRepository(r.index, r.Dir), unknownDir)
	arguments := append([]string{"publish", dir}, r.Index.Flags()...)
	for _, f := range files {
		arguments = append(arguments, "--remove", words.Plain(f.FileName))
	}
	return r.Invocation.Here(arguments...)
}

// exemptCommand returns the command with which the admins exempt files.
func (r *rollback) exemptCommand(files []offer.File) string {
	arguments := []string{"index", "exempt"}
	for _, f := range files {
		arguments = append(arguments, f.SHA256.String())
	}
	until := time.Now().UTC().Add(r.exemptionTime()).Format(time.DateOnly)
	arguments = append(arguments, "--until", until, "--reason", r.publicReason())
	arguments = append(arguments, keyFlags(r.keysOrPlaceholder())...)
	if len(r.keysOrPlaceholder()) < r.publisher.Policy.Admins.Threshold {
		arguments = append(arguments, "--out", "exempt-"+r.nameOfSource(files[0])+".json")
	}
	return r.Invocation.Here(arguments...)
}

// findRepository returns the directory of an index for a hint: the directory that the person has named, or
// else the only one in the working directory, or "". It may be a mere copy, so nothing is published there unasked.
func findRepository(index publisher.IndexTarget, named string) string {
	if index.IsPublishedIn(named) {
		return named
	}
	candidates := []string{"."}
	entries, _ := os.ReadDir(".") // Without them, the hint has a placeholder.
	for _, e := range entries {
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

// keysOrPlaceholder returns the keys for a command that does not find them by itself.
func (r *rollback) keysOrPlaceholder() []string {
	if keys := r.signingKeys(); len(keys) > 0 {
		return keys
	}
	return []string{"KEY"}
}
