package project

import (
	"regexp"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"

	"github.com/reprosign/reprosign/internal/base/failure"
)

// switchWord matches the words with which people turn a setting on or off.
var switchWord = regexp.MustCompile(`(?i)\A(y|yes|true|on|enabled?|1|auto|n|no|false|off|disabled?|0|none|nil|null)\z`)

// IsSwitchWord reports whether name needs quotes in a build file; see [Plan.CheckSlips].
func IsSwitchWord(name string) bool { return switchWord.MatchString(name) }

// nameText is like [text], for a setting whose value becomes a name that nothing else must
// match. If the value is a word such as no, without quotes, the reader still stores it, and
// records the mistake in f.slip.
func (f *buildFile) nameText(setting string, to *string, check func(string) error) reader {
	return func(n ast.Node) error {
		if err := text(to, check)(n); err != nil {
			return err
		}
		kind := n.GetToken().Type
		if f.slip == nil && IsSwitchWord(*to) && kind != token.SingleQuoteType && kind != token.DoubleQuoteType {
			f.slip = errorAt(n, "%s: %s would be used as a name, because this setting is not a switch; "+
				"remove the setting, or write the name that you want, in quotes if it is %[2]q", setting, *to)
		}
		return nil
	}
}

// CheckSlips returns a usage error if the build file has a word such as no or false where
// it expects a name, as in "checksums: no". Call it before the first release of a commit.
//
// Rebuilders do not call it. To them the word is a name, so that releases with such a build
// file can be rebuilt.
func (p *Plan) CheckSlips() error {
	if p.project.slip == nil {
		return nil
	}
	return failure.Advise(failure.Usagef("%s: %w", FileName, p.project.slip),
		"to repeat a release that was made with this file, pass --rules with the version in its recipe")
}
