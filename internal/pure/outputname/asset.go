package outputname

import "regexp"

// notInAssets matches what GitHub turns into one dot in the name of a release's asset, such as the
// tilde of hello-1.2~rc1-1.noarch.rpm.
var notInAssets = regexp.MustCompile(`[^\w+@-]+`)

// Asset returns the short name of a file, with a dot for the characters that a release on GitHub replaces.
func Asset(name string) string { return notInAssets.ReplaceAllString(Short(name), ".") }
