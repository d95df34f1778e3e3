//go:build long

// Package hosts_test sets up a production installation on hosts with systemd, and lets them fail.
package hosts_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var seed = flag.Uint64("hosts.seed", 1, "chooses the order of the faults, and the host that has each")

// fault is a way in which a host fails.
type fault struct {
	name       string
	begin, end func(*harness.Machine, *testing.T)
}

func cutOff(name string, from ...string) fault {
	return fault{name, func(m *harness.Machine, t *testing.T) { m.CutOff(t, from...) }, (*harness.Machine).Reconnect}
}

// step is a fault of a part. Number chooses among the hosts of that part.
type step struct {
	part   string
	number int
	fault  fault
}

// steps returns each fault of each part, in random order. Every host has at least one.
func steps(random *rand.Rand) []step {
	all := []step{
		{"coordinator", random.Int(), cutOff("without-database", "db1", "db2")},
		{"signer", random.Int(), cutOff("without-hsm", "hsm")},
	}
	for _, part := range []string{"bus", "primary", "standby", "coordinator", "signer", "rebuilder", "witness"} {
		hosts := random.Perm(3)
		all = append(all,
			step{part, hosts[0], fault{"dead", (*harness.Machine).PowerOff, (*harness.Machine).PowerOn}},
			step{part, hosts[1], fault{"frozen", (*harness.Machine).Freeze, (*harness.Machine).Thaw}},
			step{part, hosts[2], cutOff("cut-off")})
	}
	random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

func (in installation) hostOf(s step) *harness.Machine {
	switch s.part {
	case "primary":
		return in.database.primary
	case "standby":
		return in.database.standby
	}
	hosts := in.Each(s.part)
	return hosts[s.number%len(hosts)]
}

// With -v, this prints the times for docs/develop/benchmarks.md.
func TestLongSigningGoesOnWhileAnyOneHostFails(t *testing.T) {
	in := install(t)
	in.awaitBlame(t, "")
	_, printed := in.Follow(t, page+"#check-it", func(*harness.Machine, string) {})
	t.Log(printed)
	in.enableApprovals(t)
	w := startWorkload(t, in.Machines["publisher"])
	t.Logf("longest waits without a fault: %v", w.longestWaits(t, time.Now()))
	for _, s := range steps(rand.New(rand.NewPCG(*seed, 0))) {
		t.Run(s.part+"-"+s.fault.name, func(t *testing.T) { in.endure(t, s, w) })
	}
	w.stop()
	in.wantOneHistory(t)
	in.wantAllVotes(t, w)
	in.wantOneSignatureEach(t, w)
}

// endure lets a host fail until doctor has named it, and everything was signed without it.
func (in installation) endure(t *testing.T, s step, w *workload) {
	t.Helper()
	m := in.hostOf(s)
	isDatabase := slices.Contains(in.Each("db"), m)
	begun := time.Now()
	t.Logf("%s fails at %s", m.Name, begun.Format(time.TimeOnly))
	s.fault.begin(m, t)
	defer func() {
		ended := time.Now()
		s.fault.end(m, t)
		if isDatabase {
			in.database.rebuildStandby(t)
		}
		in.awaitBlame(t, "")
		t.Logf("longest waits after its return: %v", w.longestWaits(t, ended))
	}()
	if isDatabase {
		// As a cluster manager does, take a server for dead that has not answered for ten seconds.
		in.Machines["monitor"].Run(t, "! "+postgresPrograms+"/pg_isready --timeout=10 --host="+m.Address)
		in.database.failOver(t, m)
	}
	in.awaitBlame(t, m.Name)
	named := time.Since(begun).Round(time.Second)
	t.Logf("named after %v; longest waits: %v", named, w.longestWaits(t, begun))
}

// awaitBlame waits until doctor names a host, and fails if it names another one meanwhile. Without
// a host, it waits until doctor finds no fault.
func (in installation) awaitBlame(t *testing.T, host string) {
	t.Helper()
	m := in.Machines["coordinator1"]
	if host == m.Name {
		m = in.Machines["coordinator2"]
	}
	next := time.Tick(time.Second)
	testkit.Await(t, fmt.Sprintf("doctor to name %q", host), func() error {
		<-next
		var report struct {
			OK       bool
			Findings []struct{ Level, Party, Text string }
		}
		testkit.Check(t, json.Unmarshal([]byte(m.Run(t, "reprosign doctor -o json 2>/dev/null || true")), &report))
		var blamed string
		for _, f := range report.Findings {
			if f.Party == "" || !slices.Contains([]string{"warning", "problem", "stopped"}, f.Level) {
				continue
			}
			blamed = hostNamed(f.Party)
			if host != "" && blamed != host {
				t.Errorf("%s has failed, but doctor says: %s", host, f.Text)
			}
		}
		if blamed != host || host == "" && !report.OK {
			return fmt.Errorf("it says %+v", report)
		}
		return nil
	})
}

// hostNamed returns the host of a party.
func hostNamed(party string) string {
	if party == "coordinator" { // as init names the first
		return "coordinator1"
	}
	return strings.TrimSuffix(party, ".example.org")
}

// wantOneHistory waits until both witnesses have cosigned what both dashboards serve. Each earlier
// checkpoint was cosigned by one of them, who accepts only what continues it.
func (in installation) wantOneHistory(t *testing.T) {
	t.Helper()
	script := fmt.Sprintf(`for n in 1 2; do
	for url in coordinator$n:8080 witness$n:8081/%v; do
		curl -sS $url/checkpoint | head -n 3 | xargs
	done
done | uniq -c`, attest.SHA256([]byte("log.example.org")))
	testkit.Await(t, "one checkpoint everywhere", func() error {
		if got := in.Machines["monitor"].Run(t, script); !strings.HasPrefix(strings.TrimSpace(got), "4 log.example.org ") {
			return fmt.Errorf("got\n%s", got)
		}
		return nil
	})
	in.Machines["monitor"].Run(t, "reprosign log verify http://coordinator2:8080 --trust trust/trust.json")
}

// wantAllVotes checks that the database has each statement for which a rebuilder holds a receipt.
func (in installation) wantAllVotes(t *testing.T, w *workload) {
	t.Helper()
	stored := query(t, in.database.primary, "reprosign", "SELECT encode(digest, 'hex') FROM reprosign.statements")
	files := testkit.Must(filepath.Glob(in.Dir + "/rebuilder?/var/lib/reprosign-rebuilder/1/spool/*/receipt.json"))
	if releases := len(w.of(release)); len(files) < 2*releases {
		t.Errorf("%d receipts for %d releases", len(files), releases)
	}
	for _, file := range files {
		envelope := testkit.Must(attest.ParseEnvelope(testkit.Must(os.ReadFile(file))))
		receipt := testkit.Must(attest.ParseReceipt(envelope.Payload))
		for _, statement := range slices.Concat(receipt.Counted, receipt.Late) {
			if !strings.Contains(stored, statement.String()) {
				t.Errorf("statement %v of %s was acknowledged, and is lost", statement, receipt.Rebuilder)
			}
		}
	}
}

// wantOneSignatureEach compares the log's decisions and signatures with what was asked for.
func (in installation) wantOneSignatureEach(t *testing.T, w *workload) {
	t.Helper()
	releases := 1 + len(w.of(release)) // with the manual's sample
	for table, want := range map[string]int{
		"decisions": releases, "signatures_made": releases,
		"index_decisions": len(w.of(index)), "index_signed": len(w.of(index)),
		"approved_decisions": len(w.of(approval)), "approved_signatures": len(w.of(approval)),
	} {
		got := query(t, in.database.primary, "reprosign", "SELECT count(*) FROM reprosign."+table+" JOIN reprosign.log_entries USING (leaf)")
		if got != fmt.Sprint(want) {
			t.Errorf("the log has %s entries for %s, want %d", got, table, want)
		}
	}
}
