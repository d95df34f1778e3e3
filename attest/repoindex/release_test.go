package repoindex_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest/repoindex"
)

func TestReleaseSaysWhatTheRepositoryIs(t *testing.T) {
	text := "Origin: Debian\nLabel: Debian-Security\nSuite: oldstable-security\nCodename: bookworm\nDate: Sat, 09 May 2026 10:54:28 +0000\n" +
		"Valid-Until: Sat, 16 May 2026 10:54:28 UTC\nArchitectures: all amd64\nComponents: main updates/contrib\nDescription: x\nMD5Sum:\n 00 7 main/i18n/Translation-de.xz\n" +
		"SHA256:\n " + strings.Repeat("0", 63) + "1       7 main/i18n/Translation-de.xz\n"
	got, err := repoindex.ParseRelease([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	want := &repoindex.Release{
		Origin: "Debian", Label: "Debian-Security", Suite: "oldstable-security", Codename: "bookworm",
		Date:          time.Date(2026, 5, 9, 10, 54, 28, 0, time.UTC),
		ValidUntil:    time.Date(2026, 5, 16, 10, 54, 28, 0, time.UTC),
		Architectures: []string{"all", "amd64"}, Components: []string{"main", "updates/contrib"},
		Files: []repoindex.File{{Name: "main/i18n/Translation-de.xz", Size: 7, SHA256: [32]byte{31: 1}}},
	}
	if diff := cmp.Diff(got, want); diff != "" {
		t.Errorf("got - want +:\n%s", diff)
	}
}

// Most of these are read by apt, or by others, and in more than one way.
func TestReleasesThatClientsReadDifferentlyAreRefused(t *testing.T) {
	files := repository{main: []byte(entry("foo", 1)), "x": []byte("x")}
	good := files.release()
	evil := repository{main: []byte(entry("evil", 1))}
	line := func(r repository, name string) string {
		for line := range strings.Lines(r.release()) {
			if strings.HasSuffix(line, " "+name+"\n") {
				return line
			}
		}
		return ""
	}
	edit := func(old, by string) string {
		if !strings.Contains(good, old) {
			t.Fatalf("no %q to change", old)
		}
		return strings.Replace(good, old, by, 1)
	}
	for name, test := range map[string]struct{ text, want string }{
		"empty":                       {"", "field Date"},
		"too large":                   {good + "X: " + strings.Repeat("x", repoindex.MaxRelease) + "\n", "at most"},
		"field twice":                 {edit("Suite: stable", "Suite: stable\nSuite: evil"), "Suite given twice"},
		"field twice in other case":   {edit("Suite: stable", "Suite: stable\nsuite: evil"), "suite given twice"},
		"unknown field twice":         {edit("Suite: stable", "Suite: stable\nX: 1\nx: 2"), "x given twice"},
		"section twice":               {good + "SHA256:\n" + line(evil, main), "SHA256 given twice"},
		"section twice in other case": {good + "sha256:\n" + line(evil, main), "sha256 given twice"},
		"field in other case":         {edit("Suite", "SUITE"), "written SUITE, which only some clients read as Suite"},
		"section in other case":       {edit("SHA256", "Sha256"), "it must be named SHA256 and list digests"},
		"comment":                     {edit("Suite", "#Suite"), "not a field"},
		"line without colon":          {edit("Suite", "Junk\nSuite"), "not a field"},
		"blank before the colon":      {edit("Suite:", "Suite :"), "not a field"},
		"blank at a line end":         {edit("stable", "stable "), "ends in a blank"},
		"tab at a line end":           {edit("stable", "stable\t"), "ends in a blank"},
		"line of a blank":             {edit("Suite", " \nSuite"), "ends in a blank"},
		"carriage return":             {edit("stable", "stable\r"), "carriage return"},
		"NUL":                         {edit("stable", "stable\x00"), "NUL"},
		"two paragraphs":              {good + "\nSHA512:\n", "not a field"},
		"signed":                      {"-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA512\n\n" + good, "not a field"},
		"begins with a blank":         {" " + good, "without a field before it"},
		"no line feed at the end":     {strings.TrimSuffix(good, "\n"), "without line feed"},
		"value on the next line":      {edit("Suite: ", "Suite:\n "), "Suite"},
		"no date":                     {edit("Date", "X"), "Date"},
		"dash before a field":         {edit("Suite", "-Suite"), "not a field"},
		"directory":                   {edit(" x\n", " x/\n"), "plain path"},
		"other zone":                  {edit("UTC", "+0100"), "Date"},
		"bad expiry":                  {edit("Date", "Valid-Until: never\nDate"), "Valid-Until"},
		"file twice":                  {good + line(evil, main), "listed twice"},
		"file twice, equal":           {good + line(files, main), "listed twice"},
		"files on one line":           {strings.TrimSuffix(good, "\n") + line(evil, main), "not digest, size and name"},
		"file beside the section":     {edit("SHA256:\n", "SHA256:"), "it must be named SHA256 and list digests"},
		"tab between words":           {edit(" x\n", "\tx\n"), "not digest, size and name"},
		"form feed between words":     {edit(" x\n", "\fx\n"), "not digest, size and name"},
		"upper-case digest":           {good + " " + strings.Repeat("A", 64) + " 1 y\n", "hexadecimal"},
		"short digest":                {good + " 00 1 y\n", "hexadecimal"},
		"signed size":                 {edit(" 1 x", "+1 x"), "not a size"},
		"long size":                   {edit(" 1 x", "9999999999999999 x"), "not a size"},
		"parent directory":            {edit(" x\n", " a/../x\n"), "plain path"},
		"this directory":              {edit(" x\n", " ./x\n"), "not allowed there"},
		"from the root":               {edit(" x\n", " /x\n"), "not allowed there"},
		"escape":                      {edit(" x\n", " a%2fx\n"), "not allowed there"},
		"only under SHA512":           {good + "SHA512:\n " + strings.Repeat("1", 128) + " 1 y\n", "not in SHA256"},
		"only under MD5Sum":           {good + "MD5Sum:\n " + strings.Repeat("1", 32) + " 1 y\n", "not in SHA256"},
		"other size under MD5Sum":     {good + "MD5Sum:\n " + strings.Repeat("1", 32) + " 2 x\n", "not in SHA256"},
		"twice under MD5Sum":          {good + "MD5Sum:\n" + strings.Repeat(" 11 1 x\n", 2), "listed twice"},
		"packed list without plain":   {edit(main, main+".gz"), "without the uncompressed one"},
		"lz4":                         {good + strings.Replace(line(evil, main), main, main+".lz4", 1), "an unknown method"},
		"huge list":                   {head + "SHA256:\n " + strings.Repeat("1", 64) + " 1000000000 " + main + "\n", "more than"},
		"huge lists":                  {head + "SHA256:\n" + hugeLists(), "in all lists"},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := repoindex.ParseRelease([]byte(test.text)); !errors.Is(err, repoindex.ErrMalformed) || !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %v, want ErrMalformed with %q", err, test.want)
			}
		})
	}
	if _, err := repoindex.ParseRelease([]byte(good)); err != nil {
		t.Errorf("unchanged: %v", err)
	}
}

// hugeLists are lists that are each within their limit.
func hugeLists() string {
	var lines strings.Builder
	for i := range repoindex.MaxLists/repoindex.MaxList + 1 {
		lines.WriteString(" " + strings.Repeat("1", 64) + " 268435456 " + strings.Repeat("x", i+1) + "/Packages\n")
	}
	return lines.String()
}
