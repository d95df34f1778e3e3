//go:build image

package image_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// decoy makes a disk whose partitions have the labels of the signer's own partitions.
const decoy = `truncate -s 64M decoy.raw
printf 'label: gpt\nsize=16M,name=reprosign-esp\nname=reprosign-var\n' | sfdisk -q decoy.raw`

func TestImageBootsFromNVMeWithLargeSectorsAndUsesNoOtherDisk(t *testing.T) {
	const secondDisk = "-drive if=none,id=decoy,format=raw,file=decoy.raw -device usb-storage,drive=decoy "
	s := newSite(t, imageWithLargeSectors(t), server+nvme+secondDisk, "reprosign")
	before := s.host.Run(t, decoy+"\nsha256sum decoy.raw")
	g, _, _ := s.join(t)
	s.wantSigning(t, g, "1")
	g.powerOff()
	if after := s.host.Run(t, "sha256sum decoy.raw"); after != before {
		t.Error("the host has written to the other disk")
	}

	s.host.Run(t, "cp --sparse=always "+signedImages(t)+"/image/1/signer.raw decoy.raw")
	g = s.boot(t)
	g.expect(`another disk has a copy of this system`)
}

func TestImageBootsFromUSBAndHoldersFinishAnInterruptedJoin(t *testing.T) {
	s := newSite(t, signedImages(t)+"/image/1/signer.raw", server+usbDisk, "reprosign")
	g := s.boot(t)
	g.expect(`ok: sealed \S+secrets.sealed`)
	g.powerOff()

	// Whoever has the medium now must not be able to choose another HSM.
	s.host.Run(t, "sed -i 's/^hsm =.*/hsm = https:\\/\\/192.0.2.3/' medium/host.conf")
	g = s.boot(t)
	g.expect(`the join has stopped halfway`)
	g.powerOff()
	s.keepSealedFiles(t)

	g = s.open(t, "1", "#administer")
	console := g.run("echo yes | " + harness.Block(t, page+"#if-the-join-stops", "console"))
	harness.Expect(t, console, "HSM at https://192.0.2.4")
	s.addSigner(t, console)
	g.leave()
	s.wantSigning(t, g, "1")
}

func TestImageOfTheLastReleaseUpdatesAndKeepsItsState(t *testing.T) {
	released := releasedImage(t)
	s := newSite(t, released+"/image/1/signer.raw", virtio, released+"/bin/reprosign")
	g, _, _ := s.join(t)
	s.wantSigning(t, g, "1")
	g.powerOff()

	s.host.Run(t, "cp -r "+signedImages(t)+"/image/2/update medium/")
	g = s.open(t, "1", "#administer")
	g.run(harness.Block(t, page+"#update", "console"))
	g.leave()
	s.wantSigning(t, g, "2")
}
