// Package backup writes one machine of an installation, in any role, to one encrypted file,
// and restores it.
//
// [Write] creates a backup, and [Restore] creates an installation from it. [RestoreInPlace]
// repairs an installation whose directory was replaced by an old copy.
// docs/operate/backup.md describes the commands.
//
// # One history
//
// A backup may be older than the log, and may be restored twice. So a restored installation
// never signs with the old log key (docs/design/invariants.md, 9). It gets a policy with a
// new key and origin before its coordinator can start. The new origin and serial contain
// the current time, so that they cannot repeat those of a lost policy.
//
// Witnesses cannot prove that nothing was lost, because a lost policy may have replaced
// them. Only a move continues the log. [Prepare] stores a ticket at the new place. [Write]
// blocks the old installation and names the ticket in the backup. [Restore] deletes the
// ticket before the new installation can start. So only one backup can continue the log,
// and only once.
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
//	signer/…      the signer's promises and, unless it is no newer than the dump, its copy of the log
//	spool/…       the rebuilder's tasks and statements, without outputs
//	witness/…     for a move: the witness's state
//	monitor/…     for a move: the monitor's state
//	hsm-backup/…  the newest intact backup of a NetHSM
//	systemd/…     drop-ins of reprosign's units
//	backup.json   the manifest
//
// A signature over the archive's SHA-256 follows the end of the archive, as JSON, because
// age does not authenticate the sender. The machine's most trusted party signs, with the
// key that the policy names.
//
// The files are read in the order above. Keys and statements are stored before the database
// refers to them, and keys before the settings do. So the later parts have everything that
// the earlier parts need, although the installation keeps running. The backup of the HSM is
// chosen first, because its passphrases are sealed before the device gets them.
//
// Promises refer to the database, so their file is truncated to the size that it had before
// the dump. A promise whose decision is not in the log would keep the signer from ever
// signing those bytes. Without a promise the signer uses the log: it repeats a signature
// that is in the dump, and may replace a lost signature, as it may every later signature.
package backup
