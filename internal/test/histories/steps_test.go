// Package histories_test judges repositories as their customers see them.
//
// A generator writes histories of two indexes in one directory: releases whose packages and
// architectures change, removals, withdrawals, lifts, rollbacks, new keys, restores,
// interrupted commands, and a publisher who tries to go back alone. After each step, the
// oracle in oracle_test.go states what a machine of each architecture must install. For a
// rollback, the oracle replays the publisher's commands in a twin: a plain repository that
// never gets the bad release. One driver works in memory. The other runs the real commands,
// and queries real package managers. A further repository format needs a description like
// format_apt_test.go, and a machine in clients_long_test.go.
//
// The files host_*_test.go have histories of a second kind, in which two projects deliver
// to a bucket or a branch with --remote. Old jobs run again, the host refuses files, admins
// roll back, a thief uses CI's secret, and the server is restored. A command can die before
// each request to the server or the host, or wait there while a second command runs. After
// each command, the oracle in host_oracle_test.go reads the host as clients do. If a
// command fails with a hint, the history runs the printed command, which must help.
//
// A failure prints its seed and its steps. To keep the case, paste the steps into
// named_test.go or host_named_test.go.
package histories_test

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Each history has two indexes in one directory. At first, only testing accepts files that nobody has rebuilt.
const (
	stableIndex  = "stable"
	testingIndex = "testing"
)

var indexes = []string{stableIndex, testingIndex}

// history is an installation's settings, and what people do with it. The script has one step in each line:
//
//	submit FILE…                      the rebuilders build the files of one release
//	publish INDEX FILE…               takes --remove=FILE, --keep=N, --restore, --interrupted and --twice
//	rollback INDEX NAME[=VERSION]     or FILE…; takes --countersign, --elsewhere, --interrupted and --twice
//	sign INDEX ENTRY…                 the publisher asks to sign an index that it has written by hand
//	withdraw FILE…, lift FILE…        the admins stop or free the files of one release
//	exempt FILE…                      the admins accept files without a rebuild
//	require-rebuilds INDEX            the index gets the rule all
//	replace-admin, replace-publisher  somebody gets a new key
//	declare-theft                     a key that each quorum needed was stolen from the start
//	back-up, restore-server           the server goes back to a snapshot, and continues in a next log
//
// With --elsewhere, the admins sign on a machine without the directory, and the publisher finishes alone.
type history struct {
	settings

	script string
}

type settings struct {
	format       *format
	fromGit      bool // releases are tags, and their packages name no source
	oneSuite     bool // otherwise each index has its own suite
	keepExempted bool
}

func (s settings) String() string {
	return fmt.Sprintf("%s, fromGit: %t, oneSuite: %t, keepExempted: %t", s.format.name, s.fromGit, s.oneSuite, s.keepExempted)
}

// step is one line of a script.
type step struct {
	verb, index string
	files       []file
	remove      []file
	entries     []entry
	keep        int     // zero leaves the setting as it is
	release     release // with the zero version for a bare NAME
	flags       []string
}

func (s step) has(flag string) bool { return slices.Contains(s.flags, flag) }

// value returns the value of a flag such as --index=apt, or "" if the step lacks the flag.
func (s step) value(name string) string {
	for _, flag := range s.flags {
		if value, found := strings.CutPrefix(flag, name+"="); found {
			return value
		}
	}
	return ""
}

func parseStep(line string) step {
	words := strings.Fields(line)
	s := step{verb: words[0]}
	for _, word := range words[1:] {
		key, value, hasValue := strings.Cut(word, "=")
		switch {
		case slices.Contains(indexes, word):
			s.index = word
		case s.verb == "sign":
			s.entries = append(s.entries, parseEntry(word))
		case key == "--remove":
			s.remove = append(s.remove, parseFile(value))
		case key == "--keep":
			s.keep = testkit.Must(strconv.Atoi(value))
		case strings.HasPrefix(word, "--"):
			s.flags = append(s.flags, word)
		case strings.Contains(word, "_"):
			s.files = append(s.files, parseFile(word))
		case hasValue:
			s.release = release{key, parseVersion(value)}
		default:
			s.release = release{source: word}
		}
	}
	return s
}

// version is written as 2, 2rc for its release candidate, or 1:2 with an epoch.
type version struct {
	epoch, number int
	isCandidate   bool
}

func parseVersion(text string) version {
	var v version
	if epoch, rest, found := strings.Cut(text, ":"); found {
		v.epoch = testkit.Must(strconv.Atoi(epoch))
		text = rest
	}
	text, v.isCandidate = strings.CutSuffix(text, "rc")
	v.number = testkit.Must(strconv.Atoi(text))
	return v
}

func (v version) String() string { return v.around(strconv.Itoa(v.number), "rc") }

// major returns the major version in v's packages. Every fourth number begins a new one.
func (v version) major() int { return v.number / 4 }

func (v version) hasMajorOf(other version) bool {
	return v.epoch == other.epoch && v.major() == other.major()
}

// spell formats v for a package or a tag, such as 1.5.0 for the number 5. candidate is the
// ending of a release candidate.
func (v version) spell(candidate string) string {
	return v.around(fmt.Sprintf("%d.%d.0", v.major(), v.number), candidate)
}

// around returns text with v's epoch, followed by candidate if v is a release candidate.
func (v version) around(text, candidate string) string {
	if v.epoch > 0 {
		text = fmt.Sprintf("%d:%s", v.epoch, text)
	}
	if v.isCandidate {
		text += candidate
	}
	return text
}

func (v version) isBelow(other version) bool {
	order := cmp.Or(cmp.Compare(v.epoch, other.epoch), cmp.Compare(v.number, other.number))
	return order < 0 || order == 0 && v.isCandidate && !other.isCandidate
}

type release struct {
	source  string
	version version
}

func (r release) String() string { return fmt.Sprintf("%s=%v", r.source, r.version) }

// file is a package file, written as app-doc_2_all. Its name begins with its source.
type file struct {
	name         string
	version      version
	architecture string
}

const allArchitectures = "all"

func parseFile(text string) file {
	parts := strings.Split(text, "_")
	return file{parts[0], parseVersion(parts[1]), parts[2]}
}

func (f file) String() string { return fmt.Sprintf("%s_%v_%s", f.name, f.version, f.architecture) }

func (f file) source() string {
	source, _, _ := strings.Cut(f.name, "-")
	return source
}

func (f file) release() release { return release{f.source(), f.version} }

// entry is a file in an index. A hostile publisher adds ",as=FILE", ",in=COMPONENT" or ",conflicts=NAME".
type entry struct {
	file, as  file
	component string
	conflicts string
}

// mainComponent is the only part of an index that the machines read.
const mainComponent = "main"

func honestEntry(f file) entry { return entry{file: f, as: f, component: mainComponent} }

func parseEntry(text string) entry {
	parts := strings.Split(text, ",")
	e := honestEntry(parseFile(parts[0]))
	for _, lie := range parts[1:] {
		switch key, value, _ := strings.Cut(lie, "="); key {
		case "as":
			e.as = parseFile(value)
		case "in":
			e.component = value
		case "conflicts":
			e.conflicts = value
		}
	}
	return e
}

func filter[T any](all []T, keeps func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(item T) bool { return !keeps(item) })
}

func without(files, others []file) []file {
	return filter(files, func(f file) bool { return !slices.Contains(others, f) })
}

func union(files, others []file) []file { return append(without(files, others), others...) }

func overlap(files, others []file) bool { return len(without(files, others)) < len(files) }

func ofSource(files []file, source string) []file {
	return filter(files, func(f file) bool { return f.source() == source })
}

func ofRelease(files []file, r release) []file {
	return filter(files, func(f file) bool { return f.release() == r })
}
