package scaffold_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/source/scaffold"
)

func TestOnlyABuildThatReadsEarlierFilesGetsTheFullHistory(t *testing.T) {
	t.Parallel()
	const full, usual = "\nhistory: full\n", "!history"
	for _, c := range []struct{ call, want string }{
		{`( cd "$(srcdir)" && git log --pretty=medium --date=iso --stat b69da6d^..HEAD ) >ChangeLog`, full},
		{"$(GIT) -C $(srcdir) log \\\n\t--name-status >ChangeLog", full},
		{"git log -1 --format=%ct -- doc/manual.xml", full},
		{"git log --pretty=medium >ChangeLog && mkdir -p doc", usual},
		{"git log -- >ChangeLog", usual},
		{"# git log --stat", usual},
	} {
		tree := files{"configure.ac": "AC_INIT([hello], [1.2])\nAM_INIT_AUTOMAKE\n", "Makefile.am": "dist-hook:\n\t" + c.call + "\n"}
		expect(t, generated(t, tree, scaffold.Options{Archives: noArchives}), c.want)
	}
}
