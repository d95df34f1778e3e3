package setup

// HSMSecrets returns the sealed file with the unlock, backup and administrator passphrases of the NetHSM.
func (p Place) HSMSecrets() string { return p.Private("hsm", "secrets.sealed") }

// HSMBackupPassphrase returns the file with the passphrase that encrypts the NetHSM's backups,
// in an installation without a sealed file.
func (p Place) HSMBackupPassphrase() string { return p.Private("hsm", "backup-passphrase") }

// HSMBackupUser returns the file with the passphrase of the NetHSM's user who makes backups.
func (p Place) HSMBackupUser() string { return p.Private("hsm-backup", "passphrase") }

// HSMBackupDue returns the file that exists from the start of a change of the NetHSM until its backup.
func (p Place) HSMBackupDue() string { return p.Private("hsm", "backup-due") }

// HSMRotating returns the file that exists while a rotation of the NetHSM's passphrases is unfinished.
func (p Place) HSMRotating() string { return p.Private("hsm", "rotating") }

// HSMDeviceID returns the file with the id of the NetHSM that was set up or restored.
func (p Place) HSMDeviceID() string { return p.Public("hsm-device-id") }

// HSMAdmin returns the file with the passphrase of the software HSM's administrator.
func (p Place) HSMAdmin() string { return p.Private("hsm", "admin") }

// HSMNamespaceAdmin returns the file with the passphrase of the one who manages the signing keys.
func (p Place) HSMNamespaceAdmin() string { return p.Private("hsm", "namespace-admin") }

// HSMOperator returns the file with the passphrase that the signer uses.
func (p Place) HSMOperator() string { return p.Private(signerName, "passphrase") }

// HSMAdminFiles returns the files that may hold passphrases of the NetHSM's administrators.
func (p Place) HSMAdminFiles() []string {
	return []string{p.HSMAdmin(), p.HSMNamespaceAdmin(), p.HSMBackupPassphrase()}
}
