// Package setup creates and changes small installations of reprosign: all processes of one
// operator on one machine, or one of the [JoinRoles] on a machine that joins an
// installation.
//
// A [Place] determines where the files are: in one directory, from which reprosign run
// starts the processes, or in the system's directories, for systemd. [Answers] are the
// user's choices, which init stores with the installation.
//
// An installation is described by a [Plan]: a list of files, each of which depends only on
// the files before it. [Plan.Make] creates the missing files and never changes an existing
// file. So it can be interrupted at any time and called again, and a call after a complete
// run does nothing.
//
// An [Installer] implements the commands. [Installer.Init] and [Installer.Join] build a
// plan and carry it out. [Installer.AddSuite] and [Installer.AddIndex] extend an
// installation: they give the signer a key, and then add its certificate to the next
// policy, using package policyedit.
package setup
