// Package dashboard serves the public web pages, the same contents as JSON, and the public
// log as C2SP tlog-tiles (docs/reference/http.md). It is read-only and needs no key.
//
// Call [New] with a [Reader] first, then serve [Board.Handler].
//
// The Reader returns only what is public. In particular it returns no digests of a release
// before that is decided; the views of the database ensure this, not the dashboard.
//
// A page and its JSON form are made from the same value. Pages load nothing from other
// servers. If something on a page is open, one script keeps the page up to date; without
// scripts the browser loads it again from time to time.
//
// Call [Board.Run] beside the server: it tells clients of changes, and keeps each page until
// the next one.
//
// # Rules for the texts
//
//   - A state is shown by icon, word and colour together, for readers who cannot see colours.
//   - A build that is missing or failed is never called different from the others.
//   - What is signed by approval never has the word, icon or colour of a reproduced file.
//   - Next to each verdict the page says what it does not prove.
package dashboard
