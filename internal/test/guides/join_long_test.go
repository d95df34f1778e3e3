//go:build long

package guides_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// printedCommand returns the last command in a program's output that matches a pattern, up to the end of its line.
func printedCommand(t *testing.T, output, pattern string) string {
	t.Helper()
	lines := regexp.MustCompile(`(?m)reprosign (--config '[^']*' )?`+pattern+`.*$`).FindAllString(output, -1)
	if lines == nil {
		t.Fatalf("no command %q in:\n%s", pattern, output)
	}
	return lines[len(lines)-1]
}

// Three operators on three machines: the policy is secure, and any two of them are enough. The
// directories have a space in their names, and commands are run as they were printed.
func TestLongOperatorsJoinWithOneCommandOnEachSide(t *testing.T) {
	g := harness.NewGuide(t, "one", "two", "three")
	one, two, three := g.Machines["one"], g.Machines["two"], g.Machines["three"]
	const dir = "'/srv/re prosign'"
	one.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --dir "+dir)
	// The server's own trust file advances with the policy, but a publisher's copy does not.
	one.Run(t, "cp "+dir+"/policy.json publisher-trust.json")
	moved := one.Run(t, "reprosign address 192.0.2.1 --dir "+dir+" && cp "+dir+"/invitation.json ~")
	one.Start(t, printedCommand(t, moved, "run"))
	one.Ready(t)
	joined := map[*harness.Machine]string{}
	for name, m := range map[string]*harness.Machine{"gamma": two, "delta": three} {
		join := "reprosign join invitation.json --name " + name + " --admin --dir " + dir
		joined[m] = m.Run(t, join+" && cp "+dir+"/request.txt ~/"+name+".txt")
		if again := m.Run(t, join); !strings.HasSuffix(joined[m], again) {
			t.Errorf("the second time %s is told something else:\n%s\nbefore:\n%s", name, again, joined[m])
		}
		m.Run(t, join+" -o json | python3 -m json.tool")
		m.Start(t, printedCommand(t, joined[m], "run"))
	}
	edit := "reprosign --config " + dir + "/config.toml policy edit --yes --key " + dir + "/private/admin/example.pem "
	said := one.Run(t, edit+"--add gamma.txt --add delta.txt")
	harness.Expect(t, said, "the mark insecure is gone", "Policy 2 needs 1 more signature from its own admins: ")
	// The new admin signs before the bus admits him.
	harness.Expect(t, two.Run(t, printedCommand(t, joined[two], "countersign policy-2.json")), "policy-2.json has enough signatures")
	one.Run(t, printedCommand(t, said, `policy edit policy-2.json$`))
	two.Ready(t)
	three.Ready(t)

	// The installation moves, and the others follow with one command.
	one.Interrupt(t)
	moved = one.Run(t, "ip addr add 192.0.2.9/24 dev eth0 && reprosign address 192.0.2.9 --dir "+dir+" && cp "+dir+"/invitation.json ~")
	one.Start(t, printedCommand(t, moved, "run"))
	three.Interrupt(t)
	two.Interrupt(t)
	two.Start(t, printedCommand(t, two.Run(t, printedCommand(t, moved, "join invitation.json")+" --dir "+dir), "run"))
	one.Start(t, "python3 -u -m http.server --directory "+dir+"/sample --bind 192.0.2.1 8000")
	one.Ready(t)
	two.Ready(t)

	// The admin who joined renews the policy, and the first one completes it without naming settings.
	said = two.Run(t, "reprosign policy edit --renew --key "+dir+"/private/admin/gamma.pem")
	harness.Expect(t, one.Run(t, strings.Replace(printedCommand(t, said, "countersign policy-3.json"), "KEY", dir+"/private/admin/example.pem", 1)), "policy 3 is accepted")

	// The third machine was stolen; two operators are still more than half.
	said = one.Run(t, edit+"--stolen rebuilder:delta --stolen admin:delta --since 1")
	harness.Expect(t, said, "stolen key delta is new", "rebuilder delta is removed")
	two.Run(t, strings.Replace(printedCommand(t, said, "countersign policy-4.json --key"), "KEY", dir+"/private/admin/gamma.pem", 1))
	one.Run(t, printedCommand(t, one.Run(t, printedCommand(t, said, `policy edit policy-4.json$`)), "list"))
	submit := "reprosign --config " + dir + "/config.toml submit " + dir + "/sample/reprosign-sample_1.0.dsc --suite stable --url-base http://192.0.2.1:8000 --wait --timeout 3m"
	submit += " --trust publisher-trust.json"
	said = one.Run(t, submit)
	harness.Expect(t, said, "signed, verified", "policy 1 of the trust file has this mark, policy 4 of the evidence does not")
	if strings.Contains(said, "missing:") {
		t.Errorf("the publisher is told that protections are missing: %s", said)
	}
	// The hint has the commands that replace the trust file.
	for _, command := range regexp.MustCompile("`([^`]*(?:trust export|trust/trust.json)[^`]*)`").FindAllStringSubmatch(said, -1) {
		one.Run(t, command[1])
	}
	if said := one.Run(t, submit); !strings.Contains(said, "signed, verified") || strings.Contains(said, "insecure") {
		t.Errorf("the release of two operators: %s", said)
	}
}

func TestLongAWitnessJoinsAndIsReplacedWhileTheLogWaitsForIt(t *testing.T) {
	g := harness.NewGuide(t, "one", "witness", "next")
	one, first, next := g.Machines["one"], g.Machines["witness"], g.Machines["next"]
	one.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --repository apt --dir ./reprosign --address 192.0.2.1")
	one.Start(t, "reprosign run ./reprosign")
	first.Run(t, "reprosign join reprosign/invitation.json --witness --name witness.example.net --dir ./witness")
	first.Start(t, "reprosign run ./witness")
	first.Ready(t)
	one.Ready(t)
	one.Env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml"}
	one.Run(t, "reprosign policy edit --add witness/request.txt --key "+firstAdmin)
	const submit = "reprosign submit reprosign/sample/reprosign-sample_1.0.dsc --suite stable "
	harness.Expect(t, one.Run(t, submit+"--wait --timeout 3m --out dist"), "signed, verified")

	// The index is decided, and its checkpoint waits for a witness that is gone.
	first.Interrupt(t)
	lines := strings.TrimSpace(one.Run(t, "wc -l <"+one.Logs[0]))
	const publish = "reprosign publish ./apt dist/*.deb"
	one.Start(t, publish)
	publishing := one.Running[1]
	one.Running, one.Logs = one.Running[:1], one.Logs[:1]
	said := next.Run(t, "reprosign join reprosign/invitation.json --witness --name witness.example.com --dir ./next")
	next.Start(t, printedCommand(t, said, "run"))
	next.Ready(t)
	one.Run(t, `timeout 180 sh -c 'until tail -n +`+lines+` `+one.Logs[0]+` | grep -q "checkpoint not published"; do sleep 0.1; done'`)
	one.Run(t, "reprosign policy edit --add next/request.txt --remove-witness witness.example.net --key reprosign/private/admin/example.pem")
	_ = publishing.Wait() // its index may be refused, but must not block the next one
	one.Run(t, publish)
	harness.Expect(t, one.Run(t, submit+"--build all --wait --timeout 3m"), "signed, verified")
}

func TestLongAnOperatorJoinsAndLeavesAsThePageSays(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "one", "gamma")
	one := g.Machines["one"]
	gamma := g.Machines["gamma"]
	one.Run(t, `reprosign init --name log.example.org --user-id Example --hsm software --address 192.0.2.1 --dir ./reprosign
cp reprosign/invitation.json .`)
	one.Start(t, "reprosign run ./reprosign")
	one.Ready(t)
	join, run, _ := strings.Cut(harness.Block(t, "start/add-operators.md#2-the-partners-join", "gamma"), "\n")
	harness.Expect(t, gamma.Run(t, join), "Its checksum is")
	gamma.Start(t, strings.TrimSpace(run))
	gamma.Run(t, "timeout 120 sh -c 'until grep -q \"^warning: the rebuilder waits until the admins have added it\" "+gamma.Logs[0]+"; do sleep 0.1; done'")
	one.Run(t, "reprosign policy edit --add gamma/request.txt --key "+firstAdmin)
	gamma.Ready(t)
	gamma.Run(t, "timeout 60 sh -c 'until reprosign doctor ./gamma; do :; done'")
	one.In(t, "/home/reprosign", "release 1.1")
	_, printed := g.Follow(t, "start/run-a-rebuilder.md#leave", func(*harness.Machine, string) {})
	harness.Expect(t, printed, "rebuilder gamma is removed")
	harness.Expect(t, one.In(t, "/home/reprosign", `reprosign trust export --dir trust
reprosign evidence update evidence/*.evidence.json --dashboard http://127.0.0.1:8080 --trust trust/trust.json
reprosign verify packages/*.deb evidence/*.evidence.json --trust trust/trust.json`), "2 of 2 operators agree")
}
