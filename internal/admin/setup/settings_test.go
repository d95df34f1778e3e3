package setup_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/admin/setup"
	"github.com/reprosign/reprosign/internal/service/settings"
)

func TestTheDashboardsOwnerComesFromTheUserID(t *testing.T) {
	t.Parallel()
	for userID, want := range map[string]settings.Owner{
		"Acme packages <packages@example.org>": {Name: "Acme packages", URL: "mailto:packages@example.org"},
		"Acme":                                 {Name: "Acme"},
		"Acme <no address>":                    {Name: "Acme"},
		"":                                     {Name: "example"},
	} {
		in := setup.Installation{Answers: setup.Answers{Name: "log.example.org", UserID: userID}}
		if got := in.DashboardSettings().Owner; got != want {
			t.Errorf("%q: got %+v, want %+v", userID, got, want)
		}
	}
}
