package scaffold_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/source/scaffold"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestTheSuffixOfATagIsDroppedOnlyIfTheProjectsVersionLacksIt(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ tagged, stated, want string }{
		{"1.0-RELEASE", "1.0", "tag_suffix: -RELEASE\n"},
		{"1.0-final", "1.0", "tag_suffix: -final\n"},
		{"1.0-final", "1.0-final", "!tag_suffix"},
		{"1.0-final", "m4_esyscmd([git-version-gen .tarball-version])", "!tag_suffix"},
		{"1.0-rc1", "1.0", "!tag_suffix"},
	} {
		source := sourceOf(files{"configure.ac": "AC_INIT([hello], [" + c.stated + "])", "Makefile.am": ""})
		source.Version = c.tagged
		file, err := scaffold.Generate(t.Context(), source, scaffold.Options{Archives: noArchives})
		testkit.Check(t, err)
		expect(t, string(file.Text), c.want)
	}
}
