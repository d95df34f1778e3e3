package setup

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// loadCLI reads the settings in a directory as the command reprosign does.
func loadCLI(t *testing.T, dir string) settings.CLI {
	t.Helper()
	file := filepath.Join(dir, commandSettings)
	s, err := config.Load(config.Source{File: file}, settings.CLI{Role: publisherName})
	testkit.Check(t, err)
	FollowMovedPublisher(file, &s)
	return s
}

func trustOf(t *testing.T, s settings.CLI) evidence.Trust {
	t.Helper()
	trust, err := evidence.ParseTrust(testkit.Must(os.ReadFile(s.Trust)))
	testkit.Check(t, err)
	return trust
}

// wantUsablePublisher checks that the settings in a directory name usable files in that directory.
func wantUsablePublisher(t *testing.T, dir string) {
	t.Helper()
	s := loadCLI(t, dir)
	for _, path := range pathFields(&s) {
		if *path != "" && !(Place{Dir: dir}).Contains(*path) {
			t.Errorf("%s is not in %s", *path, dir)
		}
	}
	_, err := config.LoadKey(s.Key, s.Name)
	testkit.Check(t, err)
	_, err = bus.LoadSeed(s.NATS.Seed)
	testkit.Check(t, err)
	trustOf(t, s)
}

func joinedPublisher(t *testing.T, in Installation) (dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "ci")
	mustJoin(t, invitationTo(t, in), JoinOptions{Role: publisherName, Name: "ci", Dir: dir})
	return dir
}

// withAbsolutePaths gives a publisher the settings that earlier versions of join wrote.
func withAbsolutePaths(t *testing.T, dir string) {
	t.Helper()
	text := testkit.Must(settings.Encode(loadCLI(t, dir)))
	testkit.Check(t, os.WriteFile(filepath.Join(dir, commandSettings), text, 0o644))
}

// unpackSecret creates the secret of some settings, and unpacks it as a job does.
func unpackSecret(t *testing.T, s settings.CLI, trust evidence.Trust) (dir string) {
	t.Helper()
	secret, err := CISecret(s, trust)
	testkit.Check(t, err)
	return unpackLine(t, secret)
}

// unpackLine checks that a CI service can store secret, and unpacks it as a job does.
func unpackLine(t *testing.T, secret string) (dir string) {
	t.Helper()
	if !regexp.MustCompile(`^[A-Za-z0-9+/=]{8,}$`).MatchString(secret) {
		t.Error("GitLab cannot mask the secret")
	}
	if len(secret) > MaxCISecret {
		t.Errorf("the secret has %d characters", len(secret))
	}
	dir = t.TempDir()
	unpack := exec.CommandContext(t.Context(), "sh", "-c", `umask 0; base64 -d | tar -xz -C "$0"`, dir)
	unpack.Stdin = strings.NewReader(secret)
	unpack.Stderr = t.Output()
	testkit.Check(t, unpack.Run())
	return dir
}

func TestACopyOfAPublishersDirectoryUsesItsOwnFiles(t *testing.T) {
	t.Parallel()
	copied := filepath.Join(t.TempDir(), "copy")
	testkit.Check(t, exec.CommandContext(t.Context(), "cp", "-a", joinedPublisher(t, installed(t)), copied).Run())
	wantUsablePublisher(t, copied)
}

func TestAPublishersDirectoryWithAbsolutePathsWorksAfterAMove(t *testing.T) {
	t.Parallel()
	dir := joinedPublisher(t, installed(t))
	withAbsolutePaths(t, dir)
	testkit.Check(t, os.Rename(dir, dir+"-moved"))
	wantUsablePublisher(t, dir+"-moved")
}

func TestAMissingTrustFileElsewhereIsNotReplacedAfterAMove(t *testing.T) {
	t.Parallel()
	dir := joinedPublisher(t, installed(t))
	s := loadCLI(t, dir)
	elsewhere := filepath.Join(t.TempDir(), policyFile)
	s.Trust = elsewhere
	testkit.Check(t, os.Rename(dir, dir+"-moved"))
	FollowMovedPublisher(filepath.Join(dir+"-moved", commandSettings), &s)
	if s.Trust != elsewhere {
		t.Errorf("the trust file is %s, want %s", s.Trust, elsewhere)
	}
}

func TestTheCISecretOfAFullInstallationHasOnlyThePublishersFiles(t *testing.T) {
	t.Parallel()
	s := loadCLI(t, installed(t).Dir)
	dir := unpackSecret(t, s, trustOf(t, s))
	wantUsablePublisher(t, dir)
	got := slices.Sorted(maps.Keys(contents(t, dir)))
	if want := []string{commandSettings, policyFile, packedSeed, packedKey}; !slices.Equal(got, want) {
		t.Errorf("the secret has %q, want %q", got, want)
	}
}

func TestTheCISecretLeavesOutEarlierPolicies(t *testing.T) {
	t.Parallel()
	in := installed(t)
	s := loadCLI(t, joinedPublisher(t, in))
	first := testkit.Must(config.LoadPolicy(s.Trust)).Newest()
	second := testkit.Must(config.LoadPolicy(nextLog(t, in, first.Log.Key))).Newest()
	trust := evidence.Trust{Policy: second.Envelope}
	trust.History = append(trust.History, first.Envelope)
	packed := trustOf(t, loadCLI(t, unpackSecret(t, s, trust)))
	if packed.Policy.Digest() != second.Envelope.Digest() {
		t.Error("the secret does not have the newest policy")
	}
	if len(packed.History) > 0 {
		t.Error("the secret has earlier policies")
	}
}

func TestTheCISecretRefusesKeysThatItMustNotOrCannotPack(t *testing.T) {
	t.Parallel()
	in := installed(t)
	inAgent := filepath.Join(t.TempDir(), "key")
	testkit.Check(t, exec.CommandContext(t.Context(), "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", inAgent).Run())
	for name, c := range map[string]struct {
		change func(*settings.CLI)
		want   string
	}{
		"an admin's key":         {func(s *settings.CLI) { s.Key = KeyOfSettings(in.PublisherSettings()) }, "another role"},
		"a rebuilder's key":      {func(s *settings.CLI) { s.Key = in.Private(rebuilderName, attestationFile) }, "another role"},
		"a rebuilder's seed":     {func(s *settings.CLI) { s.NATS.Seed = in.Private(rebuilderName, seedFile) }, "another role"},
		"a rebuilder's settings": {func(s *settings.CLI) { s.Role = rebuilderName }, "is for a rebuilder"},
		"a key in ssh-agent":     {func(s *settings.CLI) { s.Key = inAgent + ".pub" }, "cannot be copied"},
		"no key":                 {func(s *settings.CLI) { s.Key = "" }, "requires the settings"},
	} {
		s := loadCLI(t, in.Dir)
		c.change(&s)
		_, err := CISecret(s, trustOf(t, s))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestTheSecretForAnotherMachineNamesNoDashboardOnLoopback(t *testing.T) {
	t.Parallel()
	s := loadCLI(t, installedAt(t, "192.0.2.1", DashboardPrivate).Dir)
	s.Dashboard = "http://127.0.0.1:8080"
	if got := loadCLI(t, unpackSecret(t, s, trustOf(t, s))).Dashboard; got != "" {
		t.Errorf("CI gets the dashboard %s", got)
	}
}
