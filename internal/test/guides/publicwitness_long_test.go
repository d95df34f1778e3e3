//go:build long

package guides_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// acceptLog does what a public witness does with an application.
const acceptLog = `key=$(reprosign policy show reprosign/policy.json | grep -o '[0-9.]*log.example.org+[^ "]*' | head -n 1)
witnessctl add-log -origin ${key%%+*}
witnessctl add-key -origin ${key%%+*} -key $key
`

// startLitewitness returns the verifier key of a witness that listens on port 7380.
func startLitewitness(t *testing.T, m *harness.Machine, name string) string {
	t.Helper()
	for _, program := range []string{"litewitness", "witnessctl"} {
		path := harness.Succeed(t, testkit.Path(), nil, "go", "tool", "-modfile=tools/litewitness.mod", "-n", program)
		harness.Succeed(t, "", nil, "cp", strings.TrimSpace(path), m.Guide.Dir+"/bin/"+program)
	}
	server := m.Command(`ssh-keygen -q -t ed25519 -N '' -f witness
exec ssh-agent -a litewitness.sock sh -ec 'ssh-add witness; exec "$@"' sh \
	litewitness -name ` + name + ` -listen :7380 -key $(ssh-keygen -lf witness | cut -d ' ' -f 2) >litewitness.log 2>&1`)
	testkit.Check(t, server.Start())
	t.Cleanup(func() {
		testkit.Check(t, server.Process.Kill())
		_ = server.Wait() // it was killed
	})
	var log string
	testkit.Eventually(t, "the start of litewitness", func() bool {
		log = m.Run(t, "touch litewitness.log; cat litewitness.log")
		return strings.Contains(log, "listening")
	})
	return regexp.MustCompile(name + `\+[^\s"]+`).FindString(log)
}

func TestLongLitewitnessCosignsTheLogAndMustBeAskedAgainAfterARestore(t *testing.T) {
	const name = "witness.example.net/DEV:little-one" // as public witnesses are named
	const dir = "/home/reprosign"
	const edit = "reprosign policy edit --key reprosign/private/admin/example.pem "
	g := harness.NewGuide(t, "project", "public")
	project, public := g.Machines["project"], g.Machines["public"]
	project.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --repository apt --dir "+dir)
	project.Start(t, "reprosign run "+dir)
	project.Env = []string{"KEY=" + startLitewitness(t, public, name), "URL=http://" + public.Address + ":7380/add-checkpoint"}
	public.Run(t, acceptLog)
	g.Follow(t, "operate/witnesses-and-monitors.md#public-witnesses", func(*harness.Machine, string) {})
	const check = `
reprosign log verify http://127.0.0.1:8080 --trust $D/policy.json
curl -fsS http://127.0.0.1:8080/checkpoint`
	harness.Expect(t, project.In(t, dir, "release 1.1; publish 1.1; reprosign trust export --dir trust"+check), "— "+name)

	project.Interrupt(t)
	project.Run(t, "reprosign restore --in-place --dir "+dir)
	project.Start(t, "reprosign run "+dir)
	testkit.Eventually(t, "advice to apply again", func() bool {
		return strings.Contains(project.Run(t, "reprosign doctor "+dir+" || true"), "for a public witness, apply")
	})
	project.Run(t, edit+"--out without.json --remove-witness "+name)
	project.In(t, dir, "export REPROSIGN_TRUST=without.json; release 1.2")
	public.Run(t, acceptLog)
	harness.Expect(t, project.In(t, dir, edit+`--witness "$KEY,public,$URL"; release 1.3`+check), "— "+name)
}
