package remote

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest"
)

// A record is what a [Copy] knows about the host that it uploads to. It maps the name of
// each file on the host to the digests that its content may have. A file has several
// digests while it is being replaced.
//
// On the disk, a record has sorted lines in the format of sha256sum.
type record map[string][]attest.Digest

// unknownDigest is the zero digest, which matches no content. The record never confirms a
// file that has it, so the file counts as changed.
var unknownDigest attest.Digest

// add records that the file name may have the content with this digest.
func (r record) add(name string, digest attest.Digest) {
	if !r.allows(name, digest) {
		r[name] = append(r[name], digest)
	}
}

// set records that the file name certainly has the content with this digest.
func (r record) set(name string, digest attest.Digest) { r[name] = []attest.Digest{digest} }

// has reports whether the host may have a file with this name.
func (r record) has(name string) bool { return len(r[name]) > 0 }

// allows reports whether the file name may have the content with this digest.
func (r record) allows(name string, digest attest.Digest) bool {
	return slices.Contains(r[name], digest)
}

// confirms reports whether the file name certainly has the content with this digest.
func (r record) confirms(name string, digest attest.Digest) bool {
	return len(r[name]) == 1 && r[name][0] == digest
}

func (r record) marshal() []byte {
	var lines []string
	for name, digests := range r {
		for _, digest := range digests {
			lines = append(lines, digest.String()+"  "+name+"\n")
		}
	}
	slices.Sort(lines)
	return []byte(strings.Join(lines, ""))
}

// parseRecord parses a record of at most maxListing bytes. It checks each name with checkName.
func parseRecord(data []byte) (record, error) {
	if len(data) > maxListing {
		return nil, fmt.Errorf("it has more than %d bytes", maxListing)
	}
	r := record{}
	number := 0
	for line := range strings.Lines(string(data)) {
		number++
		sum, name, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "  ")
		digest, err := attest.ParseDigest(sum)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
		if err := checkName(name); err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
		r.add(name, digest)
	}
	return r, nil
}

func readRecord(path string) (record, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, maxListing+1))
	if err != nil {
		return nil, err
	}
	r, err := parseRecord(data)
	if err != nil {
		return nil, fmt.Errorf("%s is damaged: %w", path, err)
	}
	return r, nil
}
