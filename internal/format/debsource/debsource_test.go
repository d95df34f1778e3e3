package debsource_test

import (
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/debsource"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Two admins who export the same keys must get the same source of the keyring package.
func TestASourceHasTheSameBytesWithEveryVersionOfGo(t *testing.T) {
	source := debsource.Package{
		Name: "example-keyring", Version: "1", Changed: time.Unix(1_700_000_000, 0),
		Files: []debsource.File{{Name: "debian/control", Mode: 0o644, Text: strings.Repeat("Source: example-keyring\n", 100)}},
	}
	const want = "8dc6e84d94dbaca212ea9a3811d25d439ca331fbc3e6926fbde1a9d3517a2619"
	if got := attest.SHA256(testkit.Must(source.Archive())).String(); got != want {
		t.Errorf("the archive has the digest %s, want %s", got, want)
	}
}
