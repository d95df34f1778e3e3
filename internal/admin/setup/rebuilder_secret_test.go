package setup

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/service/settings"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// joinedAdmin returns the place of the operator delta, who has joined as an admin and is not in the policy yet.
func joinedAdmin(t *testing.T, in Installation) Place {
	t.Helper()
	provideRebuilder(t)
	dir := filepath.Join(t.TempDir(), "delta")
	mustJoin(t, invitationTo(t, in), JoinOptions{Name: "delta", Admin: true, Dir: dir})
	return Place{Dir: dir}
}

// loadRebuilder reads the settings in p as reprosign-rebuilder does.
func loadRebuilder(t *testing.T, p Place) settings.Rebuilder {
	t.Helper()
	s, err := config.Load(config.Source{File: p.rebuilderFile()}, settings.Rebuilder{Explain: true})
	testkit.Check(t, err)
	return s
}

func changeRebuilder(t *testing.T, p Place, change func(*settings.Rebuilder)) {
	t.Helper()
	s := loadRebuilder(t, p)
	change(&s)
	testkit.Check(t, os.WriteFile(p.rebuilderFile(), testkit.Must(settings.Encode(s, "explain")), 0o644))
}

func unpackRebuilderSecret(t *testing.T, p Place) Place {
	t.Helper()
	secret, err := RebuilderSecret(p.rebuilderFile())
	testkit.Check(t, err)
	return Place{Dir: unpackLine(t, secret)}
}

func TestTheSecretOfARebuilderHasOnlyTheRebuildersFiles(t *testing.T) {
	in := installed(t)
	for _, p := range []Place{joinedAdmin(t, in), in.Place} {
		got := slices.Sorted(maps.Keys(contents(t, unpackRebuilderSecret(t, p).Dir)))
		if want := []string{policyFile, packedAttestationKey, packedRebuilderSeed, rebuilderSettings}; !slices.Equal(got, want) {
			t.Errorf("the secret of %s has %q, want %q", p.Dir, got, want)
		}
	}
}

func TestTheSecretOfARebuilderNamesNothingOnTheOperatorsMachine(t *testing.T) {
	delta := joinedAdmin(t, installed(t))
	changeRebuilder(t, delta, func(s *settings.Rebuilder) {
		s.Golang.Go = delta.Public("go")
		s.Golang.Cache = delta.Public("cache")
	})
	packed := testkit.Must(os.ReadFile(unpackRebuilderSecret(t, delta).rebuilderFile()))
	if strings.Contains(string(packed), delta.Dir) {
		t.Errorf("the packed settings name %s:\n%s", delta.Dir, packed)
	}
}

func TestAScheduledJobUploadsBuildLogsOnlyIfItsOperatorDoes(t *testing.T) {
	delta := joinedAdmin(t, installed(t))
	if !loadRebuilder(t, unpackRebuilderSecret(t, delta)).Explain {
		t.Error("the secret turns the uploads off")
	}
	changeRebuilder(t, delta, func(s *settings.Rebuilder) { s.Explain = false })
	if loadRebuilder(t, unpackRebuilderSecret(t, delta)).Explain {
		t.Error("the secret turns the uploads on")
	}
}

func TestTheSecretOfARebuilderRefusesKeysThatItMustNotOrCannotPack(t *testing.T) {
	in := installed(t)
	delta := joinedAdmin(t, in)
	joined := loadRebuilder(t, delta)
	inAgent := filepath.Join(t.TempDir(), "key")
	testkit.Check(t, exec.CommandContext(t.Context(), "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", inAgent).Run())
	for name, c := range map[string]struct {
		change func(*settings.Rebuilder)
		want   string
	}{
		"the new admin's key": {func(s *settings.Rebuilder) { s.Key = delta.Private("admin", "delta.pem") }, "do not name the keys"},
		"another admin's key": {func(s *settings.Rebuilder) { s.Key = KeyOfSettings(in.PublisherSettings()) }, "do not name the keys"},
		"a publisher's seed":  {func(s *settings.Rebuilder) { s.NATS.Seed = in.Private(publisherName, seedFile) }, "do not name the keys"},
		"a key as the CA":     {func(s *settings.Rebuilder) { s.NATS.CA = delta.Private("admin", "delta.pem") }, "contains no certificate"},
		"a key in ssh-agent":  {func(s *settings.Rebuilder) { s.Key = inAgent + ".pub" }, "cannot be copied"},
		"no key":              {func(s *settings.Rebuilder) { s.Key = "" }, "requires the settings"},
	} {
		changeRebuilder(t, delta, func(s *settings.Rebuilder) {
			*s = joined
			c.change(s)
		})
		_, err := RebuilderSecret(delta.rebuilderFile())
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}
