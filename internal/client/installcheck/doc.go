// Package installcheck verifies the evidence of packages on a user's machine, before apt or pacman
// unpacks them. It does the work of reprosign-verify enable, and of the hooks that this installs.
//
// Whoever has the repository's signing key writes its index and all that the repository serves. So
// nothing from there counts unless it follows from the trust file that the user gave, and a package
// that cannot be judged is refused.
//
// The packages apt and pacman below this one implement [Manager].
package installcheck
