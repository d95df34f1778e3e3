//go:build long

package guides_test

import "testing"

func TestLongDnfInstallsThePackagesOfAllSubkeys(t *testing.T) {
	t.Parallel()
	rotatingSubkeys(t).Run(t, vendorKeys+`createrepo_c rpms
printf '[vendor]\nname=Vendor\nbaseurl=file:///home/rpms\ngpgkey=file:///home/vendor.asc\ngpgcheck=1\n' >vendor.repo
as() { dnf --installroot /home/$1 --releasever 1 --setopt reposdir=/home --assumeyes install $2; }
cp reprosign/certificates/vendor.asc .
as early by2
cp trust/primary-keys/$(key 0).asc vendor.asc
as new 'by*'

# rpm 4 keeps the certificate that it has.
if as early by3; then exit 1; fi
rpm --root /home/early -e gpg-pubkey-$(key 0 | cut -c 33- | tr A-F a-f)
as early 'by*'`)
}
