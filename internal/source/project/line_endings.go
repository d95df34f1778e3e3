package project

import _ "embed"

// lineEndingsScript runs in the sandbox, so that git itself reads the attributes.
//
//go:embed rules/line_endings.sh
var lineEndingsScript string

// CheckoutSteps returns what completes the checkout, before any other step. submodules are their paths.
func (p *Project) CheckoutSteps(submodules []string) []Step {
	if p.Rules == Rules1 {
		return nil
	}
	script := lineEndingsScript
	if p.Image != "" { // it may have no git or an old one, but the same on every rebuilder
		script = "git ls-files ':(attr:eol)' >/dev/null 2>&1 || exit 0\n" + script
	}
	return []Step{{script, submodules}}
}
