package postgres

// TemporaryRoot exposes the location of temporary clusters.
var TemporaryRoot = temporaryRoot
