package scaffold_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/source/scaffold"
)

func TestOnlyABuildThatReadsEarlierFilesGetsTheFullHistory(t *testing.T) {
	t.Parallel()
	for call, want := range map[string]string{
		`( cd "$(srcdir)" && git log --pretty=medium --date=iso --stat b69da6d^..HEAD ) >ChangeLog`: "\nhistory: full\n",
		"$(GIT) -C $(srcdir) log \\\n\t--name-status >ChangeLog":                                    "\nhistory: full\n",
		"git log -1 --format=%ct -- doc/manual.xml":                                                 "\nhistory: full\n",
		"git log --pretty=medium >ChangeLog && mkdir -p doc":                                        "!history",
		"git log -- >ChangeLog":                                                                     "!history",
		"# git log --stat":                                                                          "!history",
	} {
		tree := files{"configure.ac": "AC_INIT([hello], [1.2])\nAM_INIT_AUTOMAKE\n", "Makefile.am": "dist-hook:\n\t" + call + "\n"}
		expect(t, generated(t, tree, scaffold.Options{Archives: noArchives}), want)
	}
}
