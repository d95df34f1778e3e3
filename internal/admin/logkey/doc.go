// Package logkey changes the key of an evidence log. It implements the commands reprosign
// log rotate, log end and log switch.
//
// The policy contains the key, so a new key needs a new policy, which the admins sign. The
// new policy may also change the log's name (its origin). Then the log has ended, and the
// next log continues with the same entries.
//
// A release that was decided under the old key is never signed under the new key. So the
// new policy must not come into force before all decided releases are signed. These are the
// steps:
//
//  1. [Rotate] or [End] returns the next policy. Call one of them first.
//  2. Coordinators and witnesses get the new key, and the admins sign the policy.
//  3. [Switch] waits for the missing signatures, submits the policy, and writes a record,
//     which proves that the log under the new key continues the old log.
//
// docs/operate/next-log.md describes the steps for operators, and docs/spec/log.md the
// files of the record.
package logkey
