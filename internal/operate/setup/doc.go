// Package setup makes small installations of reprosign: all processes of one operator on one
// machine, or one of the [JoinRoles] on a machine that joins an installation.
//
// An installation is a [Plan]: a list of files that depend only on the files before them.
// [Plan.Make] makes those that are missing and never changes one that is there. So it can be
// interrupted at any time and called again, and a second call does nothing.
//
// An [Installer] does the work of the commands. [Installer.Init] and [Installer.Join] decide on a
// plan and carry it out. [Installer.AddSuite] and [Installer.AddIndex] extend an installation: they
// give the signer a key, then name its certificate in the next policy, by the rules of package
// policyedit.
package setup
