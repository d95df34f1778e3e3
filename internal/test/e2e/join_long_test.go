//go:build long

package e2e_test

import (
	"regexp"
	"strings"
	"testing"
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
	g := newGuide(t, "one", "two", "three")
	one, two, three := g.machines["one"], g.machines["two"], g.machines["three"]
	const dir = "'/srv/re prosign'"
	installed := one.run(t, "reprosign init --name log.example.org --user-id Example --hsm software --dir "+dir)
	moved := one.run(t, strings.Replace(printedCommand(t, installed, "address"), "IP", "192.0.2.1", 1)+" && cp "+dir+"/invitation.json ~")
	one.start(t, printedCommand(t, moved, "run"))
	joined := map[*machine]string{}
	for name, m := range map[string]*machine{"gamma": two, "delta": three} {
		join := "reprosign join invitation.json --name " + name + " --admin --dir " + dir
		joined[m] = m.run(t, join+" && cp "+dir+"/request.txt ~/"+name+".txt")
		if again := m.run(t, join); !strings.HasSuffix(joined[m], again) {
			t.Errorf("the second time %s is told something else:\n%s\nbefore:\n%s", name, again, joined[m])
		}
		m.run(t, join+" -o json | python3 -m json.tool")
		m.start(t, printedCommand(t, joined[m], "run"))
	}
	one.ready(t)
	edit := "reprosign --config " + dir + "/config.toml policy edit --key " + dir + "/private/admin/example.pem "
	said := one.run(t, edit+"--add gamma.txt --add delta.txt")
	expect(t, said, "The policy is not insecure any more", "Policy 2 needs 1 more signature from its own admins: ")
	// The new admin signs before the bus admits him.
	expect(t, two.run(t, printedCommand(t, joined[two], "policy edit policy-2.json")), "policy-2.json has enough signatures")
	one.run(t, printedCommand(t, said, `policy edit policy-2.json$`))
	two.ready(t)
	three.ready(t)

	// The installation moves, and the others follow with one command.
	one.interrupt(t)
	moved = one.run(t, "ip addr add 192.0.2.9/24 dev eth0 && reprosign address 192.0.2.9 --dir "+dir+" && cp "+dir+"/invitation.json ~")
	one.start(t, printedCommand(t, moved, "run"))
	three.interrupt(t)
	two.interrupt(t)
	two.start(t, printedCommand(t, two.run(t, printedCommand(t, moved, "join")+" --dir "+dir), "run"))
	one.start(t, "python3 -u -m http.server --directory "+dir+"/sample --bind 192.0.2.1 8000")
	one.ready(t)
	two.ready(t)

	// The admin who joined renews the policy, and the first one completes it without naming settings.
	said = two.run(t, printedCommand(t, joined[two], "policy edit --renew"))
	expect(t, one.run(t, strings.Replace(printedCommand(t, said, "policy edit policy-3.json"), "KEY", dir+"/private/admin/example.pem", 1)), "policy 3 is accepted")

	// The third machine was stolen; two operators are still more than half.
	said = one.run(t, edit+"--stolen rebuilder:delta --stolen admin:delta --since 1")
	expect(t, said, "stolen key delta is new", "rebuilder delta is removed")
	two.run(t, strings.Replace(printedCommand(t, said, "policy edit policy-4.json --key"), "KEY", dir+"/private/admin/gamma.pem", 1))
	one.run(t, printedCommand(t, one.run(t, printedCommand(t, said, `policy edit policy-4.json$`)), "list"))
	one.run(t, "cp policy-4.json "+dir+"/policy.json") // who trusts the insecure policy would still be warned
	submit := "reprosign --config " + dir + "/config.toml submit " + dir + "/sample/reprosign-sample_1.0.dsc --suite stable --url-base http://192.0.2.1:8000 --wait --timeout 3m"
	if said := one.run(t, submit); !strings.Contains(said, "signed, verified") || strings.Contains(said, "insecure") {
		t.Errorf("the release of two operators: %s", said)
	}
}

func TestLongAWitnessJoinsAsThePageSaysAndIsReplacedWhileTheLogWaitsForIt(t *testing.T) {
	g := newGuide(t, "one", "witness", "next")
	one, first, next := g.machines["one"], g.machines["witness"], g.machines["next"]
	one.run(t, "reprosign init --name log.example.org --user-id Example --hsm software --repository apt --dir ./reprosign --address 192.0.2.1")
	one.start(t, "reprosign run ./reprosign")
	g.follow(t, "operate/witnesses-and-monitors.md", func(*machine, string) {})
	one.env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml"}
	const submit = "reprosign submit reprosign/sample/reprosign-sample_1.0.dsc --suite stable "
	expect(t, one.run(t, submit+"--wait --timeout 3m --out dist"), "signed, verified")

	// The index is decided, and its checkpoint waits for a witness that is gone.
	first.interrupt(t)
	lines := strings.TrimSpace(one.run(t, "wc -l <"+one.logs[0]))
	const publish = "reprosign publish ./apt dist/*.deb"
	one.start(t, publish)
	publishing := one.running[1]
	one.running, one.logs = one.running[:1], one.logs[:1]
	said := next.run(t, "reprosign join reprosign/invitation.json --witness --name witness.example.com --dir ./next")
	next.start(t, printedCommand(t, said, "run"))
	next.ready(t)
	one.run(t, `timeout 180 sh -c 'until tail -n +`+lines+` `+one.logs[0]+` | grep -q "checkpoint not published"; do sleep 0.1; done'`)
	one.run(t, "reprosign policy edit --add next/request.txt --remove-witness witness.example.net --key reprosign/private/admin/example.pem")
	_ = publishing.Wait() // its index may be refused, but must not block the next one
	one.run(t, publish)
	expect(t, one.run(t, submit+"--build all --wait --timeout 3m"), "signed, verified")
}
