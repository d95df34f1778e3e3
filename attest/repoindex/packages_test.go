package repoindex_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/repoindex"
)

func TestEntriesSayWhatIdentifiesAPackage(t *testing.T) {
	files := repository{
		"Packages": []byte("Package: libfoo\nVersion: 2:1.0~rc1-1+b1\nArchitecture: amd64\nSource: foo (2:1.0~rc1-1)\nDepends: a,\n b\n" +
			"Filename: ./libfoo.deb\nSize: 17\nSHA256: " + strings.Repeat("ab", 32) + "\nSHA512: " + strings.Repeat("cd", 64) + "\n"),
		"main/debian-installer/binary-all/Packages": []byte(entry("foo-udeb", 1) + strings.Replace(entry("bar", 2), "\nSize", "\nSource: foo\nSize", 1)),
	}
	got, err := files.read(files.release512(), nil)
	if err != nil {
		t.Fatal(err)
	}
	var sha256 [32]byte
	var sha512 [64]byte
	for i := range sha512 {
		sha256[i/2], sha512[i] = 0xab, 0xcd
	}
	const installer = "main/debian-installer/binary-all/Packages"
	want := []repoindex.Entry{
		{"Packages", "libfoo", "2:1.0~rc1-1+b1", "amd64", "foo", "2:1.0~rc1-1", "libfoo.deb", 17, sha256, sha512, false, false, ""},
		{installer, "foo-udeb", "1", "amd64", "foo-udeb", "1", "pool/foo-udeb_1.deb", 5, [32]byte{31: 1}, [64]byte{}, false, false, ""},
		{installer, "bar", "1", "amd64", "foo", "1", "pool/bar_1.deb", 5, [32]byte{31: 2}, [64]byte{}, false, false, ""},
	}
	if diff := cmp.Diff(got, want); diff != "" {
		t.Errorf("got - want +:\n%s", diff)
	}
}

func TestEntriesThatClientsReadDifferentlyAreRefused(t *testing.T) {
	good := entry("foo", 1)
	edit := func(old, by string) string {
		if !strings.Contains(good, old) {
			t.Fatalf("no %q to change", old)
		}
		return strings.Replace(good, old, by, 1)
	}
	for name, test := range map[string]struct{ text, want string }{
		"name twice":              {edit("Version", "Package: evil\nVersion"), "Package given twice"},
		"name in two cases":       {edit("Version", "PACKAGE: evil\nVersion"), "PACKAGE given twice"},
		"dependencies twice":      {edit("Version", "Depends: a\nDepends: b\nVersion"), "Depends given twice"},
		"source in other case":    {edit("Version", "source: evil\nVersion"), "written source, which only some clients read as Source"},
		"SHA512 in other case":    {edit("Version", "sha512: 00\nVersion"), "written sha512, which only some clients read as SHA512"},
		"upper-case name":         {edit("foo", "Foo"), "not allowed there"},
		"name with architecture":  {edit("foo", "foo:i386"), "not allowed there"},
		"two names":               {edit("foo", "foo evil"), "not allowed there"},
		"name continued":          {edit("foo", "foo\n evil"), "one line of text"},
		"name on the next line":   {edit(" foo", "\n foo"), "one line of text"},
		"two blanks":              {edit(" foo", "  foo"), "one line of text"},
		"no blank":                {edit(" foo", "foo"), "one line of text"},
		"blank behind":            {edit("foo", "foo "), "one line of text"},
		"line of blanks":          {edit("Version", "X: 1\n \nVersion"), "line of blanks"},
		"comment":                 {edit("Version", "#x\nVersion"), "not a field"},
		"line without colon":      {edit("Version", "Junk\nVersion"), "not a field"},
		"carriage return":         {edit("Version", "X: 1\r\nVersion"), "carriage return"},
		"two empty lines":         {good + "\n" + good, "not a field"},
		"cut in a line":           {strings.TrimSuffix(good, "\n\n"), "without line feed"},
		"no name":                 {edit("Package", "X"), "missing or zero"},
		"no version":              {edit("Version", "X"), "missing or zero"},
		"no architecture":         {edit("Architecture", "X"), "missing or zero"},
		"no file name":            {edit("Filename", "X"), "missing or zero"},
		"no size":                 {edit("Size", "X"), "missing or zero"},
		"no SHA256":               {edit("SHA256", "SHA1"), "missing or zero"},
		"size of zero":            {edit("Size: 5", "Size: 0"), "missing or zero"},
		"size with a zero before": {edit("Size: 5", "Size: 05"), "not a size"},
		"upper-case digest":       {edit("SHA256: 0", "SHA256: A"), "hexadecimal"},
		"short SHA512":            {edit("Version", "SHA512: 00\nVersion"), "hexadecimal"},
		"source not closed":       {edit("Version", "Source: a (1\nVersion"), "name (version)"},
		"source without version":  {edit("Version", "Source: a ()\nVersion"), "empty"},
		"other place":             {edit("pool/", "../pool/"), "not allowed there"},
		"other place below":       {edit("pool/", "pool/../../"), "plain path"},
		"other place behind dot":  {edit("pool/", "./../"), "not allowed there"},
		"scheme":                  {edit("pool/", "http://pool/"), "plain path"},
		"query":                   {edit(".deb", ".deb?x"), "not allowed there"},
		"same file, other digest": {good + strings.Replace(entry("foo", 2), "Version: 1", "Version: 2", 1), "two different SHA256 values"},
		"15 MB in one field":      {edit("Version", "X: "+strings.Repeat("x", 15<<20)+"\nVersion"), "more than"},
	} {
		t.Run(name, func(t *testing.T) {
			files := repository{main: []byte(test.text)}
			_, err := files.read(files.release(), nil)
			if !errors.Is(err, repoindex.ErrMalformed) || !strings.Contains(err.Error(), test.want) || !strings.Contains(err.Error(), main) {
				t.Errorf("got %v, want ErrMalformed with the list and %q", err, test.want)
			}
		})
	}
	files := repository{main: []byte(good)}
	if _, err := files.read(files.release(), nil); err != nil {
		t.Errorf("unchanged: %v", err)
	}
}
