package scaffold

import (
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/internal/source/scaffold/goreleaser"
)

// KeyringScript is the path of the script that reprosign trust export writes into a
// project. It builds the keyring package, which brings the signing keys of the project's
// package repository to users: a deb, or with --rpm an rpm. Its last argument is the
// directory for that package.
const KeyringScript = "keyring/build"

// KeyringSpec is the file from which the [KeyringScript] makes the rpm. Only a project with a
// repository for dnf and zypper has it.
const KeyringSpec = "keyring/keyring.spec"

// Keyring describes which packages the [KeyringScript] of a checkout can make. The zero
// value means that the checkout has no such script.
type Keyring struct{ Deb, RPM bool }

// KeyringRPMCommand returns the step of a build file that writes the keyring rpm to dir. The step
// needs the Debian package rpm.
func KeyringRPMCommand(dir string) string { return "sh " + KeyringScript + " --rpm " + dir }

// keyringRPMStep matches a line that runs the [KeyringScript] for the rpm, and that is not a comment.
var keyringRPMStep = regexp.MustCompile(`(?m)^[^#\n]*keyring/build"?[ \t]+--rpm\b`)

// AsksForKeyringRPM reports whether the text of a build file has the step of [KeyringRPMCommand].
func AsksForKeyringRPM(buildFile string) bool { return keyringRPMStep.MatchString(buildFile) }

// IsKeyringScript reports whether text looks like an exported [KeyringScript], as opposed
// to a project's own file of that name.
func IsKeyringScript(text string) bool { return strings.Contains(text, "REPROSIGN_VERSION") }

// addPackages adds the steps that pack the draft's payload (the files that its command
// installs), if any, and that build the keyring packages. The steps come last, so that the
// packages cannot get into an archive of the checkout.
func (d *draft) addPackages(t *tree) error {
	if d.payload == nil {
		d.warnOfMissingPackages(t.keyring)
	}
	if len(d.command) == 0 {
		if err := d.replaceRuleForGo(t); err != nil {
			return err
		}
	}
	if all := goreleaser.Out + "/*"; !slices.Contains(d.outputs, all) {
		d.addCommands("mkdir " + goreleaser.Out)
		d.outputs = append(d.outputs, all)
	}
	if d.payload != nil {
		d.addPackStep(t)
	}
	if t.keyring.Deb {
		d.addCommands("sh " + KeyringScript + " " + goreleaser.Out)
	}
	if t.keyring.RPM {
		d.install("rpm")
		d.addCommands(KeyringRPMCommand(goreleaser.Out))
	}
	return nil
}

// warnOfMissingPackages warns of each format of k in which the command does not seem to
// make a package.
func (d *draft) warnOfMissingPackages(k Keyring) {
	command := strings.Join(d.command, "\n")
	if k.Deb && !makesDeb.MatchString(command) {
		d.warnf("the command makes no deb of your project, so your apt repository would offer only the keyring package; " +
			"add steps that make a deb (docs/reference/build-file.md#a-deb-of-your-own)")
	}
	if k.RPM && !makesRPM.MatchString(command) {
		d.warnf("the command makes no rpm of your project, so dnf and zypper would find only the keyring package; " +
			"add steps that make an rpm (docs/guides/rpm.md#write-the-build-file)")
	}
}

// makesRPM matches a command line that names an .rpm file, or makes an rpm with the
// packaging tool nfpm.
var makesRPM = regexp.MustCompile(`(?m)^[^#\n]*(\.|-p |--packager[ =])rpm\b`)

// replaceRuleForGo prepares a draft of a build file that is about to get its first command.
// A command turns off the built-in rule for Go, so replaceRuleForGo adds commands that
// build the same programs. The templates keep the other built-in rules on with a setting.
func (d *draft) replaceRuleForGo(t *tree) error {
	if !t.rules.GoPrograms {
		d.withoutGo = t.has("go.mod") // The command needs no toolchain.
		return nil
	}
	programs, err := goPrograms(t)
	if err != nil {
		return err
	}
	// Like the built-in rule, pass no linker flags.
	d.buildGoPrograms(programs, append([]string{nativePlatform}, d.platforms...), nil)
	d.platforms = nil
	return nil
}
