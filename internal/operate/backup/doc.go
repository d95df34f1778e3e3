// Package backup writes one machine of an installation, in any role, to one encrypted file, and restores it.
//
// [Write] makes a backup, [Restore] an installation of it, and [RestoreInPlace] repairs one
// whose directory was replaced by an old copy. docs/operate/backup.md describes the commands.
//
// # One history
//
// A backup may be older than the log, and may be restored twice. So a restored installation
// never signs with the old log key (docs/design/invariants.md, 9). It gets a policy with a new
// key and origin before its coordinator can start. The time is in the origin and in the serial,
// so that neither repeats one that was lost.
//
// Witnesses cannot prove that nothing was lost: a lost policy may have replaced them. Only a move
// continues the log. [Prepare] stores a ticket at the new place. [Write] blocks the old
// installation and names the ticket in the backup. [Restore] deletes the ticket before the new
// installation can start. So one backup continues the log, once.
//
// A separate database can outlive its coordinator, which then gets only its files back, and the log
// goes on. A database that is loaded from a backup gets new passwords, so that other coordinators,
// which have the old log key, stay out.
//
// Other parties must not contradict themselves either. Except in a move, a witness gets a new key,
// and a rebuilder whose log may have gone on gets no old tasks.
//
// # The file
//
// It is a tar archive in age encryption, with only regular files:
//
//	database/N    pieces of the output of pg_dump --format=custom
//	settings/…    settings, keys, sealed passphrases, certificates and policies
//	softhsm/…     keys of the software HSM
//	signer/…      the signer's promises and, unless it is no newer than the dump, its copy of the log
//	spool/…       the rebuilder's tasks and statements, without outputs
//	witness/…     for a move: what the witness has cosigned
//	monitor/…     for a move: what the monitor has seen
//	hsm-backup/…  the newest intact backup of a NetHSM
//	systemd/…     drop-ins of our units
//	backup.json   what the backup is
//
// After the end of the archive comes the signature of its SHA-256, as JSON. The machine's most trusted
// party makes it, with the key that the policy names. age does not say who has encrypted a file.
//
// The files are read in this order. Keys and statements are stored before the database
// refers to them, and keys before the settings do. So the later parts have everything that the
// earlier ones need, although the installation keeps running. The backup of the HSM is chosen
// first, because its passphrases are sealed before the device gets them.
//
// Promises refer to the database, so they are cut to their size before the dump. A promise whose
// decision is not in the log would keep the signer from ever signing those bytes. Without a
// promise the signer uses the log: a signature that is in the dump is repeated, and one that is
// lost may be replaced, like every later one.
package backup
