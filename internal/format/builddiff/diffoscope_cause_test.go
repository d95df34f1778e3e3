package builddiff_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/builddiff"
)

// recorded returns what diffoscope printed about two real packages. The number in a name is its
// version: 240 is in Debian 12, and 297 in Debian 13.
func recorded(tb testing.TB, name string) string {
	tb.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", name+".txt"))
	if err != nil {
		tb.Fatal(err)
	}
	return string(text)
}

func TestTheCauseIsNamedWhereDiffoscopeShowsIt(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]struct {
		kind   builddiff.CauseKind
		begins string
	}{
		"buildid.240":         {builddiff.CauseBuildID, "Only the build id differs, in usr/bin/demo."},
		"dbgsym.240":          {builddiff.CauseBuildID, "The build id differs, in the list of files and control. There may be more."},
		"date-elf.240":        {builddiff.CauseDate, `A date differs, in usr/bin/demo: rebuilt "Nov 25 2023 08:13:20", published "Dec  5 2023 18:13:20".`},
		"hello.240":           {builddiff.CauseDate, `A date differs, in usr/bin/hello: rebuilt "0x7ea (year 2026)", published "0x7e6 (year 2022)".`},
		"hello.297":           {builddiff.CauseDate, `A date differs, in usr/bin/hello: rebuilt "0x7ea (year 2026)", published "0x7e6 (year 2022)".`},
		"date-gzip.240":       {builddiff.CauseDate, "Only a date differs, in usr/share/doc/demo/f.gz: "},
		"date-man.240":        {builddiff.CauseDate, `Only a date differs, in usr/share/doc/demo/demo.1.gz: rebuilt "2024-01-11", published "2024-02-12".`},
		"date-mtime.240":      {builddiff.CauseDate, "Only a date differs, in the list of files: "},
		"arch-date.240":       {builddiff.CauseDate, "Only a date differs, in the list of files, .BUILDINFO and 1 more file: "},
		"path-text.240":       {builddiff.CausePath, "Only a path differs, in usr/share/doc/demo/demo.pc: "},
		"usrmerge.240":        {builddiff.CausePath, `Only a path differs, in usr/share/doc/demo/conf: rebuilt "/bin/sed", published "/usr/bin/sed".`},
		"arch-path.240":       {builddiff.CausePath, "Only a path differs, in .BUILDINFO: "},
		"code-and-path.240":   {builddiff.CausePath, `A path differs, in usr/bin/demo: rebuilt "/build/demo-AbCdEf/m.c"`},
		"order-tar.240":       {builddiff.CauseFileOrder, "Only the order of files differs, in usr/share/doc/demo/e.tar."},
		"order-zip.240":       {builddiff.CauseFileOrder, "Only the order of files differs, in usr/share/doc/demo/e.zip."},
		"order-zip.297":       {builddiff.CauseFileOrder, "The order of files differs, in usr/share/doc/demo/e.zip."},
		"order-lines.240":     {builddiff.CauseLineOrder, "Only the order of lines differs, in usr/share/doc/demo/list."},
		"tool-gcc.240":        {builddiff.CauseTool, `Only a tool version differs, in usr/bin/demo: rebuilt "GCC: (Debian 12.2.0-14)", published "GCC: (Debian 12.2.0-14+deb12u1)".`},
		"tool-debhelper.240":  {builddiff.CauseTool, `Only a tool version differs, in postinst: rebuilt "added by dh_installinit/13.11.1"`},
		"tool-builtusing.240": {builddiff.CauseTool, `Only a tool version differs, in control: rebuilt "golang-1.19 (= 1.19.8-1)"`},
		"tool-help2man.240":   {builddiff.CauseTool, "Only a tool version differs, in usr/share/doc/demo/demo.1.gz: "},
		"arch-tool.240":       {builddiff.CauseTool, `Only a tool version differs, in .BUILDINFO: rebuilt "installed = gcc-14.1.1-1-x86_64"`},
		"compression.240":     {builddiff.CauseCompression, "Only the compression differs, in demo_1.0-1_amd64.deb."},
		"compression.297":     {builddiff.CauseCompression, "Only the compression differs, in demo_1.0-1_amd64.deb."},
		"code.240":            {"", "There are differences in usr/bin/demo."},
		"depends.240":         {"", "There are differences in control."},
		"files.240":           {"", "There are differences in the list of files."},
		"mode.240":            {"", "There are differences in the list of files."},
	} {
		if got := builddiff.CauseOf([]byte(recorded(t, name)), builddiff.CauseOptions{Published: true}); got.Kind != want.kind || !strings.HasPrefix(got.Sentence, want.begins) {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}

func TestOnlyIsNotSaidIfThereMayBeMore(t *testing.T) {
	t.Parallel()
	date, id := recorded(t, "date-man.240"), recorded(t, "buildid.240")
	_, postinst, _ := strings.Cut(recorded(t, "depends.240"), ".deb\n├")
	for name, text := range map[string]string{
		"cut":                        date + builddiff.CutNote,
		"stopped":                    "diffoscope did not end within 20m0s.\n" + date,
		"timeout":                    date + "│ │ ├── ./usr/bin/demo\n│ │ │┄ Timeout exceeded; details may be incomplete.\n",
		"lines removed":              date + "│ │ │ │ -[ 12 lines removed ]\n│ │ │ │ +[ 12 lines removed ]\n",
		"another line":               date + "│ │ │ │ +.SH BUGS\n",
		"another word":               strings.Replace(date, "+.TH DEMO", "+.TH OTHER", 1),
		"another file":               date + "├" + postinst,
		"another file and build id":  id + "├" + postinst,
		"a program that is missing":  date + "│ │ ├── ./usr/bin/demo\n│ │ │┄ 'readelf' not available in path. Falling back to binary comparison.\n",
		"more lines than are looked": date + strings.Repeat("│ │ │ │ -2024-01-01 "+strings.Repeat(".", 4000)+"\n│ │ │ │ +2024-01-02 "+strings.Repeat(".", 4000)+"\n", 40),
	} {
		if got := builddiff.CauseOf([]byte(text), builddiff.CauseOptions{}); strings.Contains(got.Sentence, "Only") {
			t.Errorf("%s: %s", name, got.Sentence)
		}
	}
	if got := builddiff.CauseOf([]byte(date), builddiff.CauseOptions{Cut: true}); strings.Contains(got.Sentence, "Only") {
		t.Errorf("the beginning of a text: %s", got.Sentence)
	}
}

func TestANumberIsAYearOnlyWhereThatIsLikely(t *testing.T) {
	t.Parallel()
	hello := recorded(t, "hello.240")
	const notes = "--- a/notes\n+++ b/notes\n"
	for text, want := range map[string]builddiff.CauseKind{
		notes + "-Copyright 1992-2026 Example\n+Copyright 1992-2022 Example\n":  builddiff.CauseDate,
		notes + "-port 2026\n+port 2022\n":                                      "",
		strings.ReplaceAll(hello, "mov    $0x7e", "mov    w2, #0x7e"):           builddiff.CauseDate,
		strings.ReplaceAll(hello, "mov    $0x7e", "sub    $0x7e"):               "",
		strings.Replace(hello, " \tmov    %rax,%rsi", "+\tmov    %rax,%rsi", 1): "",
	} {
		if got := builddiff.CauseOf([]byte(text), builddiff.CauseOptions{}); got.Kind != want {
			t.Errorf("got %+v, want kind %q for:\n%s", got, want, text)
		}
	}
}

func TestAUnixTimeIsADate(t *testing.T) {
	t.Parallel()
	for lines, want := range map[string]builddiff.CauseKind{
		"-1798348886\n+1798349052\n":                     builddiff.CauseDate,
		"-1798348886.885636326\n+1798348886.888529982\n": builddiff.CauseDate,
		"-1798348886885\n+1798348886888\n":               builddiff.CauseDate,
		"-1798348886885636326\n+1798348886888529982\n":   builddiff.CauseDate,
		"-17983488861\n+17983488862\n":                   "",
	} {
		if got := builddiff.CauseOf([]byte("--- a/built\n+++ b/built\n"+lines), builddiff.CauseOptions{}); got.Kind != want {
			t.Errorf("got %+v, want kind %q for:\n%s", got, want, lines)
		}
	}
}

func TestAnExcerptBeginsWithTheFirstDifferenceInContent(t *testing.T) {
	t.Parallel()
	const visible = 20 // lines that the page shows without scrolling
	for name, want := range map[string]string{"hello.240": "$0x7e6", "hello.297": "$0x7e6", "date-man.240": "2024-02-12", "usrmerge.240": "/usr/bin/sed"} {
		got := string(builddiff.Excerpt([]byte(recorded(t, name))))
		before, _, found := strings.Cut(got, want)
		if !found || strings.Count(before, "\n") >= visible || !strings.HasPrefix(got, "--- ") || !strings.Contains(before, "left out.]\n├── data.tar") {
			t.Errorf("%s: want titles, a note and %q at the beginning of:\n%s", name, want, got)
		}
	}
	for _, text := range []string{"", "no diff\n", "--- a\n+++ b\n├── inner\n│ -a\n│ +b\n", recorded(t, "buildid.240")} {
		if got := string(builddiff.Excerpt([]byte(text))); got != text {
			t.Errorf("got:\n%s\nwant all of:\n%s", got, text)
		}
	}
}

// Without the bound, a text of the largest size keeps a coordinator busy for hours.
func TestOnlyTheStartOfALongTitleIsRead(t *testing.T) {
	t.Parallel()
	long := "start" + strings.Repeat("x", 2<<10) + "end"
	for _, text := range []string{"--- a\n+++ " + long + "\n-a\n+b\n", "--- a\n+++ b\n├── " + long + "\n│ ├── inner\n│ │ -a\n│ │ +b\n"} {
		if got := builddiff.CauseOf([]byte(text), builddiff.CauseOptions{}).Sentence; !strings.Contains(got, "start") || strings.Contains(got, "end") {
			t.Errorf("got %q, want only the start of the title", got)
		}
	}
}

func FuzzAnyTextGivesOneCleanLine(f *testing.F) {
	for _, name := range []string{"date-man.240", "order-tar.240", "tool-debhelper.240"} {
		f.Add([]byte(recorded(f, name)))
	}
	f.Add([]byte("+++ \n│ │ ├── \x1b[2J\n-\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		if len(text) > 0 && len(builddiff.Excerpt(text)) == 0 {
			t.Error("the excerpt is empty")
		}
		if got := builddiff.CauseOf(text, builddiff.CauseOptions{}); got.Sentence != attest.CleanReason(got.Sentence) {
			t.Errorf("sentence %q", got.Sentence)
		}
	})
}
