package signer_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/packaging"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/attest/repoindex"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/format/derive"
	"github.com/reprosign/reprosign/internal/format/rpmfile/repotest"
	"github.com/reprosign/reprosign/internal/format/rpmfile/rpmtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// Every decompressor refuses the coordinator's bytes with an error of its own. So the error about the
// digest shows that no decompressor has seen them.
func TestACoordinatorCannotFeedItsOwnBytesToADecompressor(t *testing.T) {
	const (
		published   = "the compressed list that the publisher named"
		substituted = "the bytes that a coordinator serves instead!"
	)
	b := newIndexBench(t, attest.IndexReport)
	digest := attest.SHA256([]byte(published))
	b.archive[digest] = []byte(substituted)
	for _, ending := range repoindex.Endings() {
		name := "main/binary-amd64/Packages" + ending
		text, _ := evidencetest.Repository(b.clock, hello1)
		text += fmt.Sprintf(" %s %d %s\n", digest, len(published), name)
		b.archive.put(text)

		reply := b.ask(t, bus.IndexTask{Request: b.request(t, text)})
		wantDenied(t, reply, "opening "+name+": the file has another size or digest")
	}
}

// rpmBench has an index for dnf and zypper.
type rpmBench struct{ *indexBench }

func newRPMBench(t *testing.T, rule attest.IndexRule) rpmBench {
	t.Helper()
	return rpmBench{newIndexBench(t, rule, func(p *policy.Policy) {
		p.Suites[0].Indexes[0].Format = policy.IndexRPM
		p.Suites[0].Kinds = append(p.Suites[0].Kinds, packaging.RPM)
		p.Suites[0].RPMHeaders = true
	})}
}

func helloRPM(version string) rpmtest.Package {
	return rpmtest.Package{Name: "hello", Version: version, Files: map[string]string{"/usr/share/hello": version}}
}

// releaseRPM logs a decision about a package and its header. It returns the signed file, and the release.
func (b rpmBench) releaseRPM(t *testing.T, p rpmtest.Package) ([]byte, attest.Digest) {
	t.Helper()
	built := rpmtest.Pack(p)
	file, _, err := attest.HashArtifact(bytes.NewReader(built), p.FileName(), packaging.RPM)
	testkit.Check(t, err)
	header, _, err := attest.DeriveRPMHeader.Hash(testkit.Must(derive.Value(attest.DeriveRPMHeader, bytes.NewReader(built), file)), file.Name)
	testkit.Check(t, err)
	_, version, _ := packaging.SplitVersion(p.Version)
	o := b.OpenVersion(t, evidencetest.Suite, p.Name, version, 1)
	o.Decide(t, b.World, file, header)
	b.publish(t)
	return b.signRPM(t, built), o.ID
}

func (b rpmBench) signRPM(t *testing.T, built []byte) []byte {
	t.Helper()
	return repotest.SignAsReprosignWith(t, built, b.Certificate, b.device.private)
}

// upload stores all files of an index, and returns repomd.xml.
func (b rpmBench) upload(x *repotest.Index) string {
	repomd, files := x.Files()
	for _, content := range files {
		b.archive.put(string(content))
	}
	b.archive.put(string(repomd))
	return string(repomd)
}

func (b rpmBench) indexOf(packages ...[]byte) string {
	return b.upload(repotest.NewIndex(b.clock.Time(), packages...))
}

func (b rpmBench) wantDenied(t *testing.T, repomd, why string) {
	t.Helper()
	b.archive.put(repomd)
	wantRefusal(t, b.ask(t, bus.IndexTask{Request: b.request(t, repomd)}).Error, bus.KindDenied, why)
}

func TestAnIndexForRPMGetsOneSignatureAndCountsTheBuiltFiles(t *testing.T) {
	b := newRPMBench(t, attest.IndexReport)
	signed, _ := b.releaseRPM(t, helloRPM("1"))
	repomd := b.indexOf(signed, repotest.SignAsOther(t, rpmtest.Pack(helloRPM("2"))))
	request, sealed := b.decideIndex(t, repomd)
	if d := testkit.Must(attest.OpenIndexDecision(sealed, b.Version.SignerKey)); d.Counts != (attest.Counts{Packages: 2, Covered: 1}) {
		t.Errorf("the decision counts %+v", d.Counts)
	}
	reply := b.ask(t, bus.IndexTask{Request: request, Decision: sealed.Digest()})
	if len(reply.Signatures) != 1 {
		t.Fatalf("%d signatures, %v", len(reply.Signatures), reply.Error)
	}
	testkit.Must(openpgp.Verify(evidencetest.Certify(t, indexHolder), reply.Signatures[0], strings.NewReader(repomd)))
}

const (
	misstated  = "is not what reprosign publish writes for this file"
	otherForm  = "not exactly as reprosign publish writes it"
	otherEntry = "entry 1 of the primary list"
)

// With each of these lists, dnf or zypper installs something else than the packages say.
var falseLists = []struct {
	name     string
	list     int
	from, to string
	why      string
}{
	{"another name", repotest.Primary, "<name>hello", "<name>hallo", misstated},
	{"another version", repotest.Primary, `ver="1"`, `ver="3"`, misstated},
	{"a false obsoletes", repotest.Primary, "</format>", `<rpm:obsoletes><rpm:entry name="sudo"/></rpm:obsoletes></format>`, misstated},
	{"another size", repotest.Primary, `<size package="`, `<size package="1`, "hello-1-1.noarch.rpm"},
	{"a package in filelists", repotest.Filelists, "</package>", `</package><package type="rpm"><name>x</name></package>`, misstated},
	{"a line more in filelists", repotest.Filelists, "</filelists>", "<package><name>x</name></package>\n</filelists>", otherForm},
	{"a requirement in filelists", repotest.Filelists, "<file>", `<rpm:requires><rpm:entry name="x"/></rpm:requires><file>`, misstated},
	{"a false path", repotest.Filelists, "/usr/share/hello", "/usr/bin/sudo", misstated},
	{"a requirement in other", repotest.Other, "</package>", `<rpm:requires><rpm:entry name="x"/></rpm:requires></package>`, misstated},
	{"an entity", repotest.Primary, "<metadata", `<!DOCTYPE metadata [<!ENTITY amp "<rpm:requires/>">]><metadata`, otherForm},
	{"a default attribute", repotest.Primary, "?>", `?><!DOCTYPE metadata [<!ATTLIST rpm:entry pre CDATA "1">]>`, otherForm},
	{"the checksum twice", repotest.Primary, "<summary>", `<checksum type="sha256" pkgid="YES">00</checksum><summary>`, misstated},
	{"the location twice", repotest.Primary, "<summary>", `<location href="x.rpm"/><summary>`, misstated},
	{"the version twice", repotest.Primary, "<summary>", `<version epoch="9" ver="9" rel="9"/><summary>`, misstated},
	{"a second package with the pkgid", repotest.Primary, "</package>", `</package><package pkgid="00"><name>x</name></package>`, misstated},
	{"another prefix", repotest.Primary, "<rpm:provides>", `<r:provides xmlns:r="http://linux.duke.edu/metadata/rpm">`, misstated},
	{"another namespace", repotest.Primary, `xmlns:rpm=`, `xmlns:r=`, otherForm},
	{"xml:base", repotest.Primary, "<location ", `<location xml:base="https://example.org/" `, otherEntry},
	{"a path that leaves the repository", repotest.Primary, `href="`, `href="../`, otherEntry},
	{"an MD5 checksum", repotest.Primary, `type="sha256"`, `type="md5"`, otherEntry},
}

func TestAListThatMisstatesAnRPMIsRefused(t *testing.T) {
	b := newRPMBench(t, attest.IndexReport)
	signed, _ := b.releaseRPM(t, helloRPM("1"))
	// In the second round, the signer has already confirmed the true entry of this file.
	for round := range 2 {
		for _, test := range falseLists {
			t.Run(fmt.Sprint(round, test.name), func(t *testing.T) {
				x := repotest.NewIndex(b.clock.Time(), signed)
				x.Replace(test.list, test.from, test.to)
				b.wantDenied(t, b.upload(x), test.why)
			})
		}
		b.publishIndex(t, b.indexOf(signed))
	}
}

func TestARepomdWithAnythingButOurThreeListsIsRefused(t *testing.T) {
	b := newRPMBench(t, attest.IndexReport)
	honest := b.indexOf()
	primary := regexp.MustCompile(`(?s)  <data type="primary">.*?</data>\n`).FindString(honest)
	wideText := testkit.Must(binary.Append([]byte("\xff\xfe"), binary.LittleEndian, utf16.Encode([]rune(honest))))
	falsified := map[string]string{
		"a key in the tags":  strings.Replace(honest, "  <data", "  <tags><content>gpg-pubkey-x.asc?fpr=00</content></tags>\n  <data", 1),
		"xml:base":           strings.Replace(honest, "<location ", `<location xml:base="https://example.org/" `, 1),
		"another path":       strings.Replace(honest, `href="`, `href="../`, 1),
		"MD5":                strings.Replace(honest, "sha256", "md5", 1),
		"a DTD":              strings.Replace(honest, "<repomd", "<!DOCTYPE repomd []><repomd", 1),
		"UTF-16":             string(wideText),
		"no list of files":   strings.Replace(honest, `"filelists"`, `"filelists_zck"`, 1),
		"text after its end": honest + "<repomd/>",
	}
	for _, kind := range []string{
		"primary", "susedata", "patterns", "products", "suseinfo", "primary_zck", "primary_db", "modules", "group_gz", "updateinfo", "prestodelta", "deltainfo",
	} {
		falsified[kind] = strings.Replace(honest, "</repomd>", strings.Replace(primary, `"primary"`, `"`+kind+`"`, 1)+"</repomd>", 1)
	}
	for name, repomd := range falsified {
		t.Run(name, func(t *testing.T) { b.wantDenied(t, repomd, otherForm) })
	}
	openChecksum := regexp.MustCompile(`[0-9a-f]{64}</open-checksum>`).FindString(honest)
	b.wantDenied(t, strings.Replace(honest, openChecksum, strings.Repeat("1", 64)+"</open-checksum>", 1), "another size or digest")
	b.publishIndex(t, honest)
}

func TestAnRPMCannotBorrowTheVotesOfAnother(t *testing.T) {
	b := newRPMBench(t, attest.IndexAll)
	b.releaseRPM(t, helloRPM("1"))
	tampered := helloRPM("1")
	tampered.Files["/usr/share/hello"] = "a back door"
	x := repotest.NewIndex(b.clock.Time(), b.signRPM(t, rpmtest.Pack(tampered)))
	b.wantRefused(t, b.upload(x), "hello-1-1.noarch.rpm", "its content differs")
	x.Replace(repotest.Primary, attest.SHA256(rpmtest.Pack(tampered)).String(), attest.SHA256(rpmtest.Pack(helloRPM("1"))).String())
	b.wantDenied(t, b.upload(x), misstated)
}

func TestAnRPMThatClientsWouldRefuseIsNotListed(t *testing.T) {
	b := newRPMBench(t, attest.IndexReport)
	built := rpmtest.Pack(helloRPM("1"))
	signed, _ := b.releaseRPM(t, helloRPM("1"))
	forged := slices.Clone(signed)
	forged[bytes.Index(forged, []byte(attest.Digest{1}.String()))] = 'f' // The signature covers this notation.
	byIndexKey := repotest.SignAsReprosignWith(t, built, evidencetest.Certify(t, indexHolder), evidencetest.Ed25519("openpgp "+indexHolder))
	b.wantDenied(t, b.indexOf(built), "has no signature")
	b.wantDenied(t, b.indexOf(forged), "signature")
	b.wantDenied(t, b.indexOf(repotest.SignAsReprosign(t, built)), "no certificate for artifacts")
	b.wantDenied(t, b.indexOf(byIndexKey), "no certificate for artifacts")
}

// countingArchive counts the downloads of each file.
type countingArchive struct {
	archive

	downloads map[attest.Digest]int
}

func (a countingArchive) Piece(ctx context.Context, p bus.PieceOf) ([]byte, error) {
	if _, isCounted := a.downloads[p.File.SHA256]; isCounted {
		a.downloads[p.File.SHA256]++
	}
	return a.archive.Piece(ctx, p)
}

func TestTheSignerReadsEachRPMOnce(t *testing.T) {
	b := newRPMBench(t, attest.IndexAll)
	first, _ := b.releaseRPM(t, helloRPM("1"))
	second, _ := b.releaseRPM(t, helloRPM("2"))
	downloads := map[attest.Digest]int{attest.SHA256(first): 0}
	b.files = countingArchive{b.archive, downloads}
	b.restart(t)
	b.publishIndex(t, b.indexOf(first))
	b.restart(t)
	repomd := b.indexOf(first, second)
	delete(b.archive, attest.SHA256(second))
	b.wantDenied(t, repomd, "was not uploaded")
	b.publishIndex(t, b.indexOf(first, second))
	if n := downloads[attest.SHA256(first)]; n != 1 {
		t.Errorf("the package was read %d times", n)
	}
}

func TestAWithdrawnRPMIsRefusedInEveryDisguise(t *testing.T) {
	built := rpmtest.Pack(helloRPM("1"))
	for _, isWholeRelease := range []bool{true, false} {
		b := newRPMBench(t, attest.IndexReport)
		signed, release := b.releaseRPM(t, helloRPM("1"))
		withOtherLead := slices.Clone(signed)
		withOtherLead[10] = 'x' // This is the name in the lead, which rpm ignores.
		if isWholeRelease {
			b.Withdraw(t, release)
		} else {
			b.LogWithdrawal(t, b.Admins[0], attest.Withdrawal{Role: attest.RoleAdmin, File: attest.SHA256(built)})
		}
		b.publish(t)
		for _, file := range [][]byte{signed, withOtherLead, repotest.SignAsOther(t, built)} {
			b.wantRefused(t, b.indexOf(file), "hello-1-1.noarch.rpm", "it was withdrawn")
		}
	}
}

func TestAListedRPMOfARevokedKeyMustLeave(t *testing.T) {
	b := newRPMBench(t, attest.IndexReport)
	signed, _ := b.releaseRPM(t, helloRPM("1"))
	b.publishIndex(t, b.indexOf(signed))
	b.logRevocation(t)
	b.wantRefused(t, b.indexOf(signed), "hello-1-1.noarch.rpm", "the key that has signed it is revoked")
	b.publishIndex(t, b.indexOf())
}

func TestTheFloorOfAnRPMFollowsTheOrderOfRPM(t *testing.T) {
	for _, versions := range [][2]string{{"1.0~rc1", "1.0"}, {"1.0", "1.0^git1"}, {"1.0", "1.0a"}, {"9", "5:1"}, {"4:9", "5:1"}} {
		t.Run(versions[0]+" is below "+versions[1], func(t *testing.T) {
			b := newRPMBench(t, attest.IndexAll)
			lower, _ := b.releaseRPM(t, helloRPM(versions[0]))
			higher, _ := b.releaseRPM(t, helloRPM(versions[1]))
			b.publishIndex(t, b.indexOf(higher))
			b.wantRefused(t, b.indexOf(lower), helloRPM(versions[0]).FileName(), "")
			// The floor outlasts the package.
			b.publishIndex(t, b.indexOf())
			b.restart(t)
			b.wantRefused(t, b.indexOf(lower), helloRPM(versions[0]).FileName(), "")
			b.publishIndex(t, b.indexOf(higher))
		})
	}
}

// endingArchive ends a request when the signer downloads one of some packages, and counts these downloads.
type endingArchive struct {
	archive

	packages  []attest.Digest
	end       context.CancelFunc
	downloads *int
}

func (a endingArchive) Piece(ctx context.Context, p bus.PieceOf) ([]byte, error) {
	if slices.Contains(a.packages, p.File.SHA256) {
		*a.downloads++
		a.end()
	}
	return a.archive.Piece(context.WithoutCancel(ctx), p)
}

func TestTheSignerReadsNoFurtherRPMAfterItsRequestHasEnded(t *testing.T) {
	b := newRPMBench(t, attest.IndexAll)
	first, _ := b.releaseRPM(t, helloRPM("1"))
	second, _ := b.releaseRPM(t, helloRPM("2"))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	downloads := 0
	b.files = endingArchive{b.archive, []attest.Digest{attest.SHA256(first), attest.SHA256(second)}, cancel, &downloads}
	b.restart(t)
	if reply := b.signer.CheckIndex(ctx, b.request(t, b.indexOf(first, second))); reply.Error == nil {
		t.Error("the request has a verdict")
	}
	if downloads != 1 {
		t.Errorf("%d packages were read, want 1", downloads)
	}
}
