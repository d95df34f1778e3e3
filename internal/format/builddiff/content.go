package builddiff

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/rogpeppe/go-internal/diff"
)

// Limits on the content that is read from changed members, in bytes.
const (
	maxSampled = 256 << 20 // prefix of a member that is searched for tool versions
	// maxText is the size of the largest member that is compared as text.
	maxText  = 256 << 10
	maxTexts = 8 << 20 // all texts of one archive together
)

// sample holds the human-readable information that is extracted from a member's content.
type sample struct {
	// kind describes text: "text" or "Go build information". It is empty if there is no
	// text.
	kind, text string
	versions   map[string]string // keyed by tool name
}

// sampleOf extracts the tool versions from content, and its text: the build information of
// a Go program, or content itself if it is short UTF-8 text.
func sampleOf(content []byte) sample {
	s := sample{versions: toolVersions(content)}
	if info := goBuildInfo(content); info != nil {
		s.kind, s.text = "Go build information", info.String()
		s.versions[Go] = goRelease.FindString(info.GoVersion)
	} else if len(content) <= maxText && utf8.Valid(content) && bytes.IndexByte(content, 0) < 0 {
		s.kind, s.text = "text", string(content)
	}
	return s
}

// sampler collects samples of selected members while an archive is read.
type sampler struct {
	samples   map[string]sample // its initial keys select the members to sample
	textBytes int               // total size of the texts in samples
}

func (s *sampler) wants(name string) bool {
	if s == nil {
		return false
	}
	_, wanted := s.samples[name]
	return wanted
}

// read takes a sample from the start of a member, and returns the bytes that it has read.
func (s *sampler) read(name string, content io.Reader) ([]byte, error) {
	start, err := io.ReadAll(io.LimitReader(content, maxSampled))
	if err != nil {
		return nil, err
	}
	found := sampleOf(start)
	if s.textBytes+len(found.text) > maxTexts {
		found.kind, found.text = "", ""
	}
	s.textBytes += len(found.text)
	s.samples[strings.Clone(name)] = found
	return start, nil
}

// compareContents reads both archives a second time to compare the members in rewritten,
// whose content differs. The first pass keeps no content, because it does not know yet
// which members differ.
func (d *Difference) compareContents(ctx context.Context, file, reference *io.SectionReader, rewritten []pair) error {
	if len(rewritten) == 0 {
		return nil
	}
	got := &sampler{samples: map[string]sample{}}
	want := &sampler{samples: map[string]sample{}}
	for _, p := range rewritten {
		got.samples[p.name] = sample{}
		want.samples[p.referenceName] = sample{}
	}
	if _, err := readListing(ctx, file, got); err != nil {
		return err
	}
	if _, err := readListing(ctx, reference, want); err != nil {
		return err
	}
	for _, p := range rewritten {
		d.compareSamples(quote(p.name), got.samples[p.name], want.samples[p.referenceName])
	}
	// Sort short patches first. Otherwise a generated file with many changed lines would
	// push a manual change off the screen.
	slices.SortStableFunc(d.patches, func(a, b patch) int { return cmp.Compare(a.lines, b.lines) })
	return nil
}

// compareWholeFiles compares two files that are not archives, such as programs.
func compareWholeFiles(file, reference *io.SectionReader) (*Difference, error) {
	var samples []sample
	for _, f := range []*io.SectionReader{file, reference} {
		start, err := io.ReadAll(io.NewSectionReader(f, 0, maxSampled))
		if err != nil {
			return nil, err
		}
		samples = append(samples, sampleOf(start))
	}
	d := &Difference{NoArchives: true}
	d.compareSamples("the file", samples[0], samples[1])
	return d, nil
}

// patch is the difference between two texts.
type patch struct {
	title string
	hunks string // in the unified format; untrusted bytes
	lines int    // of hunks
}

// compareSamples records the tool versions that differ between got and want, and a patch if
// both have text of the same kind that differs. subject is the printable name of their
// member.
func (d *Difference) compareSamples(subject string, got, want sample) {
	d.addTools(subject, got.versions, want.versions)
	if got.kind != want.kind || got.text == want.text {
		return
	}
	unified := string(diff.Diff("", []byte(want.text), "", []byte(got.text)))
	// Drop the diff's header, whose last line names the new file, here "".
	_, hunks, _ := strings.Cut(unified, "\n+++ \n")
	d.patches = append(d.patches, patch{got.kind + " of " + subject + ":", shortenContext(hunks), strings.Count(hunks, "\n")})
}

// shortenContext cuts off long lines that have not changed.
func shortenContext(hunks string) string {
	const width = 120
	var out strings.Builder
	for line := range strings.Lines(hunks) {
		if line[0] == ' ' && len(line) > width {
			line = line[:width] + "...\n"
		}
		out.WriteString(line)
	}
	return out.String()
}
