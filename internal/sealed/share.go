package sealed

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/cloudflare/circl/group"
	"github.com/cloudflare/circl/secretsharing"
)

const (
	sharePrefix  = "reprosign-share-v1:"
	maxShare     = 256 // bytes of a line
	checksumSize = 4   // bytes
)

// share is a holder's part of the key, with what is needed to say where it belongs.
type share struct {
	id          string
	generation  int
	fingerprint string
	holder      string
	value       group.Scalar
}

// line returns the share as text, without a line end.
func (s share) line() ([]byte, error) {
	value, err := s.value.MarshalBinary()
	if err != nil {
		return nil, fmt.Errorf("encoding a share: %w", err)
	}
	defer clear(value)
	b := fmt.Appendf(make([]byte, 0, maxShare), "%s%s:%d:%s:%s:", sharePrefix, s.id, s.generation, s.fingerprint, s.holder)
	b = append(hex.AppendEncode(b, value), ':')
	sum := sha256.Sum256(b)
	return hex.AppendEncode(b, sum[:checksumSize]), nil
}

// parseShare reads what line returns, and nothing else.
func parseShare(line []byte) (share, bool) {
	parts := bytes.SplitN(bytes.TrimPrefix(line, []byte(sharePrefix)), []byte(":"), 6)
	if len(parts) != 6 || len(line) > maxShare || !validID.Match(parts[0]) || !validName.Match(parts[3]) {
		return share{}, false
	}
	s := share{id: string(parts[0]), fingerprint: string(parts[2]), holder: string(parts[3]), value: field.NewScalar()}
	s.generation, _ = strconv.Atoi(string(parts[1])) // if it is no number, the comparison below fails
	value, err := hex.AppendDecode(make([]byte, 0, maxShare), parts[4])
	defer clear(value)
	if err != nil || s.value.UnmarshalBinary(value) != nil {
		return share{}, false
	}
	again, err := s.line()
	defer clear(again)
	return s, err == nil && bytes.Equal(again, line)
}

// unreadable says what is wrong with a line that is no share. It quotes nothing: after a typing error,
// any part may be the secret one.
func (f *File) unreadable(line []byte) error {
	for _, name := range f.Names() {
		if bytes.Contains(line, []byte(":"+name+":")) {
			return fmt.Errorf("the share of %s is mistyped or incomplete", name)
		}
	}
	if bytes.HasPrefix(line, []byte(sharePrefix)) {
		return errors.New("the share is mistyped or incomplete")
	}
	return fmt.Errorf("not a share, which is one line that begins with %q", sharePrefix)
}

// verify returns the share on a line and its holder's index, if it is a share of this file's key.
func (f *File) verify(line []byte) (int, secretsharing.Share, error) {
	s, ok := parseShare(line)
	if !ok {
		return 0, secretsharing.Share{}, f.unreadable(line)
	}
	var err error
	index := slices.Index(f.Names(), s.holder)
	switch {
	case s.id != f.ID:
		err = fmt.Errorf("belongs to another sealed file: its id is %s, and this file's is %s", s.id, f.ID)
	case s.generation < f.Generation:
		err = fmt.Errorf("is outdated: it is of generation %d, and the file has had new shares since (generation %d)", s.generation, f.Generation)
	case s.generation > f.Generation:
		err = fmt.Errorf("is of generation %d, and this is an old copy of the sealed file (generation %d)", s.generation, f.Generation)
	case s.fingerprint != f.Fingerprint():
		err = errors.New("was made for another header: this copy of the sealed file was changed, or two copies got new shares separately")
	case index < 0 || !f.commitsTo(secretsharing.Share{ID: position(index), Value: s.value}):
		err = errors.New("is wrong: it is not the share that this holder was given")
	default:
		return index, secretsharing.Share{ID: position(index), Value: s.value}, nil
	}
	s.value.SetUint64(0)
	return 0, secretsharing.Share{}, fmt.Errorf("the share of %s %w", s.holder, err)
}

func (f *File) commitsTo(s secretsharing.Share) bool {
	var commitments secretsharing.SecretCommitment
	for _, c := range f.commitments {
		element := field.NewElement()
		if element.UnmarshalBinary(c) != nil {
			return false
		}
		commitments = append(commitments, element)
	}
	return secretsharing.Verify(f.degree(), s, commitments)
}

// encryptShare returns a holder's share as an armored age file, and overwrites the value.
func (f *File) encryptShare(h Holder, value group.Scalar) ([]byte, error) {
	defer value.SetUint64(0)
	line, err := share{f.ID, f.Generation, f.Fingerprint(), h.Name, value}.line()
	if err != nil {
		return nil, err
	}
	defer clear(line)
	return h.encrypt(append(line, '\n'))
}
