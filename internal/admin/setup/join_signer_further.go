package setup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"reflect"
	"slices"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/userfile"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// planFurtherSigner plans an additional signer. It uses the same device as the signer that
// wrote the invitation, an encrypted file with the device's passphrases and certificates.
// If it has already joined, the plan updates its settings and files from the invitation.
func (g joiner) planFurtherSigner(ctx context.Context, s *Signer) (rolePlan, error) {
	invited := g.invitation.Signer
	files, err := g.invitedFiles(s)
	if err != nil {
		return rolePlan{}, err
	}
	// An installed signer that administers the HSM keeps its files. It may only resume a
	// move.
	if osfile.NameExists(s.file) && s.hasAdminSecrets() {
		if files, err = invited.remainingMoveFiles(s, files); err != nil {
			return rolePlan{}, err
		}
	}
	if err := g.useInvitedDevice(ctx, s); err != nil {
		return rolePlan{}, err
	}
	g.useInvitedKeys(&s.Signer)
	plan := g.baseSignerPlan(s, invited.has(softHSMItem), invited.has(backupUserItem))
	// The link key signs attestations for repro-threshold. Under systemd, the unit gets it
	// as a credential.
	if invited.has(linkKeyItem) && g.System() {
		dir := filepath.Join(unitPath, signerUnit+".d")
		text := "[Service]\nLoadCredential=link:" + g.Private(signerName, linkKeyItem) + "\n"
		plan.Directories = append(plan.Directories, Directory{dir, publicDir})
		files = append(files, File{filepath.Join(dir, "credential-link.conf"), "systemd drop-in", public, fixed(text)})
	}
	for _, f := range files {
		if f.Secret() {
			plan.Directories = append(plan.Directories, Directory{filepath.Dir(f.Path), privateDir})
		}
	}
	plan.Files = slices.Concat(plan.Files, files, []File{{s.file, "settings of reprosign-signer", public, s.encode}})
	// The plan creates only missing files. For a signer that has joined before, update
	// supplies the new content of the invited files, and of the settings if they differ.
	plan.update = func(ctx context.Context) ([]fileContent, error) {
		stored, err := ReadSigner(s.file)
		if err != nil {
			return nil, err
		}
		if err := plan.MakeDirectories(); err != nil {
			return nil, err
		}
		s.NATS = stored.NATS // the invitation may just have changed it
		if !reflect.DeepEqual(s.Signer, stored.Signer) {
			files = slices.Insert(files, 0, File{Path: s.file, Mode: public, Make: s.encode})
		}
		return contentsOf(ctx, files)
	}
	return plan, nil
}

// remainingMoveFiles returns the files that s still lacks, where s already administers its
// NetHSM. This is allowed only to resume a move, in which s takes over from the inviting
// signer. It returns an error if the invitation is not for a move, or would change the keys
// or secrets of s, because these may be newer than the invitation, and exist nowhere else.
func (x *signerSecrets) remainingMoveFiles(s *Signer, files []File) ([]File, error) {
	// true includes the secrets that only a move carries.
	own, err := s.Place().readSignerSecrets(true)
	if err != nil {
		return nil, err
	}
	// The invitation must be for a move, and have the keys, the device and each nonvolatile
	// item of s. The software HSM is exempt from the comparison of devices, because its URL
	// is chosen on each machine.
	same := x.Move && slices.Equal(own.Keys, x.Keys) && (own.HSM == x.HSM || x.has(softHSMItem))
	for name, data := range own.withoutVolatile().Items {
		same = same && bytes.Equal(data, x.Items[name])
	}
	if !same {
		return nil, failure.Advise(failure.Usagef("signer %s administers the HSM, so it takes no keys or passphrases from another", s.Name),
			"nothing was changed; run reprosign invite here, and reprosign join on the other signer")
	}
	return slices.DeleteFunc(files, func(f File) bool { return osfile.NameExists(f.Path) }), nil
}

// invitedFiles validates the signer's secrets in the invitation, and returns them as files
// with their local paths.
func (g joiner) invitedFiles(s *Signer) ([]File, error) {
	invited := g.invitation.Signer
	if err := invited.check(); err != nil {
		return nil, failure.Usagef("%s: %w", g.options.Invitation, err)
	}
	var files []File
	for _, name := range slices.Sorted(maps.Keys(invited.Certificates)) {
		file := g.certificateFile(name)
		if err := checkNotOlder(file, invited.Certificates[name]); err != nil {
			return nil, err
		}
		files = append(files, File{file, "certificate of a signing key", public, fixed(invited.Certificates[name])})
	}
	for _, name := range slices.Sorted(maps.Keys(invited.Revocations)) {
		files = append(files, File{g.Private(revocationsDir, name), "revocation certificate", private, fixed(invited.Revocations[name])})
	}
	for _, item := range g.signerItems(s.State) {
		if invited.has(item.name) {
			files = append(files, File{item.path, item.what, item.mode, fixed(invited.Items[item.name])})
		}
	}
	return files, nil
}

// checkNotOlder returns an error if offered is an older version of the OpenPGP certificate
// in file, so that it would undo an extension or a revocation. It accepts an offered
// certificate that is revoked, or is for another key.
func checkNotOlder(file string, offered []byte) error {
	data, err := userfile.ReadDecoded(file, openpgp.MaxPublishedFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("comparing the invitation with this signer's certificate: %w", err)
	}
	own, err := signingkey.Parse(file, data)
	if err != nil {
		return nil //nolint:nilerr // it is damaged, or of another kind
	}
	next, err := signingkey.Parse(file, offered)
	if err == nil && next.Fingerprint() == own.Fingerprint() && !next.Revoked() {
		if err := next.Published.CheckReplaces(own.Published); err != nil {
			return failure.Advise(failure.Usagef("the invitation has an older version of %s: %w", file, err),
				"nothing was changed; make a new invitation; if the key was extended or revoked only on this signer, first copy that file to the first signer, "+
					"and run there, in the directory of its certificates: `reprosign-signer key merge %s COPY`", words.Shell(filepath.Base(file)))
		}
	}
	return nil
}

// useInvitedDevice configures s for the device in the invitation, and checks that this
// machine can use it.
func (g joiner) useInvitedDevice(ctx context.Context, s *Signer) (err error) {
	invited := g.invitation.Signer
	o := g.options.Signer
	device := Answers{HSM: invited.HSM}
	secret := g.secretSetting(signerName, "passphrase", "passphrase")
	if osfile.NameExists(s.file) && s.Kind() != device.Kind() {
		return failure.Advise(failure.Usagef("the invitation has another kind of device than signer %s", s.Name), "let a new signer join with it")
	}
	if kind := device.Kind(); kind != NetHSM {
		// A socket or a module may be in another place on each machine. So prefer the flag
		// --hsm, then the signer's own settings, and only then the invitation.
		if o.Answers.Kind() == kind {
			device.HSM = o.Answers.HSM
			o.Answers.HSM = "" // so that checkUnused accepts this flag
		} else if s.Kind() == kind {
			device.HSM = s.hsmAnswer()
		} else if kind == settings.KeyProgramKind {
			// Anybody can write an invitation, so it must not choose a command for this machine.
			return failure.Advise(failure.Usagef("the signers use a key program, and join takes no command from an invitation"),
				"nothing was changed; if this is the command that you expect, run join again with `--hsm %s`", words.Shell(words.Plain(invited.HSM)))
		}
		if err := o.checkUnused(); err != nil {
			return err
		}
		device.HSM, err = g.installer.locate(ctx, g.Place, device)
		Installation{Place: g.Place, Answers: device}.setTable(&s.Signer)
		return failure.Advise(err, "if the device is in another place on this machine, name that with --hsm")
	}

	// The device is a NetHSM, or the software HSM that simulates one.
	if err := o.checkUnused(); err != nil {
		return err
	}
	// The software HSM has already moved to this machine, and keeps its port.
	if invited.has(softHSMItem) && s.simulatesHSM() && s.NetHSM.URL != "" {
		return nil
	}
	s.NetHSM = settings.NetHSM{URL: invited.HSM, Trust: invited.Trust, User: invited.User, Tag: invited.Tag, Boot: invited.Boot, Passphrase: secret, Workers: s.NetHSM.Workers}
	if invited.has(softHSMItem) {
		address, err := freeLoopback(ctx, DefaultPorts.HSM)
		s.NetHSM.URL = "http://" + address
		return err
	}
	return failure.Advise(g.installer.Driver.CheckLogin(ctx, s, invited.Items[passphraseItem]), "nothing was changed; the invitation may be outdated, so create a new invitation")
}

// useInvitedKeys replaces the keys in s with the keys in the invitation, and copies the
// related settings. It warns of each OpenPGP key that s loses.
func (g joiner) useInvitedKeys(s *settings.Signer) {
	invited := g.invitation.Signer
	for _, installed := range s.Certificates {
		if !slices.ContainsFunc(invited.Keys, func(k invitedKey) bool { return k.ID == installed.Key }) {
			g.installer.Warn("the invitation does not have key %s, so this signer will not use it any more", installed.Key)
		}
	}
	s.Certificates = nil
	s.SecureBoot = nil
	for _, k := range invited.Keys {
		if file := g.certificateFile(k.File); k.SecureBoot {
			s.SecureBoot = append(s.SecureBoot, settings.KeyFile{File: file, Key: k.ID})
		} else {
			s.Certificates = append(s.Certificates, settings.Certificate{File: file, Key: k.ID})
		}
	}
	s.NextLog = cmp.Or(invited.NextLog, s.NextLog)
	s.ShortRPMSignaturesFrom = cmp.Or(invited.ShortFrom, s.ShortRPMSignaturesFrom)
	if invited.has(linkKeyItem) {
		s.LinkKey = g.secretSetting(signerName, linkKeyItem, "link")
	}
}
