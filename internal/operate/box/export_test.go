package box

// TemporaryRoot is where throw-away clusters are.
var TemporaryRoot = temporaryRoot
