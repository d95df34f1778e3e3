//go:build e2e

package guides_test

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const partnersPage = "start/add-operators.md#"

// addPartners runs the steps that make gamma and delta operators and admins of the running
// installation on machine one, and returns what they printed.
func addPartners(t *testing.T, g *harness.Guide) string {
	t.Helper()
	var all strings.Builder
	for _, section := range []string{"1-invite-the-partners", "2-the-partners-join", "3-add-the-partners"} {
		_, printed := g.Follow(t, partnersPage+section, func(m *harness.Machine, text string) {
			if strings.Contains(text, "countersign") { // The number is higher after earlier changes.
				m.Run(t, `newest=$(ls -v policy-*.json | tail -n 1); test $newest = policy-2.json || mv $newest policy-2.json`)
			}
		})
		all.WriteString(printed)
	}
	return all.String()
}

// addGamma runs the steps of [addPartners] for gamma alone, and returns what policy edit printed.
// The caller submits policy-2.json if flags require a second signature.
func addGamma(t *testing.T, g *harness.Guide, flags string) string {
	t.Helper()
	one, gamma := g.Machines["one"], g.Machines["gamma"]
	g.Follow(t, partnersPage+"1-invite-the-partners", func(*harness.Machine, string) {})
	join, run, _ := strings.Cut(harness.Block(t, partnersPage+"2-the-partners-join", "gamma"), "\n")
	gamma.Run(t, join)
	edit := harness.Block(t, partnersPage+"3-add-the-partners", "one")
	printed := one.Run(t, strings.Replace(edit, "--add delta/request.txt", flags, 1))
	gamma.Start(t, strings.TrimSpace(run))
	return printed
}

func TestE2ETwoPartnersJoinAsThePageSaysAndReviewedTrustFilesAdvance(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "one", "gamma", "delta")
	one, gamma, delta := g.Machines["one"], g.Machines["gamma"], g.Machines["delta"]
	one.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --address 192.0.2.1 --dir ./reprosign")
	one.Start(t, "reprosign run ./reprosign")

	printed := addPartners(t, g)
	harness.Expect(t, printed, "policy 2 is accepted", "reprosign/policy.json now has policy 2", "create CI's secret again")
	wantAbsent(t, printed, "your own trust file is outdated")

	serverLog := string(testkit.Must(os.ReadFile(one.Logs[0])))
	refusals := regexp.MustCompile(`authentication error - Nkey .*`).FindAllString(serverLog, -1)
	slices.Sort(refusals)
	if len(slices.Compact(slices.Clone(refusals))) < len(refusals) {
		t.Errorf("the server has logged the refusal of one key several times: %q", refusals)
	}

	// gamma has countersigned policy 2, and delta has never seen it.
	harness.Expect(t, connectAsPartner(t, gamma), "gamma/policy.json now has policy 2")
	wantAbsent(t, connectAsPartner(t, delta), "now has policy")

	// ci-secret does not pack an outdated trust file silently.
	one.Run(t, "reprosign ci-secret 2>warnings >secret.txt\ntest ! -s warnings")
	printed = one.Run(t, "REPROSIGN_TRUST=delta/policy.json reprosign ci-secret >secret.txt")
	harness.Expect(t, printed, "your trust file is older than policy 2, and still accepts the insecure policy")
	wantAbsent(t, one.Run(t, "reprosign init --dir reprosign"), "only operator")

	// The services start with the advanced file.
	one.Interrupt(t)
	one.Start(t, "reprosign run ./reprosign")
	one.Ready(t)

	one.Run(t, "reprosign policy edit --renew --trust reprosign/policy.json --key reprosign/private/admin/example.pem")
	printed = delta.Run(t, "reprosign countersign policy-3.json --key delta/private/admin/delta.pem")
	harness.Expect(t, printed, "Your trust file has policy 1", "operator gamma is new")
	printed = one.Run(t, "reprosign policy edit policy-3.json --trust reprosign/policy.json")
	harness.Expect(t, printed, "policy 3 is accepted")
	wantAbsent(t, printed, "now has policy", "secret", "outdated")
	harness.Expect(t, connectAsPartner(t, delta), "delta/policy.json now has policy 3")
}

func TestE2EThePageForPartnersTakesFewCommands(t *testing.T) {
	t.Parallel()
	page := string(testkit.Must(os.ReadFile(testkit.Path("docs/start/add-operators.md"))))
	steps, _, _ := strings.Cut(page, "\n## If a partner is away")
	commands := map[string]int{}
	for _, block := range regexp.MustCompile("(?s)```sh (\\w+)\n(.*?)```").FindAllStringSubmatch(steps, -1) {
		machine, text := block[1], block[2]
		commands[machine] += strings.Count(text, "reprosign ") - strings.Count(text, "reprosign run ")
	}
	if want := map[string]int{"one": 6, "laptop": 0, "gamma": 2, "delta": 1}; !maps.Equal(commands, want) {
		t.Errorf("the page has these commands, apart from run: %v, want %v", commands, want)
	}
}

// connectAsPartner runs a command that connects to the bus, which loads a policy a moment after it is in force.
func connectAsPartner(t *testing.T, m *harness.Machine) string {
	t.Helper()
	return m.Run(t, "timeout 120 sh -c 'until reprosign --config "+m.Name+"/config.toml list; do sleep 0.2; done'")
}

// wantAbsent checks that printed has none of texts.
func wantAbsent(t *testing.T, printed string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if strings.Contains(printed, text) {
			t.Errorf("something printed %q:\n%s", text, printed)
		}
	}
}
