package doctor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestDoctorSaysWhichPostgreSQLTheDataRequires(t *testing.T) {
	t.Parallel()
	p := part{service: service{name: coordinator}, kind: coordinator}
	p.coordinator.State = t.TempDir()
	data := filepath.Join(p.coordinator.State, "postgresql", "data")
	testkit.Check(t, os.MkdirAll(data, 0o700))
	testkit.Check(t, os.WriteFile(filepath.Join(data, "PG_VERSION"), []byte("11\n"), 0o600))
	findings := installation{parts: []part{p}}.examinePostgres(t.Context(), nil)
	if len(findings) != 1 {
		t.Fatalf("got %v, want one finding", findings)
	}
	if !strings.Contains(findings[0].Advice, "apt-get install postgresql-11") {
		t.Errorf("the advice is %q", findings[0].Advice)
	}
}
