package scaffold

import (
	"regexp"
	"strings"
)

// readsEarlierFiles matches the calls of git that compare the files of earlier commits, as a shell,
// make, Meson or CMake spells them.
var readsEarlierFiles = regexp.MustCompile(`\b(git|GIT|GIT_EXECUTABLE)\b[^|;&\n]*?[\s'"]((blame|whatchanged)\b|` +
	`(log|shortlog|rev-list)\b[^|;&\n]*?[\s'"](--((num|short)?stat|name-status|name-only|summary|patch|follow)\b|-p\b|--[ \t]+[\w$"']))`)

// requestFullHistory adds "history: full" to the draft of a build file if its build seems
// to read the files of earlier commits, which a build otherwise does not get. Some
// projects, such as xz, write their ChangeLog with git log --stat.
func (d *draft) requestFullHistory(t *tree) {
	if len(d.command) == 0 {
		return
	}
	for _, name := range t.find("*.am", "configure.ac", "bootstrap", "bootstrap.sh", "autogen.sh", "meson.build", "CMakeLists.txt") {
		if readsEarlierFiles.MatchString(strings.ReplaceAll(t.code(name), "\\\n", " ")) {
			d.more = append(d.more, "history: full")
			d.notef("%s asks git for the files of earlier commits, so history: full uploads all of them with a release; remove that setting if the release does not run this call", name)
			return
		}
	}
}
