package sealed

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"filippo.io/age/armor"

	"github.com/reprosign/reprosign/internal/base/words"
)

const (
	// MaxContent is the size of the largest content, in bytes.
	MaxContent = 64 << 20
	// MaxFile is the size of the largest sealed file, in bytes.
	MaxFile = 96 << 20
	// MaxLabel is the length of the longest label, in bytes.
	MaxLabel = 255

	formatName = "reprosign/sealed/"
	format     = formatName + "v1"

	idSize          = 8  // bytes
	fingerprintSize = 16 // bytes
	maxLine         = 8 << 10
)

var validID = regexp.MustCompile(`^[0-9a-f]{16}$`)

// File is a sealed file: encrypted content, whose key is split into one share for each
// holder. Any Threshold of the shares recover the key. The file has each share, encrypted
// to its holder, so nothing in it is secret.
//
// Anyone can write such a file, so its fields are untrusted until [File.Open] has succeeded
// with the shares of trusted holders, or its fingerprint has been compared with a trusted
// one.
type File struct {
	// ID is random, and the same in all generations.
	ID string
	// Generation counts the keys that the file has had, from 1.
	Generation int
	// Label describes the content.
	Label string
	Group

	digests [][]byte // of each holder's share
	shares  [][]byte // an armored age file for each holder
	content []byte   // an armored age file
}

// Fingerprint identifies the header: the label, the holders, the threshold and the key. It does not
// change with [Opened.Update].
func (f *File) Fingerprint() string {
	sum := sha256.Sum256(f.header())
	return hex.EncodeToString(sum[:fingerprintSize])
}

// header returns the part that the key and every share authenticate. The encrypted shares are outside
// it, so that damage to one does not make the others useless.
func (f *File) header() []byte {
	b := fmt.Appendf(nil, "%s\nlabel %s\nid %s\ngeneration %d\nthreshold %d\n", format, f.Label, f.ID, f.Generation, f.Threshold)
	for i, h := range f.Holders {
		b = fmt.Appendf(b, "holder %s\ndigest %x\n", h.Name, f.digests[i])
		for _, key := range h.Keys {
			b = fmt.Appendf(b, "key %s\n", key)
		}
	}
	return b
}

// Bytes returns the file as it is stored.
func (f *File) Bytes() []byte {
	b := append(f.header(), '\n')
	for i, h := range f.Holders {
		b = fmt.Appendf(b, "share %s\n%s", h.Name, f.shares[i])
	}
	return append(fmt.Appendf(b, "content %x\n", sha256.Sum256(f.content)), f.content...)
}

// Parse parses the output of [File.Bytes], and rejects any other encoding. The result
// retains parts of data.
func Parse(data []byte) (*File, error) {
	if err := checkFormat(data); err != nil {
		return nil, err
	}
	r := reader{rest: data[len(format)+1:]}
	f := &File{Label: r.value("label"), ID: r.value("id"), Generation: r.number("generation")}
	f.Threshold = r.number("threshold")
	// The loops read one item beyond each limit, so that check reports the excess.
	for r.at("holder") && len(f.Holders) <= MaxHolders {
		h := Holder{Name: r.value("holder")}
		f.digests = append(f.digests, r.digest("digest"))
		for r.at("key") && len(h.Keys) <= MaxKeys {
			h.Keys = append(h.Keys, r.value("key"))
		}
		f.Holders = append(f.Holders, h)
	}
	r.rest = bytes.TrimPrefix(r.rest, []byte("\n"))
	for range f.Holders {
		// The name is ignored here. check compares it by encoding the file again.
		r.value("share")
		f.shares = append(f.shares, r.armored())
	}
	checksum := r.digest("content")
	f.content = r.armored()
	if err := f.check(r.err, checksum, data); err != nil {
		// The error uses %v, because the cause's exit status and advice are meant for a
		// person who creates a file.
		return nil, fmt.Errorf("the sealed file is damaged: %v", err) //nolint:errorlint // status and advice of the cause are for who makes a file
	}
	return f, nil
}

// check validates a file that was parsed from data. parseErr is the parser's error, if any,
// and checksum is the stated SHA-256 of the content.
func (f *File) check(parseErr error, checksum, data []byte) error {
	if parseErr != nil {
		return parseErr
	}
	if err := checkLabel(f.Label); err != nil {
		return err
	}
	// This is Group.Check, which validates the threshold and the holders.
	if err := f.Check(); err != nil {
		return err
	}
	switch sum := sha256.Sum256(f.content); {
	case !validID.MatchString(f.ID):
		return errors.New("its id is not valid")
	case !bytes.Equal(sum[:], checksum):
		return errors.New("its content does not match its checksum")
	case !bytes.Equal(f.Bytes(), data):
		return errors.New("text was added or changed")
	}
	return nil
}

// checkFormat returns an error unless data begins like a sealed file of this version. The
// error identifies common mistakes, such as passing a share.
func checkFormat(data []byte) error {
	switch first, _, complete := bytes.Cut(data, []byte("\n")); {
	case len(data) > MaxFile:
		return fmt.Errorf("more than %d bytes", MaxFile)
	case string(first) == format && complete:
		return nil
	case string(first) == format+"\r":
		return errors.New(`its line ends were changed to CRLF; convert a copy with tr -d '\r'`)
	case bytes.HasPrefix(first, []byte(formatName)) && complete:
		return fmt.Errorf("its format is %.40q, and this program reads %s; upgrade reprosign", first, format)
	case bytes.HasPrefix(first, []byte(sharePrefix)):
		return errors.New("it is a share, not a sealed file")
	}
	return errors.New("it is not a sealed file")
}

func checkLabel(label string) error {
	if label == "" || len(label) > MaxLabel || !utf8.ValidString(label) || strings.ContainsFunc(label, isControl) {
		return fmt.Errorf("the label %.60q is not one line of 1 to %d bytes of text", words.Plain(label), MaxLabel)
	}
	return nil
}

// isControl reports whether r is an ASCII control character. It avoids package unicode,
// whose tables may change during the lifetime of a file.
func isControl(r rune) bool { return r < ' ' || r == 0x7f }

// reader parses a sealed file. After the first error it returns only zero values.
type reader struct {
	rest []byte
	err  error
}

// at reports whether the next line begins with the word name.
func (r *reader) at(name string) bool {
	return r.err == nil && bytes.HasPrefix(r.rest, []byte(name+" "))
}

// expect records an error about what if ok is false and there is no earlier error. It
// reports whether r is still free of errors.
func (r *reader) expect(ok bool, what string) bool {
	if !ok && r.err == nil {
		r.err = fmt.Errorf("%s is missing or not valid", what)
	}
	return r.err == nil
}

// value reads the line "NAME VALUE".
func (r *reader) value(name string) string {
	line, rest, complete := bytes.Cut(r.rest, []byte("\n"))
	if !r.expect(r.at(name) && complete && len(line) <= maxLine, "a line "+strconv.Quote(name)) {
		return ""
	}
	r.rest = rest
	return string(line[len(name)+1:])
}

func (r *reader) number(name string) int {
	n, err := strconv.ParseInt(r.value(name), 10, 32)
	if !r.expect(err == nil && n > 0, "the "+name) {
		return 0
	}
	return int(n)
}

func (r *reader) digest(name string) []byte {
	b, err := hex.DecodeString(r.value(name))
	r.expect(err == nil && len(b) == sha256.Size, "a SHA-256 digest")
	return b
}

// armored reads an armored age file without decoding it.
func (r *reader) armored() []byte {
	const end = "\n" + armor.Footer + "\n"
	n := bytes.Index(r.rest, []byte(end))
	if !r.expect(n >= 0 && bytes.HasPrefix(r.rest, []byte(armor.Header+"\n")), "an encrypted part") {
		return nil
	}
	part := r.rest[:n+len(end)]
	r.rest = r.rest[len(part):]
	return part
}
