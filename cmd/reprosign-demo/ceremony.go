package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/signer/nethsm"
)

const certificateLife = 365 * 24 * time.Hour

// hsm is the demo's software HSM after the key ceremony, which sets the device up and
// generates its keys.
type hsm struct {
	// operator accesses the device with the signer's credentials. "Operator" is the HSM's
	// name for the role that may sign; it has nothing to do with rebuilders.
	operator *nethsm.Device
	// ceremony is the number of signatures made during the key ceremony.
	ceremony uint64
}

// startHSM starts the software HSM, and reads its URL and TLS fingerprint from the first
// line of its output.
func (d *demo) startHSM(ctx context.Context) error {
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer r.Close()
	p, err := d.supervisor.start(hsmName, "reprosign-softhsm", w, "--listen", "127.0.0.1:0")
	if err = errors.Join(err, w.Close()); err != nil {
		return err
	}
	line, err := bufio.NewReader(r).ReadString('\n')
	if err != nil {
		<-p.Exited()
		return p.exitError()
	}
	// The line has the form "listening URL FINGERPRINT".
	words := strings.Fields(line)
	if len(words) != 3 || words[0] != "listening" {
		return fmt.Errorf("%s printed %q instead of its address", hsmName, strings.TrimSpace(line))
	}
	d.installation.HSM = words[1]
	d.installation.HSMTrust = words[2]
	return ctx.Err()
}

// holdCeremony provisions the HSM, and generates and certifies its keys. It creates an
// operator account for the signer that can use only these keys.
func (d *demo) holdCeremony(ctx context.Context) error {
	trust, err := nethsm.ParseTrust(d.installation.HSMTrust)
	if err != nil {
		return err
	}
	passphrase := nethsm.PassphraseFile(d.installation.HSMOperator())
	if err := config.WriteSecretFile(d.installation.HSMOperator(), []byte(rand.Text())); err != nil {
		return err
	}
	// Only the signer's passphrase is stored. The others are needed only for this
	// ceremony.
	random := func() nethsm.Passphrase {
		text := rand.Text()
		return func() (string, error) { return text, nil }
	}
	device := nethsm.Ceremony{
		URL: d.installation.HSM, Trust: trust, Namespace: d.installation.HSMNamespace(),
		Unlock: random(), Administrator: random(), NamespaceAdmin: random(), Operator: passphrase,
	}
	held, err := nethsm.Hold(ctx, device)
	if err != nil {
		return fmt.Errorf("setting up the HSM: %w", err)
	}
	defer held.Close()
	d.hsm.operator, err = nethsm.Open(nethsm.Config{URL: d.installation.HSM, Trust: trust, User: d.installation.HSMUser(), Passphrase: passphrase})
	if err != nil {
		return err
	}
	d.certificates = map[string]*openpgp.Certificate{}
	for _, id := range d.hsmKeys() {
		certificate, err := held.Certify(ctx, id, fmt.Sprintf("Demo %s <%s@demo.reprosign.example>", id, id), certificateLife)
		if err != nil {
			return fmt.Errorf("generating key %s: %w", id, err)
		}
		d.hsm.ceremony++ // a certificate is one signature by its own key
		d.certificates[id] = certificate
		if err := writePublic(d.certificatePath(id), certificate.Armor()); err != nil {
			return fmt.Errorf("writing the certificate of key %s: %w", id, err)
		}
	}
	return d.publishCertificates()
}

// hsmKeys returns the ids of the keys in the device: one for each suite, and one for the
// index if there is a Debian release.
func (d *demo) hsmKeys() []string {
	var ids []string
	for _, r := range d.firstReleasePerSuite() {
		ids = append(ids, r.suite)
	}
	if d.findRelease(debianName) != nil {
		ids = append(ids, indexKey)
	}
	return ids
}

func (d *demo) certificatePath(id string) string { return d.installation.Public(id + ".asc") }

// publishCertificates writes all certificates into one key ring.
func (d *demo) publishCertificates() error {
	var ring []byte
	for _, id := range d.hsmKeys() {
		ring = append(ring, d.certificates[id].Binary()...)
	}
	if err := writePublic(d.workspace.resultPath(certificateFile), ring); err != nil {
		return fmt.Errorf("publishing the certificates: %w", err)
	}
	d.screen.event("HSM", "generated %d OpenPGP keys, which never leave it, and signed a certificate for each", d.hsm.ceremony)
	return nil
}
