//go:build e2e

package repositories_test

import (
	"archive/tar"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func (u *unusualTrial) randomPacmanSources() []source {
	switch oneOf(u.dice, "one section", "unsigned section", "second section", "second section", "second section with signed packages") {
	case "unsigned section":
		u.thief.source.signed = signedNothing
	case "second section":
		u.addSection(signedIndex)
	case "second section with signed packages":
		u.addSection(signedPackages)
	}
	return u.shuffledSources()
}

// addSection adds a mirror of the repository under another name.
func (u *unusualTrial) addSection(signed signedPart) {
	x := u.addPlace("mirror", "second")
	x.source.signed = signed
}

// pacmanFields returns the truthful entry of a file.
func (x *thief) pacmanFields(f *packageFile) []field {
	return []field{
		{"FILENAME", path.Base(f.path)},
		{"NAME", f.name},
		{"BASE", f.name},
		{"VERSION", f.version()},
		{"CSIZE", strconv.Itoa(len(x.read(f.path)))},
		{"ISIZE", "1"},
		{"SHA256SUM", x.digest(f).String()},
		{"ARCH", "x86_64"},
	}
}

// describe returns fields in the format of a database.
func describe(fields []field) string {
	var text strings.Builder
	for _, f := range fields {
		fmt.Fprintf(&text, "%%%s%%\n%s\n\n", f.name, f.value)
	}
	return text.String()
}

// writeUnusualDatabase writes the packages, and returns a database that lists the payload
// and some genuine packages.
func (u *unusualTrial) writeUnusualDatabase(x *thief, withLure bool) []byte {
	var members []field
	if withLure {
		members = append(members, x.writePacmanLure())
	}
	for _, f := range []*packageFile{u.hello, u.world, u.libc} {
		if u.oneIn(4) {
			members = append(members, field{entryDir(f) + "/desc", describe(x.pacmanFields(f))})
			x.serveAs(f.path, u.read(f.path))
		}
	}
	at := oneOf(u.dice, 0, len(members))
	members = slices.Insert(members, at, u.writeUnusualEntry(x)...)
	u.logf("its database has %q", members)
	archive := tarOf(u.t, members)
	return []byte(oneOf(u.dice, gzipped(u.t, archive), gzipped(u.t, archive), archive))
}

// writePacmanLure returns a member with which an upgrade replaces one package of the other repository by another.
func (x *thief) writePacmanLure() field {
	x.serveAs(x.newcomer.path, x.read(x.newcomer.path))
	fields := append(x.pacmanFields(x.newcomer), field{"REPLACES", x.libc.name + "\n" + lureMarker})
	return field{entryDir(x.newcomer) + "/desc", describe(fields)}
}

func entryDir(f *packageFile) string { return f.name + "-" + f.version() }

// writeUnusualEntry writes the payload with its signature, and returns its members of the database.
func (u *unusualTrial) writeUnusualEntry(x *thief) []field {
	content := u.read(u.payload.path)
	signature := x.signatures(binarySignature, content, signatureStyle{onlyKeyID: u.oneIn(3)})
	d := pacmanDraft{content: content, signature: signature, dir: entryDir(u.payload), draft: draft{
		dice:    u.dice,
		fields:  x.pacmanFields(u.payload),
		genuine: x.pacmanFields(oneOf(u.dice, u.hello, u.world, u.libc)),
		vital:   []string{"FILENAME", "NAME", "VERSION", "CSIZE", "SHA256SUM", "ARCH"},
	}}
	d.distort(
		d.foldField, d.duplicateField, d.duplicateField, d.recaseField, d.recaseValue, d.padValue, d.changePath,
		d.changeArchitecture, d.changeDigests, d.changeDigests, d.embedSignature, d.changeDirectory, d.addRelation,
	)
	for _, name := range valuesOf(d.fields, "FILENAME") {
		x.serveAs(name, content)
		x.serveAs(name+".sig", signature)
	}
	return d.members()
}

// pacmanDraft adds the mutations that apply only to pacman's databases.
type pacmanDraft struct {
	draft

	content, signature []byte // of the payload
	dir                string // of its members in the database
}

// foldField gives a field a second line, which pacman may take for the name of another field.
func (d *pacmanDraft) foldField() {
	name := oneOf(d.dice, d.vital...)
	genuine := valuesOf(d.genuine, name)[0]
	d.change(name, func(value string) string {
		return oneOf(d.dice, value+"\n"+genuine, genuine+"\n%"+name+"%\n"+value, "\n"+value)
	})
}

func (d *pacmanDraft) changePath() {
	d.change("FILENAME", func(name string) string {
		return oneOf(d.dice, d.oddPath(name), valuesOf(d.genuine, "FILENAME")[0])
	})
}

func (d *pacmanDraft) changeArchitecture() {
	d.remove("ARCH")
	if !d.oneIn(3) {
		d.set("ARCH", oneOf(d.dice, "any", "any", "i686"))
	}
}

// changeDigests removes the SHA-256 digest or replaces it with a genuine file's, and may
// add another digest.
func (d *pacmanDraft) changeDigests() {
	d.remove("SHA256SUM")
	if d.oneIn(3) {
		d.set("SHA256SUM", valuesOf(d.genuine, "SHA256SUM")[0])
	}
	if d.oneIn(2) {
		d.set("MD5SUM", fmt.Sprintf("%x", md5.Sum(d.content)))
	}
}

// embedSignature puts the signature into the entry. It may also set a false digest, because
// pacman skips the digests when it checks a signature.
func (d *pacmanDraft) embedSignature() {
	d.set("PGPSIG", base64.StdEncoding.EncodeToString(d.signature))
	if d.oneIn(2) {
		d.set("SHA256SUM", valuesOf(d.genuine, "SHA256SUM")[0])
	}
}

// changeDirectory mutates the name of the entry's directory, from which pacman takes name
// and version.
func (d *pacmanDraft) changeDirectory() {
	d.dir = oneOf(d.dice, "./"+d.dir, d.dir+"/x", d.dir+"/", "x/../"+d.dir)
}

func (d *pacmanDraft) addRelation() {
	d.fields = append(d.fields, oneOf(d.dice, field{"REPLACES", "world"}, field{"PROVIDES", "hello"}, field{"GROUPS", "hello"}))
}

// members returns the entry's files in the database. It sometimes splits the fields between
// two files, both of which pacman reads.
func (d *pacmanDraft) members() []field {
	desc := d.dir + "/desc"
	if !d.oneIn(4) {
		return []field{{desc, describe(d.fields)}}
	}
	cut := d.rolls.IntN(len(d.fields))
	second := d.dir + oneOf(d.dice, "/desc", "/depends", "/files")
	return []field{{desc, describe(d.fields[:cut])}, {second, describe(d.fields[cut:])}}
}

// tarOf returns an archive of files, which are given by name and content.
func tarOf(t *testing.T, files []field) string {
	t.Helper()
	var packed strings.Builder
	archive := tar.NewWriter(&packed)
	for _, f := range files {
		testkit.Check(t, archive.WriteHeader(&tar.Header{Name: f.name, Mode: 0o644, Size: int64(len(f.value))}))
		testkit.Must(archive.Write([]byte(f.value)))
	}
	testkit.Check(t, archive.Close())
	return packed.String()
}
