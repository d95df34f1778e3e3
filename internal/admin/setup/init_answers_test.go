package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// initAs runs the steps of init that settle the answers and create the files.
func initAs(t *testing.T, in Installation) Installation {
	t.Helper()
	in.Answers = testkit.Must(quiet(new([]string)).collectAnswers(t.Context(), in.Place, &InitOptions{Answers: in.Answers}, false))
	testkit.Must(in.Plan().Make(t.Context()))
	return in
}

// operatorOfWitness returns the operator with which a witness of that name joins.
func operatorOfWitness(t *testing.T, in Installation, name string) string {
	t.Helper()
	o := JoinOptions{Invitation: in.InvitationFile(), Dir: filepath.Join(t.TempDir(), "witness"), Role: witnessName, Name: name, URL: "https://" + name}
	return testkit.Must(quiet(new([]string)).Join(t.Context(), o)).Request.Operator
}

func TestANewInstallationIsNamedAfterItsRegisteredDomain(t *testing.T) {
	t.Parallel()
	in := newInstallation(t)
	in.Name = "log.acme.co.uk"
	for _, run := range []string{"first", "second"} {
		if got := filepath.Base(initAs(t, in).AdminKey()); got != "acme.pem" {
			t.Errorf("the %s run of init has the admin key %s", run, got)
		}
	}
	if got := operatorOfWitness(t, in, "witness.acme.co.uk"); got != "acme" {
		t.Errorf("its own witness has the operator %s", got)
	}
}

func TestAnInstallationOfAReleasedVersionKeepsItsOperator(t *testing.T) {
	t.Parallel()
	in := newInstallation(t)
	in.Name = "log.acme.co.uk"
	testkit.Must(in.Plan().Make(t.Context())) // Its answers name no operator.
	if got := filepath.Base(initAs(t, in).AdminKey()); got != "co.pem" {
		t.Errorf("init now has the admin key %s", got)
	}
	for name, want := range map[string]string{"witness.acme.co.uk": "co", "witness.other.co.uk": "other"} {
		if got := operatorOfWitness(t, in, name); got != want {
			t.Errorf("%s has the operator %s, want %s", name, got, want)
		}
	}
}

func TestTheAnswersOfAUsualNameStayReadableForReleasedVersions(t *testing.T) {
	t.Parallel()
	in := initAs(t, newInstallation(t))
	if text := string(testkit.Must(os.ReadFile(in.Public(AnswersFile)))); strings.Contains(text, "operator") {
		t.Errorf("the answers have a new setting:\n%s", text)
	}
}
