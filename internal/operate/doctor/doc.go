// Package doctor examines an installation from outside its processes. [Examine] does the work of
// reprosign doctor, and [Watch] tells reprosign run whether the processes are ready.
//
// Running processes report their own findings (package health). For those that do not answer,
// the same rules are applied to the installation's files. Nothing is changed.
package doctor
