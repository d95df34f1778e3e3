package backup

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"github.com/go-json-experiment/json"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/config"
)

const (
	// signedType is the DSSE payload type under which a party signs the SHA-256 of an archive. No
	// statement, policy or checkpoint has it, so the signature serves no other purpose.
	signedType = "application/vnd.reprosign.backup.v1+sha256"

	// maxSignature is the largest size of what follows the archive, in bytes.
	maxSignature = 4 << 10
	// chunkSize is how many bytes of a backup are compared at once when it is read again.
	chunkSize = 1 << 20
)

// signature proves who wrote a backup, which age encryption does not. It follows the end of
// the tar archive, where tar ignores it.
type signature struct {
	Key attest.VerifierKey `json:"key"` // its name proves nothing; the policy has the party's name
	Sig []byte             `json:"sig"`
}

func signedMessage(archive attest.Digest) []byte {
	return (&attest.Envelope{PayloadType: signedType, Payload: archive[:]}).PAE()
}

// sign writes to w the signature over archive, the digest of the tar archive. An unsigned
// backup is better than none, so it writes nothing if the machine has no key or keeps it in
// ssh-agent, and only warns if the key cannot be read.
func (b *writer) sign(w io.Writer, archive attest.Digest) error {
	party, file := b.in.Party()
	// Backups run unattended, so nobody could unlock an agent.
	if file == "" || config.AgentKey(file) != nil {
		return nil
	}
	key, err := config.LoadKey(file, string(party))
	if err != nil {
		b.Warn("the backup is not signed, so a restore cannot verify it: %v", err)
		return nil
	}
	sig, err := key.Sign(signedMessage(archive))
	if err != nil {
		return err
	}
	return json.MarshalWrite(w, signature{key.VerifierKey, sig})
}

// readSignature reads the data after an archive, verifies the signature in it, and returns
// the signing key. The key is zero if there is no signature. The caller must still check
// whether the key is trusted.
func readSignature(rest io.Reader, archive attest.Digest) (attest.VerifierKey, error) {
	// Read to the end, because age authenticates the final chunk only when it is read.
	data, err := io.ReadAll(io.LimitReader(rest, maxSignature+1))
	if err != nil {
		return attest.VerifierKey{}, err
	}
	if len(data) > maxSignature {
		return attest.VerifierKey{}, fmt.Errorf("more than %d bytes follow the archive", maxSignature)
	}
	if len(bytes.Trim(data, "\x00")) == 0 { // tar pads an archive that a person has packed again.
		return attest.VerifierKey{}, nil
	}
	var s signature
	if err := json.Unmarshal(data, &s); err != nil {
		return attest.VerifierKey{}, fmt.Errorf("reading its signature: %w", err)
	}
	if err := s.Key.Verify(signedMessage(archive), s.Sig); err != nil {
		return attest.VerifierKey{}, fmt.Errorf("it was changed after it was signed: %w", err)
	}
	return s.Key, nil
}

// errChanged means that the backup file was modified during the restore.
var errChanged = errors.New("the backup has changed since it was checked")

// repeatableReader ensures that each pass over a backup yields the same bytes as the first
// pass. It compares chunk by chunk, because a restore writes files while it reads, so a
// digest at the end would come too late.
type repeatableReader struct {
	source  io.Reader
	digests *[]attest.Digest // of the chunks; the first reading fills it
	chunks  int              // read so far
	unread  bytes.Buffer
	ended   bool
	err     error
}

// Read implements [io.Reader].
func (s *repeatableReader) Read(data []byte) (int, error) {
	if s.err == nil && s.unread.Len() == 0 && !s.ended {
		s.err = s.readChunk()
	}
	if s.err != nil {
		return 0, s.err
	}
	return s.unread.Read(data)
}

// readChunk reads the next chunk, and records or compares its digest. The last chunk is
// short or empty and is compared too, so the length cannot change either.
func (s *repeatableReader) readChunk() error {
	n, err := s.unread.ReadFrom(io.LimitReader(s.source, chunkSize))
	if err != nil {
		return err
	}
	s.ended = n < chunkSize
	digest := attest.Digest(sha256.Sum256(s.unread.Bytes()))
	if s.chunks == len(*s.digests) {
		*s.digests = append(*s.digests, digest)
	}
	if (*s.digests)[s.chunks] != digest {
		return errChanged
	}
	s.chunks++
	return nil
}
