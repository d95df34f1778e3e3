package lookalike_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

const desc = "%FILENAME%\nevil.pkg.tar.zst\n\n"

// pacmanFetches reports why pacman would fetch no package from a signed file that is served as a database.
func pacmanFetches(t *testing.T, file string) error {
	t.Helper()
	dir := treeWithKeyring(t, map[string]string{
		"db/sync/core.db": file, "db/sync/core.db.sig": string(sign(t, file)),
		"pacman.conf": "[options]\nSigLevel = Required TrustAll\n[core]\nServer = file:///nowhere\n",
	})
	out, err := run(t, dir, "", "pacman", "--config", "pacman.conf", "--dbpath", "db", "--gpgdir", "gpg", "--logfile", "log", "-Sddp", "evil")
	if err == nil && out != "file:///nowhere/evil.pkg.tar.zst\n" {
		return errors.New(out)
	}
	return err
}

// pack returns an archive that libarchive wrote. Members are pairs of name and content.
func pack(t *testing.T, options string, members ...string) string {
	t.Helper()
	files, command := map[string]string{}, append([]string{"bsdtar", "-cf", "archive", "-C", "in"}, strings.Fields(options)...)
	for pair := range slices.Chunk(members, 2) {
		files["in/"+pair[0]], command = pair[1], append(command, pair[0])
	}
	dir := tree(t, files)
	must(t, dir, "", command...)
	return must(t, dir, "", "cat", "archive")
}

// tarMember returns a header and its content, which no program would write.
func tarMember(name string, kind byte, size int, content string) string {
	h := make([]byte, 512)
	copy(h, name)
	copy(h[100:], fmt.Sprintf("0000644\x000000000\x000000000\x00%011o\x00%011o\x00        %c", size, 0, kind))
	copy(h[257:], "ustar\x0000")
	sum := 0
	for _, c := range h {
		sum += int(c)
	}
	copy(h[148:], fmt.Sprintf("%06o\x00", sum))
	return string(h) + content + strings.Repeat("\x00", -len(content)&511)
}

func tarFile(name, content string) string { return tarMember(name, '0', len(content), content) }

func pax(key, value string) string {
	record := fmt.Sprintf("%d %s=%s\n", len(key)+len(value)+5, key, value)
	return tarMember("pax", 'x', len(record), record)
}

// cpioMember returns a member in the format newc.
func cpioMember(name string, mode int, content string) string {
	pad := func(s string) string { return s + strings.Repeat("\x00", -len(s)&3) }
	return pad(fmt.Sprintf("070701%016x%024x%016x%040x%08x%s\x00", mode, 1, len(content), len(name)+1, 0, name)) + pad(content)
}

func cpioFile(name, content string) string { return cpioMember(name, 0o100644, content) }

var cpioEnd = cpioMember("TRAILER!!!", 0, "")

// rpm returns the beginning of an rpm package, before its payload.
func rpm() string {
	return "\xed\xab\xee\xdb\x03" + strings.Repeat("\x00", 91) + "\x8e\xad\xe8\x01" + strings.Repeat("\x00", 11) + "\x03abc\x00\x00\x00\x00\x00"
}

func TestWhatPacmanTakesForADatabaseIsRefused(t *testing.T) {
	t.Parallel()
	const read, unread = "pacman would read it as a database", "cannot be checked"
	const entry = "evil-1-1/desc"
	end, program := strings.Repeat("\x00", 1024), "\x7fELF"+strings.Repeat("\x00", 0x28000)
	gzip := func(data string) string { return must(t, t.TempDir(), data, "gzip") }
	database := tarFile(entry, desc) + end
	lzip := func(data string) string { return pack(t, "--format raw --lzip", "data", data) }
	lzma := pack(t, "--format raw --lzma", "data", database+strings.Repeat("\x00", 1<<20))
	type test struct{ file, want string }
	tests := map[string]test{
		"a source with an entry deep in it": {pack(t, "-z", "evil-1-1/README", "text", "evil-1-1/test/data/files", desc), `"evil-1-1/test/data/files"`},
		"a long name of GNU tar":            {pack(t, "--format gnutar", "evil-1-1/"+strings.Repeat("d", 120)+"/depends", desc), read},
		"a long name of ustar":              {pack(t, "--format ustar", "evil-1-1/"+strings.Repeat("d", 120)+"/desc", desc), read},
		"a name of pax":                     {pax("path", entry) + tarFile("README", desc) + end, read},
		"a size of pax":                     {pax("size", "0") + tarMember("a-1-1/a", '0', 1024, "") + database, unread},
		"a file that is a directory":        {tarFile("README/", "") + database, read},
		"a field after much text":           {gzip(tarFile(entry, strings.Repeat("\n", 2<<20-5)+desc) + end), read},
		"gzip twice":                        {gzip(gzip(database)), read},
		"gzip four times":                   {gzip(gzip(gzip(gzip(database)))), "more than 3 times"},
		"gzip in two parts":                 {gzip(database[:1]) + gzip(database[1:]) + "junk", read},
		"gzip with a wrong checksum":        {gzip(database)[:len(gzip(database))-8] + "12345678", unread},
		"zstd after a skippable frame":      {"\x50\x2a\x4d\x18\x00\x00\x00\x00" + pack(t, "--zstd", entry, desc), read},
		"lzma with a false size":            {lzma[:5] + "\x00\x00\x00\x00\x00\x00\x00\x40" + lzma[13:], unread},
		"lzip in two parts":                 {lzip(database[:7]) + lzip(database[7:]), read},
		"zip behind a program":              {program + pack(t, "--format zip", entry, desc), read},
		"zip in gzip":                       {gzip(pack(t, "--format zip", entry, desc)), read},
		"7z behind a program":               {program + pack(t, "--format 7zip", entry, desc) + program, "format 7z"},
		"the payload of an rpm package":     {rpm() + gzip(pack(t, "--format newc", entry, desc)), read},
		"cpio with an entry after a link":   {cpioMember("a-1-1/link", 0o120777, "odd") + cpioFile(entry, desc) + cpioEnd, read},
		"ar":                                {fmt.Sprintf("!<arch>\n%-16s%-12d%-6d%-6d%-8d%-10d`\n%s\n", entry, 0, 0, 0, 644, len(desc), desc), unread},

		"a source":                     {pack(t, "-J", "evil-1-1/README", desc, "evil-1-1/debian/files", "text", "evil-1-1/desc/a", desc), ""},
		"a source as zip":              {pack(t, "--format zip", "evil-1-1/README", desc, "evil-1-1/debian/files", "text"), ""},
		"a source with one hyphen":     {pack(t, "-z", "evil-1/test/evil-1-1/desc", desc), ""},
		"an entry after another file":  {pack(t, "--zstd", ".PKGINFO", "text", entry, desc), ""},
		"an entry after the end":       {tarFile("a-1-1/a", "") + end + database, ""},
		"an ordinary rpm package":      {rpm() + gzip(pack(t, "--format newc", "./usr/bin/pacman", desc)), ""},
		"an rpm package of nfpm":       {rpm() + gzip(cpioFile("/usr/bin/pacman", desc)+cpioEnd), ""},
		"an ordinary image":            {pack(t, "--format iso9660", "README", "text"), ""},
		"a program with magic numbers": {program + desc + "7z\xbc\xaf\x27\x1c Rar!\x1a\x07\x00 Rar!\x1a\x07\x01\x00 PK\x03\x04 PK\x05\x06" + program[:99], ""},
		"data that begins like lzma":   {"\x00\x00\x00\x01\x00abcdefgh\x00" + desc, ""},
		"text with data after gzip":    {gzip(desc) + "junk", ""},
	}
	for want, all := range map[string][]string{
		read: {
			"--format ustar", "--format pax", "--format v7", "--format newc", "--format zip", "--format zip --options zip:compression=store",
			"--gzip", "--bzip2", "--xz", "--zstd", "--lzma", "--lzip",
		},
		unread: {
			"--format odc", "--format bin", "--format iso9660", "--format iso9660 --options zisofs", "--format warc",
			"--format 7zip", "--format xar", "--compress", "--lz4", "--uuencode", "--b64encode",
		},
	} {
		for _, options := range all {
			tests[options] = test{pack(t, options, entry, desc+strings.Repeat("\n", 5000)), want}
		}
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantAgreement(t, test.file, test.want, pacmanFetches)
		})
	}
}

func TestFormatsThatCannotBeReadAreRefused(t *testing.T) {
	t.Parallel()
	padding := strings.Repeat("\x00", 64)
	for format, file := range map[string]string{
		"rar":  "MZ" + padding + "Rar!\x1a\x07\x00\xcf\x90\x73\x00\x00\x0d\x00",
		"cab":  "MZ" + padding + "MSCF" + padding[:20] + "\x03\x01",
		"lha":  "\x20\x00-lh5-",
		"lzop": "\x89LZO\x00\r\n\x1a\n",
	} {
		if err := check(t, file+padding); err == nil || !strings.Contains(err.Error(), "format "+format) {
			t.Errorf("%s: %v", format, err)
		}
	}
}

func TestNoMemberOfACpioArchiveHidesAnEntry(t *testing.T) {
	t.Parallel()
	entry := cpioFile("evil-1-1/desc", desc)
	for name, members := range map[string]string{
		"a header that libarchive skips": strings.Replace(cpioFile("a-1-1/b", entry), "0707010", "070701x", 1),
		"a directory with a size":        cpioMember("a-1-1/b", 0o040755, entry),
		"an absolute path":               cpioFile("/usr/bin/a", "text") + entry,
	} {
		if check(t, cpioFile("a-1-1/a", "")+members+cpioEnd) == nil {
			t.Errorf("%s: the archive passes", name)
		}
	}
}
