package rollback

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
)

func TestTheHintDeletesOnlyTheBadReleaseFromItsForge(t *testing.T) {
	t.Parallel()
	// The stand-ins print the arguments of a deletion.
	const forges = `mkdir bin; PATH=$PWD/bin:$PATH
cat >bin/gh <<'END'
#!/bin/sh
case $* in
*--paginate*) echo '[{"id":1,"name":"widget","version":"v1.0"},{"id":2,"name":"widget-docs","version":"v1.1"}][{"id":3,"name":"widget","version":"v1.1"}]' ;;
*) echo "${0##*/} $*" ;;
esac
END
chmod +x bin/gh; ln -s gh bin/glab
`
	const onGitHub = "gh release delete --repo github.com/example/widget -- v1.1"
	for repository, want := range map[string]string{
		"https://github.com/example/widget":           onGitHub,
		"git@github.com:example/widget.git":           onGitHub,
		"ssh://git@github.com:22/example/widget.git":  onGitHub,
		"https://gitlab.com/example/tools/widget.git": "glab api --hostname gitlab.com --method DELETE projects/example%2Ftools%2Fwidget/packages/3",
		"https://github.com/example/$(id)":            "",
		"https://git.example.org/example/widget":      "",
		"":                                            "",
	} {
		_, command, _ := strings.Cut(forgeHint(attest.GitSource{Repository: repository, Tag: "v1.1"}), "`")
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", forges+strings.TrimSuffix(command, "`"))
		cmd.Dir = t.TempDir()
		out, err := cmd.CombinedOutput()
		if got := strings.TrimSpace(string(out)); got != want {
			t.Errorf("for %q, the command prints %q (%v), want %q", repository, got, err, want)
		}
	}
}
