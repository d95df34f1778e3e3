package publisher

import "context"

// warnOfLongSignatures warns that old versions of rpm cannot install the packages in names
// because their signatures are too long.
func (c *Client) warnOfLongSignatures(_ context.Context, names []string) {
	c.Progress.Warnf("rpm before 4.17.1, such as on RHEL 8 and 9, cannot install %s, because an earlier version of reprosign "+
		"has decided on a long signature; upgrade the signers, and release a new version", abbreviateList(names))
}
