package setup

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/keys/sealed"
	"github.com/reprosign/reprosign/internal/keys/sealed/sealedtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// provideRebuilder lets join find the program, which it never runs here.
func provideRebuilder(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	testkit.Check(t, os.Symlink(testkit.Must(os.Executable()), filepath.Join(dir, "reprosign-rebuilder")))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

// inviteMachine returns the options with which a further machine joins the rebuilder in a directory.
func inviteMachine(t *testing.T, dir string) JoinOptions {
	t.Helper()
	h := sealedtest.NewHolders(t, 1, "next")
	data, err := quiet(new([]string)).InviteReplica(t.Context(), InviteOptions{Role: rebuilderName, To: filepath.Join(h.Dir, "next.pub"), Dir: dir})
	testkit.Check(t, err)
	identity := testkit.Must(sealed.ReadPrivateKey(filepath.Join(h.Dir, "next.key"), nil))
	return JoinOptions{Invitation: fileWith(t, data), Identity: identity, Role: rebuilderName, Dir: filepath.Join(t.TempDir(), "next")}
}

func TestAFurtherMachineRunsTheSameRebuilderButGetsNoAdminKey(t *testing.T) {
	provideRebuilder(t)
	i := invitationTo(t, installed(t))
	first := mustJoin(t, i, JoinOptions{Role: rebuilderName, Name: "gamma", Admin: true, Dir: t.TempDir()})
	o := inviteMachine(t, first.Dir)
	want := first.Request
	want.Admin = nil
	for range 2 {
		next, err := quiet(new([]string)).Join(t.Context(), o)
		testkit.Check(t, err)
		if next.Checksum != testkit.Must(want.Checksum()) {
			t.Errorf("got the rebuilder %s, want %s without its admin", next.Line, first.Line)
		}
		if osfile.NameExists(next.Private("admin", "")) {
			t.Error("the machine has an admin's directory")
		}
	}
}

func TestARebuilderForAnotherArchitectureKeepsItsOperator(t *testing.T) {
	provideRebuilder(t)
	i := invitationTo(t, installed(t))
	first := mustJoin(t, i, JoinOptions{Role: rebuilderName, Name: "gamma-s390x", Operator: "example", Architecture: "s390x", Dir: t.TempDir()})
	if again := mustJoin(t, i, JoinOptions{Role: rebuilderName, Dir: first.Dir}); again.Line != first.Line {
		t.Errorf("joining again gives %s, want %s", again.Line, first.Line)
	}
	o := inviteMachine(t, first.Dir)
	o.Architecture = "s390x"
	next, err := quiet(new([]string)).Join(t.Context(), o)
	testkit.Check(t, err)
	if next.Request.Operator != "example" {
		t.Errorf("a further machine has the operator %s", next.Request.Operator)
	}
}

func TestAMachineThatDoesNotFitItsOperatorIsRefusedAndNothingChanges(t *testing.T) {
	provideRebuilder(t)
	i := invitationTo(t, installed(t))
	first := mustJoin(t, i, JoinOptions{Role: rebuilderName, Name: "gamma", Dir: t.TempDir()})
	namesake := mustJoin(t, i, JoinOptions{Role: rebuilderName, Name: "gamma", Dir: t.TempDir()})
	before := contents(t, namesake.Dir)
	invited := inviteMachine(t, first.Dir)
	ordinary := fileWith(t, testkit.Must(i.EncodeFor(rebuilderName)))
	further := func(o *JoinOptions) { o.Invitation, o.Name, o.Operator = ordinary, "spare", "example" }
	for want, change := range map[string]func(*JoinOptions){
		"and this machine for s390x":         func(o *JoinOptions) { o.Architecture = "s390x" },
		"must be one architecture":           func(o *JoinOptions) { o.Architecture = "amd64,arm64" },
		"has the same name and operator":     func(o *JoinOptions) { o.Name = "delta" },
		"gets its keys from the invitation":  func(o *JoinOptions) { o.Admin = true },
		"another key than the invitation":    func(o *JoinOptions) { o.Dir = namesake.Dir },
		"has the rebuilder example for":      further,
		"cannot bring an admin key":          func(o *JoinOptions) { further(o); o.Admin = true },
		"joined as a rebuilder of operator ": func(o *JoinOptions) { further(o); o.Name, o.Dir = "", namesake.Dir },
	} {
		o := invited
		change(&o)
		if _, err := quiet(new([]string)).Join(t.Context(), o); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if osfile.NameExists(invited.Dir) {
		t.Error("the new directory was created")
	}
	if !maps.Equal(before, contents(t, namesake.Dir)) {
		t.Error("the files of another rebuilder have changed")
	}
}
