//go:build cgo

// Command reprosign-pkcs11 loads a PKCS #11 module for the signer, which starts it.
//
// Loading a module requires cgo. In a separate process, the module cannot crash the signer,
// and all other programs stay statically linked. Package internal/keys/cryptoki describes
// the messages.
package main

import (
	"fmt"
	"os"
	"runtime/debug"
	"strings"

	"github.com/reprosign/reprosign/internal/keys/cryptoki"
)

// version is set by the linker.
var version string

const help = `reprosign-pkcs11 loads a PKCS #11 module for reprosign-signer, which starts it.
It has no commands of its own. See docs/operate/other-devices.md in the manual of reprosign.
`

func main() {
	switch strings.Join(os.Args[1:], " ") {
	case cryptoki.Protocol:
		if err := serve(); err != nil {
			fmt.Fprintln(os.Stderr, "reprosign-pkcs11:", err)
			os.Exit(1)
		}
	case "--version":
		if info, ok := debug.ReadBuildInfo(); ok && version == "" {
			version = info.Main.Version
		}
		fmt.Println("reprosign-pkcs11 version", version)
	case "--help", "-h":
		fmt.Print(help)
	default:
		fmt.Fprint(os.Stderr, "reprosign-pkcs11: unknown arguments; it must have the same version as reprosign-signer\n\n", help)
		os.Exit(2)
	}
}
