package box

// TemporaryRoot exposes the location of temporary clusters.
var TemporaryRoot = temporaryRoot
