package repoindex_test

import (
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
		{"Packages", "libfoo", "2:1.0~rc1-1+b1", "amd64", "foo", "2:1.0~rc1-1", "libfoo.deb", 17, sha256, sha512, [32]byte{}, false, false, "", "", repoindex.TextID{}},
		{installer, "foo-udeb", "1", "amd64", "foo-udeb", "1", "pool/foo-udeb_1.deb", 5, [32]byte{31: 1}, [64]byte{}, [32]byte{}, false, false, "", "", repoindex.TextID{}},
		{installer, "bar", "1", "amd64", "foo", "1", "pool/bar_1.deb", 5, [32]byte{31: 2}, [64]byte{}, [32]byte{}, false, false, "", "", repoindex.TextID{}},
	}
	if diff := cmp.Diff(got, want, exceptRelations); diff != "" {
		t.Errorf("got - want +:\n%s", diff)
	}
}

func TestHarmlessSpellingsOfAListSayTheSame(t *testing.T) {
	good := entry("foo", 1) + entry("bar", 2)
	want, err := readList(good)
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"blanks around values":     strings.NewReplacer(": ", " \t:\t ", "1\n", "1 \t\n").Replace(good),
		"no blanks":                strings.ReplaceAll(good, ": ", ":"),
		"line ends of Windows":     strings.ReplaceAll(good, "\n", "\r\n"),
		"empty values":             edited(t, good, "Size", "Source: \nSHA512:\nDescription: \nSize"),
		"other case":               strings.NewReplacer("Package", "package", "SHA256", "Sha256").Replace(good),
		"empty lines":              "\n" + strings.ReplaceAll(good, "\n\n", "\n\n\n\n"),
		"blanks beside empty ones": edited(t, good, "\n\n", "\n \n\n\t\n"),
		"no last line feed":        strings.TrimSuffix(good, "\n\n"),
		"zero before the size":     edited(t, good, "Size: 5", "Size: 05"),
		"blanks in the source":     edited(t, good, "Size", "Source: foo  (1)\nSize"),
	} {
		got, err := readList(text)
		if diff := cmp.Diff(got, want); err != nil || diff != "" {
			t.Errorf("%s: %v, got - want +:\n%s", name, err, diff)
		}
	}
}

func TestEntriesThatNoDecisionCanCoverAreIrregular(t *testing.T) {
	for _, test := range []struct{ old, by, why string }{
		{"foo", "Foo", `name "Foo" has the character 'F'`},
		{"foo", "foo_bar", "name or source has the character '_', so the file must be named foo_bar_VERSION"},
		{"foo", "foo_2", `name or source has the character '_', so "_2" in the name`},
		{"foo", "-foo", `name "-foo" begins with '-'`},
		{"foo", "foo evil", "name"},
		{"foo", "föö", "name"},
		{"Version: 1", "Version: 1_2", "version"},
		{"Version: 1", "Version:", "version is missing"},
		{"amd64", "AMD64", "architecture"},
		{"Architecture", "X", "architecture is missing"},
		{"_1.deb", "_1%3a1.deb", `file name "pool/foo_1%3a1.deb" has the character '%'`},
		{"pool/", "../", "file name"},
		{"pool/", "pool/../../", "file name"},
		{"pool/", "./../", "file name"},
		{"pool/", "http://pool/", "file name"},
		{"Filename", "X", "file name is missing"},
		{"Size", "X", "size is missing"},
		{"Size: 5", "Size: 5k", "size"},
		{"Size", "Source: A\nSize", "source"},
		{"Size", "Source: a (1\nSize", "source"},
		{"Size", "Source: a ()\nSize", "version of the source"},
		{"Size", "SHA512: 00\nSize", "SHA512"},
		{"0ab", "0AB", "SHA256"},
	} {
		got, err := readList(edited(t, entry("foo", 0xab), test.old, test.by) + entry("bar", 2))
		// Withdrawals are found by the digest, and the other entries are not affected.
		if err != nil || len(got) != 2 || !strings.HasPrefix(got[0].Irregular, test.why) || got[0].SHA256 != [32]byte{31: 0xab} || got[1].Irregular != "" {
			t.Errorf("%q: got %+v, %v, want a first entry whose %s", test.by, got, err, test.why)
		}
	}
}

func TestSourcesWithOddNamesAreIrregular(t *testing.T) {
	const good = "Package: foo\nVersion: 1\nDirectory: pool/foo\n"
	for text, want := range map[string]string{
		good: "", edited(t, good, "pool/foo", "."): "", edited(t, good, "pool/foo", "./pool/"): "",
		edited(t, good, "foo", "-foo"): "name", edited(t, good, "1", "1\n 2"): "version", edited(t, good, "pool", "a/../.."): "directory",
	} {
		got := "unread"
		err := repoindex.ReadParagraphs(strings.NewReader(text), func(p *repoindex.Paragraph) error {
			got, _, _ = strings.Cut(p.IrregularSource(), " ")
			return nil
		})
		if err != nil || got != want {
			t.Errorf("%q: got %q, %v, want %q", text, got, err, want)
		}
	}
}
