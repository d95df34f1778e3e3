package scaffold

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// npmOutputDirectory matches and captures the usual names of the directory into which an
// npm project builds.
const npmOutputDirectory = `(?:\./)?(dist|build|lib|out|pkg|npm|npmDist)/?`

var (
	npmPublish = regexp.MustCompile(`(npm|yarn)[ -]publish|semantic-release`)
	// npmPublishFrom matches the ways to publish a directory that the build has filled.
	npmPublishFrom = regexp.MustCompile(`npm publish ` + npmOutputDirectory + `[\s"]|cd ` + npmOutputDirectory + `[\s&;]+p?npm publish`)
	npmBuildCall   = regexp.MustCompile(`(?:npm|yarn)(?: run)? ((?:build|compile|bundle|dist|types)(?:[:-][\w:.-]+)?)\s`)
	// npmWebsite matches the names of scripts that build something other than the package.
	npmWebsite = regexp.MustCompile(`doc|site|demo|example|test`)
	// npmRewriter matches the tools that publish other contents than npm pack gives.
	npmRewriter = regexp.MustCompile(`\b(clean-publish|pnpm publish|yarn npm publish)\b`)
)

// npmPublishedDirectory returns the directory, such as dist, that the project's scripts
// seem to publish instead of the project's top directory, or "".
func npmPublishedDirectory(t *tree) string {
	if m := npmPublishFrom.FindStringSubmatch(t.text("package.json") + t.releaseScripts()); m != nil {
		return cmp.Or(m[1:]...)
	}
	return ""
}

// builtByCI returns the names of the package's build scripts that a job of a GitHub
// workflow runs before it publishes. It uses the first job that has any.
func (p *npmPackage) builtByCI(t *tree) []string {
	const maxCalls = 32
	// Splitting at "steps:" separates the jobs without parsing the YAML.
	for job := range strings.SplitSeq(t.code(t.list(".github/workflows", "*.y*ml")...), " steps:\n") {
		at := npmPublish.FindStringIndex(job)
		if at == nil {
			continue
		}
		var names []string
		for _, m := range npmBuildCall.FindAllStringSubmatch(job[:at[0]], maxCalls) {
			if name := m[1]; p.script(name) != "" && !npmWebsite.MatchString(name) && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
		if names != nil {
			return names
		}
	}
	return nil
}
