// Package backup writes one machine of an installation, in any role, to one encrypted file,
// and restores it.
//
// [Write] creates a backup, and [Restore] creates an installation from it. [RestoreInPlace]
// repairs an installation whose directory was replaced by an old copy.
// docs/operate/backup.md describes the commands.
//
// # One history
//
// A backup may be older than the log, and may be restored twice. Continuing the log from it
// could fork the log. So except in a move (see below), an installation whose database is
// restored does not sign with the old log key (docs/design/invariants.md, 9). It gets a
// policy with a new key and origin (the log's name) before its coordinator can start. The
// new origin and the policy's serial contain the current time, so that they cannot repeat
// those of a lost policy.
//
// Witnesses, which cosign the log, cannot prove that nothing was lost, because a lost
// policy may have replaced them. So a log continues from a backup only in a planned move.
// [Prepare] stores a one-time ticket at the new place. [Write] blocks the old installation
// and names the ticket in the backup. [Restore] records which backup has used the ticket
// before it unpacks anything, and deletes the ticket at the end. So only one backup can
// continue the log, and only once.
//
// A separate database can outlive its coordinator. The coordinator then gets only its files
// back, and the log continues. A database that is loaded from a backup gets new passwords,
// to lock out other coordinators that have the old log key.
//
// Other parties must not contradict their earlier statements either. Except in a move, a
// witness gets a new key, and a rebuilder gets no old tasks back if its log may have
// continued.
//
// # The file
//
// A backup is an age-encrypted tar archive that contains only regular files:
//
//	database/N    pieces of the output of pg_dump --format=custom
//	settings/…    settings, keys, sealed passphrases, certificates and policies
//	softhsm/…     keys of the software HSM
//	signer/…      the signer's promises (see below) and its copy of the log
//	spool/…       the rebuilder's tasks and statements, without outputs
//	witness/…     for a move: the witness's state
//	monitor/…     for a move: the monitor's state
//	hsm-backup/…  the newest intact backup of a NetHSM
//	systemd/…     drop-ins of reprosign's units
//	backup.json   the manifest
//
// Except in a move, a machine whose coordinator runs its own database leaves out the
// signer's copy of the log, and any other machine leaves out the spool.
//
// A signature over the archive's SHA-256 follows the end of the archive, as JSON, because
// age does not authenticate the sender. The machine's most trusted party signs, with the
// key that the policy names. If that key is not available, the backup is unsigned.
//
// The files are read in the order above. Keys and statements are stored before the database
// refers to them, and keys before the settings do. So the later parts have everything that
// the earlier parts need, although the installation keeps running. The backup of the HSM is
// chosen before the settings are read, because its passphrases are sealed before the device
// gets them.
//
// A promise is the signer's record of the decision to which a signature belongs. Promises
// refer to the database, so their file is truncated to the size that it had before the
// dump. A promise whose decision is not in the log would keep the signer from ever signing
// those bytes. Without a promise the signer consults the log: it returns a signature that
// is in the dump, and may sign again if the signature was lost.
package backup
