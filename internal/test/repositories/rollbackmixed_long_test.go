//go:build long

package repositories_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
)

// debsOf builds packages of the source "tools" from stems such as hello_1_amd64, and returns their file names.
func (l *repoFixture) debsOf(stems string) string {
	var files []string
	for stem := range strings.FieldsSeq(stems) {
		parts := strings.Split(stem, "_")
		l.Write(l.t, stem+"/DEBIAN/control", fmt.Sprintf("Package: %s\nSource: tools\nVersion: %s\nArchitecture: %s\nMaintainer: A Person <person@example.org>\nDescription: mixes\n",
			parts[0], parts[1], parts[2]))
		l.Run(l.t, 0, "dpkg-deb", "--root-owner-group", "-Zgzip", "--build", stem, stem+".deb")
		files = append(files, stem+".deb")
	}
	return strings.Join(files, " ")
}

var listedStem = regexp.MustCompile(`Filename: pool/stable/(.*)\.deb`)

// listedStems returns the sorted stems of the files that the index lists for amd64 or arm64.
func (l *repoFixture) listedStems() string {
	var stems []string
	for _, architecture := range []string{"amd64", "arm64"} {
		for _, found := range listedStem.FindAllSubmatch(l.read("www/dists/stable/main/binary-"+architecture+"/Packages"), -1) {
			stems = append(stems, string(found[1]))
		}
	}
	slices.Sort(stems)
	return strings.Join(slices.Compact(stems), " ")
}

func TestLongARollbackChangesOnlyTheMachinesThatGetTheBadVersion(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt, func(p *policy.Policy) { p.Suites[0].Indexes[0].Rule = attest.IndexReport })
	// Each case has its own package, and leaves the index empty for the next case.
	for _, c := range []struct {
		name, keep string
		runs       []string
		bad, want  string
	}{
		{
			"one architecture is ahead", "1",
			[]string{"a_1_amd64 a_1_arm64", "a_2_amd64 a_2_arm64", "a_3_amd64"},
			"a=2", "a_1_arm64 a_3_amd64",
		},
		{
			"another binary package is ahead", "1",
			[]string{"b_11_amd64 b-data_11_all", "b_12_amd64 b-data_12_all", "b_13_amd64"},
			"b-data=12", "b-data_11_all b_13_amd64",
		},
		{
			"the other architecture has a version between", "1",
			[]string{"c_21_amd64 c_21_arm64", "c_22_arm64", "c_23_amd64"},
			"c=23", "c_21_amd64 c_22_arm64",
		},
		{
			"the kept predecessor is not for all", "all",
			[]string{"d_31_all", "d_32_amd64 d_32_arm64", "d_33_all"},
			"d=33", "d_31_all d_32_amd64 d_32_arm64",
		},
		{
			"a kept version for all is the newest on one architecture", "all",
			[]string{"e_41_amd64 e_41_arm64", "e_42_all", "e_43_amd64"},
			"e=42", "e_41_amd64 e_41_arm64 e_43_amd64",
		},
	} {
		for _, stems := range c.runs {
			l.shell(failure.OK, "reprosign publish www --keep "+c.keep+" "+l.debsOf(stems))
		}
		rollback := "reprosign rollback " + c.bad + " --dir www" + bothAdmins
		l.shell(failure.OK, rollback, "leaves the index")
		l.shell(failure.OK, rollback, "nothing to roll back")
		if got := l.listedStems(); got != c.want {
			t.Fatalf("%s: the index lists %s, want %s", c.name, got, c.want)
		}
		l.shell(failure.OK, "reprosign publish www --remove "+strings.ReplaceAll(c.want, " ", ".deb --remove ")+".deb")
	}
}

func TestLongTwoArchitecturesGoBackFromDifferentWithdrawnVersions(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt, func(p *policy.Policy) { p.Suites[0].Indexes[0].Rule = attest.IndexReport })
	for _, stems := range []string{"a_1_amd64 a_1_arm64", "a_2_amd64 a_2_arm64", "a_3_amd64"} {
		l.shell(failure.OK, "reprosign publish www "+l.debsOf(stems))
	}
	l.withdrawFile(&packageFile{path: "a_2_arm64.deb"})
	l.withdrawFile(&packageFile{path: "a_3_amd64.deb"})
	refused := l.shell(failure.Refused, "reprosign publish www")
	l.shell(failure.OK, l.quotedCommand(refused, "reprosign rollback")+bothAdmins)
	if got, want := l.listedStems(), "a_1_amd64 a_1_arm64"; got != want {
		t.Errorf("the index lists %s, want %s", got, want)
	}
}

func TestLongARollbackOverAKeptVersionGoesOnAfterTheBadVersionWasRemoved(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt)
	good := l.rebuilt("hello", 1)
	l.shell(failure.OK, publishLine(good, l.rebuilt("hello", 2), l.rebuilt("hello", 3))+" --keep all")
	l.shell(failure.OK, "mkdir other && dpkg-deb --raw-extract "+good.path+" other/tree && dpkg-deb -Zxz --build other/tree other/"+good.path)
	l.shell(failure.Usage, "reprosign rollback other/"+good.path+" --dir www"+bothAdmins, "with other content; nothing was changed")

	begun := l.shell(failure.Timeout, "reprosign rollback "+good.path+" --dir www --key alice.pem", "the rollback is not finished")
	l.shell(failure.OK, l.quotedCommand(begun, "reprosign publish"))
	l.shell(failure.OK, "reprosign countersign rollback-hello.json --key bob.pem")
	l.shell(failure.OK, l.quotedCommand(begun, "reprosign rollback"))
	l.wantVersions(good)
}
