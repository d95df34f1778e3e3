package project

import _ "embed"

// lineEndingsScript runs in the sandbox, so that git itself reads the attributes.
//
//go:embed rules/line_endings.sh
var lineEndingsScript string

// CheckoutSteps returns the steps that apply Git's line-ending attributes to the checkout.
// They must run before those of [Project.Steps]. submodules are the paths of the checkout's
// submodules.
func (p *Project) CheckoutSteps(submodules []string) []Step {
	if p.Rules == Rules1 {
		return nil
	}
	script := lineEndingsScript
	if p.Image != "" { // the image may lack a recent git, but does so on every rebuilder
		script = "git ls-files ':(attr:eol)' >/dev/null 2>&1 || exit 0\n" + script
	}
	return []Step{{script, submodules}}
}
