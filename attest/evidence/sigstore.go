package evidence

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/translog"
)

// Fixed values in Sigstore's formats.
const (
	sigstoreMediaType    = "application/vnd.dev.sigstore.bundle.v0.3+json"
	trustedRootMediaType = "application/vnd.dev.sigstore.trustedroot+json;version=0.1"
	entryKind            = "hashedrekord"
	entryVersion         = "0.0.2"
	noTime               = "0" // the log records no integration time
	hashAlgorithm        = "SHA2_256"
	logKeyDetails        = "PKIX_ED25519"
)

// Sigstore is a decision in the form of a Sigstore bundle v0.3: its envelope, its log entry
// and the inclusion proof. It has only the members that an unmodified cosign needs. Numbers
// are encoded as decimal strings, as in the JSON form of protocol buffers.
type Sigstore struct {
	Envelope  *attest.Envelope `json:"dsseEnvelope"`
	MediaType string           `json:"mediaType"`
	Material  sigstoreMaterial `json:"verificationMaterial"`
}

type sigstoreMaterial struct {
	PublicKey sigstoreKeyHint `json:"publicKey"`
	Entries   []sigstoreEntry `json:"tlogEntries"`
}

type sigstoreKeyHint struct {
	Hint []byte `json:"hint"` // SHA-256 of the SubjectPublicKeyInfo of the signer's key
}

type sigstoreEntry struct {
	CanonicalizedBody []byte        `json:"canonicalizedBody"` // the leaf
	InclusionProof    sigstoreProof `json:"inclusionProof"`
	IntegratedTime    string        `json:"integratedTime"`
	KindVersion       sigstoreKind  `json:"kindVersion"`
	LogID             sigstoreLogID `json:"logId"`
	LogIndex          int64         `json:"logIndex,string"`
}

type sigstoreProof struct {
	Checkpoint sigstoreCheckpoint `json:"checkpoint"`
	Hashes     [][]byte           `json:"hashes"` // leaf to root
	LogIndex   int64              `json:"logIndex,string"`
	RootHash   []byte             `json:"rootHash"`
	TreeSize   int64              `json:"treeSize,string"`
}

type sigstoreCheckpoint struct {
	Envelope string `json:"envelope"`
}

type sigstoreKind struct {
	Kind    string `json:"kind"`
	Version string `json:"version"`
}

type sigstoreLogID struct {
	KeyID []byte `json:"keyId"`
}

// NewSigstore returns the Sigstore bundle of decision. It fails unless signerKey signed the
// decision, and proof shows its inclusion in the log whose key is logKey.
func NewSigstore(decision *attest.Envelope, signerKey, logKey attest.VerifierKey, proof translog.Proof) (*Sigstore, error) {
	leaf, err := translog.Leaf(decision, signerKey)
	if err != nil {
		return nil, err
	}
	return sigstoreOf(decision, leaf, signerKey, logKey, proof)
}

// sigstoreOf verifies that proof shows leaf in the log of logKey, and returns the
// Sigstore bundle. leaf must be the log leaf of decision, whose signature it does not
// verify.
func sigstoreOf(decision *attest.Envelope, leaf []byte, signerKey, logKey attest.VerifierKey, proof translog.Proof) (*Sigstore, error) {
	checkpoint, err := proof.Verify(leaf, logKey)
	if err != nil {
		return nil, err
	}
	id, err := translog.LogID(logKey)
	if err != nil {
		return nil, err
	}
	hint := attest.SHA256(signerKey.SPKI())
	hashes := make([][]byte, len(proof.Hashes))
	for i := range proof.Hashes {
		hashes[i] = proof.Hashes[i][:]
	}
	return &Sigstore{
		Envelope:  decision,
		MediaType: sigstoreMediaType,
		Material: sigstoreMaterial{
			PublicKey: sigstoreKeyHint{hint[:]},
			Entries: []sigstoreEntry{{
				CanonicalizedBody: leaf,
				InclusionProof: sigstoreProof{
					Checkpoint: sigstoreCheckpoint{string(proof.Checkpoint)}, Hashes: hashes,
					LogIndex: proof.Index, RootHash: checkpoint.Root[:], TreeSize: checkpoint.Size,
				},
				IntegratedTime: noTime,
				KindVersion:    sigstoreKind{entryKind, entryVersion},
				LogID:          sigstoreLogID{id[:]},
				LogIndex:       proof.Index,
			}},
		},
	}, nil
}

// Encode returns the Sigstore bundle in canonical JSON, as it appears in evidence.
func (s *Sigstore) Encode() ([]byte, error) { return attest.MarshalCanonical(s) }

// sigstoreFile is the form of a Sigstore bundle in a standalone file. It differs from
// [Sigstore] in the key hint.
type sigstoreFile struct {
	Envelope  *attest.Envelope `json:"dsseEnvelope"`
	MediaType string           `json:"mediaType"`
	Material  struct {
		PublicKey struct {
			Hint string `json:"hint"`
		} `json:"publicKey"`
		Entries []sigstoreEntry `json:"tlogEntries"`
	} `json:"verificationMaterial"`
}

// encodeStandalone returns s as a file for Sigstore tools, which require the envelope's key
// id to equal the hint in the verification material. In evidence the envelope has no key
// id, so that verifiers of all versions can read it. Adding the id is safe, because it is
// neither signed nor part of the leaf.
func (s *Sigstore) encodeStandalone() ([]byte, error) {
	leaf, err := s.Leaf()
	if err != nil {
		return nil, err
	}
	spki, err := translog.LeafKey(leaf)
	if err != nil {
		return nil, err
	}
	if s.Envelope == nil || len(s.Envelope.Signatures) != 1 {
		return nil, malformed("no envelope with one signature in the Sigstore bundle")
	}
	f := sigstoreFile{MediaType: s.MediaType}
	f.Material.PublicKey.Hint, f.Material.Entries = sshFingerprint(spki), s.Material.Entries
	named := *s.Envelope
	named.Signatures = []attest.Signature{{KeyID: f.Material.PublicKey.Hint, Sig: s.Envelope.Signatures[0].Sig}}
	f.Envelope = &named
	return attest.MarshalCanonical(f)
}

// sshFingerprint returns the fingerprint of the P-256 key spki as ssh-keygen -l prints it.
// This is the only key id that cosign accepts in an envelope if the key was given as a
// file.
func sshFingerprint(spki []byte) string {
	const point = 65 // length in bytes of the curve point at the end of spki
	var b []byte
	for _, part := range []string{"ecdsa-sha2-nistp256", "nistp256", string(spki[max(0, len(spki)-point):])} {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(part))), part...)
	}
	sum := attest.SHA256(b)
	return "SHA256:" + base64.RawStdEncoding.EncodeToString(sum[:])
}

// Open verifies the signature on a decision about a release, with the key of the signer
// that the decision names. It also verifies the decision's inclusion in the log whose key
// is logKey. It returns the decision and the inclusion proof.
func (s *Sigstore) Open(signers attest.Keys, logKey attest.VerifierKey) (attest.Decision, translog.Proof, error) {
	decision, err := attest.OpenDecision(s.Envelope, signers)
	if err != nil {
		return attest.Decision{}, translog.Proof{}, err
	}
	proof, err := s.verifyInclusion(decision.Signer, signers, logKey)
	if err != nil {
		return attest.Decision{}, translog.Proof{}, err
	}
	return decision, proof, nil
}

// verifyInclusion verifies that the log contains the statement that signer signed, and
// returns the inclusion proof. The caller must have verified the statement's signature.
func (s *Sigstore) verifyInclusion(signer string, signers attest.Keys, logKey attest.VerifierKey) (translog.Proof, error) {
	key, err := signers(signer)
	if err != nil {
		return translog.Proof{}, err
	}
	proof, err := s.proof()
	if err != nil {
		return translog.Proof{}, err
	}
	if key.Algorithm() != attest.ECDSAP256 {
		return translog.Proof{}, malformed("the key of signer %s is %v, expected %v", signer, key.Algorithm(), attest.ECDSAP256)
	}
	made, err := sigstoreOf(s.Envelope, translog.OwnLeaf(s.Envelope, key), key, logKey, proof)
	if err != nil {
		return translog.Proof{}, err
	}
	// Many members of a Sigstore bundle are redundant. sigstoreOf has verified the proof
	// and derived all members again, so the comparison proves that none of them contradicts
	// the rest.
	if !reflect.DeepEqual(s, made) {
		return translog.Proof{}, malformed("members of the Sigstore bundle contradict its statement or its log entry")
	}
	return proof, nil
}

// TLogProof returns the decision's inclusion proof as a C2SP tlog-proof with all
// cosignatures. It verifies nothing.
func (s *Sigstore) TLogProof() ([]byte, error) {
	proof, err := s.proof()
	if err != nil {
		return nil, err
	}
	return proof.MarshalTLogProof(), nil
}

// Leaf returns the log leaf that the inclusion proof is for. It verifies nothing.
func (s *Sigstore) Leaf() ([]byte, error) {
	if _, err := s.proof(); err != nil {
		return nil, err
	}
	return s.Material.Entries[0].CanonicalizedBody, nil
}

func (s *Sigstore) proof() (translog.Proof, error) {
	if len(s.Material.Entries) != 1 {
		return translog.Proof{}, malformed("%d log entries in the Sigstore bundle, expected 1", len(s.Material.Entries))
	}
	p := s.Material.Entries[0].InclusionProof
	proof := translog.Proof{Index: p.LogIndex, Checkpoint: []byte(p.Checkpoint.Envelope)}
	for _, h := range p.Hashes {
		if len(h) != tlog.HashSize {
			return translog.Proof{}, malformed("hash of %d bytes in the inclusion proof", len(h))
		}
		proof.Hashes = append(proof.Hashes, tlog.Hash(h))
	}
	return proof, nil
}

type trustedRoot struct {
	MediaType string           `json:"mediaType"`
	Logs      []trustedRootLog `json:"tlogs"`
}

type trustedRootLog struct {
	BaseURL       string         `json:"baseUrl"`
	HashAlgorithm string         `json:"hashAlgorithm"`
	LogID         sigstoreLogID  `json:"logId"`
	PublicKey     trustedRootKey `json:"publicKey"`
}

type trustedRootKey struct {
	KeyDetails string          `json:"keyDetails"`
	RawBytes   []byte          `json:"rawBytes"` // SubjectPublicKeyInfo
	ValidFor   trustedRootTime `json:"validFor"`
}

type trustedRootTime struct {
	Start attest.Time `json:"start"`
}

// ed25519Prefix is the DER that precedes the key in every Ed25519
// SubjectPublicKeyInfo (RFC 8410).
var ed25519Prefix = []byte{0x30, 0x2a, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x03, 0x21, 0x00}

// TrustedRoot returns a Sigstore trusted root, the file that makes cosign trust logKey
// from validFrom on. Distribute it separately from the bundles, because a file that came
// with the evidence cannot vouch for the evidence.
func TrustedRoot(logKey attest.VerifierKey, validFrom attest.Time) ([]byte, error) {
	id, err := translog.LogID(logKey)
	if err != nil {
		return nil, fmt.Errorf("making trusted root: %w", err)
	}
	public, ok := logKey.Public().(ed25519.PublicKey)
	if !ok {
		return nil, fmt.Errorf("making trusted root: log key is a %T", logKey.Public())
	}
	return attest.MarshalCanonical(trustedRoot{trustedRootMediaType, []trustedRootLog{{
		BaseURL:       "https://" + logKey.Name(),
		HashAlgorithm: hashAlgorithm,
		LogID:         sigstoreLogID{id[:]},
		PublicKey:     trustedRootKey{logKeyDetails, append(bytes.Clone(ed25519Prefix), public...), trustedRootTime{validFrom}},
	}}})
}

// MaxAnchor is the maximum size in bytes of an anchor: a decision with the proof that an
// external transparency log contains it too.
const MaxAnchor = 2 * attest.MaxEnvelope

// Anchored is the position of a decision in an external transparency log.
type Anchored struct {
	Log      string // origin of the external log
	Index    int64
	TreeSize int64 // size of the tree that the inclusion proof is for
}

// CheckAnchor verifies that an external transparency log, whose key is log, contains the
// decision of r. data is the anchor: a Sigstore bundle with that log's inclusion proof
// (docs/spec/log.md). Errors wrap [ErrNotVerified].
//
// An anchor does not affect the verdict. It makes the decision visible to the monitors of
// the external log.
func (r *Report) CheckAnchor(data []byte, log attest.VerifierKey) (Anchored, error) {
	a, err := r.checkAnchor(data, log)
	if err != nil {
		return Anchored{}, notVerified("anchor", err)
	}
	return a, nil
}

func (r *Report) checkAnchor(data []byte, log attest.VerifierKey) (Anchored, error) {
	var s Sigstore
	if err := attest.UnmarshalStrict(data, MaxAnchor, &s); err != nil {
		return Anchored{}, err
	}
	if s.Envelope == nil {
		return Anchored{}, errors.New("it contains no decision")
	}
	if s.Envelope.Digest() != r.decision {
		return Anchored{}, fmt.Errorf("it is not about decision %s", r.decision)
	}
	_, proof, err := s.Open(r.Policy.SignerKey, log)
	if err != nil {
		return Anchored{}, err
	}
	return Anchored{log.Name(), proof.Index, s.Material.Entries[0].InclusionProof.TreeSize}, nil
}
