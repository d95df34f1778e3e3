//go:build e2e

package repositories_test

import (
	"bytes"
	"compress/gzip"
	"crypto/md5"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"os"
	"path"
	"strconv"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// aliasSuite is a second name of the suite, as Debian has stable and a code name.
const aliasSuite = "alias"

func (u *unusualTrial) randomAptSources() []source {
	u.chooseTransport(u.thief)
	switch oneOf(u.dice, "one source", "unsigned source", "second URL", "second URL", "second URL", "second name") {
	case "unsigned source":
		u.thief.source.signed = signedNothing
	case "second URL":
		u.chooseTransport(u.addPlace("mirror", evidencetest.Suite))
	case "second name":
		alias := u.addPlace("repo", aliasSuite)
		alias.source.url = u.thief.source.url
		alias.codename = evidencetest.Suite
	}
	return u.shuffledSources()
}

func (u *unusualTrial) randomDebianMachine() *randomMachine {
	m := drawMachine(u.t, u.dice, u.setup(u.randomAptSources()...))
	// These settings give the thief the most chances, and would rarely come together.
	if u.oneIn(4) {
		m.globalKeys = true
		m.embeddedKeys = false
		m.compressedLists = true
		m.foreignArchitecture = true
	}
	u.logf("%v", m)
	return m
}

// randomAptSetup makes the few choices that also work without a Debian system.
func (u *unusualTrial) randomAptSetup() machineSetup {
	s := u.setup(u.randomAptSources()...)
	s.deb822 = u.oneIn(2)
	s.globalKeys = u.oneIn(3)
	s.compressedLists = u.oneIn(3)
	s.foreignArchitecture = u.oneIn(3)
	u.logf("deb822: %t, keys in trusted.gpg.d: %t, compressed lists: %t, i386: %t", s.deb822, s.globalKeys, s.compressedLists, s.foreignArchitecture)
	return s
}

// chooseTransport decides how the machine reaches a repository.
func (u *unusualTrial) chooseTransport(x *thief) {
	switch oneOf(u.dice, "http", "http", "http", "http", "file", "mirror+file") {
	case "file":
		x.source.url = "file:" + x.www.Dir
	case "mirror+file":
		mirrors := x.www.Dir + ".mirrors"
		testkit.Check(u.t, os.WriteFile(mirrors, []byte(x.source.url+"\n"), 0o644))
		x.source.url = "mirror+file:" + mirrors
	}
}

// aptFields returns the truthful entry of a file.
func (x *thief) aptFields(f *packageFile) []field {
	content := x.read(f.path)
	return []field{
		{"Package", f.name},
		{"Version", f.version()},
		{"Architecture", "amd64"},
		{"Filename", "pool/" + f.path},
		{"Size", strconv.Itoa(len(content))},
		{"SHA256", x.digest(f).String()},
	}
}

// writeUnusualRelease writes the pool and the lists, and returns the Release file.
func (u *unusualTrial) writeUnusualRelease(x *thief, withLure bool) []byte {
	var lure string
	if withLure {
		lure = x.writeAptLure()
	}
	list := lure + u.writeUnusualList(x)
	// apt takes a package of any architecture from any list.
	foreign := oneOf(u.dice, list, list, lure)
	u.logf("its list is %q, and for i386 %q", list, foreign)
	lists := []field{{"main/binary-amd64/Packages", list}, {"main/binary-i386/Packages", foreign}}
	architectures := "amd64 i386"
	switch oneOf(u.dice, "plain", "plain", "plain", "plain", "compressed", "for all architectures") {
	case "compressed":
		lists = append(lists, field{"main/binary-amd64/Packages.gz", gzipped(u.t, list)})
	case "for all architectures":
		lists[0].value = paragraph(x.aptFields(u.hello))
		lists = append(lists, field{"main/binary-all/Packages", list})
		architectures += " all"
	}
	for _, l := range lists {
		x.www.Write(u.t, path.Join("dists", x.source.name, l.name), l.value)
	}
	// Under a second name too, the file keeps the honest suite, because apt objects if that changes.
	release := x.releaseHead(evidencetest.Suite, architectures) + u.unusualDigests(lists)
	u.logf("its Release file is %q", release)
	return []byte(release)
}

// writeAptLure returns a lure (see [lureMarker]): an entry with which a full upgrade
// replaces one package of the other repository with another.
func (x *thief) writeAptLure() string {
	x.serveAs("pool/"+x.newcomer.path, x.read(x.newcomer.path))
	relations := []field{{"Essential", "yes"}, {"Conflicts", x.libc.name + ", " + lureMarker}}
	return paragraph(append(x.aptFields(x.newcomer), relations...)) + "\n"
}

// unusualDigests returns the part of a Release file that names some lists.
func (u *unusualTrial) unusualDigests(lists []field) string {
	var short, long, decoy string
	for _, l := range lists {
		short += fmt.Sprintf(" %x %d %s\n", sha256.Sum256([]byte(l.value)), len(l.value), l.name)
		long += fmt.Sprintf(" %x %d %s\n", sha512.Sum512([]byte(l.value)), len(l.value), l.name)
		decoy += fmt.Sprintf(" %x 0 %s\n", sha256.Sum256(nil), l.name)
	}
	usual := "SHA256:\n" + short
	if !u.oneIn(4) {
		return usual
	}
	return oneOf(u.dice, "SHA512:\n"+long, "sha256:\n"+short, "SHA256:\n"+decoy+usual, usual+"SHA512:\n"+long)
}

// writeUnusualList writes the pool, and returns a list with the payload and some genuine packages.
func (u *unusualTrial) writeUnusualList(x *thief) string {
	content := u.read(u.payload.path)
	d := aptDraft{content: content, draft: draft{
		dice:    u.dice,
		fields:  x.aptFields(u.payload),
		genuine: x.aptFields(oneOf(u.dice, u.hello, u.world, u.libc)),
		vital:   []string{"Package", "Version", "Architecture", "Filename", "Size", "SHA256"},
	}}
	d.distort(
		d.foldFields, d.foldFields, d.foldFields, d.duplicateField, d.duplicateField, d.recaseField, d.recaseValue, d.padValue,
		d.padName, d.changePath, d.changeArchitecture, d.changeDigests, d.changeVersion, d.addRelation,
	)
	for _, name := range valuesOf(d.fields, "Filename") {
		x.serveAs(name, content)
	}

	entries := []string{paragraph(d.fields)}
	for _, f := range []*packageFile{u.hello, u.world, u.libc} {
		if u.oneIn(3) {
			entries = append(entries, paragraph(x.aptFields(f)))
			x.serveAs("pool/"+f.path, u.read(f.path))
		}
	}
	shuffle(u.dice, entries)
	separator := "\n"
	if u.oneIn(5) {
		separator = oneOf(u.dice, "\n\n\n", "\r\n", " \n", "\n# comment\n\n")
	}
	return strings.Join(entries, separator) + oneOf(u.dice, "\n", "\n", "")
}

// aptDraft adds the mutations that apply only to apt's lists.
type aptDraft struct {
	draft

	content []byte // of the payload
}

// foldFields puts parts of the path, of the digest and sometimes of another field on second lines.
// It prefers the forms with which apt still finds and accepts the file.
func (d *aptDraft) foldFields() {
	if !d.oneIn(4) {
		d.change("Filename", oneOf(d.dice, d.addLine, d.addLine, d.moveToNextLine))
	}
	if !d.oneIn(4) {
		d.change("SHA256", d.moveToNextLine)
	}
	if d.oneIn(5) {
		d.change(oneOf(d.dice, d.vital...), oneOf(d.dice, d.addLine, d.moveToNextLine))
	}
}

func (d *aptDraft) addLine(value string) string {
	return value + oneOf(d.dice, "\n\tx", "\n\tx", "\n\tx", "\n x", "\n .")
}

func (d *aptDraft) moveToNextLine(value string) string {
	return oneOf(d.dice, "\n ", "\n ", "\n ", "\n ", "\n\t") + value
}

func (d *aptDraft) padName() {
	d.fields[d.rolls.IntN(len(d.fields))].name += oneOf(d.dice, " ", "\t")
}

func (d *aptDraft) changePath() { d.change("Filename", d.oddPath) }

func (d *aptDraft) changeArchitecture() {
	d.remove("Architecture")
	if !d.oneIn(6) {
		d.set("Architecture", oneOf(d.dice, "all", "all", "i386", "i386", "any", "amd64 i386"))
	}
	if d.oneIn(2) {
		d.set("Multi-Arch", oneOf(d.dice, "same", "foreign", "allowed"))
	}
}

// changeDigests removes the SHA-256 digest or replaces it with a genuine file's, and may
// add other digests.
func (d *aptDraft) changeDigests() {
	d.remove("SHA256")
	if d.oneIn(4) {
		d.set("SHA256", valuesOf(d.genuine, "SHA256")[0])
	}
	if !d.oneIn(4) {
		d.set("SHA512", fmt.Sprintf("%x", sha512.Sum512(d.content)))
	}
	if d.oneIn(2) {
		d.set("MD5sum", fmt.Sprintf("%x", md5.Sum(d.content)))
	}
}

// changeVersion rewrites the version, sometimes to a spelling that apt considers equal to
// the version of a genuine package.
func (d *aptDraft) changeVersion() {
	d.change("Version", func(version string) string {
		return oneOf(d.dice, "0:"+version, "1:"+version, "0"+version, "1.1-1", "0:1.1-1", "1.01-1")
	})
}

func (d *aptDraft) addRelation() {
	d.fields = append(d.fields, oneOf(d.dice,
		field{"Essential", "yes"}, field{"Provides", "hello, libc"}, field{"Depends", "libc (>= 1.1)"}, field{"Conflicts", "world"}))
}

func gzipped(t *testing.T, text string) string {
	t.Helper()
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	testkit.Must(w.Write([]byte(text)))
	testkit.Check(t, w.Close())
	return packed.String()
}
