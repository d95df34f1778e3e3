package localbuild

import (
	"bytes"
	"os/exec"
	"strings"
	"testing"
	"unicode"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAProgramThatABuildCallsInVainIsNamed(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		`dash -c 'absent >ChangeLog; absent | cat; g++-0'`: "absent g++-0",
		`printf 'writing... '; dash -c 'eval absent'`:      "absent",
		`bash -c 'absent; /usr/bin/gone; exec lost'`:       "absent /usr/bin/gone lost",
		`env absent; LC_ALL=C env gone`:                    "absent gone",
		`echo a | xargs absent; timeout 600 gone`:          "absent gone",
		`perl -we 'system "absent"'`:                       "absent",
		`echo '#!/usr/bin/env absent' >a; chmod +x a; ./a`: "absent",
		`echo 'a:; echo $(shell absent)' | make -f -`:      "absent",
		`echo 'a:; absent' | make -f -`:                    "absent",
		`echo 'a:; -./absent' | make -f -`:                 "./absent",

		`echo 'a:; ./not-built-yet' | make -f -`:                      "",
		`echo absent >configure; dash configure; bash ./configure`:    "",
		`printf 'checking for a... '; env absent`:                     "",
		`dash -c 'type absent'; bash -c 'type absent; cat <./absent'`: "",
		`cat absent; find absent; echo 'optional: zlib: not found'`:   "",
	} {
		sh := exec.Command("sh", "-c", script+"; true")
		sh.Dir = t.TempDir()
		sh.Env = []string{"PATH=/usr/bin:/bin", "LC_ALL=C.UTF-8"}
		log, err := sh.CombinedOutput()
		testkit.Check(t, err)
		programs, err := missingPrograms(bytes.NewReader(log))
		testkit.Check(t, err)
		if got := strings.Join(programs, " "); got != want {
			t.Errorf("%s: got %q, want %q in:\n%s", script, got, want, log)
		}
	}
}

func FuzzTheNamesOfMissingProgramsAreSafeToPrint(f *testing.F) {
	f.Add("sh: 1: a\x1b[2J: not found\nsh: b: not found")
	f.Add("sh: 1: ./a: not found\n" + strings.Repeat("make: *** [a] Error 127\n", 2))
	f.Fuzz(func(t *testing.T, log string) {
		programs, err := missingPrograms(strings.NewReader(log))
		testkit.Check(t, err)
		if strings.ContainsFunc(strings.Join(programs, ""), unicode.IsControl) {
			t.Errorf("got %q", programs)
		}
	})
}
