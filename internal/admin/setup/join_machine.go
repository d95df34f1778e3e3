package setup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
)

const attestationFile = "attestation.pem"

var isArchitecture = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,31}$`).MatchString

// architectureOf returns the first architecture that a join request names, or else this
// machine's architecture.
func architectureOf(r policydiff.JoinRequest) string {
	if len(r.Architectures) > 0 {
		return r.Architectures[0]
	}
	return packaging.Architecture(runtime.GOARCH)
}

// copyIdentity copies the name and the operator of the inviting rebuilder into o, for a
// further machine that runs the same rebuilder with the same keys. It refuses options that
// name another identity or other keys.
func (s *rebuilderSecrets) copyIdentity(o *JoinOptions) error {
	if cmp.Or(o.Name, s.Name) != s.Name || cmp.Or(o.Operator, s.Operator) != s.Operator {
		return failure.Advise(failure.Usagef("the invitation is for a further machine of rebuilder %s, which has the same name and operator", s.Name),
			"nothing was changed; omit --name and --operator")
	}
	if o.Admin || o.Key != "" {
		return failure.Advise(failure.Usagef("a further machine of rebuilder %s gets its keys from the invitation", s.Name),
			"nothing was changed; omit --admin, --admin-key and --key")
	}
	o.Name = s.Name
	o.Operator = s.Operator
	return nil
}

// chooseOperatorAndArch sets o.Owner, the operator for whom the rebuilder votes, and the
// rebuilder's architecture. Neither may differ from g.earlier, the join request of an
// earlier call.
func (o *Operator) chooseOperatorAndArch(g joiner) error {
	o.Owner = cmp.Or(g.options.Operator, g.earlier.Operator, o.Name)
	o.Architecture = cmp.Or(packaging.Architecture(g.options.Architecture), architectureOf(g.earlier))
	if err := attest.CheckName(o.Owner); err != nil {
		return failure.Usagef("--operator: %w", err)
	}
	if !isArchitecture(o.Architecture) {
		return failure.Usagef("--arch is %.40q, must be one architecture, such as arm64", o.Architecture)
	}
	if g.earlier.Operator != "" && (o.Owner != g.earlier.Operator || o.Architecture != architectureOf(g.earlier)) {
		return failure.Advise(failure.Usagef("you have joined as a rebuilder of operator %s for %s", g.earlier.Operator, architectureOf(g.earlier)),
			"nothing was changed; to join with different values, choose a new directory with --dir")
	}
	switch {
	case o.shared != nil:
		return o.checkShared()
	// A new rebuilder that is not named after its operator is an additional one.
	case o.Owner != o.Name && g.earlier.Operator == "":
		return o.checkFurtherRebuilder(g)
	}
	return nil
}

// checkShared checks a machine that is to run the inviting rebuilder, o.shared. It refuses
// a machine that has another architecture, or on which other keys are installed.
func (o *Operator) checkShared() error {
	if o.Architecture != o.shared.Architecture {
		return failure.Advise(
			failure.Usagef("rebuilder %s builds for %s, and this machine for %s", o.Name, o.shared.Architecture, o.Architecture),
			"nothing was changed; join with an ordinary invitation and --name %s-%s --operator %[1]s", o.Owner, o.Architecture)
	}
	for name, invited := range map[string]string{attestationFile: o.shared.Key, seedFile: o.shared.Seed} {
		file := o.Private(rebuilderName, name)
		installed, heldByAgent, err := config.ReadKeyFile(file)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if heldByAgent != nil {
			installed = heldByAgent.PublicFile()
		}
		if strings.TrimSpace(string(installed)) != strings.TrimSpace(invited) {
			return failure.Advise(failure.Usagef("%s has another key than the invitation", file),
				"nothing was changed; if the rebuilder has new keys, remove it from this machine with reprosign leave, or choose a new directory with --dir")
		}
	}
	return nil
}

// checkFurtherRebuilder checks an additional rebuilder of an operator. It refuses one with
// an admin key, or for an architecture that another rebuilder of the operator has in the
// invitation's policy, because the admins would reject its request.
func (o *Operator) checkFurtherRebuilder(g joiner) error {
	if o.Admin {
		return failure.Advise(failure.Usagef("a further rebuilder of operator %s cannot bring an admin key", o.Owner),
			"nothing was changed; omit --admin and --admin-key")
	}
	others := policydiff.RebuildersOf(&g.trusted.Policy, o.Owner)
	if others == nil { // the invitation may be older than the operator
		g.installer.Note("policy %d of the invitation has no operator %s; the admins can add this rebuilder only if their newest policy has that operator", g.trusted.Serial, o.Owner)
	}
	for _, other := range others {
		if other.Key.Name() != o.Name && slices.Contains(other.Architectures, o.Architecture) {
			return failure.Advise(failure.Usagef("operator %s has the rebuilder %s for %s already", o.Owner, other.Key.Name(), o.Architecture),
				"nothing was changed; to share its work, run reprosign invite rebuilder --to KEY on its machine, and join with that invitation")
		}
	}
	return nil
}

// keyFiles returns the files with the rebuilder's signing key and its key for the bus. They
// are generated, unless the invitation has them or the signing key is in ssh-agent.
func (o Operator) keyFiles() []File {
	key := keyFile(o.Private(rebuilderName, attestationFile), "key of the rebuilder", o.heldKey)
	seed := File{o.Private(rebuilderName, seedFile), "key of the rebuilder for the bus", private, newSeed}
	if o.shared != nil {
		key.Make = lineOf(o.shared.Key)
		seed.Make = lineOf(o.shared.Seed)
	}
	return []File{key, seed}
}

// lineOf returns a [File].Make function for a file that has text and one final line feed.
func lineOf(text string) func(context.Context) ([]byte, error) {
	return func(context.Context) ([]byte, error) { return []byte(strings.TrimSpace(text) + "\n"), nil }
}
