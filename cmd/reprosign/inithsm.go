package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprosign/reprosign/internal/config"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/process"
	"github.com/reprosign/reprosign/internal/prompt"
	"github.com/reprosign/reprosign/internal/setup"
	"github.com/reprosign/reprosign/signer/nethsm"
	"github.com/reprosign/reprosign/signer/nethsm/ceremony"
)

// hsmPassphrases are files with the passphrases of a NetHSM's own administrator. They are only read.
type hsmPassphrases struct{ admin, unlock string }

func (f *hsmPassphrases) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.admin, "hsm-admin-passphrase", "", "file with the passphrase of the NetHSM's user admin")
	cmd.Flags().StringVar(&f.unlock, "hsm-unlock-passphrase", "", "file with the unlock passphrase for a new NetHSM")
}

// prepareHSM prepares the HSM of a new installation. Call done when it has all keys.
func (a *app) prepareHSM(ctx context.Context, house setup.House, files hsmPassphrases) (held *ceremony.Held, done func(), err error) {
	device := ceremony.Device{
		URL: house.HSMURL(), Namespace: house.HSMNamespace(),
		NamespaceAdmin: nethsm.PassphraseFile(house.HSMNamespaceAdmin()), Operator: nethsm.PassphraseFile(house.HSMOperator()),
		Step: func(what string) { a.say("HSM", what) },
	}
	if device.Trust, err = nethsm.ParseTrust(house.HSMTrust); err != nil {
		return nil, nil, err
	}
	stop := func() {}
	if house.HSM == setup.SoftwareHSM {
		if stop, err = startSoftHSM(ctx, house); err != nil {
			return nil, nil, err
		}
		// Nobody unlocks it, so one passphrase is enough.
		device.Administrator = nethsm.PassphraseFile(house.HSMAdmin())
		device.Unlock = device.Administrator
	} else {
		device.Unlock, device.Administrator = files.ask(ctx)
	}
	if held, err = ceremony.Hold(ctx, device); err != nil {
		stop()
		return nil, nil, err
	}
	return held, func() { held.Close(); stop() }, nil
}

// ask returns functions that read the files, or ask at the terminal, once each. A new device
// gets what is typed, so it is then typed twice.
func (f hsmPassphrases) ask(ctx context.Context) (unlock, admin ceremony.Passphrase) {
	isNew := false // the unlock passphrase is wanted first, and only then
	once := func(file, flag, what string) ceremony.Passphrase {
		known := ""
		return func() (string, error) {
			if known != "" {
				return known, nil
			}
			if flag == "unlock" {
				isNew = true
			}
			text, err := readPassphrase(ctx, file, "--hsm-"+flag+"-passphrase", what, isNew)
			known = string(text)
			return known, err
		}
	}
	return once(f.unlock, "unlock", "New unlock passphrase of the NetHSM"), once(f.admin, "admin", "Passphrase of the NetHSM's user admin")
}

func readPassphrase(ctx context.Context, file, flag, what string, twice bool) ([]byte, error) {
	if file != "" {
		return config.ReadSecretFile(file)
	}
	text, err := prompt.Secret(ctx, what)
	if errors.Is(err, prompt.ErrNoTerminal) {
		return nil, failure.Usagef("%s is needed, and there is no terminal to ask at; name a file of mode 0600 with %s", what, flag)
	}
	if err != nil || !twice {
		return text, err
	}
	again, err := prompt.Secret(ctx, "The same again")
	if err == nil && !bytes.Equal(text, again) {
		err = errors.New("the two passphrases differ")
	}
	return text, err
}

// startSoftHSM runs the software HSM until stop is called.
func startSoftHSM(ctx context.Context, house setup.House) (stop func(), err error) {
	program, err := process.Beside(setup.SoftHSMProgram)
	if err != nil {
		return nil, err
	}
	listening := &firstLine{arrived: make(chan struct{})}
	var said bytes.Buffer
	p, err := process.Start(process.Command{Program: program, Args: house.SoftHSMArgs(), Stdout: listening, Stderr: &said})
	if err != nil {
		return nil, err
	}
	const patience = 10 * time.Second
	stop = func() { p.Stop(patience) }
	select {
	case <-listening.arrived:
		return stop, nil
	case <-p.Exited():
		return nil, fmt.Errorf("the software HSM ended (%s): %s", p.Ended(), bytes.TrimSpace(said.Bytes()))
	case <-ctx.Done():
		stop()
		return nil, ctx.Err()
	}
}

// firstLine tells when something was written.
type firstLine struct {
	arrived chan struct{}
	begun   bool
}

func (f *firstLine) Write(data []byte) (int, error) {
	if !f.begun {
		f.begun = true
		close(f.arrived)
	}
	return len(data), nil
}
