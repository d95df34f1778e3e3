package scaffold

import (
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/source/scaffold/goreleaser"
)

// KeyringScript is the script of reprosign trust export that packs the exported keys into a deb. Its
// argument is the directory for that package.
const KeyringScript = "keyring/build"

// IsKeyringScript tells the text of an exported [KeyringScript] from a project's own file of that name.
func IsKeyringScript(text string) bool { return strings.Contains(text, "REPROSIGN_VERSION") }

// addKeyringPackage adds the step that builds the keyring package. The step comes last, so that the
// package cannot get into an archive of the checkout.
func (d *draft) addKeyringPackage(t *tree) error {
	if !makesDeb.MatchString(strings.Join(d.command, "\n")) {
		d.warnf("the command makes no deb of your project, so your apt repository would offer only the keyring package; " +
			"add steps that make a deb (docs/reference/build-file.md#a-deb-of-your-own)")
	}
	if len(d.command) == 0 {
		if err := d.replaceRuleForGo(t); err != nil {
			return err
		}
	}
	if all := goreleaser.Out + "/*"; !slices.Contains(d.outputs, all) {
		d.run("mkdir " + goreleaser.Out)
		d.outputs = append(d.outputs, all)
	}
	d.run("sh " + KeyringScript + " " + goreleaser.Out)
	return nil
}

// replaceRuleForGo prepares a draft for its first command, which turns off the built-in rule for Go. The
// templates keep the other rules on with a setting.
func (d *draft) replaceRuleForGo(t *tree) error {
	if !t.rules.GoPrograms {
		d.withoutGo = t.has("go.mod") // The command needs no toolchain.
		return nil
	}
	programs, err := goPrograms(t)
	if err != nil {
		return err
	}
	d.buildGoPrograms(programs, append([]string{nativePlatform}, d.platforms...), nil)
	d.platforms = nil
	return nil
}
