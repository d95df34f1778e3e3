package main

import (
	"os"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestTheFirstReleaseIsOfAModuleThatCompilingHasDownloaded(t *testing.T) {
	t.Parallel()
	if required := string(testkit.Must(os.ReadFile(testkit.Path("go.mod")))); !strings.Contains(required, goModule+" "+goVersion) {
		t.Errorf("go.mod does not require %s %s; update goVersion and goSums", goModule, goVersion)
	}
}
