package backend

// DebianRemedy returns the advice for the operator about a build log with unmet
// dependencies.
func DebianRemedy(log string) string { return (&tailBuffer{kept: []byte(log)}).remedy() }
