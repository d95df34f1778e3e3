package evidencetest

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
)

// Package is a Debian package as the index of a test [Repository] lists it.
type Package struct {
	Name, Version, Content string
	File                   string // path below pool/; defaults to Debian's file name
	Architecture           string // by default amd64
	SHA512                 string // in hexadecimal digits; by default the index names none
	Source                 string // the Source field; omitted by default
	Fields                 string // additional lines of the entry, each with its line feed
}

// FileName returns the path of the package's file below pool/. The default name omits the
// version's epoch, as in Debian.
func (p Package) FileName() string {
	version := p.Version[strings.IndexByte(p.Version, ':')+1:]
	return cmp.Or(p.File, p.Name+"_"+version+"_"+cmp.Or(p.Architecture, "amd64")+".deb")
}

// Repository returns the Release file of a small repository for apt, and the list of
// packages that it names.
func Repository(date attest.Time, packages ...Package) (release, list string) {
	var b strings.Builder
	for _, p := range packages {
		p.Architecture = cmp.Or(p.Architecture, "amd64")
		b.WriteString(p.Fields)
		if p.Source != "" {
			fmt.Fprintf(&b, "Source: %s\n", p.Source)
		}
		if p.SHA512 != "" {
			fmt.Fprintf(&b, "SHA512: %s\n", p.SHA512)
		}
		fmt.Fprintf(&b, "Package: %s\nVersion: %s\nArchitecture: %s\nFilename: pool/%s\nSize: %d\nSHA256: %s\n\n",
			p.Name, p.Version, p.Architecture, p.FileName(), len(p.Content), attest.SHA256([]byte(p.Content)))
	}
	list = b.String()
	return fmt.Sprintf("Suite: stable\nDate: %s\nArchitectures: amd64\nComponents: main\nSHA256:\n %s %d main/binary-amd64/Packages\n",
		date.Time().UTC().Format(time.RFC1123), attest.SHA256([]byte(list)), len(list)), list
}
