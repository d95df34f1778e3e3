package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/durable"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/process"
	"github.com/reprosign/reprosign/internal/base/words"
)

// A signer moves to another machine in three steps, so that no mistake loses the only copy
// of a secret: it puts all its secrets into an invitation (the file with which its
// successor joins), the admins replace it in the policy, and then it is removed.

// handedOverFile returns the file that stores the [signerSecrets.digest] of the last
// invitation for a move.
func (p Place) handedOverFile() string { return p.Private(signerName, "handed-over") }

// HasHandedOverSigner reports whether reprosign invite signer --move has run here.
func (p Place) HasHandedOverSigner() bool { return osfile.NameExists(p.handedOverFile()) }

// removingFile returns the marker file that exists while the removal of a signer's files is
// unfinished.
func (p Place) removingFile() string { return p.Public("signer-removal-unfinished") }

// inviteSuccessor is like [inviteSigner] for a move. It includes all secrets, and records
// their digest for [PlanSignerRemoval].
func inviteSuccessor(_ context.Context, _ Installer, p Place, invitation *Invitation) (err error) {
	if invitation.Signer, err = p.readSignerSecrets(true); err != nil {
		return err
	}
	digest, err := invitation.Signer.digest()
	if err != nil {
		return err
	}
	if err := makeDirectory(Directory{p.Private(signerName, ""), privateDir}); err != nil {
		return err
	}
	return Rewrite(fileContent{Path: p.handedOverFile(), Data: digest, Mode: private})
}

// withoutVolatile returns a copy of x without the items that signing changes: the software
// HSM's state and the record of signatures.
func (x *signerSecrets) withoutVolatile() signerSecrets {
	rest := *x
	rest.Items = maps.Clone(x.Items)
	delete(rest.Items, softHSMItem)
	delete(rest.Items, recordItem)
	return rest
}

func (x *signerSecrets) digest() ([]byte, error) {
	data, err := attest.MarshalCanonical(x.withoutVolatile())
	defer clear(data)
	return fmt.Appendln(nil, attest.SHA256(data)), err
}

// SignerRemoval is the removal of a signer that has moved to another machine.
type SignerRemoval struct {
	Place

	Paths []string // the files and directories to delete; none if there is no signer
}

// PlanSignerRemoval returns the files to delete for the signer whose directory contains
// settingsPath. It returns an error unless newestPolicy has replaced that signer, and the
// signer's current secrets were put into an invitation for a move. If a removal has already
// begun, it skips these checks. If there is no signer, it returns no paths. It changes
// nothing.
func PlanSignerRemoval(settingsPath string, newestPolicy *policy.Version) (r SignerRemoval, err error) {
	if r.Place, err = Locate(filepath.Dir(settingsPath)); err != nil {
		return r, err
	}
	if !osfile.NameExists(r.removingFile()) {
		s, err := ReadSigner(r.Public(SignerFile))
		if err != nil {
			return r, osfile.IgnoreMissing(err)
		}
		if err := r.checkReplaced(s, newestPolicy); err != nil {
			return r, err
		}
	}
	paths := []string{
		r.Private(signerName, ""), r.Private("hsm", ""), filepath.Dir(r.HSMBackupUser()), r.Private(revocationsDir, ""), r.HSMDeviceID(),
		r.state(signerName), r.state(hsmName), r.requestOf(signerName), r.Public(signerAnswersFile), r.Public(SignerFile), r.removingFile(),
	}
	if r.System() { // the state directory of a unit with DynamicUser is a symlink to this directory
		paths = slices.Insert(paths, 0, filepath.Join(unitPath, softHSMUnit), "/var/lib/private/reprosign-"+hsmName)
	}
	r.Paths = slices.DeleteFunc(paths, func(path string) bool { return !osfile.NameExists(path) })
	return r, nil
}

// checkReplaced returns an error if it is not safe to delete the signer s, because:
//   - its secrets differ from those in the last invitation for a move,
//   - newestPolicy still lists it, or lists no signer, or
//   - its passphrase is in a file that the removal would miss.
func (r SignerRemoval) checkReplaced(s *Signer, newestPolicy *policy.Version) error {
	x, err := r.readSignerSecrets(true)
	if err != nil {
		return err
	}
	digest, err := x.digest()
	if err != nil {
		return err
	}
	// A file that cannot be read counts as no invitation.
	if handedOver, _ := os.ReadFile(r.handedOverFile()); !bytes.Equal(handedOver, digest) {
		return failure.Advise(failure.Usagef("signer %s has keys or passphrases that have not been handed over to a new signer", s.Name),
			"nothing was changed; run reprosign invite signer --move --to KEY, and let a new signer join with that")
	}
	if _, err := newestPolicy.SignerKey(s.Name); err == nil || len(newestPolicy.Signers) == 0 {
		return failure.Advise(failure.Usagef("policy %d has not replaced signer %s", newestPolicy.Serial, s.Name),
			"nothing was changed; first run reprosign policy edit --add signer-request.txt --remove-signer %s", s.Name)
	}
	if file := s.OperatorPassphrase(); file != "" && file != r.HSMOperator() {
		return failure.Advise(failure.Usagef("the signer's passphrase is in %s, which reprosign did not create and does not delete", file),
			"nothing was changed; move it to %s, and name that in %s", r.HSMOperator(), s.file)
	}
	return nil
}

// RemoveSigner deletes a signer's files, and keeps it from being started again. Under systemd it
// stops the services. It can be called again after an interruption.
func (i Installer) RemoveSigner(ctx context.Context, r SignerRemoval) error {
	files, err := r.withoutSigner()
	if err != nil {
		return err
	}
	// Write the marker before deleting anything, and delete it last. While it exists,
	// PlanSignerRemoval skips its checks, which need the files that are being deleted.
	if _, err := rewrite(append(files, fileContent{Path: r.removingFile(), Mode: public})...); err != nil {
		return err
	}
	if r.System() {
		args := []string{"disable", "--now", signerUnit, hsmBackupTimer}
		if osfile.NameExists(filepath.Join(unitPath, softHSMUnit)) {
			args = append(args, softHSMUnit)
		}
		if err := process.Run(ctx, process.Streams{Stdout: i.Output, Stderr: i.Output}, "systemctl", args...); err != nil {
			return err
		}
	}
	for _, path := range append(r.Paths, r.removingFile()) {
		if err := os.RemoveAll(path); err != nil {
			return fmt.Errorf("removing the signer: %w", err)
		}
	}
	return nil
}

// withoutSigner returns the files to rewrite once the signer is gone: init's stored
// [Answers], the settings of the command reprosign, and [ProcessesFile]. It fails if
// reprosign run still runs the signer or the software HSM.
func (p Place) withoutSigner() ([]fileContent, error) {
	dashboard := ""
	files, err := p.editAnswers(func(a *Answers) {
		// By default only a machine with a signer has a rebuilder, so record it explicitly.
		a.Rebuilder = a.HasRebuilder()
		a.HSM = NoHSM
		a.HSMTrust = ""
		dashboard = a.PagesURL()
	})
	if err != nil {
		return nil, err
	}
	// From now on, certificates come from the dashboard. If the settings cannot be edited,
	// the user merely has to pass a flag.
	if cli, err := readSettings(p.Public(commandSettings)); err == nil && cli.get("dashboard") == "" {
		cli.set("dashboard", dashboard)
		files = append(files, cli.content())
	}
	if p.System() {
		return files, nil
	}
	all, err := ReadProcesses(p.Dir)
	if err != nil {
		return nil, err
	}
	var others []Process
	var running error
	for _, one := range all {
		if one.Name != signerName && one.Name != hsmName {
			others = append(others, one)
		} else if err := durable.CheckUnlocked(one.lockFile(p.Dir)); errors.Is(err, durable.ErrInUse) {
			running = fmt.Errorf("the %s still runs", one.Name)
		}
	}
	if running != nil {
		return nil, failure.Advise(running, "nothing was changed; stop reprosign run, and start only the others: %s", runOnly(p.Dir, others))
	}
	data, err := encodeProcesses(others)
	return append(files, fileContent{Path: p.Public(ProcessesFile), Data: data, Mode: public}), err
}

// runOnly returns the command that starts the processes in list of the installation in dir.
func runOnly(dir string, list []Process) string {
	command := []string{"run", dir}
	for _, p := range list {
		command = append(command, p.Name)
	}
	return words.Invocation{}.Here(command...) // The command finds its settings in the directory.
}
