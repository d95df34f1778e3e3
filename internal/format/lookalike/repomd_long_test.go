//go:build long

package lookalike_test

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

const primaryList = `<metadata packages="1"><package type="rpm"><name>smuggled</name><arch>noarch</arch>` +
	`<version epoch="0" ver="1" rel="1"/><location href="smuggled.rpm"/></package></metadata>`

// clientsThatFollow returns the clients that download the list which an index names.
func clientsThatFollow(t *testing.T, index string) (clients []string) {
	t.Helper()
	served := tree(t, map[string]string{"repodata/repomd.xml": index, "repodata/primary.xml": primaryList})
	dir := tree(t, map[string]string{"a.repo": "[a]\ngpgcheck=0\ntype=rpm-md\nbaseurl=file://" + served + "\n"})
	// A client may fail after it has followed the index, so its exit status says nothing.
	listed, _ := run(t, dir, "", "dnf", "--installroot", dir+"/dnf", "--releasever", "1", "--setopt", "reposdir="+dir, "--setopt", "cachedir="+dir, "repoquery")
	if strings.Contains(listed, "smuggled") {
		clients = append(clients, "dnf")
	}
	_, _ = run(t, dir, "", "zypper", "--root", dir+"/zypper", "--reposd-dir", dir, "--non-interactive", "refresh", "--download-only")
	if cached, _ := filepath.Glob(dir + "/zypper/var/cache/zypp/raw/a/repodata/primary.xml"); cached != nil {
		clients = append(clients, "zypper")
	}
	return clients
}

func TestLongWhatDnfOrZypperTakesForRepomdIsRefused(t *testing.T) {
	t.Parallel()
	checksum := fmt.Sprintf(`<checksum type="sha256">%x</checksum>`, sha256.Sum256([]byte(primaryList)))
	record := strings.Replace(primaryRecord, "</data>", checksum+"</data>", 1)
	forms := repomdForms(t, record)
	// The check lets these forms pass, so no client may follow them.
	forms["after text"] = "x" + forms["plain"]
	forms["in a tar archive"] = tarFile("repomd.xml", forms["plain"])
	forms["with prefixes"] = `<a xmlns:p="urn:p">` + strings.NewReplacer("</", "</p:", "<", "<p:").Replace(record) + "</a>"
	forms["in nested entities"] = `<!DOCTYPE a [<!ENTITY % p '<!ENTITY e "` +
		strings.NewReplacer("<", "&#38;#60;", `"`, "&#38;#34;").Replace(record) + `">'>%p;]><a>&e;</a>`
	for name, file := range forms {
		clients := clientsThatFollow(t, file)
		t.Logf("%s: followed by %v", name, clients)
		if name == "plain" && len(clients) != 2 {
			t.Errorf("only %v follow an ordinary index", clients)
		}
		if clients != nil && check(t, file) == nil {
			t.Errorf("%s: it passes, but %v follow it", name, clients)
		}
	}
}
