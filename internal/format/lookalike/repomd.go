package lookalike

import (
	"bufio"
	"bytes"
	"regexp"
)

const (
	repomdRemedy = "put it into a tar archive"

	zchunkMagic = "\x00ZCK1"
	ebcdicMagic = "\x4c\x6f\xa7\x94" // <?xm

	// maxDeclaration is the maximum length of an XML declaration, in bytes, after [xmlText]
	// has normalized it.
	maxDeclaration = 128
)

// ErrRepomd rejects a built file that looks like repomd.xml, the index of an rpm
// repository. The file's signature would also be valid for that index.
var ErrRepomd = &Error{"dnf or zypper would read it as the index repomd.xml", repomdRemedy}

var (
	errZchunk   = &Error{"zypper might read it as the index repomd.xml, and the format zchunk cannot be checked", repomdRemedy}
	errEncoding = &Error{
		"dnf might read it as the index repomd.xml, and its XML declaration or encoding cannot be checked",
		"convert it to UTF-8, or " + repomdRemedy,
	}
)

// knownDeclaration matches an XML declaration, as normalized by [xmlText], whose encoding
// cannot disguise ASCII text. libxml2 accepts every encoding of iconv, and encodings such
// as UTF-7 can hide any markup.
var knownDeclaration = regexp.MustCompile(`(?i)^<\?xml version ?= ?["'][\d.]+["']` +
	`( encoding ?= ?["'](utf-?(8|16|32)([lb]e)?|(us-)?ascii|iso-8859-\d+|latin1|windows-125\d)["'])?` +
	`( standalone ?= ?["'](yes|no)["'])? ?\?`)

// repomdMarkers lists the sets of words that make a document an index. A set applies if all
// its words occur in the output of [xmlText], which turns > and / into spaces. The words
// count anywhere, even in a comment, so the check need not agree with any XML parser.
var repomdMarkers = [][]string{
	// librepo and libsolv require this root element, which no entity can supply.
	{"<repomd "},
	{":repomd "},
	// libzypp ignores the root, and downloads the lists that these elements name.
	{"<location ", "<data ", "href"},
	{"<location ", "<data ", "<!ENTITY "}, // An entity can declare a default for href.
	// libzypp imports the key that this element names, and rpm then trusts that key.
	{"gpg-pubkey", "<content "},
}

// checkRepomd rejects l, the content of a file or a decompressed form of it, if dnf or
// zypper would accept packages or keys from it. They trust the same keys for packages and
// for the index, and zypper's library libzypp also decompresses the index. head is the
// beginning of l.
func checkRepomd(l layer, head []byte) error {
	switch {
	case hasAt(head, 0, zchunkMagic):
		return errZchunk
	case hasAt(head, 0, ebcdicMagic):
		return errEncoding
	case !mayBeXML(head):
		return nil
	}
	if err := l(checkDeclaration); err != nil {
		return err
	}
	for _, words := range repomdMarkers {
		found, err := hasAllWords(l, words)
		if err != nil {
			return err
		}
		if found {
			return ErrRepomd
		}
	}
	return nil
}

// mayBeXML reports whether head begins with markup, or is blank so that markup could
// follow.
func mayBeXML(head []byte) bool {
	if hasAt(head, 0, "\x00\x00\x00\x00") { // Disk images begin like this, and no encoding of XML does.
		return false
	}
	first, err := xmlText(bufio.NewReader(bytes.NewReader(head))).ReadByte()
	return err != nil || first == '<'
}

func checkDeclaration(r *bufio.Reader) error {
	start, err := xmlText(r).Peek(maxDeclaration)
	if hasAt(start, 0, "<?xml ") && !knownDeclaration.Match(start) {
		return errEncoding
	}
	return ignoreEOF(err)
}

func hasAllWords(l layer, words []string) (found bool, err error) {
	for _, word := range words {
		err = l(func(r *bufio.Reader) (err error) {
			found, err = contains(xmlText(r), word)
			return err
		})
		if err != nil || !found {
			return false, err
		}
	}
	return true, nil
}
