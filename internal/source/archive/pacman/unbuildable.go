package pacman

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/source/archive"
	"github.com/reprosign/reprosign/internal/source/gitsource"
)

// These patterns are heuristics for the usual style of PKGBUILDs. Only running a PKGBUILD
// would show for sure what it does.
var (
	comment = regexp.MustCompile(`(?m)(?:^|[ \t])#.*$`)
	// function matches the name and the body of a function whose last brace begins a line.
	function = regexp.MustCompile(`(?ms)^(?:function\s+)?([\w@.+-]+)\s*\(\s*\)\s*[{(](.*?)^[})]`)
	// notCode matches arrays, most here-documents, and text in quotes that runs no command.
	notCode = regexp.MustCompile(`(?s)\w\+?=\([^()]*\)|<<-?\s*['"]?(?:EOF|END)\b.*?\n\s*(?:EOF|END)\b|'[^'\n]*'|"(?:[^"$\n]|\$[^("\n])*"`)
	// separator matches the characters that separate commands.
	separator = regexp.MustCompile(`[\n;&|(]`)
	// beforeProgram matches keywords, variables, and the directory of a program.
	beforeProgram = regexp.MustCompile(`^(?:(?:if|then|else|do|!|\{|env|exec|time|\w+=\S*) )*(?:\S*/)?(?:python[\d.]* -m )?`)
)

// commandsOf returns the commands in the functions of a PKGBUILD, with one space between
// their words. It leaves out check(), because the first build of a package skips the tests.
func commandsOf(script string) []string {
	script = strings.ReplaceAll(comment.ReplaceAllString(script, ""), "\\\n", " ")
	var commands []string
	for _, f := range function.FindAllStringSubmatch(script, -1) {
		if f[1] == "check" {
			continue
		}
		// f[1] is the function's name and f[2] its body. Text that is no code becomes the
		// word "_".
		for _, command := range separator.Split(notCode.ReplaceAllString(f[2], "_"), -1) {
			command = strings.Join(strings.Fields(command), " ")
			commands = append(commands, beforeProgram.ReplaceAllString(command, ""))
		}
	}
	return commands
}

// gitProgram matches git and its own options.
const gitProgram = `git (?:-[cC] \S+ )*`

// downloader matches commands that download files which no supported lock file lists.
var downloader = regexp.MustCompile(`^(mvnw?|gradlew?|sbt|lein|bazel|bazelisk|stack|yarn|pnpm|bun|curl|wget|` +
	`pip3? (?:install|download)|poetry install|uv sync|dotnet (?:restore|build|publish)|nuget restore|composer (?:install|update)|` +
	`bundle install|cabal (?:v2-|new-)?update|mix deps\.get|opam install|(?:dart|flutter) pub|dub fetch|` +
	`fvm|nvm install|pyenv install|ghcup install|corepack (?:install|prepare|use)|gclient (?:sync|runhooks)|meson subprojects download|` +
	`rustup (?:install|update|(?:toolchain|target|component) (?:install|update|add)|default (?:stable|beta|nightly\S*|\d\S*))|` +
	`zig fetch(?: \S+)* https?:\S+|go (?:install|run)(?: -\S+)* \S+@\S+|` +
	`cargo (?:update|vendor)|go get|npm (?:install|i)(?:(?: \S+)* (?:-g|--global)| [a-z@]\S*)|` +
	gitProgram + `(?:lfs (?:fetch|pull)|(?:clone|fetch|pull|remote add|submodule add)(?: \S+)* https?:\S+))(?: |$)`)

// offline matches the options with which those commands download nothing.
var offline = regexp.MustCompile(` (?:--offline|--no-index|--no-deps|--local|--no-restore|--respect-source-config|--version)(?: |$)|^mvn.* -o(?: |$)|^cargo update --workspace`)

// checkDownloads returns an error if the build of a PKGBUILD seems to require the network.
func checkDownloads(script string) error {
	for _, command := range commandsOf(script) {
		found := downloader.FindStringSubmatch(command)
		if found != nil && !offline.MatchString(command) {
			return fmt.Errorf("%w: its PKGBUILD runs %.80q, which downloads files, and builds have no network", archive.ErrUnbuildable, found[1])
		}
	}
	return nil
}

var (
	updatesSubmodules = regexp.MustCompile(`^` + gitProgram + `submodule (?:-\S+ )*update\b`)
	// Git updates only the submodules that were initialized.
	initializesSubmodules = regexp.MustCompile(`^` + gitProgram + `submodule (?:-\S+ )*(?:init\b|update.* --init\b)`)
)

// checkSubmodules returns [archive.ErrUnbuildable] if the build would have to download
// submodules: the PKGBUILD script checks out submodules, and mainRepo, its first
// repository, has some, but none of repos contains the commit of any submodule. It is not
// known which submodules the build needs, so finding a single commit suffices.
func checkSubmodules(ctx context.Context, script string, mainRepo *gitsource.Mirror, repos map[string]*gitsource.Mirror) error {
	commands := commandsOf(script)
	if !slices.ContainsFunc(commands, updatesSubmodules.MatchString) || !slices.ContainsFunc(commands, initializesSubmodules.MatchString) {
		return nil
	}
	mainSubmodules, err := mainRepo.Submodules(ctx, mainRepo.Commit())
	if err != nil || len(mainSubmodules) == 0 {
		return err
	}
	commits, err := submodulesOf(ctx, repos)
	if err != nil {
		return err
	}
	for _, m := range repos {
		found, err := m.HasAny(ctx, commits)
		if err != nil || found {
			return err
		}
	}
	return fmt.Errorf("%w: its PKGBUILD runs git submodule update, no source has the commit of a submodule, and builds have no network; "+
		"the packager adds the repository of each submodule to the sources, and sets its submodule.NAME.url to that copy", archive.ErrUnbuildable)
}

// checkBuildable applies [checkDownloads] to the PKGBUILD in dir. See
// [planner.refuseOrWarn] for the result.
func (p *planner) checkBuildable(dir string) error {
	script, err := readSmall(dir, pkgbuildName, maxPackaging)
	if err != nil {
		return err
	}
	return p.refuseOrWarn(checkDownloads(string(script)))
}

// refuseOrWarn returns err, the result of a heuristic check of the PKGBUILD. If a user
// chose the package (p.unattended is false), it turns [archive.ErrUnbuildable] into a
// warning, because the user may know better than the heuristics.
func (p *planner) refuseOrWarn(err error) error {
	if p.unattended || !errors.Is(err, archive.ErrUnbuildable) {
		return err
	}
	p.config.Warnf("the build will probably fail: %v", err)
	return nil
}
