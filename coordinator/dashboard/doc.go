// Package dashboard serves the public web pages, the same contents as JSON, and the public
// log as C2SP tlog-tiles (docs/reference/http.md). It is read-only and needs no key.
//
// Call [New] with a [Reader] first, then serve [Board.Handler].
//
// The Reader returns only public data. In particular it returns no digests of built files
// while rebuilders could still copy them. The database's views ensure this, not the
// dashboard.
//
// A page and its JSON form are made from the same value. Pages load nothing from other
// servers. If a page shows an unfinished release, one script keeps the page up to date;
// without scripts the browser reloads it from time to time.
//
// Run [Board.Run] concurrently with the server. It notifies clients of changes, and lets
// the board cache pages until the next change.
//
// # Rules for the texts
//
//   - A state is shown by icon, word and color together, for readers who cannot see colors.
//   - A build that is missing or failed is never called different from the others.
//   - A file that is signed by approval never has the word, icon or color of a reproduced
//     file.
//   - Next to each verdict, the page says what the verdict does not prove.
package dashboard
