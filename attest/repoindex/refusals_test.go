package repoindex_test

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/repoindex"
)

// documented returns the column "Message" of the specification's tables.
func documented(t *testing.T) []string {
	t.Helper()
	page, err := os.ReadFile("../../docs/spec/repository-index.md")
	if err != nil {
		t.Fatal(err)
	}
	var messages []string
	inTable := false
	for line := range strings.Lines(string(page)) {
		switch cells := strings.Split(line, "|"); {
		case len(cells) < 4:
			inTable = false
		case cells[2] == " Message ":
			inTable = true
		case inTable && cells[2] != " --- ":
			messages = append(messages, strings.Trim(cells[2], " `"))
		}
	}
	slices.Sort(messages)
	return slices.Compact(messages)
}

// refusals are errors by the message that each must have.
type refusals map[string][]error

func TestTheSpecificationListsExactlyTheRefusals(t *testing.T) {
	t.Parallel()
	place := regexp.MustCompile(`line \d+|at byte \d+`)
	placeless := []string{ // these are about a whole file or member
		"file has more than", "given in the Release file", "no such file", "not directly in a directory", "package has two entries", "has no SHA256", "unpacking",
		"two different SHA256 values", "compressed with lrzip", "member has more than", "database has more than", "zero bytes after its end", "more than 512 bytes",
	}
	tested := make(map[string]bool)
	for kind, all := range map[string]refusals{
		"Release": refusedReleases(t), "list": refusedLists(t), "description": refusedDescriptions(t), "archive": refusedArchives(t), "limit": exceededLimits(t),
	} {
		for message, errs := range all {
			tested[message] = true
			for i, err := range errs {
				switch {
				case err == nil || !strings.Contains(err.Error(), message):
					t.Errorf("%s %q, case %d: got %v", kind, message, i, err)
				case !slices.Contains(placeless, message) && !(place.MatchString(err.Error()) && (errors.Is(err, repoindex.ErrMalformed) || errors.Is(err, openpgp.ErrMalformed))):
					t.Errorf("%s %q, case %d: %v names no place, or is not ErrMalformed", kind, message, i, err)
				case len(err.Error()) > 600:
					t.Errorf("%s %q, case %d: error of %d bytes", kind, message, i, len(err.Error()))
				}
			}
		}
	}
	if got, want := documented(t), slices.Sorted(maps.Keys(tested)); !slices.Equal(got, want) {
		t.Errorf("the specification has\n%q\nand the tests\n%q", got, want)
	}
}

func TestRefusalsNameTheLine(t *testing.T) {
	good := repository{main: nil}.release()
	twice := desc("foo")
	twice.content += "%DESC%\nb\n"
	for want, err := range map[string]error{
		"line 3: \"never\" is not a time":                         releaseError(edited(t, good, "Date", "Valid-Until: never\nDate")),
		"line 8: \"00 1\" is not digest":                          releaseError(good + " 00 1\n"),
		main + ": malformed repository index: line 10: \"x\"":     listError(entry("foo", 1) + "\nPackage: a\r\nx\n"),
		"line 3: field package is given twice, first on line 1":   listError("Package: a\n b\nPACKAGE: c\n"),
		"\"foo-1.0-1/desc\": malformed repository index: line 26": databaseError(archive(t, tar.FormatUSTAR, desc("bar"), twice)),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func releaseError(text string) error {
	if _, err := repoindex.ParseRelease([]byte(text)); err != nil {
		return err
	}
	return openpgp.CheckText([]byte(text))
}

func listError(text string) error {
	_, err := readList(text)
	return err
}

func databaseError(database []byte) error {
	_, err := readPacman(database)
	return err
}

func refusedReleases(t *testing.T) refusals {
	t.Helper()
	good := repository{main: []byte(entry("foo", 1)), "x": []byte("x")}.release()
	if err := releaseError(good); err != nil {
		t.Fatal(err)
	}
	edit := func(old, by string) error { return releaseError(edited(t, good, old, by)) }
	add := func(lines ...string) error { return releaseError(good + strings.Join(lines, "")) }
	line := func(size int, name string) string { return fmt.Sprintf(" %064d %d %s\n", 1, size, name) }
	times := []error{add("Valid-Until: Friday, 01-Jan-27 03:04:05 UTC\n")}
	for _, text := range timesThatAptRefusesOrGuesses {
		times = append(times, edit("Fri, 02 Jan 2026 03:04:05 UTC", text), add("Valid-Until: ", text, "\n"))
	}
	var lists []string
	for i := range repoindex.MaxLists/repoindex.MaxList + 1 {
		lists = append(lists, line(repoindex.MaxList, fmt.Sprintf("%d/Packages", i)))
	}
	huge := []error{add(line(repoindex.MaxList+1, "Packages")), add(line(repoindex.MaxList+1, main+".gz"))}
	return refusals{
		"is given twice":                 {add("Suite: evil\n"), add("suite : evil\n"), add("X: 1\nx: 2\n"), add("sha256:\n")},
		"is not a field":                 {edit("Suite", "#Suite"), edit("Suite", "Junk\nSuite"), edit("Suite", "-Suite"), edit("Origin", " Origin"), edit("Origin", "\ufeffOrigin")},
		"line of blanks":                 {edit("Suite", " \nSuite"), add(" \n", line(1, "Packages"))},
		"continues on the next line":     {edit("Suite: ", "Suite:\n "), edit("main\n", "main\n contrib\n")},
		"within the line":                {edit("stable", "stable\rX: y"), edit("stable", "stable\r ")},
		"paragraph without fields":       {releaseError(""), edit("Origin", "\n\nOrigin"), edit("Origin", " \n \nOrigin")},
		"no field Date":                  {edit("Date", "X"), edit("Date", "Date:\nX")},
		"is not a time":                  times,
		"text after an empty line":       {add("\nSHA512:\n"), add("\n x\n")},
		"control character":              {edit("stable", "stable\x00"), add(line(1, "Packages\f"))},
		"is not digest, size and name":   {edit(" x\n", " x"+line(1, "Packages")), edit(" x\n", "\n x\n")},
		"is not a number of bytes":       {edit(" 1 x", "+1 x"), edit(" 1 x", "99999999999999999999 x")},
		"is not lower-case hexadecimal":  {add(" ", strings.Repeat("A", 64), " 1 y\n"), add(" 00 1 y\n"), add("SHA512:\n 00 1 x\n")},
		"two different digests or sizes": {add(line(1, "x")), add("MD5Sum:\n 11 2 x\n"), add("MD5Sum:\n 11 1 x\n 22 1 x\n")},
		"and not in SHA256":              {add("SHA512:\n ", strings.Repeat("1", 128), " 1 Packages\n"), add("MD5Sum:\n 11 1 ", main, ".xz\n")},
		"list without a plain path":      {add(line(1, "./Packages")), add(line(1, "a/../Packages.gz")), add(line(1, "a%2f/Packages")), add(line(1, "/Packages"))},
		"without the uncompressed list":  {edit(main, main+".gz")},
		"does not end in a line feed":    {edit(" x\n", " x")},
		"of the text has":                {add("X: ", strings.Repeat("x", openpgp.MaxTextLine), "\n")},
		"file has more than":             {add(strings.Repeat("\n", repoindex.MaxRelease))},
		"list has more than":             huge,
		"bytes in all lists":             {add(lists...)},
		"more than 4096 bytes":           {add(line(1, strings.Repeat("x", 1<<20)))},
		"more than 16384 bytes":          {edit("stable", strings.Repeat("x", 1<<20))},
		"more than 1024 fields":          {add(manyFields("X%d: 1\n"))},
	}
}

func manyFields(format string) string {
	var fields strings.Builder
	for i := range 40_000 {
		fmt.Fprintf(&fields, format, i)
	}
	return fields.String()
}

func refusedLists(t *testing.T) refusals {
	t.Helper()
	good := entry("foo", 1)
	edit := func(old, by string) error { return listError(edited(t, good, old, by)) }
	release := repository{main: []byte(good)}.release()
	_, other := repository{main: []byte(entry("bar", 1))}.read(release, nil)
	_, missing := repository{}.read(release, nil)
	long := strings.Repeat("x", 513)
	return refusals{
		"is given twice":                 {edit("Version", "Package: evil\nVersion"), edit("Version", "PACKAGE: evil\nVersion"), edit("Version", "Depends: a\nDepends: b\nVersion")},
		"is not a field":                 {edit("Version", "#x\nVersion"), edit("Version", "Junk\nVersion"), edit("Version", "\vVersion"), edit("Version", long+": 1\nVersion")},
		"line of blanks":                 {edit("Version", "X: 1\n \nVersion"), listError(edited(t, good, "\n\n", "\n\t\n") + entry("bar", 2))},
		"continues on the next line":     {edit("foo", "foo\n evil"), edit(" foo", "\n foo"), edit("Size", "Source: a\n\t(1)\nSize")},
		"within the line":                {edit("Version", "\rVersion"), edit("foo", "foo\x00")},
		"paragraph without fields":       {listError("\n\n" + good), listError(good + " \n\n" + good), listError(good + " \n")},
		"no field Package":               {edit("Package", "X"), edit(" foo", "")},
		"has no SHA256":                  {edit("SHA256", "SHA1"), edit("SHA256: 0", "SHA256: "), edit("01\n", "00\n"), edit("01\n", "1x\n")},
		"two different SHA256 values":    {listError(good + entry("foo", 2))},
		"given in the Release file":      {other},
		"no such file":                   {missing},
		"with the empty lines before it": {edit("foo_1", strings.Repeat("x", 1<<20))},
		"more than 1024 fields":          {edit("Size", manyFields("X%d: 1\n")+"Size")},
		"more than 512 bytes":            {edit("foo", long), edit("Version: 1", "Version: "+long), edit("amd64", long), edit("Size", "Source: "+long+"\nSize")},
		"more than 4096 bytes":           {edit("foo_1", strings.Repeat("x", 1e6))},
	}
}

func refusedDescriptions(t *testing.T) refusals {
	t.Helper()
	good := desc("foo")
	of := func(members ...member) error { return databaseError(archive(t, tar.FormatPAX, members...)) }
	edit := func(old, by string) error { return of(member{good.name, edited(t, good.content, old, by)}) }
	in := func(name string) error { return of(member{name, good.content}) }
	files := func(content string) error { return of(good, member{"foo-1.0-1/files", content}) }
	if err := files("%FILES%\nusr/\n%x%\n\n"); err != nil {
		t.Fatal(err)
	}
	return refusals{
		"not directly in a directory":              {in("foo-1.0-1/x/desc"), in("foo-1.0-1"), in("./foo-1.0-1/desc"), in("foo-1/desc"), in("-1-1/desc"), in("foo-1.0-1/../desc")},
		"does not match the name of the directory": {in("evil-1.0-1/desc"), in("foo-1.0-2/desc"), edit("%NAME%\nfoo", "%NAME%\nfoo ")},
		"package has two entries": {
			of(good, good), of(good, member{"foo-2.0-1/desc", strings.ReplaceAll(good.content, "1.0-1", "2.0-1")}),
			of(good, desc("bar"), member{"foo-1.0-1/files", "%FILES%\n"}),
		},
		"belongs in desc":                  {files("%FILES%\nusr/\n\n%SHA256SUM%\n00\n"), files("%REPLACES%\nbash\n"), files("%PGPSIG%\nx\n"), in("foo-1.0-1/depends")},
		"could be read as another field":   {files("%FILES%\n%FILENAME%\nevil\n"), edit("b\nc\n", "b\n%SHA256SUM%\n"), edit("%DESC%\na", "%DESC%\n%NAME%"), edit("%DESC%", "%X%\n%DESC%")},
		"is given twice":                   {edit("%DESC%\na", "%NAME%\nfoo"), of(good, member{"foo-1.0-1/depends", "%DEPENDS%\nx\n"})},
		"is not a field":                   {edit("%NAME%\nfoo", "%NAME%\nfoo\nbar"), edit("%ARCH%", "%ARCH% "), files("usr/\n"), files("%FILES%\n\nusr/\n")},
		"within the line":                  {edit("%DESC%\na", "%DESC%\na\x00"), files("%FILES%\n\x00\n%x%\n")},
		"ends within a field":              {edit("c\n\n", "c"), files("%FILES%")},
		"has a slash or begins with a dot": {edit("%FILENAME%\n", "%FILENAME%\nx/"), edit("%FILENAME%\n", "%FILENAME%\n.")},
		"has no SHA256":                    {edit("%SHA256SUM%", "%MD5SUM%"), of(good, member{"bar-1-1/files", "%FILES%\n"}), of(good, member{"bar-1-1/changelog", ""})},
		"two different SHA256 values":      {of(good, member{"bar-1.0-1/desc", strings.NewReplacer("%NAME%\nfoo", "%NAME%\nbar", "01\n", "02\n").Replace(good.content)})},
		"more than 512 bytes":              {of(desc(strings.Repeat("x", 513))), edit("\nany", "\n"+strings.Repeat("x", 513))},
		"more than 4096 bytes":             {edit("%FILENAME%\n", "%FILENAME%\n"+strings.Repeat("x", 4096)), in(strings.Repeat("x", 4097))},
		"more than 1024 fields":            {edit("%DESC%", manyFields("%%X%d%%\n\n")+"%DESC%")},
		"member has more than": {
			edit("%DESC%\na", "%DESC%\n"+strings.Repeat("a", 1<<20)), files("%FILES%\n" + strings.Repeat("a", 512<<10) + "\n"), files(strings.Repeat("\n", 2<<20)),
		},
	}
}

// patched returns an archive with other bytes in its first header.
func patched(archive []byte, at int, to string) []byte {
	data := bytes.Clone(archive)
	copy(data[at:], to)
	copy(data[148:], "        ")
	sum := 0
	for _, c := range data[:512] {
		sum += int(c)
	}
	copy(data[148:], fmt.Sprintf("%06o\x00 ", sum))
	return data
}

// extended returns an extended header of a kind.
func extended(t *testing.T, kind, content string) []byte {
	t.Helper()
	data := patched(archive(t, tar.FormatUSTAR, member{"x", content}), 156, kind)
	return data[:len(data)-1024]
}

// record returns a pax record of 6 to 95 characters.
func record(text string) string { return fmt.Sprintf("%d %s\n", len(text)+4, text) }

func refusedArchives(t *testing.T) refusals {
	t.Helper()
	good := archive(t, tar.FormatUSTAR, desc("foo"))
	of := func(parts ...[]byte) error { return databaseError(slices.Concat(parts...)) }
	change := func(at int, to string) error { return of(patched(good, at, to)) }
	pax := func(records string) error { return of(extended(t, "x", records), good) }
	path := record("path=foo-1.0-1/desc")
	if err := errors.Join(change(0, "foo"), pax(path+record(fmt.Sprintf("size=%d", len(desc("foo").content))))); err != nil {
		t.Fatal(err)
	}
	wrongSum := bytes.Clone(good)
	wrongSum[150] ^= 1
	gz := pack(t, ".gz", good)
	return refusals{
		"no tar header": {
			change(257, "\x00\x00\x00\x00\x00\x00\x00\x00"), of(wrongSum), of(extended(t, "x", path), make([]byte, 1024)),
			of(gz[:3], []byte{0x80}, gz[4:], make([]byte, 512)), // libarchive does not take it for gzip
		},
		"number that is not octal": {change(124, "\x80"), change(124, "-"), change(100, "9"), change(337, "x")},
		"control character":        {change(1, "\n"), change(1, "\x00"), change(345, "\t"), pax(record("path=a\nb")), of(extended(t, "L", "a\x00b"), good)},
		"is not a plain file or directory": {
			change(156, "1"), change(156, "2"), change(156, "5"), change(156, "S"), change(157, "x"), change(0, "foo-1.0-1/des/"),
			of(patched(archive(t, tar.FormatGNU, desc("foo")), 386, "1")),
		},
		"extended header": {
			pax(record("size=1000")), pax(record("GNU.sparse.name=x")), pax(path + path), pax("8 path=\n"), pax("99 path=x\n"), pax("x"), pax("2 "),
			pax(strings.Repeat(record("comment=x"), 6000)), of(extended(t, "g", path), good), of(extended(t, "L", ""), good),
			of(extended(t, "L", "x"), extended(t, "x", path), good), of(extended(t, "g", ""), extended(t, "g", ""), good),
		},
		"data after its end":    {of(good, good), of(good[:len(good)-512], good), of(gz, gz)},
		"it is incomplete":      {of(good[:300]), of(good[:600]), of(good[:1000]), of(extended(t, "x", path)), of(gz[:len(gz)-1])},
		"unpacking":             {of(gz, []byte("not a gzip header")), of(pack(t, ".gz", gz))},
		"compressed with lrzip": {of([]byte("LRZI\x00\x06"))},
	}
}

// endless returns what next gives, one after the other, and fails after limit bytes.
type endless struct {
	next  func(n int) []byte
	limit int

	n    int
	left []byte
}

func (e *endless) Read(p []byte) (int, error) {
	if len(e.left) == 0 {
		e.n++
		e.left = e.next(e.n)
	}
	n := copy(p, e.left)
	e.left, e.limit = e.left[n:], e.limit-n
	if e.limit < 0 {
		return 0, errors.New("read on past the limit")
	}
	return n, nil
}

func repeated(data []byte, limit int) io.Reader {
	return &endless{next: func(int) []byte { return data }, limit: limit}
}

// endlessList reads a repository whose list never ends.
func endlessList(list io.Reader) error {
	release, err := repoindex.ParseRelease(fmt.Appendf(nil, "%sSHA256:\n %x %d %s\n", head, sha256.Sum256(nil), repoindex.MaxList, main))
	if err != nil {
		return err
	}
	return release.Read(func(repoindex.File) (io.ReadCloser, error) { return io.NopCloser(list), nil }, nil, func(repoindex.Entry) error { return nil })
}

func endlessDatabase(parts ...io.Reader) error {
	return repoindex.ReadPacman(io.MultiReader(parts...), func(repoindex.Entry) error { return nil })
}

// exceededLimits shows that the reading stops soon after a limit.
func exceededLimits(t *testing.T) refusals {
	t.Helper()
	const mib = 1 << 20
	first := strings.NewReader(entry("foo", 1))
	longPath := []byte(edited(t, entry("foo", 1), "pool", strings.Repeat("x", 4000)))
	header := func(name string, size int) []byte {
		return patched(archive(t, tar.FormatUSTAR, member{name, ""})[:512], 124, fmt.Sprintf("%011o", size))
	}
	good := archive(t, tar.FormatUSTAR, desc("foo"))
	ignored := slices.Concat(header("foo-1.0-1/x", mib), make([]byte, mib))
	return refusals{
		"with the empty lines before it": {
			endlessList(io.MultiReader(first, repeated(bytes.Repeat([]byte("\n"), 4096), 2*mib))), endlessList(repeated(bytes.Repeat([]byte("x"), 4096), 2*mib)),
		},
		"index has more than":      {endlessList(repeated(longPath, 140*mib))},
		"member has more than":     {databaseError(header("foo-1.0-1/files", 256*mib+1))},
		"database has more than":   {endlessDatabase(bytes.NewReader(good[:1024]), repeated(ignored, repoindex.MaxDatabase+mib))},
		"zero bytes after its end": {endlessDatabase(repeated(make([]byte, 4096), 17*mib))},
	}
}
