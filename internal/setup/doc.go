// Package setup makes small installations of reprosign: all processes of one operator on one
// machine, or one rebuilder that joins an installation of others.
//
// An installation is a [Plan]: a list of files that depend only on the files before them.
// [Plan.Make] makes those that are missing and never changes one that is there. So it can be
// interrupted at any time and called again, and a second call does nothing.
//
// Call [House.Plan] or [Guest.Plan] first, then [Plan.Make].
//
// An installation grows in the same steps: [Signer.AddKey] gives the signer a key, then [AddSuite]
// or [AddIndex] names its certificate in the next policy.
package setup
