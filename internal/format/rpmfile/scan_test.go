package rpmfile_test

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/rpmfile"
	"github.com/reprosign/reprosign/internal/format/rpmfile/repotest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func packHello(tags map[uint32]any) []byte {
	return rpmtest.Pack(rpmtest.Package{Name: "hello", Version: "2:1.0-3", Files: map[string]string{"/opt/hello": "Hello"}, Tags: tags})
}

func scan(file []byte) (*rpmfile.Scanned, error) {
	return rpmfile.Scan(iotest.HalfReader(bytes.NewReader(file)))
}

func TestAScanLeadsFromTheSignedFileToTheBuiltFile(t *testing.T) {
	t.Parallel()
	binary, source := rpmtest.Build(t, "hello", "1.0")
	for architecture, built := range map[string][]byte{"noarch": binary, "src": source} {
		signed := repotest.SignAsReprosign(t, built)
		s := testkit.Must(scan(signed))
		if s.Architecture != architecture {
			t.Errorf("the architecture is %q, want %q", s.Architecture, architecture)
		}
		if s.SHA256 != attest.SHA256(signed) {
			t.Errorf("%s: the scan has another digest than the file", architecture)
		}
		if s.Path.Built != attest.SHA256(built) {
			t.Errorf("%s: the path does not name the built file", architecture)
		}
		testkit.Check(t, s.VerifySignature(repotest.Certificate()))
	}
}

func TestAPackageOfAnotherSignerIsKnownAsItIs(t *testing.T) {
	t.Parallel()
	built := packHello(nil)
	signed := repotest.SignAsOther(t, built)
	s := testkit.Must(scan(signed))
	if s.Path.Built != attest.SHA256(signed) {
		t.Error("the package passes for the built file")
	}
	if s.Path.Header != attest.SHA256(signed[s.HeaderStart:s.HeaderEnd]) {
		t.Error("the path does not name the header")
	}
}

func TestRequirementsOfRPMItselfAreLeftOut(t *testing.T) {
	t.Parallel()
	const names, versions, flags, atMost, ofPostScript = 1049, 1050, 1048, 2 | 8, 1 << 10
	s := testkit.Must(scan(packHello(map[uint32]any{
		names: []string{"/bin/sh", "lib", "rpmlib(FileDigests)"}, versions: []string{"", "1:2", "4.6.0-1"}, flags: []uint32{ofPostScript, atMost, atMost},
	})))
	want := []rpmindex.Relation{{Name: "/bin/sh", IsPre: true}, {Name: "lib", Comparison: "LE", Version: "1:2"}}
	if diff := cmp.Diff(want, s.Relations[slices.Index(rpmindex.RelationKinds[:], "requires")]); diff != "" {
		t.Errorf("the requirements differ (-want +got):\n%s", diff)
	}
}

func TestADamagedPackageIsRefusedWithItsFault(t *testing.T) {
	t.Parallel()
	const baseNames, dirIndexes, provideVersions, epoch, lead = 1117, 1116, 1113, 1003, 96
	signed := repotest.SignAsReprosign(t, packHello(nil))
	hugeHeader := slices.Clone(signed)
	hugeHeader[lead+12] = 0x7f
	for want, file := range map[string][]byte{
		"not an rpm":                       []byte("<html>Not Found</html>"),
		"signature header":                 signed[:lead+20],
		"damaged or too large":             hugeHeader,
		"payload":                          signed[:len(signed)-1],
		"lists of files have different":    packHello(map[uint32]any{baseNames: []string{"a", "b"}}),
		`"hello" has no directory`:         packHello(map[uint32]any{dirIndexes: []uint32{1}}),
		"lists of provides have different": packHello(map[uint32]any{provideVersions: nil}),
		"tag 1003 is malformed":            packHello(map[uint32]any{epoch: "1"}),
		"at most 250000 allowed":           packHello(map[uint32]any{baseNames: make([]string, 250_001)}),
	} {
		if _, err := scan(file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestAFailedReadIsNotTakenForADamagedPackage(t *testing.T) {
	t.Parallel()
	file := packHello(nil)
	for _, length := range []int{0, 100, len(file) / 2, len(file) - 1} {
		_, err := rpmfile.Scan(io.MultiReader(bytes.NewReader(file[:length]), iotest.ErrReader(io.ErrClosedPipe)))
		if !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("after %d bytes: %v", length, err)
		}
	}
}

func TestAChangedFileWithAValidSignatureKeepsItsHeaderButNotItsVotes(t *testing.T) {
	t.Parallel()
	signed := repotest.SignAsReprosign(t, packHello(nil))
	original := testkit.Must(scan(signed)).Path
	signature := testkit.Must(rpmfile.Read(bytes.NewReader(signed), int64(len(signed)))).Signatures()[0]
	signatureStart := bytes.Index(signed, signature)
	for place := range signed {
		changed := slices.Clone(signed)
		changed[place] ^= 1
		s, err := scan(changed)
		if err != nil || s.VerifySignature(repotest.Certificate()) != nil {
			continue
		}
		if s.Path.Header != original.Header {
			t.Errorf("with a change in byte %d, no withdrawal finds the file", place)
		}
		// OpenPGP leaves some bytes of a signature unsigned.
		isInSignature := signatureStart <= place && place < signatureStart+len(signature)
		if !isInSignature && s.Path.Built == original.Built {
			t.Errorf("with a change in byte %d, the file passes for the built file", place)
		}
	}
}

func FuzzAScannedPackageConfirmsItsOwnEntry(f *testing.F) {
	f.Add(packHello(nil))
	f.Add(repotest.SignAsOther(f, packHello(nil)))
	f.Add(repotest.SignAsReprosign(f, packHello(nil)))
	f.Fuzz(func(t *testing.T, file []byte) {
		s, err := scan(file)
		if err != nil {
			return
		}
		if s.SHA256 != attest.SHA256(file) {
			t.Fatal("the scan has another digest than the file")
		}
		lines, err := s.LinesAs("any.rpm")
		if err != nil || !s.IsSigned {
			return
		}
		e, err := lines.Entry()
		testkit.Check(t, err)
		_, err = rpmfile.ScanListed(e, bytes.NewReader(file))
		testkit.Check(t, err)
	})
}

func TestABinaryPackageWithoutASourceRPMKeepsItsArchitecture(t *testing.T) {
	t.Parallel()
	const tagSourceRPM, tagIsSource, typeInLead = 1044, 1106, 7
	withLeadOfSource := packHello(map[uint32]any{tagSourceRPM: nil})
	withLeadOfSource[typeInLead] = 1
	for name, c := range map[string]struct {
		file []byte
		want string
	}{
		"(none)":           {packHello(map[uint32]any{tagSourceRPM: "(none)"}), "noarch"},
		"empty":            {packHello(map[uint32]any{tagSourceRPM: ""}), "noarch"},
		"missing":          {packHello(map[uint32]any{tagSourceRPM: nil}), "noarch"},
		"marked as source": {packHello(map[uint32]any{tagSourceRPM: nil, tagIsSource: []uint32{1}}), "src"},
		"lead of a source": {withLeadOfSource, "src"},
	} {
		s := testkit.Must(scan(c.file))
		if s.Architecture != c.want {
			t.Errorf("%s: the architecture is %q, want %q", name, s.Architecture, c.want)
		}
		if source, version := s.Source(); source+" "+version != "hello 1.0-3" {
			t.Errorf("%s: the source is %s %s", name, source, version)
		}
	}
}

// packLongDirectory returns a package whose files all lie in one directory below /usr, with a name of length bytes.
func packLongDirectory(files, length int) []byte {
	const tagModes, tagFlags, tagDirIndexes, tagBaseNames, tagDirNames = 1030, 1037, 1116, 1117, 1118
	return packHello(map[uint32]any{
		tagDirNames:   []string{"/usr/" + strings.Repeat("bi/", length/3)},
		tagBaseNames:  slices.Repeat([]string{"f"}, files),
		tagDirIndexes: make([]uint32, files),
		tagModes:      make([]uint16, files),
		tagFlags:      make([]uint32, files),
	})
}

// If the directory were searched once for each file, this test would not end for hours.
func TestManyFilesInOneLongDirectoryAreRefused(t *testing.T) {
	t.Parallel()
	for _, length := range []int{4 << 10, 5 << 20, 28 << 20} {
		_, err := testkit.Must(scan(packLongDirectory(250_000, length))).LinesAs("hello.rpm")
		if err == nil {
			t.Fatalf("a directory of %d bytes is accepted", length)
		}
		if !strings.Contains(err.Error(), "split the package") {
			t.Errorf("a directory of %d bytes: %v", length, err)
		}
	}
}

// BenchmarkALongDirectory grows the files and the directory together, so the throughput falls if the time
// grows faster than the header.
func BenchmarkALongDirectory(b *testing.B) {
	for _, files := range []int{31_250, 62_500, 125_000, 250_000} {
		file := packLongDirectory(files, 60*files)
		b.Run(strconv.Itoa(files), func(b *testing.B) {
			b.SetBytes(int64(len(file)))
			for b.Loop() {
				if _, err := testkit.Must(scan(file)).LinesAs("hello.rpm"); err == nil {
					b.Fatal("the package is accepted")
				}
			}
		})
	}
}
