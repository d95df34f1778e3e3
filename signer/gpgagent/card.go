package gpgagent

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/reprosign/reprosign/signer/key"
)

// unknownTries stands for the remaining tries of a PIN whose retry counter cannot be read.
const unknownTries = -1

var errBlocked = fmt.Errorf("%w: the card's PIN is blocked; unblock it with gpg --card-edit (admin, passwd)", key.ErrLocked)

// keyStorage describes where the agent stores a key, and how the key is protected.
type keyStorage struct {
	token  bool // a card or a TPM, which locks after wrong PINs; otherwise the key is in a file
	locked bool // signing may require a PIN or passphrase
	tries  int  // wrong PINs until the card locks, or unknownTries
	counts bool // it is the signing slot of an OpenPGP card; the other slots count no signatures
}

// locate returns how the agent stores the key whose keygrip (the agent's id for a key) is
// grip. It fails if the key's card is not inserted or reports a blocked PIN. Call it before
// signing, because without the card the agent would wait for a person.
func (s *session) locate(grip string) (keyStorage, error) {
	r, err := s.command("KEYINFO "+grip, nil)
	if err != nil {
		return keyStorage{}, explainLookup(err)
	}
	f := strings.Fields(r.status["KEYINFO"])
	if len(f) < 6 {
		return keyStorage{}, fmt.Errorf("%w: KEYINFO with %d fields", errProtocol, len(f))
	}
	kind := f[1]
	serial := f[2]
	slot := f[3]
	cached := f[4]
	protection := f[5]
	// Kind T is a key on a token. For a key in a file, protection C means that it has no
	// passphrase, and cached 1 that the agent has the passphrase already.
	if kind != "T" {
		return keyStorage{locked: protection != "C" && cached != "1", tries: unknownTries}, nil
	}
	storage := keyStorage{token: true, locked: true, tries: unknownTries}
	if !isHex(serial) { // a TPM
		return storage, nil
	}
	if err := s.findCard(grip, serial); err != nil {
		return storage, err
	}
	storage.counts = slot == "OPENPGP.1"
	if strings.HasPrefix(slot, "OPENPGP.") {
		storage.tries = s.tries(grip)
	}
	if storage.tries == 0 {
		return storage, errBlocked
	}
	return storage, nil
}

// findCard fails unless a card with the key is inserted. SERIALNO also makes scdaemon notice a
// card that was inserted again. The errors name no serial number, because they become public.
func (s *session) findCard(grip, serial string) error {
	r, err := s.command("SCD SERIALNO --demand="+serial, nil)
	// If the agent reports an error for this card, use whichever card is inserted.
	if agentErrorIn(err).code != 0 {
		r, err = s.command("SCD SERIALNO", nil)
	}
	switch code := agentErrorIn(err).code; {
	case code == codeNoSCDaemon:
		return fmt.Errorf("%w: the key is on a card, but gpg-agent cannot start scdaemon; install it (%w)", key.ErrUnavailable, err)
	case code != 0:
		return fmt.Errorf("%w: the card is not inserted, or another program uses it; insert it, and check it with gpg --card-status (%w)", key.ErrUnavailable, err)
	case err != nil:
		return err
	}
	inserted, _, _ := strings.Cut(r.status["SERIALNO"], " ")
	if inserted == serial {
		return nil
	}
	// Since version 2.3, GnuPG uses any card that has the key, so ask whether this card has
	// it. Code 0 means that the agent reported no error: err is then nil, or a failure of
	// the connection.
	if _, err := s.command("SCD KEYINFO "+grip, nil); agentErrorIn(err).code == 0 {
		return err
	}
	return fmt.Errorf("%w: another card is inserted; insert the card whose number gpg --list-secret-keys shows", key.ErrUnavailable)
}

// tries returns how many wrong PINs an OpenPGP card accepts until it locks, or unknownTries.
func (s *session) tries(grip string) int {
	r, _ := s.command("SCD GETATTR CHV-STATUS "+grip, nil)
	// The seven fields are: whether each signature needs the PIN, three maximum lengths,
	// and three retry counters. The first counter is that of the user's PIN. After an error
	// there are no fields.
	f := strings.Fields(strings.ReplaceAll(r.status["CHV-STATUS"], "+", " "))
	if len(f) != 7 {
		return unknownTries
	}
	n, err := strconv.ParseUint(f[4], 10, 8)
	if err != nil {
		return unknownTries
	}
	return int(n)
}

// explainLookup converts the agent's error for a missing key or a restricted socket into
// key.ErrMisconfigured with advice. It returns other errors unchanged.
func explainLookup(err error) error {
	switch agentErrorIn(err).code {
	case codeNoFile, codeNotFound, codeNoSecretKey:
		return fmt.Errorf("%w: gpg-agent does not have this key; gpg --list-secret-keys --with-keygrip shows its keys, and gpg --card-status adds the keys of a card", key.ErrMisconfigured)
	case codeForbidden:
		return errRestricted
	default:
		return err
	}
}

var errRestricted = fmt.Errorf("%w: this is a restricted socket of gpg-agent, which does not show keys; use the socket that gpgconf --list-dirs agent-socket prints", key.ErrMisconfigured)

func isHex(text string) bool { return text != "" && strings.Trim(text, "0123456789ABCDEFabcdef") == "" }
