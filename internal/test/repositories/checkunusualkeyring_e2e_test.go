//go:build e2e

package repositories_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/ProtonMail/go-crypto/openpgp/armor"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// upgradeKeyring makes the package manager accept all keys of the rotation, as a keyring package does. It
// reports whether the machine shows that these keys belong together. If it does not, the check can know only
// the keys that it has seen in a policy.
func (u *unusualTrial) upgradeKeyring(s machineSetup) (together bool) {
	keys := u.rotation.keys()
	switch {
	case u.tool.format == policy.IndexPacman:
		return u.upgradePacmanKeyring(keys)
	case s.globalKeys:
		const dir = "etc/apt/trusted.gpg.d"
		testkit.Check(u.t, os.Remove(filepath.Join(u.root, dir, keys[0].Fingerprint()+".asc")))
		return len(u.writeKeyring(dir, keys)) == 1
	}

	// The user may have left the enabled source with the first key.
	places := oneOf(u.dice, u.places, u.places, u.places[len(u.places)-1:])
	u.logf("all keys are now in the Signed-By of %s", places)
	if s.embeddedKeys {
		u.replaceInSources(places, regexp.QuoteMeta(embed(string(keys[0].Armor()))), embed(u.armored(keys)))
		return true
	}
	files := u.writeKeyring("etc/apt/keyrings", keys)
	// The path of the first key shows under which name apt sees the directory.
	u.replaceInSources(places, `(/.*/)`+keys[0].Fingerprint()+`\.asc`, "${1}"+strings.Join(files, ",${1}"))
	return len(files) == 1 || places[0] == u.thief
}

// writeKeyring writes keys into a directory of the machine, and returns the names of the files.
func (u *unusualTrial) writeKeyring(dir string, keys []repositoryKey) (names []string) {
	var separate []field
	for _, key := range keys {
		separate = append(separate, field{key.Fingerprint() + ".gpg", string(key.Binary())})
	}
	files := oneOf(u.dice, []field{{"example.gpg", binaryKeyring(keys)}}, []field{{"example.asc", u.armored(keys)}}, separate)
	for _, f := range files {
		u.writeOnMachine(filepath.Join(dir, f.name), f.value)
		names = append(names, f.name)
	}
	u.logf("%s now has %s", dir, names)
	return names
}

func (u *unusualTrial) writeOnMachine(name, content string) {
	machine := harness.Workspace{Dir: u.root}
	machine.Write(u.t, name, content)
}

func binaryKeyring(keys []repositoryKey) string {
	var all []byte
	for _, key := range keys {
		all = append(all, key.Binary()...)
	}
	return string(all)
}

// armored returns keys in one block, as gpg exports them, or in a block each, as cat joins them.
func (u *unusualTrial) armored(keys []repositoryKey) string {
	var text strings.Builder
	if u.oneIn(2) {
		for _, key := range keys {
			text.Write(key.Armor())
		}
		return text.String()
	}
	block := testkit.Must(armor.Encode(&text, "PGP PUBLIC KEY BLOCK", nil))
	testkit.Must(block.Write([]byte(binaryKeyring(keys))))
	testkit.Check(u.t, block.Close())
	return text.String() + "\n"
}

// replaceInSources replaces each match of a regular expression in apt's sources for some places.
func (u *unusualTrial) replaceInSources(places []*thief, expression, by string) {
	pattern := regexp.MustCompile(expression)
	for _, file := range testkit.Must(filepath.Glob(filepath.Join(u.root, "etc/apt/sources.list.d/*"))) {
		text := string(testkit.Must(os.ReadFile(file)))
		if slices.ContainsFunc(places, func(x *thief) bool { return strings.Contains(text, x.source.url) }) {
			testkit.Check(u.t, os.WriteFile(file, []byte(pattern.ReplaceAllString(text, by)), 0o644))
		}
	}
}

// upgradePacmanKeyring reports whether the keys came with a keyring package. Otherwise the user added them by hand.
func (u *unusualTrial) upgradePacmanKeyring(keys []repositoryKey) (packaged bool) {
	packaged = u.oneIn(2)
	file := "root/example.gpg"
	if packaged {
		file = "usr/share/pacman/keyrings/example.gpg"
	}
	u.logf("pacman gets all keys from %s", file)
	u.writeOnMachine(file, binaryKeyring(keys))
	script := "export GNUPGHOME=/etc/pacman.d/gnupg\n"
	for _, key := range keys {
		script += "echo trusted-key " + key.Fingerprint() + " >>$GNUPGHOME/gpg.conf\n"
	}
	u.run(script + "gpg --batch --import /" + file + "; gpg --batch --check-trustdb")
	return packaged
}
