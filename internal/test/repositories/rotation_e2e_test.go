//go:build e2e

package repositories_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repo/hook"
	"github.com/reprosign/reprosign/internal/repo/signindex"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/monitor"
	"github.com/reprosign/reprosign/signer"
	"github.com/reprosign/reprosign/signer/key"
)

// keysCreated is the same in all installations of a test, so that their certificates are.
var keysCreated = time.Now().Add(-time.Hour).Truncate(time.Second)

// keyChange is a repository whose signer holds the next certificate of its index, and of its files.
type keyChange struct {
	*publisherFixture

	next, nextForFiles *openpgp.Certificate
	devices            []*harness.Device
}

func newKeyChange(t *testing.T, format policy.IndexFormat) *keyChange {
	t.Helper()
	k := &keyChange{}
	var held []signer.Certificate
	for _, name := range []string{"index", "next index", "next files"} {
		device := &harness.Device{Private: evidencetest.Ed25519("openpgp " + name)}
		c, err := openpgp.Certify(openpgp.NewCertificate{UserID: name, Created: keysCreated, Lifetime: 1000 * time.Hour}, device.Private)
		if err != nil {
			t.Fatal(err)
		}
		held, k.devices = append(held, signer.Certificate{Certificate: c, Key: device}), append(k.devices, device)
	}
	h := harness.Start(t, harness.Options{Also: held, Change: func(p *policy.Policy) {
		harness.AddIndex(p, attest.IndexReport, held[0].Certificate)
		p.Suites[0].Indexes[0].Format, p.Suites[0].Kinds = format, []string{packaging.Pacman}
	}})
	k.publisherFixture = newPublisherFixture(t, &harness.Repository{Installation: h, IndexDevice: k.devices[0], IndexCertificate: held[0].Certificate})
	k.next, k.nextForFiles, k.devices = held[1].Certificate, held[2].Certificate, append(k.devices, h.Device)
	return k
}

func (k *keyChange) addNext(t *testing.T) {
	t.Helper()
	k.changePolicy(t, func(s *policy.Suite) {
		s.Certificates = append(slices.Clone(s.Certificates),
			policy.Certificate{Fingerprint: k.next.Fingerprint(), Use: policy.UseIndex, Index: "main"},
			policy.Certificate{Fingerprint: k.nextForFiles.Fingerprint(), Use: policy.UseArtifacts})
	})
}

func (k *keyChange) removeOld(t *testing.T) {
	t.Helper()
	k.changePolicy(t, func(s *policy.Suite) { s.Certificates = s.Certificates[2:] })
}

// wantExplained wants the log to explain every signature of the devices.
func (k *keyChange) wantExplained(t *testing.T) {
	t.Helper()
	var made int64
	for _, device := range k.devices {
		made += device.Made.Load()
	}
	log, _, trust := k.StartMonitor(t)
	testkit.Eventually(t, "all signatures are in the published log", func() bool {
		report, err := monitor.Verify(t.Context(), log, trust, monitor.VerifyOptions{})
		if err != nil {
			t.Fatalf("log verify: %v, findings %v", err, report.Findings)
		}
		return report.Signatures == made
	})
}

// wantApt wants an exit status of apt-get update with one certificate, by either kind of signature.
func wantApt(t *testing.T, status int, dir string, c *openpgp.Certificate) {
	t.Helper()
	w := &harness.Workspace{Dir: t.TempDir(), Environ: append(os.Environ(), "LC_ALL=C", "APT_CONFIG=apt.conf")}
	w.Write(t, "key.gpg", string(c.Binary()))
	w.Write(t, "apt.conf", fmt.Sprintf("Dir %q;\nDir::State::status \"/dev/null\";\nAPT::Architecture \"amd64\";\nAPT::Sandbox::User \"root\";\n", w.Dir))
	w.Write(t, "etc/apt/sources.list", fmt.Sprintf("deb [signed-by=%[1]s/key.gpg] file:%[1]s/repository stable main\n", w.Dir))
	w.Run(t, 0, "cp", "-rL", dir, "repository")
	w.Run(t, min(status, 1), "sqv", "--keyring", "key.gpg", "repository/dists/stable/Release.gpg", "repository/dists/stable/Release")
	for range 2 {
		w.Write(t, "var/lib/apt/lists/partial/none", "")
		w.Run(t, status, "apt-get", "update", "--error-on=any")
		w.Run(t, 0, "rm", "-rf", "var", "repository/dists/stable/InRelease")
	}
}

func TestE2EAptClientsWithEitherKeyFollowAnUnchangedRepository(t *testing.T) {
	t.Parallel()
	for name, sign := range map[string]func(*testing.T, *keyChange){
		"publish":    func(t *testing.T, k *keyChange) { t.Helper(); k.publish(t, nil) },
		"index sign": func(t *testing.T, k *keyChange) { t.Helper(); k.checkAndSign(t, nil, k.dir+"/dists/stable/Release") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newKeyChange(t, policy.IndexApt)
			k.publish(t, nil, buildDeb(t, "hello", "1"))
			k.addNext(t)
			sign(t, k)
			wantApt(t, 0, k.dir, k.IndexCertificate)
			wantApt(t, 0, k.dir, k.next)

			k.changePolicy(t, func(*policy.Suite) {})
			made := k.devices[1].Made.Load()
			sign(t, k)
			if k.devices[1].Made.Load() != made {
				t.Errorf("the index was signed again, although keys and rules are the same: %q", k.warnings)
			}

			k.removeOld(t)
			sign(t, k)
			wantApt(t, 100, k.dir, k.IndexCertificate)
			wantApt(t, 0, k.dir, k.next)
			k.wantExplained(t)
		})
	}
}

// signedPackage has a package signed, and writes it with the signatures of all certificates.
func (k *keyChange) signedPackage(t *testing.T, w *harness.Workspace, name, version string) string {
	t.Helper()
	file := filepath.Join(w.Dir, name+"-"+version+"-any.pkg.tar.zst")
	w.Write(t, ".PKGINFO", fmt.Sprintf("pkgname = %s\npkgbase = %s\npkgver = %s\narch = any\nsize = 1\n", name, evidencetest.Source, version))
	w.Run(t, 0, "bsdtar", "--zstd", "-cf", file, ".PKGINFO")
	k.signFile(t, file, version, attest.Digest{})
	return file
}

// signFile has a package signed in the release with these inputs, and writes its .sig.
func (k *keyChange) signFile(t *testing.T, file, version string, inputs attest.Digest) {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	artifact, state, err := attest.HashArtifact(bytes.NewReader(data), filepath.Base(file), packaging.Pacman)
	if err != nil {
		t.Fatal(err)
	}
	request, err := attest.ParseRequest(k.Request(t, version, nil).Request.Payload)
	if err != nil {
		t.Fatal(err)
	}
	request.Inputs = inputs
	sealed, err := request.Seal(k.Publisher)
	if err != nil {
		t.Fatal(err)
	}
	release := k.Submit(t, bus.SubmitRequest{Request: sealed})
	k.VoteAll(t, release, harness.Built{Files: [][]byte{data}, Artifacts: attest.Artifacts{artifact}, States: []attest.State{state}})
	var signatures []byte
	for _, s := range k.AwaitState(t, release, bus.StateSigned).Artifacts[0].Signatures {
		signatures = append(signatures, s.Signature...)
	}
	if err := os.WriteFile(file+".sig", signatures, 0o644); err != nil {
		t.Fatal(err)
	}
}

// wantPacman has pacman verify both databases and a package, with only these certificates.
func wantPacman(t *testing.T, dir, name string, certificates ...*openpgp.Certificate) {
	t.Helper()
	w := &harness.Workspace{Dir: t.TempDir(), Environ: append(os.Environ(), "LC_ALL=C")}
	w.Write(t, "gpg/gpg.conf", "disable-dirmngr\nno-autostart\n")
	w.Write(t, "gpg/pubring.gpg", "")
	w.Write(t, "db/sync/none", "")
	w.Write(t, "pacman.conf", fmt.Sprintf("[options]\nDBPath = %[1]s/db\nCacheDir = %[1]s\nGPGDir = %[1]s/gpg\nLogFile = %[1]s/log\nArchitecture = x86_64\n"+
		"[main]\nSigLevel = Required\nServer = file://%s\n", w.Dir, dir))
	for _, c := range certificates {
		w.Write(t, "key.asc", string(c.Armor()))
		w.Write(t, "owners", c.Fingerprint()+":6:\n")
		w.Run(t, 0, "gpg", "--homedir", "gpg", "--import", "key.asc")
		w.Run(t, 0, "gpg", "--homedir", "gpg", "--import-ownertrust", "owners")
	}
	w.Run(t, 0, "pacman", "--config", "pacman.conf", "-Fy")
	w.Run(t, 0, "pacman", "--config", "pacman.conf", "--noconfirm", "-Syw", name)
}

// pacmanTools add packages to a repository, or have it signed as it is.
var pacmanTools = map[string]func(t *testing.T, k *keyChange, w *harness.Workspace, add ...string){
	"publish": func(t *testing.T, k *keyChange, _ *harness.Workspace, add ...string) {
		t.Helper()
		k.publish(t, nil, add...)
	},
	"index sign": func(t *testing.T, k *keyChange, w *harness.Workspace, add ...string) {
		t.Helper()
		database := filepath.Join(k.dir, "main.db.tar.zst")
		for _, file := range add {
			w.Run(t, 0, "cp", file, k.dir)
			w.Run(t, 0, "repo-add", database, filepath.Join(k.dir, filepath.Base(file)))
			w.Run(t, 0, "cp", file+".sig", k.dir) // afterwards, or repo-add would embed it
		}
		k.checkAndSign(t, nil, database)
	},
	"hook": func(t *testing.T, k *keyChange, w *harness.Workspace, add ...string) {
		t.Helper()
		for _, file := range add {
			w.Run(t, 0, "cp", file, file+".sig", k.dir)
		}
		hook := hook.Hook{Timeout: testkit.Patience, Stdout: t.Output(), Stderr: t.Output(), Warn: t.Logf, Signer: &hook.PublisherSigner{
			Connect: func(context.Context) (*publisher.Client, error) { return k.client, nil },
			Report:  func(*signindex.Result) error { return nil },
		}}
		if err := hook.Pacman(t.Context(), append([]string{"repo-add", filepath.Join(k.dir, "main.db.tar.gz")}, add...)); err != nil {
			t.Fatal(err)
		}
	},
}

func TestE2EPacmanClientsGetOneSignatureByAKeyThatTheyHave(t *testing.T) {
	t.Parallel()
	for name, tool := range pacmanTools {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newKeyChange(t, policy.IndexPacman)
			w := &harness.Workspace{Dir: t.TempDir(), Environ: append(os.Environ(), "LC_ALL=C")}
			tool(t, k, w, k.signedPackage(t, w, "early", "1-1"))
			k.addNext(t)
			tool(t, k, w, k.signedPackage(t, w, "late", "2-1"))
			wantPacman(t, k.dir, "late", k.IndexCertificate, k.Certificate)

			k.removeOld(t)
			k.warnings = nil
			tool(t, k, w)
			wantPacman(t, k.dir, "late", k.next, k.nextForFiles)
			wantPacman(t, k.dir, "early", k.next, k.Certificate)
			if said := fmt.Sprint(k.warnings); !strings.Contains(said, "1 package, such as early-1-1-any.pkg.tar.zst") {
				t.Errorf("the package with the old signature is not named: %s", said)
			}
			k.wantExplained(t)
		})
	}
}

func TestE2EARenewalIsContinuedAndBringsNoOldDatabaseBack(t *testing.T) {
	t.Parallel()
	k := newKeyChange(t, policy.IndexPacman)
	w := &harness.Workspace{Dir: t.TempDir(), Environ: append(os.Environ(), "LC_ALL=C")}
	sign := pacmanTools["index sign"]
	sign(t, k, w, k.signedPackage(t, w, "early", "1-1"))
	w.Run(t, 0, "cp", "-a", k.dir, "old")
	sign(t, k, w, k.signedPackage(t, w, "late", "2-1"))
	k.addNext(t)
	k.removeOld(t)
	k.checkAndSign(t, publisher.ErrRefused, filepath.Join(w.Dir, "old/main.db.tar.zst"))

	w.Run(t, 0, "cp", "-a", k.dir, "before")
	sign(t, k, w)
	signed := filesBelow(t, k.dir)
	// The inventory has the time of the run.
	timeless := cmpopts.IgnoreMapEntries(func(path, _ string) bool { return filepath.Base(path) == ".inventory.json" })
	// As if the run had ended before it wrote the files database, and before it wrote anything.
	for _, lost := range []string{"main.files*", "*"} {
		w.Run(t, 0, "sh", "-c", `cp -a before/`+lost+` "$0"`, k.dir)
		x, err := signindex.Read(filepath.Join(k.dir, "main.db.tar.zst"))
		if err != nil {
			t.Fatal(err)
		}
		suite := &k.Version.Suites[0]
		_, err = signindex.CheckAndSign(t.Context(), k.client, x, signindex.Target{Suite: suite, Index: &suite.Indexes[0]})
		if diff := cmp.Diff(signed, filesBelow(t, k.dir), timeless); err != nil || diff != "" {
			t.Fatalf("without %s: %v; the second run wrote (-first +second):\n%s", lost, err, diff)
		}
	}
	if made := k.devices[1].Made.Load(); made != 2 {
		t.Errorf("the next key made %d signatures, want one for each database", made)
	}
}

func TestE2EAPackageOfARetiredKeyCanBeSignedAgain(t *testing.T) {
	t.Parallel()
	k := newKeyChange(t, policy.IndexPacman)
	w := &harness.Workspace{Dir: t.TempDir(), Environ: append(os.Environ(), "LC_ALL=C")}
	file := k.signedPackage(t, w, "early", "1-1")
	k.publish(t, nil, file)
	k.addNext(t)
	k.removeOld(t)
	k.signFile(t, file, "1-1", attest.SHA256([]byte("other inputs")))
	k.publish(t, nil, file)
	wantPacman(t, k.dir, "early", k.next, k.nextForFiles)
}

func TestE2EASecondCertificateThatTheSignerLacksIsAWarning(t *testing.T) {
	t.Parallel()
	k := newKeyChange(t, policy.IndexApt)
	missing := strings.Repeat("A", 40)
	k.changePolicy(t, func(s *policy.Suite) {
		s.Certificates = append(slices.Clone(s.Certificates), policy.Certificate{Fingerprint: missing, Use: policy.UseIndex, Index: "main"})
	})
	k.publish(t, nil, buildDeb(t, "hello", "1"))
	if said := fmt.Sprint(k.warnings); !strings.Contains(said, "not signed by certificate "+missing) {
		t.Errorf("notices: %s", said)
	}
	wantApt(t, 0, k.dir, k.IndexCertificate)
}

// A second installation with the same keys stands for one that was restored from an early backup.
func TestE2EAnIndexThatTheLogHasLostIsSignedAgainWithOtherBytes(t *testing.T) {
	t.Parallel()
	lost := newKeyChange(t, policy.IndexApt)
	lost.publish(t, nil, buildDeb(t, "hello", "1"))
	k := newKeyChange(t, policy.IndexApt)
	k.dir = lost.dir
	release := filepath.Join(k.dir, "dists/stable/Release")
	before, err := os.ReadFile(release)
	if err != nil {
		t.Fatal(err)
	}
	k.checkAndSign(t, nil, release)
	if after, err := os.ReadFile(release); err != nil || bytes.Equal(after, before) {
		t.Errorf("the same bytes have a second signature: %v", err)
	}
	if said := fmt.Sprint(k.warnings); !strings.Contains(said, "restored from a backup") {
		t.Errorf("notices: %s", said)
	}
	wantApt(t, 0, k.dir, k.IndexCertificate)
}

func TestE2EADatabaseWhoseKeyWasReplacedAfterItsDecisionIsSignedByTheNextRun(t *testing.T) {
	t.Parallel()
	k := newKeyChange(t, policy.IndexPacman)
	w := &harness.Workspace{Dir: k.dir, Environ: append(os.Environ(), "LC_ALL=C")}
	file, database := k.signedPackage(t, w, "early", "1-1"), filepath.Join(k.dir, "main.db.tar.gz")
	w.Run(t, 0, "sh", "-c", `mv "$1.sig" sig && repo-add "$0" "$1" && mv sig "$1.sig"`, database, file)
	sign := func(ctx context.Context) error {
		x, err := signindex.Read(database)
		if err == nil {
			suite := &k.Version.Suites[0]
			_, err = signindex.CheckAndSign(ctx, k.client, x, signindex.Target{Suite: suite, Index: &suite.Indexes[0]})
		}
		return err
	}
	k.IndexDevice.Fail(key.ErrUnavailable)
	if err := sign(k.interruptAt(t, key.Fault(key.ErrUnavailable))); err == nil {
		t.Fatal("signed without the device")
	}
	k.addNext(t)
	k.removeOld(t)
	err := sign(t.Context())
	if errors.Is(err, publisher.ErrRefused) { // the request was still waiting, and ends now
		err = sign(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	wantPacman(t, k.dir, "early", k.next, k.Certificate)
}
