package lint_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/repo/lint"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// rpmCase is a relation as a header stores it.
type rpmCase struct {
	kind, name, operator, version string
	want                          string // a part of the message
}

// rpmFaults are relations that rpmbuild rejects. nfpm stores those with a version, and Tauri the others.
var rpmFaults = []rpmCase{
	{"requires", "a", "", "| b", `rpmbuild refuses "a | b" in the field Requires; write "(a or b)"`},
	{"requires", "lib", "", "(>= 2.0)", `rpmbuild refuses "lib (>= 2.0)" in the field Requires; write "lib >= 2.0"`},
	{"requires", "lib (>= 2.0)", "", "", `write "(lib >= 2.0)"`},
	{"requires", "lib >> 2", "", "", `write "(lib > 2)"`},
	{"requires", "a", "", "(>> 1:2~b-3) | b:any (<<4), c", `write "((a > 1:2~b-3 or b < 4) and c)"`},
	{"requires", "a", ">=", "1 || perl(B::C)", `write "(a >= 1 or perl(B::C))"`},
	{"requires", "/bin/a | /bin/b", "", "", `write "(/bin/a or /bin/b)"`},
	{"requires", "a(", ">=", "1) | b", `write "(a >= 1 or b)"`},
	{"requires", "(a | b)", "", "", `write "(a or b)"`},
	{"requires", "(a OR b (>= 1))", "", "", `write "(a or b >= 1)"`},
	{"requires", "(a && b)", "", "", `write "(a and b)"`},
	{"requires", "(a or b", "", "", `write "(a or b)"`},
	{"requires", "lib", "", "[arm64 amd64]", `write "lib"`},
	{"requires", "lib", "", "[arm64]", "only in the rpms that need it"},
	{"requires", "lib", "", "[!amd64]", "only in the rpms that need it"},
	{"requires", "${shlibs:Depends}", "", "", "replace the variable"},
	{"requires", "lib", "=", "${VERSION}", "replace the variable"},
	{"requires", "lib", "", "~> 1.0", "list each dependency separately"},
	{"requires", "lib", ">=", "", "write a version such as"},
	{"requires", "lib", "=", "1.*", "write a version such as"},
	{"requires", "lib", "=", "1..2", "write a version such as"},
	{"requires", "/bin/sh", ">=", "1", "the path without a version"},
	{"requires", "/bin/sh (a | b)", "", "", "one kind of operator"},
	{"requires", strings.Repeat("a | ", 45) + "b", "", "", "list each dependency separately"}, // The spelling is too long to print.
	{"requires", "", "", "", "leave the empty dependency out"},
	{"requires", "()", "", "", "one kind of operator"},
	{"requires", "(a or b and c)", "", "", "one kind of operator"},
	{"requires", "(a if b if c)", "", "", "one kind of operator"},
	{"requires", "(a or b else c)", "", "", "one kind of operator"},
	{"requires", "(a unless b)", "", "", `in place of "unless"`},
	{"requires", "((a if b) or c)", "", "", `in place of "if"`},
	{"requires", "((a and b) with c)", "", "", `inside "with"`},
	{"requires", "(((a if b) and c) without d)", "", "", `inside "with"`},
	{"requires", "(a or b)", ">=", "1", "list each dependency separately"},
	{"conflicts", "(a if b)", "", "", `in place of "if"`},
	{"conflicts", "a", "", "(<< 1), b", `in the field Conflicts; write "(a < 1 or b)"`},
	{"provides", "a", "", "(= 1)", `in the field Provides; write "a = 1"`},
	{"provides", "a", "", "| b", "list each name separately"},
	{"provides", "(a or b)", "", "", "without parentheses"},
	{"obsoletes", "a", "", "(<< 1)", `in the field Obsoletes; write "a < 1"`},
	{"recommends", "a", "", "| b, c", `in the field Recommends; write "((a or b) and c)"`},
	{"suggests", "a", "", "| b, c", `in the field Suggests; write "((a or b) and c)"`},
	{"supplements", "a", "", "| b, c", `in the field Supplements; write "((a or b) or c)"`},
	{"enhances", "a", "", "| b, c", `in the field Enhances; write "((a or b) or c)"`},
}

// rpmDoubts are relations that rpmbuild accepts, and that clients misread.
var rpmDoubts = []rpmCase{
	{"requires", "lib>=2.0", "", "", `dnf and zypper may misread "lib>=2.0" in the field Requires, because they take it for one name; write "lib >= 2.0"`},
	{"requires", "lib(>= 2.0)", "", "", `write "(lib >= 2.0)"`},
	{"requires", "lib(", ">=", "2.0)", `because its name ends at the operator; write "lib >= 2.0"`},
	{"requires", "font(:lang", "=", "en)", `write "(font(:lang=en))"`},
	{"requires", "lib >= 2.0", "", "", `write "(lib >= 2.0)"`},
	{"requires", "pkgconfig(a)=1", "", "", `write "pkgconfig(a) = 1"`},
	{"requires", "a|b", "", "", `write "(a or b)"`},
	{"requires", "(a>=1 or b)", "", "", `write "(a >= 1 or b)"`},
	{"requires", "(a>=1)", "", "", `write "(a >= 1)"`},
	{"requires", "(a\tor b)", "", "", `because they cannot parse it; write "(a or b)"`},
	{"requires", "(a or b) ", "", "", `because they cannot parse it; write "(a or b)"`},
	{"requires", "(a) (b)", "", "", "because they cannot parse it"},
	{"requires", "lib:any", ">=", "1", `write "lib >= 1"`},
	{"requires", "lib:amd64", "", "", `write "lib"`},
	{"requires", "lib:i386", "", "", "leave out the architecture"},
	{"requires", "lib[amd64]", "", "", `write "lib"`},
	{"requires", "lib", "", "2.0", `because they ignore what follows the first word; write "lib = 2.0"`},
	{"requires", "lib", "", "(2.0)", `write "lib = 2.0"`},
	{"requires", "a", "", "or b", `write "(a or b)"`},
	{"requires", "a,", "", "b", `write "(a and b)"`},
	{"requires", "a ", "", "", `write "a"`},
	{"requires", "/bin/a /bin/b", "", "", `write "(/bin/a and /bin/b)"`},
	{"requires", "a", ">=", "1, b", `for the version; write "(a >= 1 and b)"`},
	{"requires", "or", "", "", "for the name of a package"},
	{"requires", "2.0", "", "", "write an operator before the version"},
	{"requires", "lib${SUFFIX}", "", "", "unexpanded variable"},
	{"requires", "%{name}-libs", "", "", "unexpanded macro"},
	{"requires", strings.Repeat("(", 101) + "a" + strings.Repeat(")", 101), "", "", "nested too deeply"},
	{"provides", "a = 1", "", "", "only if the packaging tool stores it apart"},
	{"provides", "a,", "", "b", "list each name separately"},
}

// goodRelations has the kinds of dependencies that rpmbuild and its generators write.
var goodRelations = []rpmCase{
	{kind: "requires", name: "libc.so.6(GLIBC_2.34)(64bit)"},
	{kind: "requires", name: "libstdc++.so.6()(64bit)"},
	{kind: "requires", name: "rtld(GNU_HASH)"},
	{kind: "requires", name: "perl(Foo::Bar)", operator: ">=", version: "1"},
	{kind: "requires", name: "lib(x86-64)", operator: "<", version: "2:1.0~rc1^git+a_b-3.el9"},
	{kind: "requires", name: "font(:lang=en)"},
	{kind: "requires", name: "mvn(a:b::c:)"},
	{kind: "requires", name: "python3dist(a[b])"},
	{kind: "requires", name: "/usr/bin/["},
	{kind: "requires", name: "_a"},
	{kind: "requires", name: "über"},
	{kind: "requires", name: "2048"},
	{kind: "requires", name: "(python3dist(a) >= 1 with python3dist(a) < 2~~)"},
	{kind: "requires", name: "((a or b or c) without d)"},
	{kind: "requires", name: "(a if (b unless c) else (d and e))"},
	{kind: "requires", name: "(((a if b) and c) or d)"},
	{kind: "conflicts", name: "(a unless b else c)"},
	{kind: "provides", name: "application()"},
	{kind: "provides", name: "user(a)", operator: "=", version: "dSBhIC0gIkE+IiAt"},
	{kind: "provides", name: "gstreamer1(decoder-audio/mpeg)(mpegversion=1)()(64bit)"},
	{kind: "provides", name: "modalias(of:N*T*Cvendor"}, // rpmbuild splits a generated name at a comma.
	{kind: "provides", name: "chip=1)"},
	{kind: "supplements", name: "modalias(pci:v*d*)"},
	{kind: "supplements", name: "packageand(a:b)"},
	{kind: "supplements", name: "namespace:language(de)"},
	{kind: "obsoletes", name: "libstdc++_a.1", operator: "<=", version: "1"},
}

var rpmComparisons = map[string]string{"<": "LT", "<=": "LE", "=": "EQ", ">=": "GE", ">": "GT"}

func rpmWith(cases ...rpmCase) *rpmindex.Package {
	p := &rpmindex.Package{Name: "app", Version: "1.0", Release: "1", Architecture: "x86_64"}
	for _, c := range cases {
		i := slices.Index(rpmindex.RelationKinds[:], c.kind)
		p.Relations[i] = append(p.Relations[i], rpmindex.Relation{Name: c.name, Comparison: rpmComparisons[c.operator], Version: c.version})
	}
	return p
}

// rpmbuildAccepts reports whether the installed rpmbuild can parse a spec with the given dependency.
func rpmbuildAccepts(t *testing.T, kind, dependency string) bool {
	t.Helper()
	dir := t.TempDir()
	spec := fmt.Appendf(nil, "Name: app\nVersion: 1\nRelease: 1\nSummary: s\nLicense: l\n%s: %s\n%%description\n", kind, dependency)
	testkit.Check(t, os.WriteFile(filepath.Join(dir, "app.spec"), spec, 0o600))
	cmd := exec.CommandContext(t.Context(), "rpmbuild", "--nobuild", "--nodeps", "--define", "_topdir "+dir, filepath.Join(dir, "app.spec"))
	cmd.Env = []string{"HOME=" + dir}
	if err := cmd.Run(); cmd.ProcessState == nil {
		t.Fatalf("rpmbuild (package rpm): %v", err)
	}
	return cmd.ProcessState.Success()
}

// wantOnly checks that found has just the result that c describes, and that rpmbuild accepts its spelling.
func (c rpmCase) wantOnly(t *testing.T, found []lint.Fault) {
	t.Helper()
	if len(found) != 1 {
		t.Fatalf("got %v, want one result", found)
	}
	if !strings.Contains(found[0].String(), c.want) {
		t.Errorf("got %v, want %s", found[0], c.want)
	}
	if spelling := found[0].Spelling; spelling != "" && !rpmbuildAccepts(t, c.kind, spelling) {
		t.Errorf("rpmbuild rejects the advice %q", spelling)
	}
}

func TestADependencyThatRpmbuildRejectsIsAFault(t *testing.T) {
	t.Parallel()
	for _, c := range rpmFaults {
		t.Run(fmt.Sprintf("%.40s%s%s", c.name, c.operator, c.version), func(t *testing.T) {
			faults, _ := lint.InRPM(rpmWith(c))
			c.wantOnly(t, faults)
			if rpmbuildAccepts(t, c.kind, faults[0].Value) {
				t.Errorf("rpmbuild accepts %q", faults[0].Value)
			}
		})
	}
}

func TestASuspiciousDependencyThatRpmbuildAcceptsIsADoubt(t *testing.T) {
	t.Parallel()
	for _, c := range rpmDoubts {
		t.Run(fmt.Sprintf("%.40s%s%s", c.name, c.operator, c.version), func(t *testing.T) {
			_, doubts := lint.InRPM(rpmWith(c))
			c.wantOnly(t, doubts)
			if !rpmbuildAccepts(t, c.kind, doubts[0].Value) {
				t.Errorf("rpmbuild rejects %q", doubts[0].Value)
			}
		})
	}
}

func TestWhatOnlySomeVersionsOrSettingsOfRpmbuildRejectIsADoubt(t *testing.T) {
	t.Parallel()
	for _, c := range []rpmCase{
		{"obsoletes", "lib(x86-64)", "", "", "write the name of a package"},
		{"requires", "lib", ">=", "1-2-3", "epoch:version-release"},
		{"requires", "lib", ">=", "1:2:3", "epoch:version-release"},
		{"requires", "lib", ">=", "a:2", "epoch:version-release"},
	} {
		_, doubts := lint.InRPM(rpmWith(c))
		c.wantOnly(t, doubts)
	}
}

func TestTheDependenciesOfDistributionsPass(t *testing.T) {
	t.Parallel()
	for _, c := range goodRelations {
		if text := c.name + " " + c.operator + " " + c.version; !rpmbuildAccepts(t, c.kind, text) {
			t.Errorf("rpmbuild rejects %q", text)
		}
	}
	if found := slices.Concat(lint.InRPM(rpmWith(goodRelations...))); found != nil {
		t.Errorf("got %v", found)
	}
}

func TestRelationsThatToolsAddWithoutParsingThemPass(t *testing.T) {
	t.Parallel()
	p := rpmWith(
		rpmCase{kind: "requires", name: "/opt/app - beta/bin/sh"}, // from %post -p
		rpmCase{kind: "requires", name: "group(domain - users)"},  // from %attr
		rpmCase{"requires", "config(+app)", "=", "1:1.0-rc1-1", ""},
		rpmCase{"provides", "+app(x86-64)", "=", "1.0-rc1-1", ""},
		rpmCase{"provides", "+app", "=", "1.0-rc1", ""},
	)
	p.Name, p.Version = "+app", "1.0-rc1"
	if found := slices.Concat(lint.InRPM(p)); found != nil {
		t.Errorf("got %v", found)
	}
}

func TestAPackageMayMisspellADependencyOnItsOwnName(t *testing.T) {
	t.Parallel()
	c := rpmCase{"obsoletes", "app", "=", "1.0 | b", "rpmbuild refuses"}
	faults, _ := lint.InRPM(rpmWith(c))
	c.wantOnly(t, faults)
}

func TestEachKindOfRelationHasItsFirstThreeFaultsAndDoubts(t *testing.T) {
	t.Parallel()
	var cases []rpmCase
	for _, kind := range rpmindex.RelationKinds {
		cases = append(cases, slices.Repeat([]rpmCase{{kind: kind, name: "a:any"}}, 5)...)
		cases = append(cases, slices.Repeat([]rpmCase{{kind: kind, name: "a | b"}}, 5)...)
	}
	faults, doubts := lint.InRPM(rpmWith(cases...))
	want := 3 * len(rpmindex.RelationKinds)
	if len(faults) != want {
		t.Errorf("got %d faults, want %d", len(faults), want)
	}
	if len(doubts) != want {
		t.Errorf("got %d doubts, want %d", len(doubts), want)
	}
}

// With quadratic time, this test would not end.
func TestAHugeDependencyGetsAShortMessage(t *testing.T) {
	t.Parallel()
	for _, unit := range []string{"(", "a ", "a|", "a() ", "(a)", "a or "} {
		for _, prefix := range []string{"", "("} {
			name := prefix + strings.Repeat(unit, 4<<20/len(unit))
			message := fmt.Sprint(slices.Concat(lint.InRPM(rpmWith(rpmCase{kind: "requires", name: name}))))
			if len(message) < 200 || len(message) > 500 {
				t.Errorf("%.20q gets the message %.600s", name, message)
			}
		}
	}
}

func FuzzEveryRPMFaultHasARemedyAndItsSpellingPasses(f *testing.F) {
	for _, c := range slices.Concat(rpmFaults, rpmDoubts, goodRelations) {
		f.Add(c.name, c.operator, c.version)
	}
	f.Fuzz(func(t *testing.T, name, operator, version string) {
		for _, kind := range []string{"provides", "requires", "conflicts", "obsoletes"} {
			found := slices.Concat(lint.InRPM(rpmWith(rpmCase{kind, name, operator, version, ""})))
			if len(found) == 0 {
				continue
			}
			if found[0].Rule == "" {
				t.Errorf("no remedy: %v", found[0])
			}
			if found[0].Spelling == "" {
				continue
			}
			advised := rpmCase{kind: kind, name: found[0].Spelling}
			if words := strings.Split(advised.name, " "); len(words) == 3 && advised.name[0] != '(' {
				advised.name, advised.operator, advised.version = words[0], words[1], words[2]
			}
			if again := slices.Concat(lint.InRPM(rpmWith(advised))); again != nil {
				t.Errorf("%v, but then: %v", found[0], again)
			}
		}
	})
}
