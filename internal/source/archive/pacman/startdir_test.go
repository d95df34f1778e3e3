package pacman_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/source/archive/pacman"
)

func TestEveryFileHasASourceOfItsOwn(t *testing.T) {
	t.Parallel()
	for file, want := range map[string]string{
		"getty@.service": "getty@.service", "a%20b": "a%20b", "a b": "escaped-a%20b", "_zsh": "escaped-_zsh", ".config": "escaped-.config",
		"é": "escaped-%C3%A9", "makepkg.conf": "escaped-makepkg.conf", "escaped-_zsh": "escaped-escaped-_zsh",
	} {
		source := pacman.EscapeName(file)
		back, err := pacman.UnescapeName(source)
		if source != want || back != file || err != nil || attest.CheckArtifactName(source) != nil {
			t.Errorf("%q: got %q, then %q, %v", file, source, back, err)
		}
	}
	for _, source := range []string{"escaped-", "escaped-..", "escaped-..%2Fetc", "escaped-PKGBUILD", "escaped-%5Fzsh", "escaped-%", "escaped-%00"} {
		if file, err := pacman.UnescapeName(source); err == nil {
			t.Errorf("%q gives %q", source, file)
		}
	}
}
