package setup

import (
	"fmt"

	"github.com/reprosign/reprosign/internal/base/osfile"
	"github.com/reprosign/reprosign/internal/base/words"
)

// NewTrustFileAdvice returns advice on how a party replaces its lost trust file, which has
// the policy that it trusts. The party must not download the file itself, because it could
// not verify the download.
func NewTrustFileAdvice(file string) string {
	return "an admin writes a new one with `reprosign trust export --dir trust`, and sends it to you; " +
		"then run `cp trust/trust.json " + words.Shell(file) + "`"
}

// NewAddressAdvice returns advice on how the publisher that has joined in dir switches to a
// new address of the bus. It returns "" if no publisher has joined there.
func NewAddressAdvice(dir string) string {
	if !osfile.NameExists(Place{Dir: dir}.requestOf(publisherName)) {
		return ""
	}
	return fmt.Sprintf("if the server has a new address, an admin runs `reprosign invite publisher >publisher.json`, and sends you the file; "+
		"then run `reprosign join publisher.json --role publisher --dir %s`", words.Shell(dir))
}
