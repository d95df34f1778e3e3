package pacman

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/reprosign/reprosign/internal/source/archive"
)

// Only running a PKGBUILD would tell for sure what it does. These patterns read it as people
// usually write it.
var (
	comment = regexp.MustCompile(`(?m)(?:^|[ \t])#.*$`)
	// function matches the name and the body of a function whose last brace begins a line.
	function = regexp.MustCompile(`(?ms)^(?:function\s+)?([\w@.+-]+)\s*\(\s*\)\s*[{(](.*?)^[})]`)
	// notCode matches arrays, most here-documents, and text in quotes that runs no command.
	notCode = regexp.MustCompile(`(?s)\w\+?=\([^()]*\)|<<-?\s*['"]?(?:EOF|END)\b.*?\n\s*(?:EOF|END)\b|'[^'\n]*'|"(?:[^"$\n]|\$[^("\n])*"`)
	// separator matches what ends a command or begins another one.
	separator = regexp.MustCompile(`[\n;&|(]`)
	// beforeProgram matches keywords, variables, and the directory of a program.
	beforeProgram = regexp.MustCompile(`^(?:(?:if|then|else|do|!|\{|env|exec|time|\w+=\S*) )*(?:\S*/)?(?:python[\d.]* -m )?`)
)

// commandsOf returns the commands in the functions of a PKGBUILD, with one space between their
// words. It leaves out check(), which the first try skips.
func commandsOf(script string) []string {
	script = strings.ReplaceAll(comment.ReplaceAllString(script, ""), "\\\n", " ")
	var commands []string
	for _, f := range function.FindAllStringSubmatch(script, -1) {
		if f[1] == "check" {
			continue
		}
		for _, command := range separator.Split(notCode.ReplaceAllString(f[2], "_"), -1) {
			command = strings.Join(strings.Fields(command), " ")
			commands = append(commands, beforeProgram.ReplaceAllString(command, ""))
		}
	}
	return commands
}

// downloader matches commands that download files which no supported lock file lists.
var downloader = regexp.MustCompile(`^(mvnw?|gradlew?|sbt|lein|bazel|bazelisk|stack|yarn|pnpm|bun|curl|wget|` +
	`pip3? (?:install|download)|poetry install|uv sync|dotnet (?:restore|build|publish)|nuget restore|composer (?:install|update)|` +
	`bundle install|cabal (?:v2-|new-)?update|mix deps\.get|opam install|(?:dart|flutter) pub|dub fetch|` +
	`cargo update|go get|npm (?:install|i)(?:(?: \S+)* (?:-g|--global)| [a-z@]\S*)|` +
	`git (?:lfs (?:fetch|pull)|(?:clone|fetch|pull|remote add)(?: \S+)* https?:\S+))(?: |$)`)

// offline matches the options with which those commands download nothing.
var offline = regexp.MustCompile(` (?:--offline|--no-index|--no-deps|--local|--no-restore|--version)(?: |$)|^mvn.* -o(?: |$)|^cargo update --workspace`)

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

// checkBuildable refuses a PKGBUILD that downloads, unless a person has asked for it. That person
// may know better than the patterns, and gets a warning.
func (p *planner) checkBuildable(dir string) error {
	script, err := readSmall(dir, pkgbuildName, maxPackaging)
	if err != nil {
		return err
	}
	err = checkDownloads(string(script))
	if err == nil || p.unattended {
		return err
	}
	p.config.Warnf("the build will probably fail: %v", err)
	return nil
}
