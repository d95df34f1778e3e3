package setup

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/witness"
)

// edit applies change to the settings file name, and writes it. It does nothing if the file
// does not exist.
func (p Place) edit(name string, change func(*settingsFile)) error {
	f, err := readSettings(p.Public(name))
	if err != nil {
		return osfile.IgnoreMissing(err)
	}
	change(f)
	if f.err != nil {
		return f.err
	}
	return Rewrite(f.content())
}

// Pin replaces the trusted policy file of a coordinator's machine with trust. It points the
// settings of the local coordinator, signer, rebuilder and reprosign command to that file.
func (p Place) Pin(trust []byte) error {
	file := p.Public(policyFile)
	if err := durable.Install(file, trust, public); err != nil {
		return err
	}
	for _, name := range []string{coordinatorName + settingsSuffix, SignerFile, filepath.Base(p.rebuilderFile())} {
		if err := p.edit(name, func(f *settingsFile) { f.set("policy", file) }); err != nil {
			return err
		}
	}
	return p.edit(commandSettings, func(f *settingsFile) { f.set("trust", file) })
}

// ReplaceLogKey installs key, in PEM, as the coordinator's log key, and clears the setting
// next_log_key.
func (p Place) ReplaceLogKey(key []byte) error {
	if err := durable.InstallDirectory(p.Private(coordinatorName, ""), privateDir); err != nil {
		return err
	}
	if err := durable.Install(p.Private(coordinatorName, "log.pem"), key, private); err != nil {
		return err
	}
	return p.edit(coordinatorName+settingsSuffix, func(f *settingsFile) {
		f.set("log_key", p.secretSetting(coordinatorName, "log.pem", "log"))
		f.set("next_log_key", "")
	})
}

// ConfirmedLog returns the origin (the log's name) that [Place.ConfirmLog] has stored, or
// "".
func (e Existing) ConfirmedLog() string { return e.get(signerName, "next_log") }

// ConfirmLog permits the signer to follow the new log named origin, even if that log lacks
// entries that the signer has verified, as it may after a restore.
func (p Place) ConfirmLog(origin string) error {
	return p.edit(SignerFile, func(f *settingsFile) { f.set("next_log", origin) })
}

// RenewWitness gives a restored witness a new key and an empty state. With the old key and
// an outdated state, it could cosign a second history. It returns the path of the witness's
// updated request to the admins or, if there is no request file, the new public key.
func (e Existing) RenewWitness(ctx context.Context) (string, error) {
	if err := durable.InstallDirectory(e.Private(witnessName, ""), privateDir); err != nil {
		return "", err
	}
	if err := (File{e.witnessKey(), "key of the witness", private, newKey(attest.Cosignature)}).create(ctx); err != nil {
		return "", err
	}
	key, err := config.LoadWitnessKey(e.witnessKey(), e.get(witnessName, "name"))
	if err != nil {
		return "", err
	}
	state := e.state(witnessName)
	if err := errors.Join(os.RemoveAll(state), witness.Create(state, key.VerifierKey)); err != nil {
		return "", err
	}
	err = e.edit(witnessSettings, func(f *settingsFile) {
		f.set("key", e.secretSetting(witnessName, "witness.pem", witnessName))
		f.set("state", state)
	})
	if err != nil {
		return "", err
	}
	file := e.witnessFile(requestFile)
	request, _, err := readRequest(file)
	if err != nil {
		return key.VerifierKey.String(), osfile.IgnoreMissing(err)
	}
	request.Key = key.VerifierKey
	line, err := request.Encode()
	if err != nil {
		return "", err
	}
	return file, durable.Install(file, line, public)
}
