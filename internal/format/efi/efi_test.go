package efi_test

import (
	"bytes"
	"debug/pe"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/efi"
	"github.com/reprosign/reprosign/internal/format/efi/efitest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

type image = efitest.Image

// der is a value that needs three bytes of padding.
const der = "\x04\x03abc"

func read(file []byte) (*efi.Program, error) {
	return efi.Read(bytes.NewReader(file), int64(len(file)))
}

func digestOf(file []byte) attest.Digest { return testkit.Must(testkit.Must(read(file)).Digest()) }

func signed(file []byte, signatures ...[]byte) []byte {
	return testkit.Must(io.ReadAll(testkit.Must(testkit.Must(read(file)).Signed(signatures...))))
}

func changed(change func(*image)) []byte { return efitest.Changed("", change) }

// withTable returns a program that ends with tail, and whose table begins shift bytes into that.
func withTable(tail string, shift, size int) []byte {
	return efitest.Changed(tail, func(i *image) {
		i.Optional.DataDirectory[pe.IMAGE_DIRECTORY_ENTRY_SECURITY] = pe.DataDirectory{VirtualAddress: uint32(efitest.Size + shift), Size: uint32(size)}
	})
}

func entry(length uint32, content string) string {
	return string(binary.LittleEndian.AppendUint32(nil, length)) + "\x00\x02\x02\x00" + content
}

func TestTheDigestOfAFileNeverChanges(t *testing.T) {
	t.Parallel()
	if got := digestOf(efitest.Program("hello")).String(); got != "88c9fe4cd3cc074492521ca030fa93c3205826975ba91b155f365c499b8c79ba" {
		t.Errorf("digest %s; agents of other versions would vote for another one", got)
	}
}

func TestEachBadLayoutIsRefusedWithItsCause(t *testing.T) {
	t.Parallel()
	whole, good := efitest.Program(""), entry(13, der+"\x00\x00\x00")
	early := slices.Concat(whole[:4], whole[64:])
	binary.LittleEndian.PutUint32(early[60:], 4)
	for cause, file := range map[string][]byte{
		"does not begin with MZ":           whole[1:],
		"no header of PE32":                changed(func(i *image) { i.Optional.Magic = 0x107 }),
		"subsystem is 9":                   changed(func(i *image) { i.Optional.Subsystem = 9 }),
		"subsystem is 14":                  changed(func(i *image) { i.Optional.Subsystem = 14 }),
		"Itanium":                          changed(func(i *image) { i.File.Machine = pe.IMAGE_FILE_MACHINE_IA64 }),
		"overlaps the DOS header":          early,
		"none for a certificate table":     changed(func(i *image) { i.Optional.NumberOfRvaAndSizes = 4 }),
		"17 entries, at most 16":           changed(func(i *image) { i.Optional.NumberOfRvaAndSizes = 17 }),
		"optional header has 65535 bytes":  changed(func(i *image) { i.File.SizeOfOptionalHeader = 65535 }),
		"headers are too large":            changed(func(i *image) { i.Optional.SizeOfHeaders = efi.MaxHeaders + 1 }),
		"truncated: the last header":       changed(func(i *image) { i.Optional.SizeOfHeaders = efi.MaxHeaders }),
		"has 0 sections":                   changed(func(i *image) { i.File.NumberOfSections = 0 }),
		"has 4097 sections":                changed(func(i *image) { i.File.NumberOfSections = efi.MaxSections + 1 }),
		"section table ends at":            changed(func(i *image) { i.File.NumberOfSections = 5 }),
		`".text" overlaps the headers`:     changed(func(i *image) { i.Sections[0].PointerToRawData = 0 }),
		`".data" overlaps section ".text"`: changed(func(i *image) { i.Sections[0].SizeOfRawData++ }),
		"gap of 2 bytes":                   changed(func(i *image) { i.Sections[0].SizeOfRawData -= 2 }),
		`truncated: section ".data"`:       changed(func(i *image) { i.Sections[1].SizeOfRawData = 1<<32 - 1 }),
		"table has 0 bytes":                withTable("", 0, 0),
		"table has 1048584 bytes":          withTable(good, 0, efi.MaxTable+8),
		"table overlaps":                   withTable(good, -8, 24),
		"table is not aligned":             withTable("x"+good, 1, 16),
		"not aligned to 8":                 withTable(good+"x", 0, 17),
		"2 bytes follow":                   withTable(good+"xx", 0, 16),
		"impossible length 8":              withTable(entry(8, ""), 0, 8),
		"impossible length 17":             withTable(entry(17, "12345678"), 0, 16),
		"not a PKCS #7":                    withTable(strings.Replace(good, "\x02\x02", "\x02\x01", 1), 0, 16),
		"not padded with zeros":            withTable(entry(13, der+"\x00\x00x"), 0, 16),
		"more than 16 entries":             withTable(strings.Repeat(good, 17), 0, 17*16),
	} {
		if _, err := read(file); !errors.Is(err, efi.ErrMalformed) || !strings.Contains(err.Error(), cause) {
			t.Errorf("got %v, want %q", err, cause)
		}
	}
	if _, err := efi.Read(bytes.NewReader(whole), efi.MaxSize+1); !errors.Is(err, efi.ErrMalformed) {
		t.Errorf("a program without room for a signature: %v", err)
	}
}

func TestATruncatedProgramIsRefusedAndStillKnownAsOne(t *testing.T) {
	t.Parallel()
	const afterSubsystem = 158
	file := signed(efitest.Program("tail"), []byte(der))
	for n := range len(file) {
		if _, err := read(file[:n]); err == nil || !strings.Contains(err.Error(), "truncated") {
			t.Fatalf("%d bytes: %v", n, err)
		}
		if is := efi.Is(bytes.NewReader(file), int64(n)); is != (n >= afterSubsystem) {
			t.Fatalf("%d bytes: Is returns %v", n, is)
		}
	}
}

func TestAFileThatShrinksGetsNoDigest(t *testing.T) {
	t.Parallel()
	if _, err := testkit.Must(efi.Read(bytes.NewReader(efitest.Program("")), efitest.Size+1)).Digest(); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("got %v", err)
	}
}

func TestOnlyPaddingIsRemovedFromAnEntry(t *testing.T) {
	t.Parallel()
	for after, removed := range map[string]bool{"\x00\x00\x00": true, "\x00\x00x": false, strings.Repeat("\x00", 11): false} {
		table := entry(uint32(8+len(der+after)), der+after)
		if got := testkit.Must(read(withTable(table, 0, len(table)))).Signatures()[0]; (string(got) == der) != removed {
			t.Errorf("with %q after it, the signature is %q", after, got)
		}
	}
}

func FuzzSigningKeepsTheDigestOrTheFileIsRefused(f *testing.F) {
	f.Add(efitest.Program("odd"))
	f.Add(signed(efitest.Program(""), []byte(der)))
	f.Fuzz(func(t *testing.T, file []byte) {
		if _, err := read(file); errors.Is(err, efi.ErrMalformed) {
			return
		}
		want := [][]byte{[]byte(der), []byte("\x05\x00")}
		after := signed(file, want...)
		if got := testkit.Must(read(after)).Signatures(); digestOf(after) != digestOf(file) || !slices.EqualFunc(got, want, bytes.Equal) {
			t.Errorf("digest %v became %v, with signatures %q", digestOf(file), digestOf(after), got)
		}
	})
}
