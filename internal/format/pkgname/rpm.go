package pkgname

import (
	"fmt"
	"strings"

	"github.com/reprosign/reprosign/attest"
)

// This file defines the name, architecture and path under which an index for dnf and zypper
// lists a package (docs/spec/rpm-index.md). It is not in package rpmindex, so that readers
// of the log need not link a parser.

// RPMSourceArchitecture is the architecture of a source rpm in an index.
const RPMSourceArchitecture = "src"

// ListedRPMName returns the name under which reprosign compares the versions of a package. A source rpm never takes
// the place of a binary rpm, so it counts as a package of its own, such as hello.src.
func ListedRPMName(name, architecture string) string {
	if architecture == RPMSourceArchitecture {
		return name + "." + RPMSourceArchitecture
	}
	return name
}

// RPMPool is the directory of a repository that contains the packages.
const RPMPool = "Packages"

// RPMPath is the location of a package in a repository. An index lists the digest of the
// signed file, on which nobody has voted. So the path contains the digest of the file that
// the rebuilders built, and the signer checks the path.
type RPMPath struct {
	// Built is the SHA-256 of the file without reprosign's signature. If the file has no
	// such signature, it is the SHA-256 of the whole file.
	Built attest.Digest
	// Header is the SHA-256 of the package's header. No signature covers the bytes before
	// the header, so anybody can change them, and with them Built. A withdrawal still
	// matches the package by its header.
	Header attest.Digest
	// Certificate is the fingerprint of the certificate with which reprosign signed the
	// file. It is empty if reprosign did not sign the file.
	Certificate string
	FileName    string
}

// String returns the path below the root of the repository.
func (p RPMPath) String() string {
	headerAndCertificate := p.Header.String()
	if p.Certificate != "" {
		headerAndCertificate += "-" + p.Certificate
	}
	return RPMPool + "/" + p.Built.String() + "/" + headerAndCertificate + "/" + p.FileName
}

const fileNameCharacters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789@_+.:~^-"

// maxFileName leaves room in every file system for the name of a temporary copy.
const maxFileName = 240

// IsRPMFileName reports whether a package can have this name in a repository. Such a name needs no escape in
// XML, and all clients can download it.
func IsRPMFileName(name string) bool {
	stem, isRPM := strings.CutSuffix(name, ".rpm")
	if !isRPM || stem == "" || len(name) > maxFileName {
		return false
	}
	// The name must not begin with one of ".:~^-", and must consist of fileNameCharacters.
	// A regular expression would be too slow: it would take a tenth of the time spent
	// reading an index.
	return strings.IndexAny(stem, ".:~^-") != 0 && strings.TrimLeft(stem, fileNameCharacters) == ""
}

// ParseRPMPath is the reverse of [RPMPath.String].
func ParseRPMPath(text string) (RPMPath, error) {
	parts := strings.Split(text, "/")
	if len(parts) != 4 || parts[0] != RPMPool || !IsRPMFileName(parts[3]) {
		return RPMPath{}, errMalformedPath(text)
	}
	header, certificate, hasCertificate := strings.Cut(parts[2], "-")
	if hasCertificate && attest.CheckFingerprint(certificate) != nil {
		return RPMPath{}, errMalformedPath(text)
	}
	p := RPMPath{Certificate: certificate, FileName: parts[3]}
	if p.Built.UnmarshalText([]byte(parts[1])) != nil || p.Header.UnmarshalText([]byte(header)) != nil {
		return RPMPath{}, errMalformedPath(text)
	}
	return p, nil
}

// AbbreviateRPMPath shortens the path of an rpm package to a shell glob for use in messages, where
// the full path would leave little room for other text. It returns any other path
// unchanged.
func AbbreviateRPMPath(path string) string {
	p, err := ParseRPMPath(path)
	if err != nil {
		return path
	}
	return RPMPool + "/" + p.Built.Short() + "*/*/" + p.FileName
}

func errMalformedPath(text string) error {
	return fmt.Errorf("%.300q is not a path of the form %s/BUILT/HEADER-KEY/NAME.rpm", text, RPMPool)
}
