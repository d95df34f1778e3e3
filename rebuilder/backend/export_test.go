package backend

// DebianRemedy returns what the operator is told about a build log with unmet dependencies.
func DebianRemedy(log string) string { return (&tailBuffer{kept: []byte(log)}).remedy() }
