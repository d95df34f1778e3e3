package signindex

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestADamagedCopyOfALinkedListIsNoticed(t *testing.T) {
	t.Chdir(t.TempDir())
	list := []byte("Package: aa\n")
	var release strings.Builder
	release.WriteString("Date: Thu, 01 Jan 2026 00:00:00 UTC\nSHA256:\n")
	for _, dir := range []string{"first", "link", "copy"} {
		fmt.Fprintf(&release, " %v %d %s/Packages\n", attest.SHA256(list), len(list), dir)
	}
	write(t, "Release", []byte(release.String()))
	write(t, "first/Packages", list)
	testkit.Check(t, os.Mkdir("link", 0o700), os.Link("first/Packages", "link/Packages"))
	write(t, "copy/Packages", []byte("Package: bb\n"))
	if _, err := Read("Release"); !strings.Contains(fmt.Sprint(err), "copy/Packages does not match") {
		t.Errorf("got %v, want an error that names the copy", err)
	}
}
