package main

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/policydiff"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// The scripts run the command in other processes: this binary under other names.
func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){
		"reprosign":        main,
		"reprosign-memory": printMemory,
		"reprosign-worker": workerMain,
	})
}

// fixture is what scripts work with: parties, a policy, and two attempts at one
// request, both of which came to be signed.
type fixture struct {
	*evidencetest.World

	first, second *evidencetest.Release
	seeds         map[string][]byte // of the bus, by party
}

func newFixture(t testing.TB) *fixture { return newFixtureWith(t, evidencetest.Options{}) }

func newFixtureWith(t testing.TB, o evidencetest.Options) *fixture {
	t.Helper()
	w := &fixture{seeds: map[string][]byte{}}
	enrol := func(who string) string {
		seed, public, err := bus.GenerateNKey()
		testkit.Check(t, err)
		w.seeds[who] = seed
		return public
	}
	change := o.Change
	o.Change = func(p *policy.Policy) {
		p.Publishers[0].NATS = enrol("publisher")
		p.Coordinators[0].NATS = enrol("coordinator")
		p.Suites[0].Backends = []string{"command", "debian", "golang"}
		for i := range p.Rebuilders {
			p.Rebuilders[i].Architectures = []string{"amd64", "arm64"}
		}
		if change != nil {
			change(p)
		}
	}
	w.World = evidencetest.New(t, o)
	w.first, w.second = w.Release(t, 1), w.Release(t, 2)
	return w
}

// scriptFiles is the directory of a script.
type scriptFiles struct {
	t   testing.TB
	dir string
}

// put writes a file, unless err says that there is no data.
func (f scriptFiles) put(name string, data []byte, err error) {
	f.t.Helper()
	testkit.Check(f.t, err)
	testkit.Check(f.t, os.WriteFile(filepath.Join(f.dir, name), data, 0o600))
}

func (f scriptFiles) putEnvelope(name string, e *attest.Envelope) {
	f.t.Helper()
	data, err := e.Encode()
	f.put(name, append(data, '\n'), err)
}

// write writes the files that scripts find in their directory.
func (w *fixture) write(t testing.TB, dir string) {
	t.Helper()
	files := scriptFiles{t, dir}
	files.putEnvelope("trust.json", w.Envelope)
	longAgo := attest.At(time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC))
	files.putEnvelope("ended.json", evidencetest.Exempt(t, w.Admins[:1], longAgo, longAgo.Add(time.Hour), attest.Digest{1}))
	files.putEnvelope("stranger.json", newWorldOf(t, "stranger").Envelope)
	for i, a := range w.first.Artifacts {
		files.put(a.Name, w.first.Files[i], nil)
		files.put(a.Name+".sig", w.first.Signatures[i], nil)
	}
	bundle := w.first.Bundle(t)
	data, err := bundle.Encode()
	files.put("hello.evidence.json", data, err)

	packages := writePackages(t, filepath.Join(dir, "packages"))
	data, err = packages.Bundle(t).Encode()
	files.put("packages.evidence.json", data, err)
	files.putEnvelope("packages-trust.json", packages.World.Envelope)

	files.put("stable.asc", w.Certificate.Armor(), nil)
	files.put("other.asc", evidencetest.Certify(t, "other").Armor(), nil)

	fewer := *bundle
	fewer.Votes = fewer.Votes[1:]
	data, err = fewer.Encode()
	files.put("vote-missing.evidence.json", data, err)

	unsigned := *bundle
	unsigned.Signatures, unsigned.Certificates = nil, nil
	data, err = unsigned.Encode()
	files.put("unsigned.evidence.json", data, err)

	for file, word := range map[string]string{
		"carol.pem": "carol", "publisher.pem": "publisher publisher", "alice.pem": "admin admin-1", "bob.pem": "admin admin-2", "mallory.pem": "mallory",
	} {
		testkit.Check(t, config.WriteKey(filepath.Join(dir, file), evidencetest.Ed25519(word)))
	}
	files.put("nats.seed", w.seeds["publisher"], nil)
	// A second signer joins.
	_, nkey, err := bus.GenerateNKey()
	testkit.Check(t, err)
	spare := policydiff.JoinRequest{Role: policydiff.RoleSigner, NATS: nkey}.To(&w.Policy)
	spare.Key = testkit.Must(config.PublicKey(attest.ECDSAP256, "spare", testkit.Must(config.GenerateKey(attest.ECDSAP256))))
	data, err = spare.Encode()
	files.put("signer-request.txt", data, err)
	// An operator joins, and later has new keys.
	for name, word := range map[string]string{"request.txt": "first", "new-keys.txt": "second"} {
		_, nats, err := bus.GenerateNKey()
		testkit.Check(t, err)
		r := policydiff.JoinRequest{Architectures: []string{"amd64"}, Key: evidencetest.Ed25519Key(t, word, "gamma").VerifierKey, NATS: nats, Operator: "gamma"}
		data, err := r.Encode()
		files.put(name, data, err)
	}
	yaml, err := w.Policy.YAML()
	files.put("policy.yaml", yaml, err)

	next := w.Policy
	next.Serial, next.Previous = 2, w.Envelope.Digest()
	files.putEnvelope("newer-trust.json", w.Seal(t, next))
	// What only a later program reads, and what somebody made up.
	later := *bundle
	later.Policies = []*attest.Envelope{w.Envelope, w.SealLater(t, next, evidencetest.LaterFormat())}
	files.putEnvelope("later-policy.json", later.Policies[1])
	data, err = later.Encode()
	files.put("later.evidence.json", data, err)
	invented := w.SealLater(t, next, evidencetest.LaterFormat())
	invented.Signatures = invented.Signatures[:1]
	later.Policies = []*attest.Envelope{w.Envelope, invented}
	data, err = later.Encode()
	files.put("invented.evidence.json", data, err)
	// The next policy: carol comes, bob goes.
	carol, err := attest.NewVerifierKey("carol", evidencetest.Ed25519("carol").Public())
	testkit.Check(t, err)
	next.Admins.Keys = []attest.VerifierKey{next.Admins.Keys[0], carol}
	yaml, err = next.YAML()
	files.put("policy-2.yaml", yaml, err)
	next.Previous = attest.SHA256([]byte("another"))
	yaml, err = next.YAML()
	files.put("orphan.yaml", yaml, err)
}

// writeOthers writes evidence of other worlds, and complaints. That takes long, and only
// verifiers need them.
func (w *fixture) writeOthers(t testing.TB, dir string) {
	t.Helper()
	files := scriptFiles{t, dir}
	// For commands that compare with the real clock.
	recent := evidencetest.New(t, evidencetest.Options{Epoch: evidencetest.Recently(time.Now()), Witnesses: 3})
	data, err := recent.Release(t, 1).Bundle(t).Encode()
	files.put("recent.evidence.json", data, err)
	files.putEnvelope("recent-trust.json", recent.Envelope)

	// An installation with an apt repository.
	indexed := evidencetest.New(t, evidencetest.Options{Index: policy.IndexApt})
	files.putEnvelope("apt-trust.json", indexed.Envelope)
	files.put("apt.asc", evidencetest.Certify(t, evidencetest.IndexName).Armor(), nil)

	// The same release where the log has witnesses, and where one alone came in time.
	witnessed := evidencetest.New(t, evidencetest.Options{Witnesses: 3})
	seen := witnessed.Release(t, 1)
	data, err = seen.Bundle(t).Encode()
	files.put("seen.evidence.json", data, err)
	files.putEnvelope("seen-trust.json", witnessed.Envelope)
	late := *seen.Bundle(t)
	witnessed.Log.Now += 2 * 3600
	late.Decision, err = evidence.NewSigstore(seen.Decision, witnessed.Signer.VerifierKey, witnessed.Log.Key.VerifierKey, witnessed.Log.Prove(t, seen.DecisionIndex))
	testkit.Check(t, err)
	data, err = late.Encode()
	files.put("seen-late.evidence.json", data, err)
	// A decision that leaves out a counted vote, and complaints about it and another.
	twoOfThree := func(tb testing.TB, r *evidencetest.Release) []*attest.Envelope {
		tb.Helper()
		return []*attest.Envelope{r.Vote(tb, r.World.Rebuilders[0], r.Artifacts), r.Vote(tb, r.World.Rebuilders[1], r.Artifacts)}
	}
	hidden := evidencetest.New(t, evidencetest.Options{Votes: twoOfThree}).Release(t, 1)
	data, err = hidden.Bundle(t).Encode()
	files.put("hidden.evidence.json", data, err)
	files.putEnvelope("hidden-trust.json", hidden.World.Envelope)
	other := append(attest.Artifacts{}, hidden.Artifacts...)
	other[0].SHA256 = attest.SHA256([]byte("something else"))
	for name, set := range map[string]attest.Artifacts{"complaint": hidden.Artifacts, "dissent": other} {
		key := hidden.World.Rebuilders[2]
		q := bus.ComplainRequest{Statement: hidden.Vote(t, key, set)}
		q.Complaint, q.Receipt = hidden.Complain(t, key, q.Statement)
		data, err = attest.MarshalCanonical(q)
		files.put(name+".json", data, err)
	}
	// The same where the witnesses saw the decision too late.
	tooLate := evidencetest.New(t, evidencetest.Options{Witnesses: 3, Votes: twoOfThree}).Release(t, 1)
	tooLate.SeeLate(t)
	data, err = tooLate.UnsignedBundle(t).Encode()
	files.put("late.evidence.json", data, err)
	files.putEnvelope("late-trust.json", tooLate.World.Envelope)
	lost := bus.ComplainRequest{Statement: tooLate.Vote(t, tooLate.World.Rebuilders[2], tooLate.Artifacts)}
	lost.Complaint, lost.Receipt = tooLate.Complain(t, tooLate.World.Rebuilders[2], lost.Statement)
	data, err = attest.MarshalCanonical(lost)
	files.put("late-complaint.json", data, err)

	q := bus.ComplainRequest{Statement: w.first.Votes[2]}
	q.Complaint, q.Receipt = w.first.Complain(t, w.Rebuilders[2], q.Statement)
	data, err = attest.MarshalCanonical(q)
	files.put("unfounded.json", data, err)

	// Another log holds both decisions.
	rekor := &evidencetest.Log{Key: evidencetest.Ed25519Key(t, "log", "rekor.example.org")}
	for name, r := range map[string]*evidencetest.Release{"hello": w.first, "seen": seen} {
		index := rekor.Append(t, r.Decision, r.World.Signer.VerifierKey)
		anchor, err := evidence.NewSigstore(r.Decision, r.World.Signer.VerifierKey, rekor.Key.VerifierKey, rekor.Prove(t, index))
		testkit.Check(t, err)
		data, err = anchor.Encode()
		files.put(name+".anchor.sigstore.json", data, err)
	}
	der, err := x509.MarshalPKIXPublicKey(rekor.Key.Public())
	files.put("rekor.pem", pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}), err)
}

// newWorldOf returns a world whose log and policy are another's.
func newWorldOf(t testing.TB, suite string) *evidencetest.World {
	t.Helper()
	return evidencetest.New(t, evidencetest.Options{Change: func(p *policy.Policy) {
		p.Suites[0].Name = suite
		p.Publishers[0].Suites = []string{suite}
	}})
}

func TestOffline(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	others := t.TempDir()
	w.writeOthers(t, others)
	w.writeSaved(t, others)
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/offline",
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
		Setup: func(env *testscript.Env) error {
			w.write(t, env.WorkDir)
			testkit.Check(t, os.CopyFS(env.WorkDir, os.DirFS(others)))
			env.Setenv("WITNESS1", evidencetest.WitnessKey(t, "witness-1").VerifierKey.String())
			env.Setenv("WITNESS3", evidencetest.WitnessKey(t, "witness-3").VerifierKey.String())
			env.Setenv("LOGKEY", w.World.Log.Key.VerifierKey.String())
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){"status": wantStatus, "mode": wantMode, "saved": resaveLikeWindows, "small": wantSmallMemory, "repeat": repeat},
	})
}

// eachScript runs the scripts of a directory of testdata, each as a test of its own.
func eachScript(t *testing.T, directory string, run func(t *testing.T, script string)) {
	t.Helper()
	scripts, err := filepath.Glob(filepath.Join("testdata", directory, "*.txtar"))
	if err != nil || len(scripts) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	for _, script := range scripts {
		t.Run(filepath.Base(script), func(t *testing.T) {
			t.Parallel()
			run(t, script)
		})
	}
}

func TestOnline(t *testing.T) {
	t.Parallel()
	eachScript(t, "online", func(t *testing.T, script string) {
		w := newFixture(t)
		c := startCoordinator(t, w)
		testscript.Run(t, testscript.Params{
			Files:               []string{script},
			RequireExplicitExec: true,
			Setup: func(env *testscript.Env) error {
				w.write(t, env.WorkDir)
				env.Setenv("REPROSIGN_NAME", "publisher")
				env.Setenv("REPROSIGN_KEY", "publisher.pem")
				env.Setenv("REPROSIGN_NATS_URL", c.url)
				env.Setenv("REPROSIGN_NATS_SEED", "nats.seed")
				env.Setenv("REFUSING", refusingAddress(t))
				env.Setenv("DASHBOARD", startDashboard(t, w.first.ID))
				env.Setenv("FIRST", w.first.ID.String())
				env.Setenv("SOON", time.Now().AddDate(0, 0, 30).UTC().Format(time.DateOnly))
				env.Setenv("SOONER", time.Now().AddDate(0, 0, 10).UTC().Format(time.DateOnly))
				env.Setenv("SECOND", w.second.ID.String())
				env.Setenv("SHA256", w.first.Artifacts[0].SHA256.String())
				env.Setenv("UPPER", strings.ToUpper(w.first.Artifacts[0].SHA256.String()))
				return nil
			},
			Cmds: map[string]func(*testscript.TestScript, bool, []string){
				"status": wantStatus, "mode": wantMode,
				"scene": func(ts *testscript.TestScript, _ bool, args []string) { ts.Check(c.set(t, args[0])) },
				"asked": c.awaitWaitingRequest, "same": c.wantSameSubmission, "interrupted": c.interrupted,
			},
		})
	})
}
