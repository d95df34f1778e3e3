// Package remote copies a package repository from the host that serves it, and back. The
// host is a bucket, which is reached through rclone, or a directory in a Git branch, which
// is reached through git. Both programs are found in PATH, and get the user's environment
// with a few changes.
//
// [Download] and [DownloadIndexes] return a [Copy]. The caller changes the files in its
// directory, and calls [Copy.Upload]. Times, sizes and a bucket's checksums cannot be
// trusted to show a change. So a Copy records the SHA-256 of each file that the host has,
// and uploads the files that differ from this record. Hidden directories contain only
// working files, and are never copied.
//
// # Terms
//
//   - A stand-in is an empty local file in place of a package that was not downloaded. A
//     copy with stand-ins is partial.
//   - A twin is a second copy of a file in a bucket, with spaces in place of the plus signs
//     in its name. S3 reads a + in a URL as a space.
//   - The marker is a file in a bucket which shows that the other files were uploaded with
//     Cache-Control headers.
//
// # Limits
//
// The names on a host are not trusted. Each must be a relative path in UTF-8 of at most
// 1024 bytes, without control characters and without the elements "." and "..". A list of
// names or a record may have 256 MiB. Files are streamed to the disk, and their sizes are
// not limited.
package remote
