package repoindex_test

import (
	"archive/tar"
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// random generates indexes from a seed. Most have unusual formatting, and some are damaged.
type random struct{ *rand.Rand }

func newRandom(seed int) random { return random{rand.New(rand.NewPCG(uint64(seed), 0))} }

// of returns one of the choices.
func (r random) of(choices ...string) string { return choices[r.IntN(len(choices))] }

// rarely returns one of others with probability 1/n, and usual otherwise.
func (r random) rarely(n int, usual string, others ...string) string {
	if r.IntN(n) > 0 {
		return usual
	}
	return r.of(others...)
}

// damage returns text, with probability 1/n after inserting one of pieces at a random
// position, where it may replace a byte. Callers pass pieces that parsers tend to treat
// differently.
func (r random) damage(n int, text string, pieces ...string) string {
	if r.IntN(n) > 0 || text == "" {
		return text
	}
	at := r.IntN(len(text))
	if r.IntN(3) > 0 { // prefer a position next to a separator
		at += max(strings.IndexAny(text[at:], "\n:"), 0) + r.IntN(2)
	}
	return text[:at] + r.of(pieces...) + text[min(at+r.IntN(2), len(text)):]
}

var controlPieces = []string{
	"\n", " ", "\t", "\r", "\v", "\f", "\x00", ":", "#", "-", "\n\n", " \n", "\n ", "\n\t", "x", "\u00a0", "\n \n", "\n#x\n", "\n\r",
	"\nPackage: evil", "\npackage: evil", "\nVersion: 9", "\nSuite: evil", "\nSHA256: " + strings.Repeat("e", 64), "\nsize: 9",
}

// paragraph formats fields, which are pairs of name and value, as a control paragraph. It
// shuffles them, and varies case and white space.
func (r random) paragraph(fields ...[2]string) string {
	r.Shuffle(len(fields), func(i, j int) { fields[i], fields[j] = fields[j], fields[i] })
	var text strings.Builder
	for _, f := range fields {
		name := r.rarely(6, f[0], strings.ToLower(f[0]), strings.ToUpper(f[0]))
		text.WriteString(name + r.rarely(6, ": ", ":", ":  ", ":\t", " : ") + f[1] + r.rarely(6, "\n", " \n", "\t\n", "\r\n", " \r\n"))
	}
	return text.String()
}

func generateList(r random) string {
	var text strings.Builder
	text.WriteString(r.rarely(8, "", "\n", " \n", "\r\n", "\n\n"))
	for i, name := range []string{"foo", "lib+x", "b.a-z"} {
		text.WriteString(r.paragraph(
			[2]string{"Package", name + r.rarely(8, "", "X", "_y")},
			[2]string{"Version", r.rarely(3, "1.0-1", "2:1", "1~rc1+b1", "1_2", "v1")},
			[2]string{"Architecture", r.of("amd64", "all")},
			[2]string{"Source", r.of("", "src", "src (2)", "src  (1:2-3)")},
			[2]string{"Filename", r.rarely(4, "pool/", "./", "", "../", "a b/") + name + r.rarely(8, "", "%3a") + ".deb"},
			[2]string{"Size", r.rarely(6, "17", "017", "5000000000", "+17")},
			[2]string{"SHA256", fmt.Sprintf("%064x", 0xa0+i)},
			[2]string{"Depends", r.of("", "libc6", "libc6,\n libx", "\n\tlibx")},
			[2]string{"Description", r.of("", "a\n text \n .\n Package: evil")},
		))
		text.WriteString(r.rarely(5, "\n", "\n\n\n", "\r\n", " \n\n", "\n \n"))
	}
	return r.damage(2, r.rarely(4, text.String(), strings.TrimRight(text.String(), "\n")), controlPieces...)
}

// generateRepository returns a Release file and its lists.
func generateRepository(t *testing.T, r random) (string, repository) {
	t.Helper()
	plain, ending := []byte(entry("foo", 1)), r.of(endings...)
	files := repository{main: plain, main + ending: pack(t, ending, plain)}
	_, lines, _ := strings.Cut(files.release(), "SHA256:")
	lines = strings.ReplaceAll(strings.TrimSuffix(lines, "\n"), " main", r.rarely(4, " main", "\tmain"))
	lines = strings.ReplaceAll(lines, "\n ", r.rarely(4, "\n ", "\n\t", " \n  "))
	lines += r.rarely(3, "", lines, fmt.Sprintf("\n %064d 1 %s", 1, r.of("./x%", "main/Contents", main+".old")))
	if ending != "" {
		delete(files, main) // so that apt must unpack
	}
	text := r.rarely(8, "", "\n", " \n") + r.paragraph(
		[2]string{"Origin", r.of("", "Test", "Two  words", "Größe")},
		[2]string{"Label", r.of("", "a: b")},
		[2]string{"Suite", "stable"},
		[2]string{"Codename", r.of("", "trixie")},
		[2]string{"Date", r.rarely(2, "Fri, 1 Jan 2021 03:04:05 UTC", slices.Sorted(maps.Keys(timesThatAptReads))...)},
		[2]string{"Valid-Until", ""},
		[2]string{"Architectures", r.of("amd64", "i386  amd64")},
		[2]string{"Components", "main"},
		[2]string{"Description", r.of("", "a\n b")},
		[2]string{"MD5Sum", r.of("", "\n "+strings.Repeat("0", 32)+" 1 other")},
		[2]string{"SHA256", lines},
	) + r.rarely(4, "", "\n", " \n\n")
	return r.damage(2, text, controlPieces...), files
}

var descPieces = []string{"\n", " ", "\t", "\r", "\x00", "%", "x", "\n\n", "-", "/", "%NAME%\nevil\n\n", "%FILENAME%\nevil\n\n", "\n%CSIZE%\n9\n\n", "%X%\n", "%DESC%\n"}

func generateDatabase(t *testing.T, r random) []byte {
	t.Helper()
	var members []member
	withFiles := r.IntN(2) == 0
	for i, name := range []string{"foo", "bar-x", r.of("Lib_y", "_z", longName[:110])} {
		version := r.rarely(3, "1.0-1", "2:1.r3-1.1", "1,0-1")
		fields := []string{
			"%NAME%\n" + name, "%VERSION%\n" + version, "%ARCH%\n" + r.of("any", "x86_64"), "%BASE%\n" + r.of("", "base"),
			"%FILENAME%\n" + name + r.rarely(8, "", "%3a") + ".pkg.tar.zst", "%CSIZE%\n" + r.of("5", "017"), fmt.Sprintf("%%SHA256SUM%%\n%064x", 0xa0+i),
			"%DESC%\n" + r.of("", "a ", "%x%"), "%URL%\n", "%DEPENDS%\n" + r.of("", "a\nb>1") + "\n",
		}
		r.Shuffle(len(fields), func(i, j int) { fields[i], fields[j] = fields[j], fields[i] })
		var text strings.Builder
		for _, f := range fields {
			text.WriteString(f + r.rarely(6, "\n\n", "\n", "\n\n\n"))
		}
		directory := name + "-" + version + "/"
		own := []member{{r.damage(30, directory, "x", "-", "/", "./") + "desc", r.damage(6, text.String(), descPieces...)}}
		if withFiles {
			own = append(own, member{directory + "files", r.damage(6, "%FILES%\nusr/\nusr/"+name+"\n", descPieces...)})
		}
		if r.IntN(4) == 0 {
			own = append(own, member{directory + r.of("", "depends", "changelog"), ""})
			if last := &own[len(own)-1]; last.name != directory {
				last.content = r.damage(4, "%PROVIDES%\nx\n\n", descPieces...)
			}
		}
		r.Shuffle(len(own), func(i, j int) { own[i], own[j] = own[j], own[i] })
		members = append(members, own...)
	}
	data := archive(t, []tar.Format{tar.FormatUnknown, tar.FormatPAX, tar.FormatGNU}[r.IntN(3)], members...)
	data = append(data[:len(data)-1024], make([]byte, 512*r.IntN(23))...)
	switch r.IntN(12) {
	case 0: // mode, size, kind, link, magic, prefix
		data = patched(data, []int{100, 124, 156, 157, 257, 345}[r.IntN(6)], r.of("\x00", " ", "1", "2", "5", "7", "x", "\x80"))
	case 1:
		data = slices.Concat(extended(t, r.of("x", "g"), record(r.of("comment=x", "path=evil-1-1/desc", "size=100", "unknown=1"))), data)
	case 2:
		data = append(data, bytes.Clone(data)...)
	}
	return pack(t, r.of(append(databaseEndings, ".lzma")...), data)
}
