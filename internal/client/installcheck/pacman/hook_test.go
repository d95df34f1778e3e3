package pacman

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestOnlyALibraryThatKnowsTheOptionIsAskedForTheNetwork(t *testing.T) {
	dir := t.TempDir()
	for code, want := range map[string]bool{"NeedsTargets\x00": false, "NeedsTargets\x00NetworkAccess\x00": true} {
		testkit.Check(t, os.WriteFile(filepath.Join(dir, "libalpm.so.16"), []byte(code), 0o644))
		if got := isolatesHooks(dir); got != want {
			t.Errorf("%q: %t", code, got)
		}
	}
}

func TestPathsThatAHookCannotNameAreRefused(t *testing.T) {
	for _, path := range []string{"/a\nb", `/a\`, "/[a]"} {
		if _, err := (Manager{}).Hooks(t.Context(), []string{path}); err == nil {
			t.Errorf("%q was accepted", path)
		}
	}
}

func TestCommandLineIsReadAsByGetopt(t *testing.T) {
	for line, want := range map[string]commandLine{
		"pamac -S a":                                {},
		"/usr/bin/pacman -Syub/dU --ignore a":       {known: true, sysupgrade: true, dbPath: "/dU"},
		"pacman --sync a --confirm --confi /c -":    {known: true, config: "/c", targets: []string{"a", "-"}},
		"pacman -S --cachedir=/a --cac /b --sysu":   {known: true, sysupgrade: true, caches: []string{"/a", "/b"}},
		"pacman -S --arch a --ar=b --disable-d":     {known: true, noDownloadTimeout: true, architectures: []string{"a", "b"}},
		"pacman --upgrade -r / --dbp /d -- --cac=x": {known: true, targetsAreFiles: true, dbPath: "/d", targets: []string{"--cac=x"}},
	} {
		if diff := cmp.Diff(want, parseCommandLine(strings.Fields(line)), cmp.AllowUnexported(want)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", line, diff)
		}
	}
}

func FuzzParsersDoNotPanic(f *testing.F) {
	for _, seed := range []string{"pacman\n-Sb", "pacman\n--config", "[core]\nServer = x\n", `"a\`} {
		f.Add(seed)
	}
	f.Fuzz(func(_ *testing.T, text string) {
		parseCommandLine(strings.Split(text, "\n"))
		parseConfig(text)
		splitWords(text)
		_, _ = readNames(strings.NewReader(text))
	})
}
