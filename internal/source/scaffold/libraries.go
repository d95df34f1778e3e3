package scaffold

import (
	"regexp"
	"slices"
)

// cursesTools adds the Debian package for curses to a generated build file if the project's
// files mention curses at all. Projects look for that library under many names, and with
// macros of their own.
var cursesTools = []tool{{`(?i)curses`, "libncurses-dev"}}

// linkerFlag matches a flag such as -lz, and captures the library's name.
var linkerFlag = regexp.MustCompile(`[\s="']-l([A-Za-z][\w+-]*)`)

// otherSystemsLibraries are libraries whose functions glibc has, or that only other systems have.
var otherSystemsLibraries = []string{"nsl", "socket", "intl", "iconv", "network", "ws2_32", "wsock32", "winmm"}

// needLibrary records that the build links any one of the named libraries, so that a Debian
// package is looked up for it. It records nothing if one of names is in
// otherSystemsLibraries, because the build then needs no library on Debian.
func (d *draft) needLibrary(names ...string) {
	isForOtherSystems := func(name string) bool { return slices.Contains(otherSystemsLibraries, name) }
	if !slices.ContainsFunc(names, isForOtherSystems) {
		d.need(asLibrary, names...)
	}
}

// needLinkedLibraries calls needLibrary for each library that text names in a linker flag.
func (d *draft) needLinkedLibraries(text string) {
	for _, m := range linkerFlag.FindAllStringSubmatch(text, -1) {
		d.needLibrary(m[1])
	}
}
