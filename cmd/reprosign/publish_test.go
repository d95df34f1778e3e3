package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/policy"
)

func TestPublishSwapsInWhatWasSigned(t *testing.T) {
	t.Parallel()
	p := newPublisher(t, policy.IndexApt)
	hello, world := filepath.Join(t.TempDir(), "hello_1_all.deb"), filepath.Join(t.TempDir(), "world_1_all.deb")
	write(t, hello, debOf(t, "Package: hello\nVersion: 1\nArchitecture: all\n"), nil)
	write(t, world, debOf(t, "Package: world\nVersion: 1\nArchitecture: all\n"), nil)
	listed := func() string { return string(read(t, filepath.Join(p.dir, "dists/stable/main/binary-all/Packages"))) }

	if out := p.run(t, exitOK, "publish", p.dir, hello); !strings.Contains(out, "ok: "+p.dir+"\n") {
		t.Errorf("it does not say where:\n%s", out)
	}
	suite := filepath.Join(p.dir, "dists/stable")
	p.run(t, exitOK, "verify", filepath.Join(suite, "InRelease"), filepath.Join(suite, "InRelease.evidence.json"), "--signature", filepath.Join(suite, "Release.gpg"))
	if out := p.run(t, exitOK, "publish", p.dir, hello); !strings.Contains(out, "lists these packages already") || p.signing.made() != 1 {
		t.Errorf("again, with nothing new, %d indexes signed:\n%s", p.signing.made(), out)
	}

	before := listed()
	p.signing.refuse(-1, "pool/stable/world_1_all.deb: not decided")
	if out := p.run(t, exitRefused, "publish", p.dir, world); !strings.Contains(out, "refused: pool/stable/world_1_all.deb: not decided\n") {
		t.Errorf("refused:\n%s", out)
	}
	if _, err := os.Stat(filepath.Join(p.dir, "pool/stable/world_1_all.deb")); err == nil || listed() != before {
		t.Errorf("a refused package is in the repository: %v\n%s", err, listed())
	}
	p.signing.refuse(0)
	p.run(t, exitOK, "publish", p.dir, world, "--remove", hello)
	if got := listed(); strings.Contains(got, "hello") || !strings.Contains(got, "Package: world\n") {
		t.Errorf("after the change it lists\n%s", got)
	}
}
