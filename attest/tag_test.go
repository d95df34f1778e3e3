package attest_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
)

const tagText = "object 0123456789abcdef0123456789abcdef01234567\ntype commit\ntag v1.2\n" +
	"tagger Release team <release@example.org> 1800000000 +0100\n\nVersion 1.2\n\n\t\"größer\"\n"

func TestATagIsReadAndWrittenAsGitHasIt(t *testing.T) {
	expected := attest.Tag{
		Commit: "0123456789abcdef0123456789abcdef01234567", Name: "v1.2", Tagger: "Release team", Email: "release@example.org",
		At: opened, Zone: "+0100", Message: "Version 1.2\n\n\t\"größer\"\n",
	}
	if got, err := attest.ParseTag(tagText); err != nil || got != expected {
		t.Errorf("read %+v, %v", got, err)
	}
	if got, err := expected.Text(); err != nil || got != tagText {
		t.Errorf("wrote %q, %v", got, err)
	}
}

func TestATagThatCouldBeReadInTwoWaysIsRefused(t *testing.T) {
	const header, control, signature = "does not start with the lines", "control character", "start of a signature"
	for _, c := range []struct{ from, to, why string }{
		{"object ", "\nobject ", header},
		{"type commit", "type tag", header},
		{"tag v1.2\n", "tag v1.2\ntag v1.3\n", header},
		{"+0100\n", "+0100\ngpgsig-sha256 x\n", header},
		{"1800000000", "01800000000", header},
		{"1800000000", "4294967296", "between 1970 and 2106"},
		{"abcdef0", "ABCDEF0", "hexadecimal"},
		{"4567\n", "456\n", "hexadecimal"},
		{"tag v1.2", "tag v1..2", "tag name"},
		{"Release team", "A <a@example.org>", "angle brackets"},
		{"Release team", "Release team ", "outer spaces"},
		{"Release team", "Release\x1b[2K", control},
		{"release@example.org", "", "1 to 128 bytes"},
		{"+0100", "+0160", "time zone"},
		{"+0100", "+0100\r", "time zone"},
		{"\"\n", "\"", "line feed"},
		{"Version", "Version\r", control},
		{"Version", "Version\u202e", control},
		{"Version", "Version\xff", "UTF-8"},
		{"Version 1.2", "-----BEGIN PGP SIGNATURE-----", signature},
		{"\t", "-----BEGIN SSH SIGNATURE-----", signature},
		{"Version", strings.Repeat("x", attest.MaxTagText), "at most 16384"},
	} {
		_, err := attest.ParseTag(strings.Replace(tagText, c.from, c.to, 1))
		if !errors.Is(err, attest.ErrMalformed) || !strings.Contains(err.Error(), c.why) {
			t.Errorf("%.40q for %q: %v, expected %q", c.to, c.from, err, c.why)
		}
	}
}

func TestNoFieldOfATagCanAddALine(t *testing.T) {
	for i := range 5 {
		tag, err := attest.ParseTag(tagText)
		if err != nil {
			t.Fatal(err)
		}
		*[]*string{&tag.Commit, &tag.Name, &tag.Tagger, &tag.Email, &tag.Zone}[i] += "\n"
		if text, err := tag.Text(); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("wrote %q, %v", text, err)
		}
	}
}

func TestTagNamesAreThoseOfGitInASCII(t *testing.T) {
	for _, name := range []string{"v1.2", "1.0+dfsg-1", "debian/1%2.0", "a@b", "v1.locked"} {
		if err := attest.CheckTagName(name); err != nil {
			t.Errorf("%q: %v", name, err)
		}
	}
	for _, name := range []string{
		"", "-v1", "v1.", ".v1", "a/.b", "a//b", "/a", "a/", "a.lock", "a.lock/b", "a..b", "a@{b", "a b", "vü", strings.Repeat("v", attest.MaxText+1),
		"a~", "a^", "a:", "a?", "a*", "a[", `a\`,
	} {
		if err := attest.CheckTagName(name); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func FuzzTagParseEncodeIsIdentityOrRefused(f *testing.F) {
	f.Add(tagText)
	f.Fuzz(func(t *testing.T, text string) {
		tag, err := attest.ParseTag(text)
		if err != nil {
			return
		}
		if again, err := tag.Text(); err != nil || again != text {
			t.Errorf("%q reads back as %q, %v", text, again, err)
		}
	})
}
