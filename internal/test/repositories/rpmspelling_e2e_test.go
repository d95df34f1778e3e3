//go:build e2e

package repositories_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/format/rpmfile"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/repo/lint"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// rpmTool returns what a packaging tool stores for a dependency. It returns false if the tool refuses text.
type rpmTool func(text string) (rpmtest.Relation, bool)

func storeAsTauri(text string) (rpmtest.Relation, bool) { return rpmtest.Relation{Name: text}, true }

var nfpmParts = regexp.MustCompile(`([^\s<=>]*)\s*([<=>]*)\s*(.*)`)

func storeAsNFPM(text string) (rpmtest.Relation, bool) {
	if strings.HasPrefix(text, "(") && strings.HasSuffix(text, ")") {
		return rpmtest.Relation{Name: text}, true
	}
	parts := nfpmParts.FindStringSubmatch(text)
	isKnown := slices.Contains([]string{"", "<", "<=", "=", ">=", ">"}, parts[2])
	return rpmtest.Relation{Name: parts[1], Operator: parts[2], Version: parts[3]}, isKnown
}

func packWith(name, kind string, relations ...rpmtest.Relation) []byte {
	return rpmtest.Pack(rpmtest.Package{Name: name, Version: "1", Relations: map[string][]rpmtest.Relation{kind: relations}})
}

func checkRPM(content []byte) (faults, doubts []lint.Fault) {
	p := testkit.Must(rpmfile.Describe(bytes.NewReader(content)))
	return lint.InRPM(&p)
}

// runIn runs a script in a Debian system, or on this machine if system is empty.
func runIn(t *testing.T, system, script string) string {
	t.Helper()
	if system == "" {
		return harness.Succeed(t, "", nil, "sh", "-ec", script)
	}
	dir := harness.MemoryDir(t)
	testkit.Check(t, os.Mkdir(filepath.Join(dir, "changes"), 0o755))
	// Debian 11 keeps sh and other programs in /bin, where enterMachine does not look.
	testkit.Check(t, os.WriteFile(filepath.Join(dir, "mounts"), []byte("test -L root/bin || ln -s /bin/sh root/usr/bin"), 0o644))
	out, err := enterMachine(t, system, dir, "PATH=$PATH:/bin", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

// specLine is a dependency in a spec.
type specLine struct{ kind, text string }

// askRpmbuild returns for each line the rpm that rpmbuild makes of a spec with that line, or nil.
func askRpmbuild(t *testing.T, system string, lines []specLine) [][]byte {
	t.Helper()
	const spec = "Name: app\nVersion: 1\nRelease: 1\nSummary: s\nLicense: l\n%s: %s\n%%description\n%%files\n"
	w := &harness.Workspace{Dir: t.TempDir()}
	for i, line := range lines {
		w.Write(t, fmt.Sprint(i, ".spec"), fmt.Sprintf(spec, line.kind, line.text))
	}
	runIn(t, system, "cd '"+w.Dir+`'; export HOME="$PWD"; rpmbuild --version
		for spec in *.spec; do
			rpmbuild -bb --nodeps -D "_topdir $PWD" -D "_rpmfilename $spec.rpm" -D '_buildhost example.org' "$spec" >said 2>&1 || true
		done`)
	built := make([][]byte, len(lines))
	for i := range built {
		built[i], _ = os.ReadFile(filepath.Join(w.Dir, "RPMS", fmt.Sprint(i, ".spec.rpm"))) // A rejected spec leaves no file.
	}
	return built
}

func generateSimpleDependency(d dice) string {
	name := oneOf(d, "lib", "lib", "lib_C+", "lib:any", "perl(A::B)", "a.so()(64bit)", "font(:lang=en)", "/bin/sh")
	operator := oneOf(d, "=", ">=", "<", "<=", ">", "==", "=>", "<<")
	version := oneOf(d, "1", "1.0-1", "2:1~a+b^c")
	return name + oneOf(d, "", "", "", " "+operator+" "+version, " "+operator+" "+version, " ("+operator+" "+version+")", operator+version)
}

func generateRichDependency(d dice, depth int) string {
	if depth == 0 {
		return oneOf(d, "a", "b", "c >= 1", "d(e)")
	}
	operators := oneOf(d, "and", "or", "if", "unless", "with", "without", "else", "and and", "or or", "with with", "if else", "unless else", "", "or and")
	text := generateRichDependency(d, d.rolls.IntN(depth))
	for operator := range strings.FieldsSeq(operators) {
		text += " " + operator + " " + generateRichDependency(d, d.rolls.IntN(depth))
	}
	return "(" + text + ")"
}

func generateSpecLine(d dice) specLine {
	const typos = " \t,()[<>=!|:-+_~$./0ü"
	kind := oneOf(d, rpmindex.RelationKinds[:]...)
	if d.oneIn(3) {
		return specLine{kind, generateRichDependency(d, 3)}
	}
	pair := generateSimpleDependency(d) + oneOf(d, " | ", "|", ", ", " ", " or ") + generateSimpleDependency(d)
	text := oneOf(d, generateSimpleDependency(d), generateSimpleDependency(d), pair, "("+pair+")", generateRichDependency(d, 1))
	return specLine{kind, strings.TrimSpace(mistype(d, text, typos))}
}

// compareWithRpmbuild checks the faults, the doubts and the advice for generated dependencies against the
// rpmbuild of a system.
func compareWithRpmbuild(t *testing.T, system string, seed uint64, generated int) {
	t.Helper()
	d := dice{rand.New(rand.NewPCG(seed, 0))}
	var lines []specLine
	var findings []lint.Fault // one for each line; empty if the line passes
	for len(lines) < generated {
		line := generateSpecLine(d)
		stored, ok := oneOf[rpmTool](d, storeAsNFPM, storeAsTauri)(line.text)
		if !ok {
			continue
		}
		// nfpm forgets the blanks around an operator, so the header's text can differ from the author's.
		line.text = stored.Name + " " + stored.Operator + " " + stored.Version
		var finding lint.Fault
		if found := slices.Concat(checkRPM(packWith("app", line.kind, stored))); found != nil {
			finding = found[0]
			line.text = finding.Value
		}
		lines = append(lines, line)
		findings = append(findings, finding)
		if finding.Spelling != "" {
			lines = append(lines, specLine{line.kind, finding.Spelling})
			findings = append(findings, lint.Fault{})
		}
	}
	for i, built := range askRpmbuild(t, system, lines) {
		compareWithBuilt(t, lines[i], findings[i], built)
	}
}

// compareWithBuilt compares the finding about line with the rpm that rpmbuild has made of it, which is nil
// if rpmbuild has rejected the line.
func compareWithBuilt(t *testing.T, line specLine, finding lint.Fault, built []byte) {
	t.Helper()
	isFault := finding.Client != "" && finding.Doubt == ""
	if built == nil {
		if !isFault && !someRpmbuildMayWrite(line, finding) {
			t.Errorf("rpmbuild rejects %q, but it is no fault", line)
		}
		return
	}
	if isFault {
		t.Errorf("rpmbuild accepts %q, but the check says: %v", line, finding)
	}
	if faults, _ := checkRPM(built); faults != nil && !unclosedName.MatchString(line.text) {
		t.Errorf("what rpmbuild writes for %q is refused: %v", line, faults)
	}
}

// unclosedName matches the end of "(a or b( )". rpmbuild stores that without the last blank, and then
// cannot parse it itself.
var unclosedName = regexp.MustCompile(`[^\s,]\([^\s,()]*[\s,]+\)`)

// unparsedName matches what rpmbuild may write for the interpreter of a script, or for the owner of a file.
var unparsedName = regexp.MustCompile(`\A(/[^<=>|,]*|[\w.+-]*\(.*\)) *\z`)

// someRpmbuildMayWrite reports whether a line that this rpmbuild rejects may be in the header of a package
// from another version, from other settings, or from another part of a spec.
func someRpmbuildMayWrite(line specLine, finding lint.Fault) bool {
	if finding.Doubt == "" {
		return unparsedName.MatchString(line.text)
	}
	return line.kind == "obsoletes" || oddVersion.MatchString(line.text)
}

// oddVersion matches a version with two hyphens or a wrong epoch, which a macro can allow.
var oddVersion = regexp.MustCompile(`[<=>][\s,]+(\S*-\S*-|\S*[^\d\s]\S*:)`)

func TestE2EOnlyDependenciesThatRpmbuildRejectsAreFaults(t *testing.T) {
	t.Parallel()
	compareWithRpmbuild(t, "", 1, 100)
}
