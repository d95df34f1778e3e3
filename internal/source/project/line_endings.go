package project

import _ "embed"

// lineEndingsScript runs in the sandbox, so that git itself reads the attributes.
//
//go:embed rules/line_endings.sh
var lineEndingsScript string

// CheckoutSteps returns the build steps that give files with the Git attribute eol=crlf the
// line endings that they have in a clone. The steps must run before those of
// [Project.Steps]. submodules are the paths of the checkout's submodules.
func (p *Project) CheckoutSteps(submodules []string) []Step {
	script := lineEndingsScript
	// Skip the step if the project's container image has no git that can select files by
	// attribute. All rebuilders use the same image, so they all skip it.
	if p.Image != "" {
		script = "git ls-files ':(attr:eol)' >/dev/null 2>&1 || exit 0\n" + script
	}
	return []Step{{script, submodules}}
}
