// Package doctor examines an installation from outside its processes. [Examine] implements
// reprosign doctor, and [Watch] reports to reprosign run whether the processes are ready.
//
// Running processes report their own findings (package health). Doctor also checks the
// installation's files, so that it can report on processes that do not respond. It does not
// change the installation.
package doctor
