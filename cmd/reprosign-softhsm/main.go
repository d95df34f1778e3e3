// Command reprosign-softhsm imitates a NetHSM, a hardware security module, in software, for
// development and demonstrations. It serves the part of the device's API that reprosign
// uses, but protects nothing: use it only with test keys.
//
//	$ reprosign-softhsm --listen 127.0.0.1:8443 --state hsm.json
//	listening https://127.0.0.1:8443 sha256:9f86d0…
//
// Package nethsmtest describes what it can do.
package main

import (
	"os"

	"github.com/reprosign/reprosign/internal/service/daemon"
)

func main() { os.Exit(daemon.Main(newCommand())) }
