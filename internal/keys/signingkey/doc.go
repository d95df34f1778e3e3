// Package signingkey creates, extends, merges, revokes and rotates the OpenPGP certificates
// of a signer. It also handles [X509] certificates for Secure Boot, and reads an [Existing]
// key for import.
//
// A [Ceremony] runs these operations for a person. It checks all input before the device
// signs, writes files, and prints the next steps.
//
// The signer's [State] holds the data that makes these steps safe: a record of the
// signatures that are not in the log, and the version of each certificate that the signer
// used last.
package signingkey
