// Package doctor examines an installation from outside its processes. [Examine] implements
// reprosign doctor, and [Watch] reports to reprosign run whether the processes are ready.
//
// Running processes report their own findings (package health). For processes that do not
// respond, doctor applies the same rules to the installation's files. It changes nothing.
package doctor
