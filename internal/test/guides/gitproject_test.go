//go:build long || bench

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

func threeOperators(t *testing.T) *harness.Machine {
	t.Helper()
	return startOperators(t, "beta", "gamma")
}

// startOperators starts an installation, lets the operators in joining join it, and returns
// its machine. The rebuilders install real build environments. On the machine, the
// maintainer has an SSH key that signs tags, and the checkout hello of a small Python
// project, whose origin is https://example.org/hello.git.
func startOperators(t *testing.T, joining ...string) *harness.Machine {
	t.Helper()
	g := harness.NewConnectedGuide(t, "one")
	one := g.Machines["one"]
	defer harness.LockPorts(t)()
	one.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --dir ./reprosign")
	one.Env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml", "XDG_CACHE_HOME=/home/.cache", "XDG_CONFIG_HOME=/home/.config"}
	one.Start(t, "reprosign run ./reprosign")
	for _, name := range joining {
		one.Ready(t) // join takes a port that is free now
		one.Run(t, strings.ReplaceAll(`env -u REPROSIGN_CONFIG reprosign join reprosign/invitation.json --name NAME --dir ./NAME
reprosign policy edit --add NAME/request.txt --key `+firstAdmin, "NAME", name))
		one.Start(t, "env -u REPROSIGN_CONFIG reprosign run ./"+name)
	}

	one.Run(t, `ssh-keygen -q -t ed25519 -N '' -f maintainer
cat >.gitconfig <<END
[user]
name = Maintainer
email = maintainer@example.org
signingKey = /home/maintainer
[gpg]
format = ssh
[init]
defaultBranch = main
[url "/srv/"]
insteadOf = https://example.org/
END
git init -q --bare /srv/hello.git
git init -q hello
cd hello
git remote add origin https://example.org/hello.git
echo 'def greet(): return "hello"' >hello.py
echo '# hello' >README.md
cat >pyproject.toml <<END
[build-system]
requires = ["setuptools"]
build-backend = "setuptools.build_meta"

[project]
name = "hello"
version = "1.2"
END
git add .
git commit -q -m 'Greet'`)
	one.Ready(t)
	return one
}

const firstAdmin = "reprosign/private/admin/example.pem"

// awaitAllVotes waits until every rebuilder has a result for the release whose evidence is
// in dist, the directory given to --out. It returns the release's status as JSON.
func awaitAllVotes(t *testing.T, m *harness.Machine, dist string) string {
	t.Helper()
	return m.Run(t, `release=$(basename `+dist+`/*.evidence.json .evidence.json)
timeout 900 sh -c "while reprosign status $release -o json | grep -qE '\"view\": ?\"(pending|reported)\"'; do sleep 0.2; done"
reprosign status $release -o json`)
}
