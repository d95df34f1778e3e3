package setup

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestInstallationsThatShareARebuildersKeyStayApart(t *testing.T) {
	t.Parallel()
	in := installed(t)
	own := testkit.Must(config.LoadPolicy(in.PolicyFile())).Newest()
	other := testkit.Must(config.LoadPolicy(installed(t).PolicyFile())).Newest()
	other.Rebuilders = own.Rebuilders
	if testkit.Must(in.isForeign(own)) || !testkit.Must(in.isForeign(other)) {
		t.Error("the installations are confused")
	}
}

func TestTheOriginOfALogCannotChooseAPathOrAUnit(t *testing.T) {
	t.Parallel()
	for origin, want := range map[string]string{
		"log.example.org/2": "log.example.org", "../private": "log", "a b%i": "log", "-x": "log", strings.Repeat("a.", 99) + "a": "log",
	} {
		if got := instanceName(origin); got != want {
			t.Errorf("%s: got %s, want %s", origin, got, want)
		}
	}
}
