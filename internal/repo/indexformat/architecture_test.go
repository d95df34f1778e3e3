package indexformat

import "testing"

func TestWhichArchitecturesCompeteOnAMachine(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		format           *Format
		a, b             string
		servesAll, share bool
	}{
		{&apt, "amd64", "amd64", true, true},
		{&apt, "all", "all", true, true},
		{&apt, "all", "amd64", true, true},
		{&apt, "amd64", "all", false, true},
		{&apt, "amd64", "arm64", false, false},
		{&apt, "any", "amd64", false, false},
		// All clients of a database have the same architecture.
		{&pacman, "any", "x86_64", true, true},
		{&pacman, "x86_64", "any", true, true},
	} {
		if got := c.format.ServesAllOf(c.a, c.b); got != c.servesAll {
			t.Errorf("%s: ServesAllOf(%s, %s) is %t", c.format.Name, c.a, c.b, got)
		}
		if got := c.format.ShareClients(c.a, c.b); got != c.share {
			t.Errorf("%s: ShareClients(%s, %s) is %t", c.format.Name, c.a, c.b, got)
		}
	}
}
